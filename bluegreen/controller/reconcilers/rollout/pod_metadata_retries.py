"""Retries updates of `activeMetadata` and `previewMetadata`, for which the engine would not run another step."""

from __future__ import annotations

import logging
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import CacheMiss
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL, Object
from bluegreen.backends.kubernetes.workloads.pod_metadata import is_behind, sync_ephemeral_metadata
from bluegreen.backends.kubernetes.workloads.revisions import ReplicaSetRevision, read_revisions
from bluegreen.controller.status.parser import status_in
from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.units import backoff_s
from bluegreen.engine.clock import Clock
from bluegreen.errors import BackendError

log = logging.getLogger("bluegreen")

FIRST_RETRY_S: Final = 1.0
LONGEST_RETRY_S: Final = 15.0


class PodMetadataRetries:
    """Gives the pods of one Rollout object the metadata of their role, if the cache shows that they still lack it."""

    __slots__ = ("_api", "_cache", "_clock", "_due_s", "_tries")

    def __init__(self, api: Api, cache: Api, clock: Clock) -> None:
        self._api = api
        self._cache = cache
        self._clock = clock
        self._tries = 0
        self._due_s: float | None = None

    async def reconcile(self, declared: Object, rollout: Rollout, record: Record | None) -> float | None:
        """Try again if that is due. Return the seconds until the next check, or None if there is nothing to do."""
        current = RevisionId(status_in(declared).get("currentPodHash", ""))
        strategy = rollout.strategy
        # The check costs CPU time. Without roles, only the removal of earlier ones can have failed.
        may_lag = strategy.active_metadata or strategy.preview_metadata or (record and record.findings.backend_retries)
        try:
            replica_sets = await _own(self._cache, declared) if may_lag and current else []
            if not (replica_sets and await is_behind(self._cache, rollout, replica_sets, current)):
                self._due_s = None
                self._tries = 0
                return None
        except CacheMiss:
            return FIRST_RETRY_S
        if self._due_s is not None:  # the first try is the engine's
            if (wait_s := self._due_s - self._clock.uptime_s()) > 0:
                return wait_s
            try:
                await sync_ephemeral_metadata(self._api, rollout, await _own(self._api, declared), current)
            except BackendError as error:
                log.warning("Rollout %s/%s: cannot update pod metadata: %s", rollout.namespace, rollout.name, error)
        self._tries += 1
        delay_s = backoff_s(self._tries, FIRST_RETRY_S, LONGEST_RETRY_S)
        self._due_s = self._clock.uptime_s() + delay_s
        return delay_s


async def _own(api: Api, declared: Object) -> list[ReplicaSetRevision]:
    metadata = declared["metadata"]
    bodies, _ = await api.list(REPLICA_SET, metadata["namespace"], labels=f"{ROLLOUT_LABEL}={metadata['name']}")
    return read_revisions(bodies)
