"""Defines the simulated releases that `bluegreen verify` runs to test a rollout's settings, and summarizes each one."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise

from attrs import evolve, frozen

from bluegreen.core.gates import ManualGate, Stage
from bluegreen.core.record import Paused, Phase, Progressing, Promoting
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.testing import invariants
from bluegreen.testing.simulator import (
    Ask,
    Build,
    Faults,
    Happening,
    LayerBehaviour,
    SampleResults,
    SimulatedWorld,
    simulate,
)
from bluegreen.testing.trace import Trace
from bluegreen.testing.trace.events import Truth
from bluegreen.testing.verification.assumed_metrics import assumed_metrics
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.declaration import (
    fitting,
    horizon_s,
    measurement_s,
    promotes_after_s,
    too_slow,
    with_distinct_metrics,
)
from bluegreen.testing.verification.phrases import FOREVER, span


@frozen
class Scenario:
    """One release to simulate.

    `build` defines how the new application version behaves. `happenings` lists the user commands and injected faults
    that occur during the release. `story` is a phrase such as "never becomes ready", which the report prints after the
    words "the new revision".
    """

    name: str
    story: str
    build: Build
    happenings: tuple[Happening, ...] = ()
    attended: bool = True
    """Whether a simulated user promotes the release and approves its manual gates."""
    for_s: float | None = None
    """Seconds to keep simulating after the last event. None means long enough for every duration in the spec."""
    finishes: bool = True
    """Whether the release must have settled by the end of the simulation."""
    spared: frozenset[str] = frozenset()
    """The metrics that stay good although `build` has bad metrics."""

    def play(self, rollout: Rollout, assumptions: Assumptions) -> Trace:
        """Simulate the scenario and return its trace (the log of events). The result is deterministic."""
        assumptions = fitting(rollout, assumptions)
        manual_gates = [
            gate.name for gate in rollout.gates if isinstance(gate, ManualGate) and gate.stage is not Stage.ON_ABORT
        ]
        approvals = [Ask(promotes_after_s(assumptions), f"approve {name}") for name in manual_gates if self.attended]
        for_s = horizon_s(rollout, assumptions) if self.for_s is None else self.for_s
        resumed = evolve(with_distinct_metrics(rollout), paused=False)  # A paused rollout is verified as if resumed.
        resumed = evolve(resumed, policy=evolve(resumed.policy, windows=()))  # `check_windows` examines them.
        faults = Faults((*self.happenings, *approvals))
        return simulate(resumed, self.world(rollout, assumptions), faults, for_s=for_s)

    def seen(self, rollout: Rollout, assumptions: Assumptions) -> ReleaseOutcome:
        """Simulate the scenario and return a summary of its outcome."""
        world = self.world(rollout, assumptions)
        trace = self.play(rollout, assumptions)
        stable = world.revision(world.stable)
        released = world.revision(self.build)
        return outcome_of(trace, stable, released, all_invariants=self.finishes)

    def world(self, rollout: Rollout, assumptions: Assumptions) -> SimulatedWorld:
        """Return the simulated environment (replicas, routers and metrics) that the scenario runs in.

        The initial stable revision always becomes ready in time, even if the assumed startup time exceeds the rollout's
        progress deadline. Otherwise there would be no healthy state to start the release from.
        """
        assumptions = fitting(rollout, assumptions)
        layers = {
            router.name: LayerBehaviour(assumptions.converge_s, probed=router.probe is not None)
            for router in rollout.policy.routers
        }
        metrics = {assumed.declared.key: assumed for assumed in assumed_metrics(rollout, assumptions)}
        return SimulatedWorld.of(
            rollout,
            self.build,
            stable=Build("stable", 1.0 if too_slow(rollout, assumptions) else assumptions.ready_s),
            layers=layers,
            promotes_after_s=promotes_after_s(assumptions) if self.attended else None,
            measure_s=assumptions.measure_s,
            begins_at=None if assumptions.guessed("begins") else assumptions.begins,
            measures={key: measurement_s(assumed.metric, assumptions) for key, assumed in metrics.items()},
            samples={
                key: SampleResults(assumed.good) if key in self.spared else assumed.samples
                for key, assumed in metrics.items()
            },
        )


@frozen
class PhaseEntry:
    """One phase of a simulated release: its start time, name, reason, blocking gate and message."""

    at_s: float
    phase: str
    reason: str = ""
    gate: str = ""
    message: str = ""

    def __str__(self) -> str:
        """Format the phase as `TIME PHASE (REASON)`, for example `1m3s Paused (Gate)`."""
        return f"{span(self.at_s)} {self.phase}" + (f" ({self.reason})" if self.reason else "")


@frozen
class ReleaseOutcome:
    """A summary of what happened to the new revision in one simulated release.

    Times are in seconds since the release started. None means that the event did not happen.

    - `available_at_s`: when the new revision first had an available replica.
    - `live_at_s`: when it first received live traffic on any router.
    - `back_at_s`: when it last lost live traffic. None if it still has traffic.
    - `live_s`: the total time for which it had live traffic.
    - `healthy_at_s`: when its release completed.
    - `retired_at_s`: when the previous revision reached zero replicas.
    - `split_s`: the longest time for which routers pointed to different revisions.
    - `dark_s`: the total downtime.
    - `ended_s`: when the simulation ended.
    - `violations`: a message for each invariant violation.
    """

    phases: tuple[PhaseEntry, ...]
    available_at_s: float | None
    live_at_s: float | None
    back_at_s: float | None
    live_s: float
    healthy_at_s: float | None
    retired_at_s: float | None
    split_s: float
    dark_s: float
    ended_s: float
    violations: tuple[str, ...] = ()

    @property
    def last(self) -> PhaseEntry:
        """The final phase of the release."""
        return self.phases[-1]

    @property
    def keeps_traffic(self) -> bool:
        """Whether the new revision still had live traffic when the simulation ended."""
        return self.live_at_s is not None and self.back_at_s is None

    @property
    def lives_s(self) -> float:
        """The seconds for which the new revision had live traffic, or infinity if it still had traffic at the end."""
        return FOREVER if self.keeps_traffic else self.live_s

    @property
    def course(self) -> str:
        """A one-line summary of the release's phases, and of which revision (new or previous) ends up live."""
        steps = [str(entry) for entry in self.phases[1:]] or [str(self.phases[0])]
        if len(steps) > 7:
            steps = [*steps[:3], "...", *steps[-3:]]
        live_revision = "new" if self.keeps_traffic else "previous"
        return f"{', '.join(steps)}; after {span(self.ended_s)} the {live_revision} revision is live"


