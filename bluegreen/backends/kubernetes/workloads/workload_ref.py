"""Handles the workload (usually a Deployment) that `workloadRef` names, whose pod template the rollout releases.

The workload's own pods count as a revision that is older than all others. If they have the live traffic, they keep it
until the first new revision passes every gate. None is removed before that. They are then scaled down by the same rules
as any revision.

Until then, a Deployment is kept paused. Otherwise it would replace its pods as soon as its template changed, bypassing
the gates. The revision label is put on each pod directly, because adding it to the template would replace the pods too.
An annotation records the pause, so that it can be undone. A Deployment that a user has paused is never resumed.

With `scaleDown: never`, bluegreen stops managing the workload instead of scaling it down, and its pods keep running.
With the other values, the workload is scaled down once it is not needed for a rollback. `progressively` behaves like
`onsuccess`, because pods that may still get traffic are never removed. In all cases this happens once: a workload that
a user scales up later, to go back to it, is left alone.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    DEPLOYMENT,
    HASH_LABEL,
    POD,
    REPLICA_SET,
    SERVICE,
    WRITE,
    Kind,
    Object,
    annotations_of,
    new_write,
)
from bluegreen.backends.kubernetes.owners import controller_of
from bluegreen.backends.kubernetes.workloads.pod_template import without_added_metadata
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import JSON, RevisionId, Rollout, ScaleDown, WorkloadRef
from bluegreen.errors import PermanentBackendError

LET_GO: Final = "bluegreen.dev/let-go-by"
"""The annotation on a workload that names the rollout that has stopped managing its pods."""
PAUSED_BY: Final = "bluegreen.dev/paused-by"
"""The annotation on a Deployment that names the rollout that paused it. It is empty if no rollout's pause is in effect.

Versions up to 0.2 did not write it. A Deployment that they paused has only the annotation `WRITE`.
"""
PAUSED_UID: Final = "bluegreen.dev/paused-uid"
"""The annotation that holds a Deployment's UID at the time of the pause. A copy from a backup has another UID."""
POD_REVISION: Final = "bluegreen.dev/pod-revision"
"""The annotation that holds a Deployment's name and the revision ID of its pods, such as `shop/abc123`.

A Deployment from a backup has a new UID, but its pods and Services keep the ID. A copy with another name gets its own.
"""
KINDS: Final[Mapping[str, Kind]] = {
    "Deployment": DEPLOYMENT,
    "ReplicaSet": REPLICA_SET,
    "PodTemplate": Kind("v1", "PodTemplate", "podtemplates"),
}


class ReferencedWorkload:
    """Reads a rollout's pod template, and pauses the workload that `workloadRef` names."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._last: Mapping[str, JSON] | None = None
        self._rollout_name = ""

    async def read(
        self, rollout: Rollout, *, has_revisions: bool = True
    ) -> tuple[Mapping[str, JSON], ReplicaSetRevision | None]:
        """Read the workload (usually a Deployment) that `workloadRef` names, and return `(template, revision)`.

        `template` is the pod template to release. It is the Rollout's own if it has one, as it does after an undo.
        Otherwise it is the workload's, or the last one seen if the workload was deleted. `revision` represents the
        workload's own pods, or is None. `has_revisions` is False if the rollout has no ReplicaSets yet. It then manages
        the workload even if an earlier rollout with the same name had stopped doing so.

        Raises `PermanentBackendError` if there is no template at all, or if the rollout was scaled to 0 in favor of a
        workload that its routers do not reach. The rollout's pods then keep running.
        """
        ref = rollout.workload_ref
        if ref is None:
            return rollout.template, None
        self._rollout_name = rollout.name
        body: Object = {}
        with suppress(NotFound):
            body = await self._api.get(KINDS[ref.kind], rollout.namespace, ref.name)
            self._last = without_added_metadata(body["template"] if "template" in body else body["spec"]["template"])
        template = rollout.template or self._last
        if template is None:
            message = f"{ref.kind} {rollout.namespace}/{ref.name}, the workloadRef of {rollout.name}, does not exist"
            remedy = f"recreate the {ref.kind}, or put the pod template in the Rollout's spec.template"
            raise PermanentBackendError(message, remedy=remedy)
        if not body.get("spec", {}).get("replicas"):
            return template, None
        let_go = has_revisions and annotations_of(body).get(LET_GO) == rollout.name
        if has_revisions and not rollout.replicas and (let_go or await self._selects_other_pods(rollout, body)):
            raise _scaled_to_zero_error(rollout, ref)
        return template, None if let_go else ReplicaSetRevision(revision_id(body), 0, "{}", body, KINDS[ref.kind])

    async def running_template(self, workload: ReplicaSetRevision) -> Object:
        """Return the template of a Deployment's pods, or {} if that is unknown. The Deployment may have a newer one."""
        metadata = workload.body["metadata"]
        selector = workload.body["spec"]["selector"].get("matchLabels") or {}
        labels = ",".join(f"{key}={value}" for key, value in sorted(selector.items()))
        bodies, _ = await self._api.list(REPLICA_SET, metadata["namespace"], labels=labels)
        own = (body["spec"] for body in bodies if (controller_of(body) or {}).get("uid") == metadata["uid"])
        return next((spec["template"] for spec in own if spec["replicas"]), {})

    async def _selects_other_pods(self, rollout: Rollout, workload: Object) -> bool:
        """Return True if the active Service selects a revision, and that revision is not the workload's pods."""
        with suppress(NotFound):
            service = await self._api.get(SERVICE, rollout.namespace, rollout.strategy.active_service)
            return (service["spec"].get("selector") or {}).get(HASH_LABEL, "") not in ("", revision_id(workload))
        return False

    async def pause_and_label(self, workload: ReplicaSetRevision) -> bool:
        """Put the revision label on the workload's pods that lack it, and pause the workload if it is a Deployment.

        Return True if this call changed the workload.
        """
        namespace = workload.body["metadata"]["namespace"]
        selector = workload.body["spec"]["selector"].get("matchLabels") or {}
        labels = [*(f"{key}={value}" for key, value in sorted(selector.items())), f"!{HASH_LABEL}"]
        strays, _ = await self._api.list(POD, namespace, labels=",".join(labels))
        for pod in strays:
            body = {"metadata": {"labels": {HASH_LABEL: workload.id}}}
            await self._api.patch(POD, namespace, pod["metadata"]["name"], body)
        before = annotations_of(workload.body)
        annotations: dict[str, str | None] = {LET_GO: None} if before.get(LET_GO) == self._rollout_name else {}
        spec = {"paused": True} if workload.kind is DEPLOYMENT and not workload.body["spec"].get("paused") else {}
        if spec or (workload.kind is DEPLOYMENT and PAUSED_BY not in before):
            annotations[PAUSED_BY] = self._rollout_name if spec or _is_paused_by_rollout(workload.body) else ""
            annotations[PAUSED_UID] = workload.body["metadata"]["uid"]
            annotations[POD_REVISION] = f"{workload.name}/{workload.id}"
        if annotations:
            change = {"metadata": {"annotations": {**annotations, **new_write()}}, "spec": spec}
            await self._api.patch(workload.kind, namespace, workload.name, change)
        return bool(annotations)


