"""The workload that `workloadRef` names: its pod template is what is released.

What it runs itself is a revision of its own, older than all others. It may have the traffic; then it keeps it until
every gate has said yes to the first revision that is made from its template, and is retired by the same rules as any
other. A Deployment is paused meanwhile: it would replace its pods as soon as its template changes, and no gate would be
asked. Its pods are labelled one by one, for a label in its template would replace them too.

`scaleDown: never` lets it go in the end, with its pods running. Otherwise it is scaled down, once no way back leads to
it: `progressively` is no sooner than `onsuccess`, for pods that may have traffic stay.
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
"""On a workload that keeps its pods: the rollout that has no more to do with them."""
KINDS: Final[Mapping[str, Kind]] = {
    "Deployment": DEPLOYMENT,
    "ReplicaSet": REPLICA_SET,
    "PodTemplate": Kind("v1", "PodTemplate", "podtemplates"),
}


class ReferencedWorkload:
    """Reads the template of a rollout, and pauses the workload that it refers to."""

    def __init__(self, api: Api) -> None:
        self._api = api
        self._last: Mapping[str, JSON] | None = None

    async def read(self, rollout: Rollout) -> tuple[Mapping[str, JSON], ReplicaSetRevision | None]:
        """The declared template, and what its workload runs. A template in the Rollout itself, as an undo leaves one,
        goes first. When the workload is gone its last known template still counts; `PermanentBackendError` when there
        is none."""
        ref = rollout.workload_ref
        if ref is None:
            return rollout.template, None
        body: Object = {}
        with suppress(NotFound):
            body = await self._api.get(KINDS[ref.kind], rollout.namespace, ref.name)
            self._last = without_added_metadata(body["template"] if "template" in body else body["spec"]["template"])
        template = rollout.template or self._last
        if template is None:
            message = (
                f"{ref.kind} {rollout.namespace}/{ref.name}, which has the template of {rollout.name}, is not there"
            )
            raise PermanentBackendError(message, remedy="make it again, or write the template into the Rollout")
        return template, _running_revision(rollout, ref, body) if body else None

    async def pause_and_label(self, one: ReplicaSetRevision) -> bool:
        """Pauses a Deployment, and labels the pods that have no label yet; whether there was anything to do."""
        namespace = one.body["metadata"]["namespace"]
        selector = one.body["spec"]["selector"].get("matchLabels") or {}
        labels = [*(f"{key}={value}" for key, value in sorted(selector.items())), f"!{HASH_LABEL}"]
        strays, _ = await self._api.list(POD, namespace, labels=",".join(labels))
        for pod in strays:
            body = {"metadata": {"labels": {HASH_LABEL: one.id}}}
            await self._api.patch(POD, namespace, pod["metadata"]["name"], body)
        running = one.kind is DEPLOYMENT and not one.body["spec"].get("paused")
        if running:
            notes = {"annotations": new_write()}
            await self._api.patch(one.kind, namespace, one.name, {"metadata": notes, "spec": {"paused": True}})
        return running


def scaled_down(rollout: Rollout, one: ReplicaSetRevision, replicas: int) -> dict[str, Any]:
    """The change that leaves the workload with at most so many replicas; or lets it go, where it keeps them."""
    never = rollout.workload_ref is not None and rollout.workload_ref.scale_down is ScaleDown.NEVER
    spec: dict[str, Any] = {} if never else {"replicas": min(one.replicas, replicas)}
    if one.kind is DEPLOYMENT and not replicas:
        spec["paused"] = None
    notes = {LET_GO: rollout.name} if never and not replicas else {}
    return {"metadata": {"annotations": notes}, "spec": spec}


def _running_revision(rollout: Rollout, ref: WorkloadRef, body: Object) -> ReplicaSetRevision | None:
    """What the workload itself runs; None when that is nothing, or was let go."""
    metadata = body["metadata"]
    spec = body.get("spec", {})
    if not spec.get("replicas") or (metadata.get("annotations") or {}).get(LET_GO) == rollout.name:
        return None
    if ref.scale_down is ScaleDown.NEVER:  # what it has beyond that stays out of it
        body = {**body, "spec": {**spec, "replicas": min(spec["replicas"], max(rollout.replicas, 1))}}
    return ReplicaSetRevision(RevisionId(metadata["uid"].replace("-", "")[:10]), 0, "{}", body, KINDS[ref.kind])
