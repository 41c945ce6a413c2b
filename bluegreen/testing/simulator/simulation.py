"""The `simulate` function, which runs a release with injected faults on in-memory pods and routers, in virtual time."""

from __future__ import annotations

import asyncio
import math

from attrs import define, evolve, field

from bluegreen.backends.memory import World
from bluegreen.core.gate_order import window_name
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import Paused, PauseReason, Promoting, Record
from bluegreen.core.retention import ABORT_DELAY_S
from bluegreen.core.spec import Analysis, Metric, Rollout
from bluegreen.testing import virtual_time
from bluegreen.testing.simulator.engine_process import START, simulated_clock
from bluegreen.testing.simulator.fault_injection import FaultInjector
from bluegreen.testing.simulator.fault_validation import validate_faults, validate_names
from bluegreen.testing.simulator.faults import NO_FAULTS, Crash, Faults, Happening, LoseRecord, waits_for_call
from bluegreen.testing.simulator.harness import Harness
from bluegreen.testing.simulator.simulated_providers import SimulatedProviders, partial_levels, with_simulated_queries
from bluegreen.testing.simulator.value_draws import validate_values
from bluegreen.testing.simulator.world_spec import Build, ScheduledRelease, SimulatedWorld, unknown_fault
from bluegreen.testing.trace import Trace

LONGEST_S = 86_400.0
"""The upper limit, in seconds, on the default time that a simulated rollout gets to finish, and on the durations
that `verify` can assume. Simulating virtual time is fast, but not free."""
WAITS_FOR_CALL_S = 7200.0
"""The maximum number of seconds to wait for the call that triggers a fault."""
WINDOW_WAIT_MAX_S = 31 * 86_400.0
"""Seconds for which a simulation follows a release that waits for its release window."""
PATIENCE_S = 300.0
"""Extra seconds that a release may take, on top of the rollout's own deadlines and delays."""


def simulate(
    rollout: Rollout, world: SimulatedWorld | None = None, faults: Faults = NO_FAULTS, *, for_s: float | None = None
) -> Trace:
    """Simulate releasing the application versions (`Build`) listed in `world`, and return a trace of all events.

    The rollout's own template is deployed first and becomes Healthy. Each build is then applied, and each fault
    injected, at its scheduled time. After the last fault has ended, the rollout has `for_s` seconds to finish. The
    default is the sum of its deadlines and delays, plus a few minutes. It is extended by up to a day for a late
    approval, and by up to 31 days for a closed window.

    Metrics and hooks are simulated, and no external system is called. The same arguments produce the same trace.

    Raises `MisfitFaults` if one of the `faults` could never occur, for example because it names an unknown router.
    Raises `NotHealthy` if the rollout's own template does not become Healthy.
    Raises `ValueError` if `world` names an unknown metric, hook or router, or has values that a metric cannot read.
    """
    if isinstance(world, Build):
        raise TypeError("simulate needs a SimulatedWorld; write simulate(rollout, SimulatedWorld.of(rollout, build))")
    return simulate_with_providers(rollout, world or SimulatedWorld.of(rollout), faults, for_s)[0]


def simulate_with_providers(
    rollout: Rollout, spec: SimulatedWorld, faults: Faults = NO_FAULTS, for_s: float | None = None
) -> tuple[Trace, SimulatedProviders]:
    """Run `simulate`, and also return its providers, which know when each build became available and live."""
    validate_faults(faults, rollout, spec)
    validate_names(rollout, spec)
    validate_values(rollout, spec)

    async def main() -> tuple[Trace, SimulatedProviders]:
        simulation = _Simulation(rollout, spec, faults)
        return await simulation.run(for_s), simulation.providers

    return virtual_time.run(main())


def _level_note(spec: SimulatedWorld) -> str:
    """Return a note if a build has a level such as `steady(0.05)`, which is easily mistaken for a real value."""
    for release in spec.releases:
        if (levels := partial_levels(release.build)) and not spec.samples:
            return (
                f"build {release.build.name} has the level {levels[0]:g} on a scale from 0 (good) to 1 (bad), which is "
                f"not a value in a metric's units; for that, use Build(values={{METRIC: {levels[0]:g}}})"
            )
    return ""


