"""A simulated engine process. It can be killed at any await, and any of its calls can fail or stall."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime, timedelta
from typing import Any, Final

from attrs import evolve

from bluegreen.core.actions import Action
from bluegreen.core.snapshot import ActionFailure, LayerSeen, Observed, Outcome
from bluegreen.core.spec import Rollout
from bluegreen.engine import Engine
from bluegreen.engine.clock import Clock
from bluegreen.engine.engine import driver_of
from bluegreen.engine.events import Acted, Acting, Event
from bluegreen.engine.observation import Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.ports import Backend
from bluegreen.testing.simulator.fault_proxy import FaultProxy, is_nth, with_faults
from bluegreen.testing.trace import Trace

START: Final = datetime(2026, 1, 1, 12, 0, tzinfo=UTC)
"""The wall-clock time at which a simulation starts."""
IDLE_POLL_S: Final = 3600.0
"""Seconds between an engine's polls once no more faults can make it miss a change notification."""
RUNAWAY: Final = 3000
"""The number of trace events in one simulated second at which an engine counts as busy-looping and is killed."""
KILLED_NOTE: Final = "is killed"
"""The text added to the trace when an engine is killed. `scripts.transcript` looks for this exact text."""


def simulated_clock(offset_s: float = 0.0, begins_at: datetime = START) -> Clock:
    """Return a clock that shows `begins_at`, plus the elapsed virtual time, plus `offset_s` seconds."""
    loop = asyncio.get_running_loop()
    return Clock(wall=lambda: begins_at + timedelta(seconds=loop.time() + offset_s))


class EngineProcess:
    """A simulated process that runs one engine until it is killed or stopped.

    `proxy` injects faults into the engine's backend calls. `kills_after_events` schedules crashes: for example, the
    entry `("Saved", 2)` kills the engine after its second `Saved` event.
    """

    def __init__(self, who: str, rollout: Rollout, backend: Backend, trace: Trace, clock_s: float = 0.0) -> None:
        self.who = who
        self.clock_s = clock_s
        self.proxy = FaultProxy(lambda text: trace.note(text, who), self.kill)
        self.kills_after_events: list[tuple[str, int]] = []
        self._trace = trace
        self._killed = False
        self._action: Action | None = None
        backend = with_faults(backend, self.proxy)
        clock = simulated_clock(clock_s, trace.begins_at or START)
        observer = trace.observer(who)
        self.proxy.current_action = lambda: self._action
        self.proxy.on_late_action = lambda action: observer(Acted(action))
        self.engine = Engine(rollout, backend, observers=[observer, self._on_event], clock=clock)
        self.driver = driver_of(self.engine)
        self.driver.notifier.enabled = False
        self.driver.initial.unchecked = None  # a simulation need not have every metric provider
        self.reader = SimulatedReader(rollout, backend, clock, self.engine.tasks)
        self.driver.reader = self.reader
        self._task = asyncio.create_task(self._run(), name=who)

    @property
    def alive(self) -> bool:
        """Whether the process is running and has not been killed."""
        return not self._killed and not self._task.done()

    async def _run(self) -> None:
        async with self.engine:
            assert self.driver.loop_task is not None
            await asyncio.wait([self.driver.loop_task])

    def kill(self) -> None:
        """Kill the process at its next await. It cannot finish its work or start another call."""
        self._killed = True
        self._trace.note(KILLED_NOTE, self.who)
        self.proxy.dead = True
        if self.driver.loop_task is not None:
            self.driver.loop_task.cancel()

    def mend(self) -> None:
        """Stop injecting faults into this simulated engine process."""
        self.proxy.mend()
        self.kills_after_events.clear()
        self.reader.stale_looks = self.reader.repeats = 0

    def trust_watches(self) -> None:
        """Poll only rarely and rely on watches to report changes, which makes a long idle period cheap to simulate."""
        self.driver.missed_s = IDLE_POLL_S

    async def wait(self) -> None:
        """Wait until the process has ended, and re-raise any exception from the engine."""
        await asyncio.wait([self._task])
        if not self._task.cancelled():
            self._task.result()

    def _on_event(self, event: Event) -> None:
        if isinstance(event, Acting):
            self._action = event.action
        moments = self._trace.moments
        if len(moments) > RUNAWAY and moments[-1].at_s - moments[-RUNAWAY].at_s < 1:
            self._trace.runaway = len(moments) - 1
            self.kill()
        if is_nth(self.kills_after_events, type(event).__name__):
            self.kill()


class SimulatedReader(WorldReader):
    """Reads the record and takes snapshots for a simulated engine, and can inject two faults into the snapshots.

    Stale cache: `stale_looks` is the number of upcoming snapshots that are out of date. Each shows the routers and
    workloads as they were `age` snapshots ago, and is flagged as cached.

    Duplicate delivery: `repeats` is the number of upcoming snapshots that include all earlier measurement and hook
    results again.
    """

    stale_looks = 0
    age = 1
    repeats = 0

    def __init__(self, rollout: Rollout, backend: Backend, clock: Clock, tasks: Tasks) -> None:
        super().__init__(rollout, backend, clock, tasks)
        self._observations: list[Observation] = []
        self._outcomes: list[Outcome] = []

    async def observe(self, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """Read the record and take a snapshot, then make it stale or repeat old results if such a fault is active.

        `troubles` are the engine's recently failed actions, which are included in the snapshot.
        """
        observation = await super().observe(troubles)
        if self.repeats > 0:
            self.repeats -= 1
            repeated = [outcome for outcome in self._outcomes if outcome not in observation.snapshot.outcomes]
            observation = evolve(
                observation, snapshot=evolve(observation.snapshot, outcomes=(*observation.snapshot.outcomes, *repeated))
            )
        self._outcomes += [outcome for outcome in observation.snapshot.outcomes if outcome not in self._outcomes]
        if self.stale_looks <= 0 or not self._observations:
            self._observations = [*self._observations[-20:], observation]
            return observation
        self.stale_looks -= 1
        stale = self._observations[-min(self.age, len(self._observations))].snapshot
        layers = tuple(LayerSeen(layer.name, not_live(layer.seen)) for layer in stale.layers)
        return evolve(
            observation, snapshot=evolve(observation.snapshot, workloads=not_live(stale.workloads), layers=layers)
        )


def not_live(observation: Any) -> Any:
    """Return a copy of an observed router or workload state, flagged as if it had been read from a cache."""
    return evolve(observation, live=False) if isinstance(observation, Observed) else observation
