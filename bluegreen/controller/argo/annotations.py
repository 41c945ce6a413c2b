"""Maintains the annotations that Argo's clients read on a Rollout and on its ReplicaSets."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime

from bluegreen.backends.kubernetes.cache.informer import CacheMiss
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.rollout_client import WORKLOAD_GENERATION
from bluegreen.backends.kubernetes.workloads.adoption import claim_orphans
from bluegreen.backends.kubernetes.workloads.restore_evidence import stable_mark
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION, ReplicaSetRevision, read_revisions
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.controller.argo.scale_down_deadline import deadline_annotations, with_edited_deadlines
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")


class ArgoAnnotations:
    """Maintains Argo's annotations for one rollout.

    The Rollout object gets `rollout.argoproj.io/revision` and, if it has a `workloadRef`,
    `rollout.argoproj.io/workload-generation`. Its ReplicaSets get `scale-down-deadline`, the stable mark, and the
    Rollout as their owner if they have none.
    """

    def __init__(self, api: Api, cache: Api, kind: Kind, now: Callable[[], datetime]) -> None:
        self._api = api
        self._cache = cache
        self._kind = kind
        self._now = now
        self._forbidden: tuple[Kind, ...] = ()
        self._attempted_annotations: Mapping[str, str] = {}

    async def note_workload(self, declared: Object, rollout: Rollout) -> bool:
        """Copy `metadata.generation` of the workload that `workloadRef` names into an annotation on the Rollout.

        Returns True if the annotation was out of date and has been written.

        This runs before a release starts, so that `status.workloadObservedGeneration` can report the value throughout
        the release. The write is tried only once per generation, so a failing write cannot keep delaying the release.
        """
        with suppress(BackendError):
            annotations = await _workload_generation(self._cache, rollout)
            if (
                self._kind not in self._forbidden
                and annotations != self._attempted_annotations
                and not annotations.items() <= annotations_of(declared).items()
            ):
                self._attempted_annotations = annotations
                await self._annotate(self._kind, declared, annotations)
                return True
        return False

    async def apply_deadlines(self, rollout: Rollout, record: Record) -> Record:
        """Return the record with the scale-down deadlines that an operator has edited, or else `record` itself."""
        if record.retained:
            with suppress(BackendError):  # a lagging cache must not delay a rollback
                return with_edited_deadlines(record, rollout, await self._revisions(rollout))
        return record

    async def _revisions(self, rollout: Rollout) -> list[ReplicaSetRevision]:
        bodies, _ = await self._cache.list(REPLICA_SET, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}")
        return read_revisions(bodies)

    async def sync(self, declared: Object, rollout: Rollout, record: Record, *, postpone: bool = False) -> bool:
        """Update Argo's annotations on the Rollout and its ReplicaSets if they are out of date.

        With `postpone`, they are only compared. Returns False if that leaves any out of date.

        If RBAC forbids the writes, a warning is logged once, because no release depends on these annotations. Raises
        `BackendError` for other failures.
        """
        revisions = await self._revisions(rollout)
        owner = {"apiVersion": self._kind.version, "kind": self._kind.name, "metadata": declared["metadata"]}
        await claim_orphans(self._api, revisions, owner)
        annotations = await _workload_generation(self._cache, rollout)
        if current := next((revision for revision in revisions if revision.id == record.current), None):
            annotations[ARGO_REVISION] = str(current.number)
        desired: list[tuple[Kind, Object, Mapping[str, str | None]]] = [(self._kind, declared, annotations)]
        for revision in revisions:
            own = deadline_annotations(revision, record, self._now()) | stable_mark(revision, record.stable)
            desired.append((REPLICA_SET, revision.body, own))
        is_due = any(_changes(target, values) for kind, target, values in desired if kind not in self._forbidden)
        if is_due and postpone:
            return False
        for kind, target, values in desired:
            try:
                if kind not in self._forbidden:
                    await self._annotate(kind, target, values)
            except Forbidden as error:
                self._forbidden += (kind,)
                log.warning(
                    "%s/%s: cannot write the annotations that Argo's tools read (releases are not affected): %s",
                    rollout.namespace,
                    rollout.name,
                    error,
                )
        return True

    async def _annotate(self, kind: Kind, target: Object, annotations: Mapping[str, str | None]) -> None:
        metadata = target["metadata"]
        if change := _changes(target, annotations):
            with suppress(NotFound):
                body = {"metadata": {"annotations": change}}
                await self._api.patch(kind, metadata["namespace"], metadata["name"], body)


def _changes(target: Object, annotations: Mapping[str, str | None]) -> dict[str, str | None]:
    before = annotations_of(target)
    return {key: value for key, value in annotations.items() if before.get(key) != value}


async def _workload_generation(cache: Api, rollout: Rollout) -> dict[str, str]:
    """Return the Rollout's `workload-generation` annotation as a dict with one entry.

    Its value is the `metadata.generation` of the workload that `workloadRef` names. The dict is empty if there is no
    `workloadRef`, or if that generation cannot be read from the cache. The value is later copied to
    `status.workloadObservedGeneration`, once the workload's current pod template is the one being released.
    """
    ref = rollout.workload_ref
    if ref is not None:
        with suppress(NotFound, CacheMiss):
            workload = await cache.get(KINDS[ref.kind], rollout.namespace, ref.name)
            if generation := workload["metadata"].get("generation"):
                return {WORKLOAD_GENERATION: str(generation)}
    return {}
