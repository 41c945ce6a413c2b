"""Rolling restart without a release: evicts pods older than `spec.restartAt`, which their ReplicaSets then replace.

The stable revision comes first, then those that are retained, and of each the oldest pods. No more than
`maxUnavailable` are missing at a time, and PodDisruptionBudgets are respected. The revision that is being released
waits until it is stable, since a restart would disturb its analysis and its promotion. A request holds until it is done
or taken back; a new template does not cancel it, since it was about the pods that have the traffic.
"""

from __future__ import annotations

from collections.abc import Sequence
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
from bluegreen.controller.status import restarts, status_in
from bluegreen.controller.status.parser import conditions_in, format_time
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.errors import Conflict

ROUNDING_S: Final = 1.0
"""Pods are dated in whole seconds: one that is created within the second of `restartAt` would pass for an older one."""
AGAIN_S: Final = 2.0
"""How often to look while pods are being replaced."""
PROTECTED_S: Final = 10.0
"""The same after a PodDisruptionBudget has refused an eviction."""
ENDPOINTS_DELAY: Final = timedelta(seconds=2)
"""It takes a moment until a pod that is ready gets requests."""
BUDGET_DELAY: Final = timedelta(seconds=10)
"""It takes a while until a PodDisruptionBudget counts a new pod."""


class PodRestarts:
    """Restarts the pods of one Rollout object, and writes `status.restartedAt` through `store`."""

    def __init__(self, api: Api, store: StatusStore, clock: Clock) -> None:
        self._api = api
        self._store = store
        self._clock = clock
        self.needs_surge = False
        """True while the only replica is being restarted. A second replica must start before the old pod is evicted."""

    async def reconcile(self, declared: Object, rollout: Rollout) -> float | None:
        """Evicts as many of the old pods as may go now. When there is none left, writes `status.restartedAt`.

        Returns in how many seconds to requeue; None: only when something changes. Raises `BackendError`, and
        `RecordConflict` when there is a newer version of the object.
        """
        due = rollout.restart_at
        now = self._clock.now()
        if due is None or not restarts(rollout, declared):
            self.needs_surge = False
            return None
        if (early_s := (due - now).total_seconds() + ROUNDING_S) > 0:
            return early_s
        status = status_in(declared)
        stable = status.get("stableRS")
        released = status.get("currentPodHash")
        at_once = _at_once(rollout)
        missing = 0
        waits = False
        for one in await self._revisions(declared, stable):
            revision = revision_of(one)
            pods = await self._pods(one)
            old = sorted((pod for pod in pods if _created(pod) < due), key=_created)
            if revision == released != stable:
                waits = bool(old)
                continue
            available = [pod for pod in pods if _available(pod, one, now)]
            wanted = one["spec"].get("replicas", 1)
            if old and revision == stable and wanted == 1:
                self.needs_surge = True
                return AGAIN_S
            missing += max(0, wanted - len(available))
            if old:
                to_spare = min(at_once - missing, len(available) - (revision == stable))
                coming = wanted - len(old) - sum(pod not in old for pod in available)
                again_s = await self._evict(_to_evict(old, available, to_spare, at_once - coming), available, now)
                return min((again_s, *(_available_in_s(pod, one, now) for pod in pods if pod not in available)))
        if not waits:
            await self._finish(declared, due)
        return None

    async def _revisions(self, declared: Object, stable: str | None) -> list[Object]:
        """The ReplicaSets with replicas: the stable one, then the others by age."""
        metadata = declared["metadata"]
        found, _ = await self._api.list(
            REPLICA_SET, metadata["namespace"], labels=f"{ROLLOUT_LABEL}={metadata['name']}"
        )
        running = [one for one in found if one["spec"].get("replicas", 1)]
        return sorted(running, key=lambda one: (revision_of(one) != stable, _created(one)))

    async def _pods(self, one: Object) -> list[Object]:
        """The pods of a ReplicaSet, without those that are terminating."""
        found, _ = await self._api.list(POD, one["metadata"]["namespace"], labels=f"{HASH_LABEL}={revision_of(one)}")
        return owned_by(one["metadata"]["uid"], found)

    async def _evict(self, going: Sequence[Object], available: Sequence[Object], now: datetime) -> float:
        """Evicts pods until a budget refuses one. Returns in how many seconds to requeue."""
        for pod in going:
            try:
                with suppress(NotFound, Conflict):  # it is gone already
                    await self._api.evict(pod["metadata"]["namespace"], pod["metadata"]["name"], pod["metadata"]["uid"])
            except DisruptionBudgetExceeded:
                return AGAIN_S if any(now - _ready_at(one) < BUDGET_DELAY for one in available) else PROTECTED_S
        return AGAIN_S

    async def _finish(self, declared: Object, due: datetime) -> None:
        self.needs_surge = False
        if self._store.is_ahead_of(declared):
            return  # it was written in this very reconcile, and that change requeues it
        restarted = {"conditions": conditions_in(declared), "restartedAt": format_time(due)}
        await self._store.write_status(declared, {**(declared.get("status") or {}), **restarted})


def _at_once(rollout: Rollout) -> int:
    """How many pods may be missing at a time: `maxUnavailable`, and at least one."""
    asked = str(rollout.strategy.max_unavailable)
    number = int(asked.removesuffix("%"))
    return max(rollout.replicas * number // 100 if asked.endswith("%") else number, 1)


def _to_evict(old: Sequence[Object], available: Sequence[Object], to_spare: int, at_once: int) -> list[Object]:
    """The pods to evict now: of those that are available no more than `to_spare`.

    One that is not available is missing already. But no more than `at_once` are evicted in any case: when all fail
    their probes for a moment, a restart must not make an outage of it.
    """
    going = list[Object]()
    for pod in old:
        if pod in available:
            to_spare -= 1
            if to_spare < 0:
                continue
        going.append(pod)
    return going[: max(at_once, 0)]


def _available(pod: Object, one: Object, now: datetime) -> bool:
    return _available_in_s(pod, one, now) <= 0


def _available_in_s(pod: Object, one: Object, now: datetime) -> float:
    """In how many seconds a pod that stays ready is available; one that is not ready, never."""
    wait = max(timedelta(seconds=one["spec"].get("minReadySeconds", 0)), ENDPOINTS_DELAY)
    return (_ready_at(pod) + wait - now).total_seconds() if ready_since(pod) else inf


def _ready_at(pod: Object) -> datetime:
    return datetime.fromisoformat(ready_since(pod))


def _created(one: Object) -> datetime:
    return datetime.fromisoformat(one["metadata"]["creationTimestamp"])