def scaled_down(rollout: Rollout, workload: ReplicaSetRevision, replicas: int) -> dict[str, Any]:
    """Return the patch that scales the `workloadRef` workload down to at most `replicas`.

    With `scaleDown: never`, the patch does not change the number of replicas. With 0 `replicas`, the rollout stops
    managing the workload.
    """
    never = rollout.workload_ref is not None and rollout.workload_ref.scale_down is ScaleDown.NEVER
    spec: dict[str, Any] = {} if never else {"replicas": min(workload.replicas, replicas)}
    annotations = {} if replicas else {LET_GO: rollout.name}
    if not replicas and _is_paused_by_rollout(workload.body):
        spec["paused"] = None
        annotations[PAUSED_BY] = ""
    return {"metadata": {"annotations": annotations}, "spec": spec}


async def resume(api: Api, deployment: Object) -> None:
    """Undo a rollout's pause of a Deployment. Raises `Conflict` if the Deployment has changed since it was read."""
    metadata = deployment["metadata"]
    annotations = dict.fromkeys((PAUSED_BY, PAUSED_UID, WRITE))
    if revision_id(deployment) == _id_from_uid(deployment):  # otherwise a later rollout needs it to find the pods
        annotations[POD_REVISION] = None
    change = {"resourceVersion": metadata["resourceVersion"], "annotations": annotations}
    await api.patch(DEPLOYMENT, metadata["namespace"], metadata["name"], {"metadata": change, "spec": {"paused": None}})


def paused_by(deployment: Object) -> str:
    """Return the name of the rollout that keeps this Deployment paused, or an empty string."""
    return annotations_of(deployment).get(PAUSED_BY, "")


def revision_id(workload: Object) -> RevisionId:
    """Return the ID of the revision that represents a workload's own pods."""
    name, _, revision = annotations_of(workload).get(POD_REVISION, "").partition("/")
    return RevisionId(revision) if revision and name == workload["metadata"]["name"] else _id_from_uid(workload)


def _id_from_uid(workload: Object) -> RevisionId:
    return RevisionId(workload["metadata"]["uid"].replace("-", "")[:10])


def _is_paused_by_rollout(workload: Object) -> bool:
    annotations = annotations_of(workload)
    return bool(workload["spec"].get("paused") and annotations.get(PAUSED_BY, annotations.get(WRITE)))


def _scaled_to_zero_error(rollout: Rollout, ref: WorkloadRef) -> PermanentBackendError:
    workload = f"{ref.kind} {ref.name}"
    return PermanentBackendError(
        f"replicas is 0, but Service {rollout.strategy.active_service} does not select the pods of {workload}, and "
        "would have no endpoints, so the rollout's pods are not scaled down",
        remedy=f"to go back to the {ref.kind}, delete the Rollout, which releases the Service; to stop all pods, "
        f"scale {workload} to 0 too",
    )