def long_enough_s(rollout: Rollout) -> float:
    """Return the maximum time, in seconds, that a release of this rollout can take if no faults are injected.

    The estimate adds up the rollout's analyses, deadlines and delays.
    """
    strategy = rollout.strategy
    policy = rollout.policy
    measuring_s = sum(_analysis_s(analysis) for analysis in strategy.analyses)
    deadlines_s = rollout.progress_deadline_seconds + policy.layer_deadline_seconds * (1 + len(policy.routers))
    hooks_s = sum(hook.deadline_seconds for hook in policy.hooks)
    abort_s = strategy.abort_scale_down_delay_seconds
    abort_s = ABORT_DELAY_S if abort_s is None else abort_s
    delays_s = strategy.scale_down_delay_seconds + abort_s + rollout.min_ready_seconds
    total_s = measuring_s + deadlines_s + hooks_s + delays_s + strategy.auto_promotion_seconds + PATIENCE_S
    return min(total_s, LONGEST_S)


def _analysis_s(analysis: Analysis) -> float:
    def takes_s(metric: Metric) -> float:
        tries = metric.wanted + metric.consecutive_error_limit + 1
        return metric.initial_delay_seconds + tries * (metric.interval_seconds + metric.error_backoff_seconds + 1)

    return max((takes_s(metric) for metric in analysis.metrics), default=0.0)


class _Simulation:
    """A single simulation run, bound to one event loop."""

    def __init__(self, declared: Rollout, spec: SimulatedWorld, faults: Faults) -> None:
        rollout = with_simulated_queries(declared)
        self.rollout = rollout
        self.spec = spec
        self.faults = faults
        world = World(rollout)
        self.providers = SimulatedProviders(rollout, spec, world, declared=declared)
        trace = Trace(world, begins_at=spec.begins_at)
        trace.measured = self.providers.measured
        trace.level_note = _level_note(spec)
        trace.unknown_fault = next(filter(None, (unknown_fault(release.build) for release in spec.releases)), "")
        unrestricted = evolve(rollout, policy=evolve(rollout.policy, windows=()))  # for the initial version
        self.harness = Harness(unrestricted, world, metrics=self.providers.by_name, hooks=self.providers, trace=trace)
        self.injector = FaultInjector(self.harness, spec)
        self.approver = _Approver(self.harness, 0.0)
        for revision, build in spec.builds.items():
            world.set_ready_after(revision, build.ready_after_s)
            world.set_dies_after(revision, build.dies_after_s)
            world.set_gives_up_after(revision, build.gives_up_after_s)
            if build.needs_traffic:
                world.set_needs_traffic(revision)
            if build.restarts:
                world.restarting.add(revision)
        for name, behaviour in spec.layers.items():
            layer = world.layers[name]
            layer.converge_after_s = behaviour.converge_after_s
            layer.drains_after_s = behaviour.drains_after_s
            layer.probed = behaviour.probed

    async def run(self, for_s: float | None) -> Trace:
        """Deploy the initial version, run the scheduled releases and faults, and return the trace.

        After the last fault, the rollout has `for_s` seconds to finish. None derives that time from its deadlines.
        """
        trace = self.harness.trace
        trace.listeners += [
            lambda _: self.providers.update(),
            lambda moment: self.approver.on_record(moment.truth.record),
        ]
        try:
            process = await self.harness.first_deployment()
            if self.rollout.policy.windows:
                self.harness.rollout = self.rollout
                await self.harness.person.apply(self.rollout)
            if not self.faults.happenings:
                process.trust_watches()
            trace.begin({revision: build.name for revision, build in self.spec.builds.items()})
            self.approver.after_s = self.spec.promotes_after_s
            await self._play()
            await self.injector.stop()
            if for_s is None:
                await self.harness.run_without_faults(long_enough_s(self.rollout), then=self._finish_waits)
            else:
                await self.harness.run_without_faults(for_s)
            trace.turned_bad = self.providers.turned_bad()
            return trace
        finally:
            trace.listeners.clear()
            await self.approver.stop()

    async def _finish_waits(self) -> None:
        """Give the release time to finish after a window or a late approval, which its deadlines do not include."""
        await self._wait_for_approval()  # a manual promotion comes before the window
        await self._wait_for_window()
        await self._wait_for_approval()

    async def _wait_for_approval(self) -> None:
        """Run until the operator's scheduled approval is given, and the release has had time to finish."""
        if (self.approver.after_s or 0.0) > LONGEST_S:
            return
        loop = asyncio.get_running_loop()
        needs_s = long_enough_s(self.rollout) - PATIENCE_S
        limit_s = loop.time() + WINDOW_WAIT_MAX_S  # in case gates never stop asking
        # A later gate can schedule another approval meanwhile.
        while (left_s := min(self.approver.due_at_s + needs_s, limit_s) - loop.time()) >= 1:  # noqa: ASYNC110
            await asyncio.sleep(left_s)

    async def _wait_for_window(self) -> None:
        """If a release window holds the release, run until it has opened and the release has had time to finish."""
        deadline_s = asyncio.get_running_loop().time() + WINDOW_WAIT_MAX_S
        while (left_s := deadline_s - asyncio.get_running_loop().time()) > 0:
            record = self.harness.world.record
            phase = record.phase if record else None
            is_held = isinstance(phase, Paused | Promoting) and phase.gate == window_name(self.rollout)
            until = getattr(phase, "until", None)
            if not (is_held and until and self.rollout.policy.windows):
                return
            now = simulated_clock(begins_at=self.harness.trace.begins_at or START).now()
            await asyncio.sleep(min((until - now).total_seconds(), left_s) + long_enough_s(self.rollout))

    async def _play(self) -> None:
        began_s = asyncio.get_running_loop().time()
        steps: list[tuple[float, ScheduledRelease | Happening]] = [
            (release.at_s, release) for release in self.spec.releases
        ]
        steps += [(fault.at_s, fault) for fault in self.faults.in_order()]
        for at_s, event in sorted(steps, key=lambda step: step[0]):
            await asyncio.sleep(max(began_s + at_s - asyncio.get_running_loop().time(), 0.0))
            if isinstance(event, ScheduledRelease):
                await self.injector.release(event.build)
            else:
                await self.injector.inject(event)
        last_s = max((fault.at_s + self._duration_s(fault) for fault in self.faults.happenings), default=0.0)
        await asyncio.sleep(max(began_s + last_s - asyncio.get_running_loop().time(), 0.0))

    def _duration_s(self, fault: Happening) -> float:
        """Return how many seconds the simulation must keep running after the fault starts, to let it take effect.

        Some faults wait for a particular backend call, which may come at any point in a release. For those, the result
        is the duration of a whole release, capped at `WAITS_FOR_CALL_S` seconds.
        """
        if waits_for_call(fault):
            return min(long_enough_s(self.rollout), WAITS_FOR_CALL_S)
        if isinstance(fault, LoseRecord):
            return fault.for_s + 1.0  # the last object must be back before the faults are ended
        return fault.back_after_s if isinstance(fault, Crash) else getattr(fault, "for_s", 0.0)


