"""Reconciles one Rollout object: first from the cache, then with a step of its engine if that may be needed."""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from attrs import evolve

from bluegreen.backends.kubernetes.cache.entry import is_newer
from bluegreen.backends.kubernetes.cache.informer import CacheLags, Mark
from bluegreen.backends.kubernetes.client.flow_control import urgent
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.analysis_runs.sync import AnalysisRunSync
from bluegreen.controller.argo.annotations import ArgoAnnotations
from bluegreen.controller.argo.canary import is_canary, rollout_for_handoff
from bluegreen.controller.declaration.fallback_rollout import fallback_rollout
from bluegreen.controller.declaration.policy_defaults import AttemptDefaults
from bluegreen.controller.declaration.rollout_warnings import RolloutWarnings
from bluegreen.controller.declaration.spec_reader import format_problems
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.reconcilers.rollout.cached_decision import CachedDecision, decide_from_cache, is_cached
from bluegreen.controller.reconcilers.rollout.engine_lifecycle import BackgroundContext, open_engine
from bluegreen.controller.reconcilers.rollout.expectations import NONE, Expectations
from bluegreen.controller.reconcilers.rollout.handover import hand_over
from bluegreen.controller.reconcilers.rollout.pod_restarts import PodRestarts
from bluegreen.controller.reconcilers.rollout.status_records import StatusRecords
from bluegreen.controller.reconcilers.rollout.write_pace import COUNTS_S, WritePace, is_awaited
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status import RECORD, status_in
from bluegreen.controller.status.record_condition import record_text
from bluegreen.core.actions import Ensure, Point, Retire
from bluegreen.core.record import Degraded, Healthy, Record
from bluegreen.core.snapshot import Snapshot
from bluegreen.core.spec import Rollout
from bluegreen.engine import Engine, Step
from bluegreen.engine.events import Event, Finished, Observer
from bluegreen.errors import BackendError, RecordConflict, SpecError
from bluegreen.ports import Stored

STALE_CACHE_S: Final = 0.5
"""How soon to try again while the cache does not have our own last write yet."""
GRACE_S: Final = 1.0
"""So long an invalid spec is no error: a template that is applied with its Rollout may arrive a little later."""
IDLE_S: Final = 60.0
"""The engine of a healthy rollout is closed when nothing is due for longer than this."""


