"""Keeps the annotations that Argo's clients read beside the status: on the Rollout, and on its ReplicaSets."""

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
    """Those of one rollout: `revision` and, with a `workloadRef`, `workload-generation` (of `rollout.argoproj.io`) on
    the Rollout object, `scale-down-deadline` on its ReplicaSets."""

    def __init__(self, api: Api, cache: Api, kind: Kind, now: Callable[[], datetime]) -> None:
        self._api = api
        self._cache = cache
        self._kind = kind
        self._now = now
        self._allowed = True
        self._noted: Mapping[str, str] = {}

    async def note_workload(self, declared: Object, rollout: Rollout) -> bool:
        """Writes a new generation of the referenced workload before its release begins, so that each status of that
        release has it; whether it has written. It tries once for each generation: no release waits for it longer."""
        with suppress(BackendError):
            notes = await _workload_generation(self._cache, rollout)
            if self._allowed and notes != self._noted and not notes.items() <= annotations_of(declared).items():
                self._noted = notes
                await self._annotate(self._kind, declared, notes)
                return True
        return False

    async def sync(self, declared: Object, rollout: Rollout, record: Record, later: Callable[[], bool] = bool) -> bool:
        """Writes those that differ from what the cache has; False if `later` has put that off. An account that may not
        write them is warned of once, since no release needs them. Raises `BackendError`."""
        if not self._allowed:
            return True
        found, _ = await self._cache.list(REPLICA_SET, rollout.namespace, labels=f"{ROLLOUT_LABEL}={rollout.name}")
        revisions = read_revisions(found)
        notes = await _workload_generation(self._cache, rollout)
        if current := next((one for one in revisions if one.id == record.current), None):
            notes[ARGO_REVISION] = str(current.number)
        wanted: list[tuple[Kind, Object, Mapping[str, str | None]]] = [(self._kind, declared, notes)]
        wanted += [(REPLICA_SET, one.body, {DEADLINE: _deadline(one, record, self._now())}) for one in revisions]
        if any(_changes(one, some) for _, one, some in wanted) and later():
            return False
        try:
            for kind, one, some in wanted:
                await self._annotate(kind, one, some)
        except Forbidden as error:
            self._allowed = False
            log.warning("%s/%s lacks annotations for Argo's clients: %s", rollout.namespace, rollout.name, error)
        return True

    async def _annotate(self, kind: Kind, one: Object, notes: Mapping[str, str | None]) -> None:
        metadata = one["metadata"]
        if change := _changes(one, notes):
            with suppress(NotFound):
                body = {"metadata": {"annotations": change}}
                await self._api.patch(kind, metadata["namespace"], metadata["name"], body)


def _changes(one: Object, notes: Mapping[str, str | None]) -> dict[str, str | None]:
    before = annotations_of(one)
    return {key: value for key, value in notes.items() if before.get(key) != value}


async def _workload_generation(cache: Api, rollout: Rollout) -> dict[str, str]:
    """The status repeats it as `workloadObservedGeneration` as soon as it is about that generation's template."""
    ref = rollout.workload_ref
    if ref is not None:
        with suppress(NotFound, CacheMiss):
            workload = await cache.get(KINDS[ref.kind], rollout.namespace, ref.name)
            if generation := workload["metadata"].get("generation"):
                return {WORKLOAD_GENERATION: str(generation)}
    return {}


def _deadline(one: ReplicaSetRevision, record: Record, now: datetime) -> str | None:
    """One that is over already is not worth a write."""
    kept = next((kept for kept in record.retained if kept.revision == one.id and one.replicas), None)
    if kept is None or kept.since is None or kept.delay_s is None:
        return None
    deadline = kept.since + timedelta(seconds=kept.delay_s)
    return format_time(deadline) if deadline > now or DEADLINE in annotations_of(one.body) else None
