"""`simulate`: plays a release of a rollout in a simulated world, with faults, in virtual time."""

from __future__ import annotations

import asyncio
from typing import TypeAlias

from attrs import define, field

from bluegreen.backends.memory import World
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Paused, PauseReason, Promoting, Record
from bluegreen.core.spec import Analysis, Metric, Rollout
from bluegreen.testing import virtual_time
from bluegreen.testing.simulator.fault_injection import FaultInjector
from bluegreen.testing.simulator.fault_validation import validate_faults
from bluegreen.testing.simulator.faults import NO_FAULTS, Crash, Faults, Happening, waits_for_call
from bluegreen.testing.simulator.harness import Harness
from bluegreen.testing.simulator.simulated_providers import SimulatedProviders, with_simulated_queries
from bluegreen.testing.simulator.world_spec import ScheduledRelease, SimulatedWorld
from bluegreen.testing.trace import Trace

LONGEST_S = 86_400.0
"""Whatever is declared, a simulation goes on for no more than a day unless it is asked to."""
WAITS_FOR_CALL_S = 7200.0
"""A fault that waits for a call has so long to happen."""
PATIENCE_S = 300.0
"""What a release may take beyond all that the rollout declares."""


def simulate(
    rollout: Rollout, world: SimulatedWorld | None = None, faults: Faults = NO_FAULTS, *, for_s: float | None = None
) -> Trace:
    """Plays the release of the world's builds under this rollout, in virtual time, and returns what happened.

    The declared template is live and Healthy first; then each build is declared at its moment, faults happen at theirs,
    and once the last is over they stop, and the rollout has `for_s` seconds to finish (default: what it declares, and
    some minutes). Metrics and hooks are simulated; nothing outside is called. The same arguments give the same trace.
    Raises `MisfitFaults` for faults that could never happen here, and `NotHealthy` when the declared template does not
    get there.
    """
    like = world or SimulatedWorld.of(rollout)
    validate_faults(faults, rollout, like)

    async def main() -> Trace:
        return await _Simulation(with_simulated_queries(rollout), like, faults).run(for_s)

    return virtual_time.run(main())


def long_enough_s(rollout: Rollout) -> float:
    """Seconds in which any release of this rollout has an end when nothing goes wrong: its deadlines and delays."""
    strategy = rollout.strategy
    policy = rollout.policy
    measuring_s = sum(_analysis_s(one) for one in strategy.analyses)
    deadlines_s = rollout.progress_deadline_seconds + policy.layer_deadline_seconds * (1 + len(policy.routers))
    hooks_s = sum(one.deadline_seconds for one in policy.hooks)
    delays_s = strategy.scale_down_delay_seconds + strategy.abort_scale_down_delay_seconds + rollout.min_ready_seconds
    all_s = measuring_s + deadlines_s + hooks_s + delays_s + strategy.auto_promotion_seconds + PATIENCE_S
    return min(all_s, LONGEST_S)


def _analysis_s(analysis: Analysis) -> float:
    def takes_s(metric: Metric) -> float:
        tries = metric.wanted + metric.consecutive_error_limit + 1
        return metric.initial_delay_seconds + tries * (metric.interval_seconds + metric.error_backoff_seconds + 1)

    return max((takes_s(one) for one in analysis.metrics), default=0.0)


class _Simulation:
    """One simulation; lives as long as its loop."""

    def __init__(self, rollout: Rollout, like: SimulatedWorld, faults: Faults) -> None:
        self.rollout = rollout
        self.like = like
        self.faults = faults
        world = World(rollout)
        self.providers = SimulatedProviders(rollout, like, world)
        trace = Trace(world, begins_at=like.begins_at)
        self.harness = Harness(rollout, world, metrics=self.providers.by_name, hooks=self.providers, trace=trace)
        self.injector = FaultInjector(self.harness, like)
        self.approver = _Approver(self.harness, 0.0)
        for revision, build in like.builds.items():
            world.set_ready_after(revision, build.ready_after_s)
            world.set_dies_after(revision, build.dies_after_s)
            world.set_gives_up_after(revision, build.gives_up_after_s)
        for name, behaviour in like.layers.items():
            layer = world.layers[name]
            layer.converge_after_s = behaviour.converge_after_s
            layer.drains_after_s = behaviour.drains_after_s
            layer.probed = behaviour.probed

    async def run(self, for_s: float | None) -> Trace:
        """The first deployment, the releases with their faults, and the time to finish."""
        trace = self.harness.trace
        trace.listeners += [
            lambda _: self.providers.update(),
            lambda moment: self.approver.on_record(moment.truth.record),
        ]
        try:
            process = await self.harness.first_deployment()
            if not self.faults.happenings:
                process.trust_watches()
            trace.begin({one: build.name for one, build in self.like.builds.items()})
            self.approver.after_s = self.like.promotes_after_s
            await self._play()
            await self.injector.stop()
            await self.harness.run_without_faults(long_enough_s(self.rollout) if for_s is None else for_s)
            trace.turned_bad = self.providers.turned_bad()
            return trace
        finally:
            trace.listeners.clear()
            await self.approver.stop()

    async def _play(self) -> None:
        began_s = asyncio.get_running_loop().time()
        steps: list[tuple[float, ScheduledRelease | Happening]] = [(one.at_s, one) for one in self.like.releases]
        steps += [(one.at_s, one) for one in self.faults.in_order()]
        for at_s, one in sorted(steps, key=lambda step: step[0]):
            await asyncio.sleep(max(began_s + at_s - asyncio.get_running_loop().time(), 0.0))
            if isinstance(one, ScheduledRelease):
                await self.injector.release(one.build)
            else:
                await self.injector.inject(one)
        last_s = max((one.at_s + self._duration_s(one) for one in self.faults.happenings), default=0.0)
        await asyncio.sleep(max(began_s + last_s - asyncio.get_running_loop().time(), 0.0))

    def _duration_s(self, one: Happening) -> float:
        """One that waits for a call has until the end of any release to happen."""
        if waits_for_call(one):
            return min(long_enough_s(self.rollout), WAITS_FOR_CALL_S)
        return one.back_after_s if isinstance(one, Crash) else getattr(one, "for_s", 0.0)


_Wait: TypeAlias = tuple[int, str]
"""An attempt, and the gate of it that waits for a person."""


@define
class _Approver:
    """A person who approves each gate that has waited for one for `after_s` seconds; None: none, from now on."""

    harness: Harness
    after_s: float | None
    _waits: _Wait | None = None
    _tasks: set[asyncio.Task[None]] = field(factory=set[asyncio.Task[None]])

    def on_record(self, record: Record | None) -> None:
        """Has to be called whenever the record may be another one."""
        before = self._waits
        self._waits = _waiting_gate(record)
        if self._waits is not None and self._waits != before and self.after_s is not None:
            task = asyncio.get_running_loop().create_task(self._approve(self._waits, self.after_s))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        """Cancels what would still be approved."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _approve(self, waits: _Wait, after_s: float) -> None:
        await asyncio.sleep(after_s)
        while self._waits == waits and self.after_s is not None:
            if waits[1] == PROMOTION:
                await self.harness.command("promote")
            else:
                await self.harness.command("approve", gate=waits[1])
            await asyncio.sleep(max(after_s, 1.0))  # it may have been refused, or lost


def _waiting_gate(record: Record | None) -> _Wait | None:
    phase = record.phase if record else None
    if record is None or not isinstance(phase, Paused | Promoting) or phase.reason is not PauseReason.PERSON:
        return None
    return record.attempt, phase.gate or PROMOTION