def outcome_of(
    trace: Trace, stable: RevisionId, released: RevisionId, *, all_invariants: bool = True
) -> ReleaseOutcome:
    """Summarize what happened to the new revision in a simulated release, from the simulation's log (`trace`).

    `released` is the new revision, and `stable` is the one that it should replace. The summary also lists violations of
    the engine's invariants. Pass `all_invariants=False` to skip the check that the release eventually ends.
    """
    moments = trace.since_release
    began_s = moments[0].at_s

    def first(holds: Callable[[Truth], bool], from_s: float = 0.0) -> float | None:
        times = (moment.at_s - began_s for moment in moments if moment.at_s - began_s >= from_s and holds(moment.truth))
        return next(times, None)

    def is_live(truth: Truth) -> bool:
        return any(layer.active == released for layer in truth.layers.values())

    live_at_s = first(is_live)
    lost = [
        after.at_s - began_s
        for before, after in pairwise(moments)
        if is_live(before.truth) and not is_live(after.truth)
    ]
    promoted = [promotion.at.total_seconds() for promotion in trace.promotions if promotion.revision == released]
    numbers = [number for number in invariants.INVARIANTS if all_invariants or number not in (7, 10)]
    return ReleaseOutcome(
        phases=_phases(trace),
        available_at_s=first(lambda truth: truth.available(released) > 0),
        live_at_s=live_at_s,
        back_at_s=lost[-1] if lost and not is_live(moments[-1].truth) else None,
        live_s=trace.live(released).total_seconds(),
        healthy_at_s=promoted[0] if promoted else None,
        retired_at_s=first(lambda truth: not truth.replicas(stable), live_at_s) if live_at_s is not None else None,
        split_s=_longest_split_s(trace),
        dark_s=trace.downtime.total_seconds(),
        ended_s=moments[-1].at_s - began_s,
        violations=tuple(invariants.violations(trace, *numbers)),
    )


def _longest_split_s(trace: Trace) -> float:
    longest = 0.0
    since_s = None
    for moment in trace.since_release:
        if len({router.active for router in moment.truth.layers.values()}) <= 1:
            since_s = None
        else:
            since_s = moment.at_s if since_s is None else since_s
            longest = max(longest, moment.at_s - since_s)
    return longest


def _phases(trace: Trace) -> tuple[PhaseEntry, ...]:
    entries = [_entry(at.total_seconds(), phase) for at, phase in trace.phases]
    if entries and trace.phase is not None:  # The last phase's gate and message may have changed since it began.
        last = _entry(entries[-1].at_s, trace.phase)
        entries[-1] = evolve(entries[-1], gate=last.gate, message=last.message)
    return tuple(entries) or (PhaseEntry(0.0, "nothing"),)


def _entry(at_s: float, phase: Phase) -> PhaseEntry:
    reason = None if isinstance(phase, Progressing) else getattr(phase, "reason", None)
    gate = phase.gate if isinstance(phase, Paused | Promoting) else ""
    return PhaseEntry(at_s, type(phase).__name__, "" if reason is None else str(reason), gate, phase.message)
