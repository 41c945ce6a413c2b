"""Restarts pods without a release: evicts pods older than `spec.restartAt`, and their ReplicaSets replace them.

The revision with the live traffic is restarted first, then the old revisions that are still running, oldest pods first.
At most `maxUnavailable` of their pods are missing at a time. The preview is restarted alongside them, with the same
limit for its own pods, so that it need not wait while it may be promoted. PodDisruptionBudgets are respected.

A restart request stays in effect until it is completed or withdrawn. Applying a new pod template does not cancel the
request, because the pods that have the live traffic still need their restart.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from math import inf
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import DisruptionBudgetExceeded, NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, REPLICA_SET, ROLLOUT_LABEL, Object
from bluegreen.backends.kubernetes.workloads.pods import owned_by, ready_since
from bluegreen.backends.kubernetes.workloads.revisions import revision_of
from bluegreen.controller.reconcilers.rollout.status_store import StatusStore
from bluegreen.controller.status import restarts
from bluegreen.controller.status.parser import conditions_in, format_time, status_in
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.errors import BackendError, Conflict

ROUNDING_S: Final = 1.0
"""Seconds to wait after `restartAt`. Pod timestamps are whole seconds, so a pod from that second would look older."""
AGAIN_S: Final = 2.0
"""Seconds between checks while pods are being replaced."""
PROTECTED_S: Final = 10.0
"""Seconds until the next try after a PodDisruptionBudget has refused an eviction."""
ENDPOINTS_DELAY: Final = timedelta(seconds=2)
"""The time allowed for a ready pod to start receiving requests."""
BUDGET_DELAY: Final = timedelta(seconds=10)
"""The time allowed for a PodDisruptionBudget to count a new pod."""


class PodRestarts:
    """Restarts the pods of one Rollout object when `spec.restartAt` asks for it, then sets `status.restartedAt`."""

    def __init__(self, api: Api, store: StatusStore, clock: Clock) -> None:
        self._api = api
        self._store = store
        self._clock = clock
        self.needs_surge = False
        """True while the only replica is being restarted. A second replica must start before the old pod is evicted."""

    async def reconcile(self, declared: Object, rollout: Rollout) -> float | None:
        """Evict as many old pods as is safe now. Write `status.restartedAt` when no old pod is left.

        Returns the seconds until the next reconcile, or None to wait for a change. Raises `BackendError` if an API
        request fails, or `RecordConflict` if the Rollout object has changed.
        """
        reported = self._store.restart_obstacle
        self._store.restart_obstacle = ""
        due = rollout.restart_at
        now = self._clock.now()
        if due is None or not restarts(rollout, declared):
            self.needs_surge = False
            return None
        if (early_s := (due - now).total_seconds() + ROUNDING_S) > 0:
            return early_s
        status = status_in(declared)
        stable = status.get("stableRS")
        active = (status.get("blueGreen") or {}).get("activeSelector")
        live = [revision for revision in (active, stable) if revision]
        preview = None if status.get("currentPodHash") in live else status.get("currentPodHash")
        if preview and self._store.is_ahead_of(declared):
            return AGAIN_S  # this reconcile may have promoted the preview, whose only pod must then not be evicted
        # The engine adds no replica to a preview that has its own size, or that was aborted.
        scalable = live if rollout.strategy.preview_replica_count or status.get("abort") else [*live, preview]
        running = await self._revisions(declared, live)
        groups = (
            [replica_set for replica_set in running if revision_of(replica_set) != preview],
            [replica_set for replica_set in running if revision_of(replica_set) == preview],
        )
        waits = [await self._restart(group, rollout, due, scalable) for group in groups]
        if self._store.restart_obstacle != reported:
            waits.append(AGAIN_S)  # the next reconcile updates the status
        if any(wait_s is not None for wait_s in waits):
            return min(wait_s for wait_s in waits if wait_s is not None)
        await self._finish(declared, due)
        return None

    async def _restart(
        self, replica_sets: Sequence[Object], rollout: Rollout, due: datetime, scalable: Collection[str | None]
    ) -> float | None:
        """Evict old pods of the first of these ReplicaSets that has any. They share one `maxUnavailable`.

        The revisions in `scalable` follow `spec.replicas`, so they can get a second pod. Return the seconds until the
        next check, or None if no old pod is left.
        """
        now = self._clock.now()
        max_unavailable = _max_unavailable(rollout)
        missing = 0
        for replica_set in replica_sets:
            pods = await self._pods(replica_set)
            old = sorted((pod for pod in pods if _created(pod) < due), key=_created)
            available = [pod for pod in pods if _is_available(pod, replica_set, now)]
            desired = replica_set["spec"].get("replicas", 1)
            if old and desired == 1 and revision_of(replica_set) in scalable:
                self.needs_surge = True
                return AGAIN_S
            missing += max(0, desired - len(available))
            if old:
                spare = min(max_unavailable - missing, len(available) - (desired > 1))
                starting = desired - len(old) - sum(pod not in old for pod in available)
                victims = _to_evict(old, available, spare, max_unavailable - starting)
                again_s = await self._evict(victims, available, now)
                return min((again_s, *(_available_in_s(pod, replica_set, now) for pod in pods if pod not in available)))
        return None

    async def _revisions(self, declared: Object, live: Sequence[str]) -> list[Object]:
        """List the ReplicaSets that have replicas: those in `live` in that order, then the others, oldest first."""
        metadata = declared["metadata"]
        replica_sets, _ = await self._api.list(
            REPLICA_SET, metadata["namespace"], labels=f"{ROLLOUT_LABEL}={metadata['name']}"
        )
        running = sorted((body for body in replica_sets if body["spec"].get("replicas", 1)), key=_created)
        return sorted(running, key=lambda body: [*live, revision_of(body)].index(revision_of(body)))

    async def _pods(self, replica_set: Object) -> list[Object]:
        """List the pods of a ReplicaSet, except terminating pods."""
        pods, _ = await self._api.list(
            POD, replica_set["metadata"]["namespace"], labels=f"{HASH_LABEL}={revision_of(replica_set)}"
        )
        return owned_by(replica_set["metadata"]["uid"], pods)

    async def _evict(self, victims: Sequence[Object], available: Sequence[Object], now: datetime) -> float:
        """Evict the pods in `victims`, and stop early if a PodDisruptionBudget forbids an eviction.

        Return the seconds to wait until the next reconcile.
        """
        for pod in victims:
            try:
                with suppress(NotFound, Conflict):  # the pod is already gone
                    await self._api.evict(pod["metadata"]["namespace"], pod["metadata"]["name"], pod["metadata"]["uid"])
            except BackendError as error:
                self._store.restart_obstacle = f"the restart is blocked: {error}"
                if not isinstance(error, DisruptionBudgetExceeded):
                    raise
                return AGAIN_S if any(now - _ready_at(other) < BUDGET_DELAY for other in available) else PROTECTED_S
        return AGAIN_S

    async def _finish(self, declared: Object, due: datetime) -> None:
        self.needs_surge = False
        if self._store.is_ahead_of(declared):
            return  # this reconcile has already written the status, and that change requeues the object
        restarted = {"conditions": conditions_in(declared), "restartedAt": format_time(due)}
        await self._store.write_status(declared, {**(declared.get("status") or {}), **restarted})


def _max_unavailable(rollout: Rollout) -> int:
    """Return how many pods may be missing at a time: `maxUnavailable`, but at least one."""
    setting = str(rollout.strategy.max_unavailable)
    number = int(setting.removesuffix("%"))
    return max(rollout.replicas * number // 100 if setting.endswith("%") else number, 1)


def _to_evict(old: Sequence[Object], available: Sequence[Object], spare: int, max_unavailable: int) -> list[Object]:
    """Choose which pods to evict now for a restart, out of the `old` pods that still need one.

    `available` lists the pods that are available. At most `spare` of those are chosen. Evicting an unavailable pod
    costs no capacity, so it does not count against `spare`.

    At most `max_unavailable` pods are chosen in total. Otherwise, if all pods briefly failed their probes, they would
    all be evicted at once.
    """
    victims = list[Object]()
    for pod in old:
        if pod in available:
            spare -= 1
            if spare < 0:
                continue
        victims.append(pod)
    return victims[: max(max_unavailable, 0)]


def _is_available(pod: Object, replica_set: Object, now: datetime) -> bool:
    return _available_in_s(pod, replica_set, now) <= 0


def _available_in_s(pod: Object, replica_set: Object, now: datetime) -> float:
    """Return the seconds until a ready pod counts as available, or infinity if the pod is not ready."""
    wait = max(timedelta(seconds=replica_set["spec"].get("minReadySeconds", 0)), ENDPOINTS_DELAY)
    return (_ready_at(pod) + wait - now).total_seconds() if ready_since(pod) else inf


def _ready_at(pod: Object) -> datetime:
    return datetime.fromisoformat(ready_since(pod))


def _created(body: Object) -> datetime:
    return datetime.fromisoformat(body["metadata"]["creationTimestamp"])
