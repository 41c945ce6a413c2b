"""Logs what the controller would do next for a Rollout object, and does nothing: for a try beside a running Argo."""

from __future__ import annotations

import logging
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.declaration.policy_defaults import AttemptDefaults
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.reconcilers.rollout.cached_decision import decide_from_cache, is_cached
from bluegreen.controller.reconcilers.rollout.status_records import StatusRecords
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status.record_condition import record_in
from bluegreen.core.actions import Cancel
from bluegreen.core.decide import Decision
from bluegreen.core.spec import Rollout
from bluegreen.engine.act import action_text
from bluegreen.errors import SpecError

DECISIONS_MAX: Final = 10
"""So many decisions are made one after the other on the same snapshot, until one has something to do."""
log = logging.getLogger("bluegreen")


class DryRun:
    """Takes the place of a `Reconciler`. It starts each time from the object's status, since nothing that it has
    decided was ever done."""

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        self._key = key
        self._shared = shared
        self._cache = CachedClient(shared.informers)
        self._records = StatusRecords(self._cache, key.kind, key.namespace, key.name, self._read_spec, shared.clock.now)
        own = (key.namespace, key.name)
        home = shared.connection.api.namespace
        self._defaults = AttemptDefaults(shared.informers, shared.specs, *own, home)
        self._logged: tuple[str, ...] = ()

    @property
    def marks(self) -> set[Mark]:
        """What the last look at the cache depended on."""
        return self._cache.marks

    async def reconcile(self) -> float | None:
        """Logs what would be done now, if that is new. Seconds until time alone may change it."""
        self._cache.marks.clear()
        try:
            decision = await self._decide()
        except SpecError as error:
            self._log((f"refuse it: {error}",))
            return None
        if decision is None:
            self._log(("look at its layers outside the cluster, which a dry run does not",))
            return None
        self._log(tuple(action_text(one) for one in decision.actions if not isinstance(one, Cancel)))
        now = self._shared.clock.now()
        return max((decision.wake_at - now).total_seconds(), 1.0) if decision.wake_at else None

    async def close(self) -> None:
        """Does nothing: nothing is open."""

    async def _read_spec(self, one: Object) -> Rollout:
        return (await self._defaults.read(self._cache, one, record_in(one))).rollouts[0]

    async def _decide(self) -> Decision | None:
        """The next decision that has something to do; None when the cache does not have all that it depends on."""
        stored = await self._records.load()
        clock = self._shared.clock
        assert stored.rollout is not None, "a Rollout object declares one"
        if not is_cached(stored.rollout):
            return None
        left = DECISIONS_MAX
        while True:
            caches = self._shared.connection.caches
            seen = await decide_from_cache(self._cache, caches, stored, clock.now(), clock.started_at)
            left -= 1
            if seen.settled or seen.decision.actions or not left:
                return seen.decision
            stored = evolve(stored, record=seen.decision.record, unsaved=False)

    def _log(self, would: tuple[str, ...]) -> None:
        if would == self._logged:
            return
        self._logged = would
        log.info("%s: would %s", self._key, "; ".join(would) or "do nothing")