class Reconciler:
    """Reconciles one Rollout object. Its calls must not overlap."""

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        self._key = key
        self._shared = shared
        self._clock = shared.clock
        api = shared.connection.api
        self._cache = CachedClient(shared.informers)
        where = key.kind, key.namespace, key.name
        self._records = StatusRecords(
            api, *where, self._read_spec, self._clock.now, shared.missing_fields, shared.statuses
        )
        self._restarts = PodRestarts(api, self._records, self._clock)
        self._warnings = RolloutWarnings()
        self._runs = AnalysisRunSync(api, self._cache, key.kind, self._clock)
        self._annotations = ArgoAnnotations(api, self._cache, key.kind, self._clock.now)
        self._records.apply_other_requests = self._runs.apply_terminations
        self._defaults = AttemptDefaults(shared.informers, shared.specs, key.namespace, key.name, api.namespace)
        self._records.defaults = self._defaults
        self._engine = BackgroundContext[Engine]()
        self._engine_rollout: Rollout | None = None
        """What the engine was opened for."""
        self._retries = False
        """The last step has asked for another one: the cache is not worth a look before that."""
        self._followed: str | None = None
        """The record that this process has looked live since."""
        self._lost_a_save = False
        """The cache may not have the newest version of the object."""
        self._lags_since_s: float | None = None
        """Since when the cache has lacked something that was seen live."""
        self._invalid_since_s: float | None = None
        self._pace = WritePace(self._clock, shared.busy)
        self._generation: int | None = None
        """The newest one that a step has seen."""
        self.expectations = NONE

    @property
    def marks(self) -> set[Mark]:
        """What the last look at the cache depended on."""
        return self._cache.marks

    async def reconcile(self) -> float | None:
        """Does what is due. Returns in how many seconds to requeue; None: only when something changes.

        Raises `BackendError` when the cluster refuses or does not answer.
        """
        body = self._shared.informers.of(self._key.kind).get(self._key.namespace, self._key.name)
        self.expectations = NONE
        if body is None:
            await self.close()
            return None
        if self._records.version and is_newer(self._records.version, body["metadata"]["resourceVersion"]):
            return STALE_CACHE_S  # with its marks as they are
        self._cache.marks.clear()
        try:
            stored = await self._records.read(body)
            assert stored.rollout is not None, "a Rollout object declares one"
            again_s = await self._reconcile(body, stored, stored.rollout)
            return _soonest(again_s, await self._restarts.reconcile(body, stored.rollout), self._defaults.again_s)
        except RecordConflict:
            self._lost_a_save = True
            return 0.0
        except SpecError as error:
            return await self._report_invalid_spec(body, error)

    async def close(self) -> None:
        """Closes the engine, and cancels what it measures."""
        self._engine_rollout = None
        await self._engine.close()

    async def _reconcile(self, body: Object, stored: Stored, rollout: Rollout) -> float | None:
        if await self._annotations.note_workload(body, rollout):
            return STALE_CACHE_S  # or as soon as the watch has the object with it
        if self._retries or not is_cached(rollout):
            return await self._step(body, rollout, stored)
        new = self._is_new_generation(body)  # some fields are for ReplicaSets alone, and decide nothing
        lags_since_s = self._lags_since_s
        self._lags_since_s = None
        try:
            seen = await self._decide_from_cache(body, stored)
        except BackendError as error:
            uptime_s = self._clock.uptime_s()
            since_s = uptime_s if lags_since_s is None else lags_since_s
            if isinstance(error, CacheLags) and not (new or stored.unsaved) and uptime_s < since_s + STALE_CACHE_S:
                self._lags_since_s = since_s
                return STALE_CACHE_S  # or as soon as the watch has caught up
            return _soonest(await self._step(body, rollout, stored), 0.0 if new else None)
        if new or not seen.settled:  # if the step finds nothing to do, the status needs another look
            stands = not self._lost_a_save and seen.stands()
            return _soonest(await self._step(body, rollout, stored, seen if stands else None), COUNTS_S)
        if seen.decision.record is not stored.record:
            self._records.keep(body, seen.decision.record)
        return await self._settle(body, rollout, seen.decision.record, seen)

    async def _decide_from_cache(self, body: Object, stored: Stored) -> CachedDecision:
        now = self._clock.now()
        since = self._clock.started_at
        engine = self._engine.value
        tasks = engine.tasks if engine else None
        followed = self._followed == record_text(body)
        informers = self._shared.informers
        return await decide_from_cache(self._cache, informers, stored, now, since, tasks, followed=followed)

    def _is_new_generation(self, body: Object) -> bool:
        """Whether neither this process nor the status has seen the spec as it is now."""
        generation = body["metadata"].get("generation")
        return generation != self._generation and str(status_in(body).get("observedGeneration")) != str(generation)

    async def _step(
        self, body: Object, rollout: Rollout, stored: Stored, seen: CachedDecision | None = None
    ) -> float | None:
        """Has the engine observe live and decide, unless what was `seen` in the cache stands; then save and act."""
        self._generation = body["metadata"].get("generation")
        engine = await self._open_engine(body, rollout)
        lost = self._lost_a_save
        self._lost_a_save = False
        if not lost:
            self._records.offer(body, stored)
        with urgent(stored.record is not None and isinstance(stored.record.phase, Degraded)):  # traffic goes back
            step = await (seen.carry_out(engine) if seen else engine.step())
        if self._records.version != stored.version:
            self._pace.stepped()
        self._retries = step.again_s is not None
        self._followed = self._records.text if step.saw_all else None
        runs_s = await self._runs.sync(body, rollout, step.decision.record, step.look.snapshot)
        if not is_cached(rollout):  # else they follow once it rests
            await self._annotations.sync(body, rollout, step.decision.record)
        if not self._retries and any(isinstance(one, Ensure | Point | Retire) for one in step.decision.actions):
            self.expectations = Expectations.of(self._records.version, step.look.snapshot)  # what was done is news
        wait_s = step.wait_s(self._clock.now(), watched=step.settled or is_cached(rollout))
        return _soonest(wait_s, runs_s, await self._update_stale_status(body, step))

    async def _update_stale_status(self, body: Object, step: Step) -> float | None:
        """After a record that did not need a write: writes the status that follows, once the record is stable."""
        if not self._records.status_is_stale:
            return None
        record = step.decision.record
        rollout = step.look.rollout
        if record is not step.look.stored.record:
            return STALE_CACHE_S
        return None if await self._write_status(body, rollout, record, step.look.snapshot) else COUNTS_S

    async def _open_engine(self, body: Object, rollout: Rollout) -> Engine:
        """The engine that is open, unless it was opened for another spec."""
        before = self._engine_rollout
        engine = self._engine.value
        if engine and before and (before is rollout or _with_scale(before, rollout) == rollout):
            return engine
        await self.close()
        kind = self._key.kind
        shared = self._shared
        owner = {"apiVersion": kind.version, "kind": kind.name, "metadata": body["metadata"]}
        observers: list[Observer] = [partial(shared.on_event, owner), self._on_event]
        find_run = self._runs.find_measuring
        context = open_engine(rollout, owner, shared.connection, self._records, self._clock, observers, find_run)
        engine = await self._engine.open(context, f"engine of {self._key}")
        self._engine_rollout = rollout
        return engine

    def _on_event(self, event: Event) -> None:
        """Reconciles as soon as a measurement or a hook has finished."""
        if isinstance(event, Finished):
            self._shared.enqueue(self._key)

    async def _settle(self, body: Object, rollout: Rollout, record: Record, seen: CachedDecision) -> float | None:
        """With nothing to do: writes the status if it has changed, and closes an engine that is not needed."""
        wake_at = seen.decision.wake_at
        due_s = None if wake_at is None else (wake_at - self._clock.now()).total_seconds()
        if is_canary(body):
            return await hand_over(self._shared.connection.api, self._records, body, seen.snapshot)
        written = await self._write_status(body, rollout, record, seen.snapshot)
        self.expectations = Expectations.of(self._records.version, seen.snapshot)
        if not written:
            return _soonest(self._pace.again_s, due_s)
        noted = await self._annotations.sync(body, rollout, record, self._pace.yields)
        if isinstance(record.phase, Healthy) and (due_s is None or due_s > IDLE_S):
            await self.close()
            self._records.rest()
        runs_s = await self._runs.sync(body, rollout, record, seen.snapshot)
        return _soonest(due_s, None if noted else self._pace.again_s, runs_s)

    async def _write_status(self, body: Object, rollout: Rollout, record: Record, snapshot: Snapshot) -> bool:
        return await self._write(body, self._records.status_of(body, rollout, record, snapshot))

    async def _report_invalid_spec(self, body: Object, error: SpecError) -> float | None:
        """Writes into the status what is wrong with the spec, if it still is after the grace period."""
        if self._in_grace_period():
            return GRACE_S
        await self._write(body, self._records.invalid_status(body, format_problems(error.problems)))
        return None

    async def _write(self, body: Object, status: dict[str, Any]) -> bool:
        """Writes the status if anything in it is new; False when it is too early for another write."""
        before = dict(body.get("status") or {})
        before["conditions"] = [one for one in before.get("conditions") or () if one["type"] != RECORD]
        if before == {"conditions": [], **status}:
            return True
        if not is_awaited(before, status) and self._pace.holds_counts():
            return False
        self._pace.wrote_status()
        followed = self._followed == record_text(body)
        await self._records.write_status(body, status)
        self._followed = self._records.text if followed else None
        return True

    async def _read_spec(self, one: Object) -> Rollout:
        """The rollout that an object declares, or a fallback while that cannot be used: aborts, scaling and scale-downs
        do not wait for somebody to fix a template."""
        cache = self._cache
        specs = self._shared.specs
        record = self._records.record_in(one)
        if is_canary(one) and record:
            return await rollout_for_handoff(cache, specs, one, record)
        try:
            loaded = await self._defaults.read(cache, one, record)
        except SpecError as error:
            if record is None or self._in_grace_period():
                raise
            self._records.invalid_spec = format_problems(error.problems)
            return await fallback_rollout(cache, specs, one, record)
        self._records.invalid_spec = ""
        self._invalid_since_s = None
        self._records.warnings = await self._warnings.read(cache, one, loaded)
        return self._restarts.with_surge(loaded.rollouts[0])

    def _in_grace_period(self) -> bool:
        """Whether the spec has become invalid only now."""
        uptime_s = self._clock.uptime_s()
        if self._invalid_since_s is None:
            self._invalid_since_s = uptime_s
        return uptime_s < self._invalid_since_s + GRACE_S


def _soonest(*waits_s: float | None) -> float | None:
    return min((one for one in waits_s if one is not None), default=None)


def _with_scale(rollout: Rollout, to: Rollout) -> Rollout:
    """The rollout with the fields of `to` that an engine is told with each step, and is not opened again for."""
    return evolve(rollout, replicas=to.replicas, paused=to.paused, restart_at=to.restart_at)
