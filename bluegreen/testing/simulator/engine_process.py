"""One engine in a process of its own: it can be killed at any await, and each of its calls can fail or stall."""

# A real process is killed from outside, with no chance to finish anything; what stands for that here has to reach in.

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
from bluegreen.engine.events import Acted, Acting, Event
from bluegreen.engine.observation import Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.ports import Backend
from bluegreen.testing.simulator.fault_proxy import FaultProxy, is_nth, with_faults
from bluegreen.testing.trace import Trace

START: Final = datetime(2026, 1, 1, 12, 0, tzinfo=UTC)
"""What wall clocks show when a simulation begins."""
IDLE_POLL_S: Final = 3600.0
"""How often an engine looks at a world in which no watch can fail."""
RUNAWAY: Final = 3000
"""So many moments in less than a second of the world's time: the engine loops without resting, and is killed."""


def simulated_clock(offset_s: float = 0.0, begins_at: datetime = START) -> Clock:
    """A clock that shows the world's time, which begins at this moment, shifted by so much."""
    loop = asyncio.get_running_loop()
    return Clock(wall=lambda: begins_at + timedelta(seconds=loop.time() + offset_s))


class EngineProcess:
    """Runs one engine from when it is made until it is killed or stopped.

    `proxy` has the faults of its calls; `kills_after_events` kill it after the n-th event of a name.
    """

    def __init__(self, who: str, rollout: Rollout, backend: Backend, trace: Trace, clock_s: float = 0.0) -> None:
        self.who = who
        self.clock_s = clock_s
        self.proxy = FaultProxy(lambda what: trace.note(what, who), self.kill)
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
        self.looker = SimulatedLooker(rollout, backend, clock, self.engine.tasks)
        self.engine._driver.looker = self.looker
        self._task = asyncio.create_task(self._run(), name=who)

    @property
    def alive(self) -> bool:
        """The process runs, and has not been killed."""
        return not self._killed and not self._task.done()

    async def _run(self) -> None:
        async with self.engine:
            assert self.engine._driving is not None
            await asyncio.wait([self.engine._driving])

    def kill(self) -> None:
        """Ends the process at its next await, with no chance to finish anything, or to begin another call."""
        self._killed = True
        self._trace.note("is killed", self.who)
        self.proxy.dead = True
        if self.engine._driving is not None:
            self.engine._driving.cancel()

    def mend(self) -> None:
        """Ends all of its faults."""
        self.proxy.mend()
        self.kills_after_events.clear()
        self.looker.stale_looks = self.looker.repeats = 0

    def trust_watches(self) -> None:
        """From now on it looks seldom by itself: every change is told. So a day at rest costs little."""
        self.engine._driver.missed_s = IDLE_POLL_S

    async def wait(self) -> None:
        """Returns when the process has ended; raises what the engine raised."""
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


class SimulatedLooker(WorldReader):
    """Observes the world for an engine, and can be made to return old observations, or old outcomes again.

    The next `stale_looks` looks show what was true `age` looks ago, marked as not live; the next `repeats` looks have
    the outcomes of all earlier ones in them once more.
    """

    stale_looks = 0
    age = 1
    repeats = 0

    def __init__(self, rollout: Rollout, backend: Backend, clock: Clock, tasks: Tasks) -> None:
        super().__init__(rollout, backend, clock, tasks)
        self._looks: list[Observation] = []
        self._outcomes: list[Outcome] = []

    async def look(self, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """The record as it is; the world as it is, or as it was."""
        look = await super().look(troubles)
        if self.repeats > 0:
            self.repeats -= 1
            again = [one for one in self._outcomes if one not in look.snapshot.outcomes]
            look = evolve(look, snapshot=evolve(look.snapshot, outcomes=(*look.snapshot.outcomes, *again)))
        self._outcomes += [one for one in look.snapshot.outcomes if one not in self._outcomes]
        if self.stale_looks <= 0 or not self._looks:
            self._looks = [*self._looks[-20:], look]
            return look
        self.stale_looks -= 1
        old = self._looks[-min(self.age, len(self._looks))].snapshot
        layers = tuple(LayerSeen(one.name, not_live(one.seen)) for one in old.layers)
        return evolve(look, snapshot=evolve(look.snapshot, workloads=not_live(old.workloads), layers=layers))


def not_live(seen: Any) -> Any:
    """An observation, marked as coming from a cache."""
    return evolve(seen, live=False) if isinstance(seen, Observed) else seen
