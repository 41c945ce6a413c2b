"""One scenario (a build, people, and what goes wrong), and the outcome of its simulation in a few numbers and words."""

from __future__ import annotations

from collections.abc import Callable
from itertools import pairwise

from attrs import evolve, frozen

from bluegreen.core.gates import ManualGate, Stage
from bluegreen.core.record import Paused, Phase, Progressing, Promoting
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Ask, Build, Faults, Happening, LayerBehaviour, SimulatedWorld, simulate
from bluegreen.testing.trace import Trace, Truth
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.declaration import fitting, horizon_s, measurement_s, promotes_after_s, too_slow
from bluegreen.testing.verification.phrases import FOR_EVER, span


@frozen
class Scenario:
    """What happens, in words and as data. `story` ends a sentence that begins with "the new build"."""

    name: str
    story: str
    build: Build
    happenings: tuple[Happening, ...] = ()
    attended: bool = True
    """Somebody promotes, and approves what waits for a person."""
    for_s: float | None = None
    """How long the simulation goes on once all has happened; None: as long as the rollout declares anything to take."""
    finishes: bool = True
    """The release has to be at rest in the end."""

    def play(self, rollout: Rollout, assumptions: Assumptions) -> Trace:
        """What happens: a trace. The same scenario gives the same trace."""
        assumptions = fitting(rollout, assumptions)
        own = [one.name for one in rollout.gates if isinstance(one, ManualGate) and one.stage is not Stage.ON_ABORT]
        approvals = [Ask(promotes_after_s(assumptions), f"approve {name}") for name in own if self.attended]
        for_s = horizon_s(rollout, assumptions) if self.for_s is None else self.for_s
        resumed = evolve(rollout, paused=False)  # what it does once it goes on is asked, too
        faults = Faults((*self.happenings, *approvals))
        return simulate(resumed, self.world(rollout, assumptions), faults, for_s=for_s)

    def seen(self, rollout: Rollout, assumptions: Assumptions) -> ReleaseOutcome:
        """What it comes to."""
        world = self.world(rollout, assumptions)
        trace = self.play(rollout, assumptions)
        stable = world.revision(world.stable)
        released = world.revision(self.build)
        return outcome_of(trace, stable, released, all_invariants=self.finishes)

    def world(self, rollout: Rollout, assumptions: Assumptions) -> SimulatedWorld:
        """The world that it is played in. Its stable build is ready in time, even where nothing new could be."""
        assumptions = fitting(rollout, assumptions)
        layers = {
            one.name: LayerBehaviour(assumptions.converge_s, probed=one.probe is not None)
            for one in rollout.policy.routers
        }
        return SimulatedWorld.of(
            rollout,
            self.build,
            stable=Build("stable", 1.0 if too_slow(rollout, assumptions) else assumptions.ready_s),
            layers=layers,
            promotes_after_s=promotes_after_s(assumptions) if self.attended else None,
            measure_s=assumptions.measure_s,
            begins_at=None if assumptions.guessed("begins") else assumptions.begins,
            measures={one.name: measurement_s(one, assumptions) for one in rollout.strategy.metrics},
        )


@frozen
class PhaseEntry:
    """A phase: since when it held, its kind, why, which gate it waits for, and its message."""

    at_s: float
    phase: str
    reason: str = ""
    gate: str = ""
    message: str = ""

    def __str__(self) -> str:
        """`1m3s Paused (Gate)`."""
        return f"{span(self.at_s)} {self.phase}" + (f" ({self.reason})" if self.reason else "")


@frozen
class ReleaseOutcome:
    """What became of the first build that was released. Seconds count from its release; None: it did not happen.

    `live_at_s`: it first had live traffic on some layer; `back_at_s`: it last lost it (None while it has it);
    `live_s`: how long it had it, all in all. `healthy_at_s`: its release was complete. `retired_at_s`: the revision
    before it had no replicas any more. `split_s`: the longest that layers showed different revisions. `ended_s`: the
    simulation's end. `violations` are sentences about broken invariants.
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
        """The phase in the end."""
        return self.phases[-1]

    @property
    def keeps_traffic(self) -> bool:
        """It had live traffic in the end."""
        return self.live_at_s is not None and self.back_at_s is None

    @property
    def lives_s(self) -> float:
        """How long it had live traffic; `FOR_EVER` when it still had it in the end."""
        return FOR_EVER if self.keeps_traffic else self.live_s

    @property
    def course(self) -> str:
        """How it went, on one line."""
        found = [str(one) for one in self.phases[1:]] or [str(self.phases[0])]
        if len(found) > 7:
            found = [*found[:3], "...", *found[-3:]]
        where = "the new build has the traffic" if self.keeps_traffic else "the old build has the traffic"
        return f"{', '.join(found)}; after {span(self.ended_s)} {where}"


def outcome_of(
    trace: Trace, stable: RevisionId, released: RevisionId, *, all_invariants: bool = True
) -> ReleaseOutcome:
    """What became of the revision `released`, which was to follow `stable`. Without `all_invariants` the one that
    demands an end (7) is left out."""
    moments = trace.since_release
    began_s = moments[0].at_s

    def first(holds: Callable[[Truth], bool], from_s: float = 0.0) -> float | None:
        found = (one.at_s - began_s for one in moments if one.at_s - began_s >= from_s and holds(one.truth))
        return next(found, None)

    def is_live(truth: Truth) -> bool:
        return any(layer.active == released for layer in truth.layers.values())

    live_at_s = first(is_live)
    lost = [after.at_s - began_s for one, after in pairwise(moments) if is_live(one.truth) and not is_live(after.truth)]
    promoted = [one.at.total_seconds() for one in trace.promotions if one.revision == released]
    numbers = [one for one in invariants.INVARIANTS if all_invariants or one != 7]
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
        if len({one.active for one in moment.truth.layers.values()}) <= 1:
            since_s = None
        else:
            since_s = moment.at_s if since_s is None else since_s
            longest = max(longest, moment.at_s - since_s)
    return longest


def _phases(trace: Trace) -> tuple[PhaseEntry, ...]:
    found = [_entry(at.total_seconds(), phase) for at, phase in trace.phases]
    if found and trace.phase is not None:  # what it says in the end may be more than when it began
        last = _entry(found[-1].at_s, trace.phase)
        found[-1] = evolve(found[-1], gate=last.gate, message=last.message)
    return tuple(found) or (PhaseEntry(0.0, "nothing"),)


def _entry(at_s: float, phase: Phase) -> PhaseEntry:
    reason = None if isinstance(phase, Progressing) else getattr(phase, "reason", None)
    gate = phase.gate if isinstance(phase, Paused | Promoting) else ""
    return PhaseEntry(at_s, type(phase).__name__, "" if reason is None else str(reason), gate, phase.message)
