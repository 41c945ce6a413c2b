"""Invariant 16: the previous revision is not scaled down during a hold, and takes over only from a dead revision.

A hold starts when the stable revision has under 75% of its replicas available while the previous one still runs. It
ends once the stable revision has had 75% for 60 s. The check finds holds from the engines' snapshots. It ignores the
record's own notes on them, because those are what it tests.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from bluegreen.core.actions import Retire
from bluegreen.core.record import Degraded, Healthy, Reason
from bluegreen.testing.invariants.replicas import makes_room, stable_has_enough
from bluegreen.testing.invariants.trace_queries import SKEW_S, Broken, Facts, available, none_cached
from bluegreen.testing.trace import Turn

RECOVERY_S = 60.0
"""Seconds for which the stable revision must have enough replicas, without a break, before a hold ends."""
DEAD_S = 30.0
"""Seconds that must lie between two observations without an available replica, before the automatic rollback."""


def held_after(held_s: float, turn: Turn) -> float:
    """Return the seconds of hold that are left after the observation of `turn`, if `held_s` were left before it.

    The result is 0 without a hold, and infinite while the stable revision lacks replicas.
    """
    before = turn.look.record
    record = turn.decision.record
    if record.previous is None or not turn.look.rollout.replicas:
        return 0.0
    if before is None or before.stable != record.stable:  # the hold was about another revision
        held_s = 0.0
    if turn.revisions is None or not none_cached(turn):
        return held_s
    return min(held_s, RECOVERY_S) if stable_has_enough(turn) else math.inf


def hold_problem(held_s: float, turn: Turn) -> str:
    """Return how the decision of `turn` violates the invariant while `held_s` seconds of hold are left, or ""."""
    before = turn.look.record
    desired = turn.look.rollout.replicas
    if before and _rolls_back(turn):
        live = available(turn, before.stable)
        standby = available(turn, before.previous)
        if live or standby < desired:
            counts = f"{live} and {standby} replicas available"
            return f"{turn.who} rolled back from {before.stable} to {before.previous}, which had {counts}"
    record = turn.decision.record
    for action in turn.decision.actions:
        if not isinstance(action, Retire) or action.revision != record.previous or action.replicas >= desired:
            continue
        if held_s > SKEW_S and not makes_room(turn, action):
            return (
                f"{turn.who} scaled the previous revision {record.previous} down, although {record.stable} had lacked"
                f" replicas {max(RECOVERY_S - held_s, 0):.0f} s before"
            )
    return ""


def check_hold(facts: Facts) -> Iterator[Broken]:
    """Check invariant 16. An observation counts only if its decision was stored, so that later ones could know it."""
    stored = {id(moment.truth.record) for moment in facts.trace.moments}
    turns = [turn for turn in facts.turns if id(turn.decision.record) in stored]
    held_s = 0.0
    for index, turn in enumerate(turns):
        held_s = held_after(max(held_s - _seconds_between(turns[max(index - 1, 0)], turn), 0.0), turn)
        if problem := hold_problem(held_s, turn):
            yield Broken(turn.number, problem)
        if _rolls_back(turn) and (dead_s := _dead_for_s(turns[: index + 1])) < DEAD_S - SKEW_S:
            yield Broken(turn.number, f"{turn.who} rolled back only {dead_s:.0f} s after the outage began")


def _rolls_back(turn: Turn) -> bool:
    """Return True if the engine fails a completed release, without an operator's command."""
    before = turn.look.record
    phase = turn.decision.record.phase
    was_healthy = before and isinstance(before.phase, Healthy) and before.attempt == turn.decision.record.attempt
    return bool(was_healthy) and isinstance(phase, Degraded) and phase.reason in (Reason.DIED, Reason.FROZEN)


def _dead_for_s(turns: Sequence[Turn]) -> float:
    """Return the age of the first outage since which the revision that the last turn rolls back to was available."""
    record = turns[-1].decision.record
    dead_s = 0.0
    age_s = 0.0
    later = turns[-1]
    for turn in reversed(turns):
        age_s += _seconds_between(turn, later)
        later = turn
        if turn.revisions is None or not none_cached(turn):
            continue
        was_healthy = turn.look.record is not None and isinstance(turn.look.record.phase, Healthy)
        if not was_healthy or available(turn, record.stable) < turn.look.rollout.replicas:
            break
        if not available(turn, record.current):
            dead_s = age_s
    return dead_s


def _seconds_between(earlier: Turn, later: Turn) -> float:
    """Return the time between two decisions, on the simulation's clock or on the engines' if that is longer."""
    return max(later.at_s - earlier.at_s, (later.look.at - earlier.look.at).total_seconds())
