"""Maintains the annotations that Argo's clients read on a Rollout and on its ReplicaSets."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime, timedelta

from bluegreen.backends.kubernetes.cache.informer import CacheMiss
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.workloads.revisions import (
    ARGO_REVISION,
    DEADLINE,
    ReplicaSetRevision,
    read_revisions,
)
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from bluegreen.controller.status import WORKLOAD_GENERATION
from bluegreen.controller.status.parser import format_time
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")


class ArgoAnnotations:
    """Maintains Argo's annotations for one rollout.

    The Rollout object gets `rollout.argoproj.io/revision` and, if it has a `workloadRef`,
    `rollout.argoproj.io/workload-generation`. Its ReplicaSets get `scale-down-deadline`.
    """

    def __init__(self, api: Api, cache: Api, kind: Kind, now: Callable[[], datetime]) -> None:
        self._api = api
        self._cache = cache
        self._kind = kind
        self._now = now
        self._allowed = True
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
                self._allowed
                and annotations != self._attempted_annotations
                and not annotations.items() <= annotations_of(declared).items()
            ):
                self._attempted_annotations = annotations
                await self._annotate(self._kind, declared, annotations)
                return True
        return False

    async def sync(
        self, declared: Object, rollout: Rollout, record: Record, postpone: Callable[[], bool] = bool
    ) -> bool:
        """Update Argo's annotations on the Rollout and its ReplicaSets if they are out of date.

        Before writing, this calls `postpone()`, which lets the caller delay the writes by returning True. Returns False
        if the writes were delayed, and True otherwise.

        If RBAC forbids the writes, a warning is logged once, because no release depends on these annotations. Raises
        `BackendError` for other failures.
        """
        if not self._allowed:
            return True
        replica_sets, _ = await self._cache.list(
            REPLICA_SET, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}"
        )
        revisions = read_revisions(replica_sets)
        annotations = await _workload_generation(self._cache, rollout)
        if current := next((revision for revision in revisions if revision.id == record.current), None):
            annotations[ARGO_REVISION] = str(current.number)
        desired: list[tuple[Kind, Object, Mapping[str, str | None]]] = [(self._kind, declared, annotations)]
        desired += [
            (REPLICA_SET, revision.body, {DEADLINE: _deadline(revision, record, self._now())}) for revision in revisions
        ]
        if any(_changes(target, values) for _, target, values in desired) and postpone():
            return False
        try:
            for kind, target, values in desired:
                await self._annotate(kind, target, values)
        except Forbidden as error:
            self._allowed = False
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


def _deadline(revision: ReplicaSetRevision, record: Record, now: datetime) -> str | None:
    """Return the value of a ReplicaSet's `scale-down-deadline` annotation, or None if it should have none.

    A deadline in the past is returned only if the ReplicaSet already has the annotation.
    """
    retained = next(
        (retained for retained in record.retained if retained.revision == revision.id and revision.replicas), None
    )
    if retained is None or retained.since is None or retained.delay_s is None:
        return None
    deadline = retained.since + timedelta(seconds=retained.delay_s)
    return format_time(deadline) if deadline > now or DEADLINE in annotations_of(revision.body) else None
