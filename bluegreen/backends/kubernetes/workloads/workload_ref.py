"""Handles the workload (usually a Deployment) that `workloadRef` names, whose pod template the rollout releases.

The workload's own pods count as a revision that is older than all others. If they have the live traffic, they keep it
until the first new revision passes every gate. They are then scaled down by the same rules as any revision.

Until then, a Deployment is kept paused. Otherwise it would replace its pods as soon as its template changed, bypassing
the gates. The revision label is put on each pod directly, because adding it to the template would replace the pods too.

With `scaleDown: never`, bluegreen stops managing the workload instead of scaling it down, and its pods keep running.
With the other values, the workload is scaled down once it is not needed for a rollback. `progressively` behaves like
`onsuccess`, because pods that may still get traffic are never removed.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, HASH_LABEL, POD, REPLICA_SET, Kind, Object, new_write
from bluegreen.backends.kubernetes.workloads.pod_template import without_added_metadata
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision
from bluegreen.core.spec import JSON, RevisionId, Rollout, ScaleDown, WorkloadRef
from bluegreen.errors import PermanentBackendError

LET_GO: Final = "bluegreen.dev/let-go-by"
"""The annotation on a workload that keeps its pods. It names the rollout that has stopped managing them."""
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

    async def read(self, rollout: Rollout) -> tuple[Mapping[str, JSON], ReplicaSetRevision | None]:
        """Read the workload (usually a Deployment) that `workloadRef` names, and return `(template, revision)`.

        `template` is the pod template to release. It is the Rollout's own if it has one, as it does after an undo.
        Otherwise it is the workload's, or the last one seen if the workload was deleted. `revision` represents the
        workload's own pods, or is None. Raises `PermanentBackendError` if there is no template at all.
        """
        ref = rollout.workload_ref
        if ref is None:
            return rollout.template, None
        body: Object = {}
        with suppress(NotFound):
            body = await self._api.get(KINDS[ref.kind], rollout.namespace, ref.name)
            self._last = without_added_metadata(body["template"] if "template" in body else body["spec"]["template"])
        template = rollout.template or self._last
        if template is None:
            message = f"{ref.kind} {rollout.namespace}/{ref.name}, the workloadRef of {rollout.name}, does not exist"
            remedy = f"recreate the {ref.kind}, or put the pod template in the Rollout's spec.template"
            raise PermanentBackendError(message, remedy=remedy)
        return template, _running_revision(rollout, ref, body) if body else None

    async def pause_and_label(self, workload: ReplicaSetRevision) -> bool:
        """Put the revision label on the workload's pods that lack it, and pause the workload if it is a Deployment.

        Return True if this call paused it.
        """
        namespace = workload.body["metadata"]["namespace"]
        selector = workload.body["spec"]["selector"].get("matchLabels") or {}
        labels = [*(f"{key}={value}" for key, value in sorted(selector.items())), f"!{HASH_LABEL}"]
        strays, _ = await self._api.list(POD, namespace, labels=",".join(labels))
        for pod in strays:
            body = {"metadata": {"labels": {HASH_LABEL: workload.id}}}
            await self._api.patch(POD, namespace, pod["metadata"]["name"], body)
        running = workload.kind is DEPLOYMENT and not workload.body["spec"].get("paused")
        if running:
            metadata = {"annotations": new_write()}
            change = {"metadata": metadata, "spec": {"paused": True}}
            await self._api.patch(workload.kind, namespace, workload.name, change)
        return running


def scaled_down(rollout: Rollout, workload: ReplicaSetRevision, replicas: int) -> dict[str, Any]:
    """Return the patch that scales the `workloadRef` workload down to at most `replicas`.

    With `scaleDown: never`, the patch does not change the number of replicas.
    """
    never = rollout.workload_ref is not None and rollout.workload_ref.scale_down is ScaleDown.NEVER
    spec: dict[str, Any] = {} if never else {"replicas": min(workload.replicas, replicas)}
    if workload.kind is DEPLOYMENT and not replicas:
        spec["paused"] = None
    annotations = {LET_GO: rollout.name} if never and not replicas else {}
    return {"metadata": {"annotations": annotations}, "spec": spec}


def _running_revision(rollout: Rollout, ref: WorkloadRef, body: Object) -> ReplicaSetRevision | None:
    """Return a revision that represents the pods of the workload that `workloadRef` names.

    Return None if the workload has no replicas, or if the rollout has stopped managing it (`scaleDown: never`).
    """
    metadata = body["metadata"]
    spec = body.get("spec", {})
    if not spec.get("replicas") or (metadata.get("annotations") or {}).get(LET_GO) == rollout.name:
        return None
    if ref.scale_down is ScaleDown.NEVER:  # replicas beyond the rollout's count are ignored
        body = {**body, "spec": {**spec, "replicas": min(spec["replicas"], max(rollout.replicas, 1))}}
    return ReplicaSetRevision(RevisionId(metadata["uid"].replace("-", "")[:10]), 0, "{}", body, KINDS[ref.kind])
