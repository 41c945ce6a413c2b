"""Brings the ReplicaSets of a rollout up to date with its declaration, at each look of the engine that drives it."""

from __future__ import annotations

from collections.abc import Sequence

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, Object, new_write
from bluegreen.backends.kubernetes.workloads.adoption import adopt_replicasets, may_find_any
from bluegreen.backends.kubernetes.workloads.pod_metadata import sync_ephemeral_metadata
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, ReplicaSetRevision, ephemeral_metadata_in
from bluegreen.backends.kubernetes.workloads.workload_ref import ReferencedWorkload
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError


class ReplicaSetSync:
    """Adopts what has the traffic already, and carries changes of the declaration to the ReplicaSets that run.

    `trouble` says what could not be done, where that is no reason to hold a release.
    """

    def __init__(self, api: Api, caches: Informers, workload_ref: ReferencedWorkload, owner: Object | None) -> None:
        self._api = api
        self._caches = caches
        self._workload_ref = workload_ref
        self._owner = owner
        self._known: set[RevisionId] | None = None
        self.trouble = ""

    async def sync(self, rollout: Rollout, found: Sequence[ReplicaSetRevision], declared: RevisionId) -> bool:
        """Whether anything was written, so that another look is due. Raises what `adopt_replicasets` does."""
        own = [one for one in found if not one.referenced]
        now = {one.id for one in own}
        first = self._known is None
        wrote = False
        gone = self._known is None or self._known - now  # what is gone may only have lost its label
        if gone and (not own or may_find_any(self._caches, rollout)):
            wrote = await adopt_replicasets(self._api, rollout, own, self._owner)
        for one in found:
            wrote |= (
                await self._workload_ref.pause_and_label(one)
                if one.referenced
                else await self._sync_min_ready_seconds(rollout, one)
            )
        wrote = wrote or await self._sync_revision_number(rollout, own, declared)
        if not wrote:
            wrote = await self._sync_metadata(rollout, own, declared, thorough=first)
            self._known = now
        return wrote

    async def _sync_min_ready_seconds(self, rollout: Rollout, one: ReplicaSetRevision) -> bool:
        if _has_min_ready_seconds(rollout, one):
            return False
        notes = {"annotations": new_write()}
        body = {"metadata": notes, "spec": {"minReadySeconds": rollout.min_ready_seconds}}
        await self._api.patch(REPLICA_SET, rollout.namespace, one.name, body)
        return True

    async def _sync_revision_number(
        self, rollout: Rollout, own: Sequence[ReplicaSetRevision], declared: RevisionId
    ) -> bool:
        """Gives the declared revision the highest number, as Argo does: `undo` goes to the one that has the next."""
        if (mine := _overtaken(own, declared)) is None:
            return False
        notes = {"annotations": {ARGO_REVISION: str(max(one.number for one in own) + 1)}}
        await self._api.patch(REPLICA_SET, rollout.namespace, mine.name, {"metadata": notes})
        return True

    async def _sync_metadata(
        self, rollout: Rollout, own: Sequence[ReplicaSetRevision], declared: RevisionId, *, thorough: bool
    ) -> bool:
        self.trouble = ""
        try:
            return await sync_ephemeral_metadata(self._api, rollout, own, declared, thorough=thorough)
        except BackendError as error:
            self.trouble = f"its metadata is not as declared: {error}"
            return False


def is_up_to_date(
    caches: Informers, rollout: Rollout, found: Sequence[ReplicaSetRevision], declared: RevisionId
) -> bool:
    """Whether `ReplicaSetSync` surely has nothing to do. With ephemeral metadata or a `workloadRef` it takes more than
    these ReplicaSets to know that."""
    strategy = rollout.strategy
    if not found or rollout.workload_ref or strategy.active_metadata or strategy.preview_metadata:
        return False
    right = all(_has_min_ready_seconds(rollout, one) and not ephemeral_metadata_in(one.body) for one in found)
    return right and _overtaken(found, declared) is None and not may_find_any(caches, rollout)


def _has_min_ready_seconds(rollout: Rollout, one: ReplicaSetRevision) -> bool:
    return not one.replicas or bool(one.body["spec"].get("minReadySeconds", 0) == rollout.min_ready_seconds)


def _overtaken(own: Sequence[ReplicaSetRevision], declared: RevisionId) -> ReplicaSetRevision | None:
    """The declared revision, if it exists and its number is not the highest."""
    mine = next((one for one in own if one.id == declared), None)
    return mine if mine and mine.number <= max((one.number for one in own if one is not mine), default=0) else None