type _WaitingGate = tuple[int, str]
"""An attempt number, and the name of its gate that is waiting for an operator."""


@define
class _Approver:
    """Simulates an operator who approves each manual gate after `after_s` seconds, or never if `after_s` is None."""

    harness: Harness
    after_s: float | None
    due_at_s: float = -math.inf
    """The event loop's time for which the latest approval is scheduled."""
    _waiting: _WaitingGate | None = None
    _tasks: set[asyncio.Task[None]] = field(factory=set[asyncio.Task[None]])

    def on_record(self, record: Record | None) -> None:
        """Schedule an approval if a gate has started waiting. Call this whenever the record may have changed."""
        before = self._waiting
        self._waiting = _waiting_gate(record)
        if self._waiting is not None and self._waiting != before and self.after_s is not None:
            self.due_at_s = asyncio.get_running_loop().time() + self.after_s
            task = asyncio.get_running_loop().create_task(self._approve(self._waiting, self.after_s))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def stop(self) -> None:
        """Cancel all scheduled approvals."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _approve(self, waiting: _WaitingGate, after_s: float) -> None:
        await asyncio.sleep(after_s)
        while self._waiting == waiting and self.after_s is not None:
            if waiting[1] == PROMOTION:
                await self.harness.command("promote")
            else:
                await self.harness.command("approve", gate=waiting[1])
            await asyncio.sleep(max(after_s, 1.0))  # retry, because the command may have been refused or lost


def _waiting_gate(record: Record | None) -> _WaitingGate | None:
    phase = record.phase if record else None
    if record is None or not isinstance(phase, Paused | Promoting) or phase.reason is not PauseReason.PERSON:
        return None
    return record.attempt, phase.gate or PROMOTION
