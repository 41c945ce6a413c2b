"""Invariant 16: the previous revision is kept during a hold, and takes over from a dead revision, but from no other.

A hold starts when the stable revision has under 75% of its replicas available while the previous one still runs. It
ends once the stable revision has had 75% for 60 s. The check finds holds from the engines' snapshots. It ignores the
record's own notes on them, because those are what it tests.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import NamedTuple

from bluegreen.core.actions import Retire
from bluegreen.core.record import Degraded, Healthy, Promoting, Reason, Record, rejection_of
from bluegreen.core.record.stable_order import stable_before
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import OnFailure
from bluegreen.testing.invariants.replicas import makes_room, stable_has_enough
from bluegreen.testing.invariants.trace_queries import (
    SKEW_S,
    Broken,
    Facts,
    all_live,
    available,
    none_cached,
    seconds_between,
)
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


class Watch(NamedTuple):
    """The engines' observations of the stable revision. The model checker keeps them in its states.

    - `held_s`: the seconds of hold that are left.
    - `down_s`: the age of the first outage since which the revision before has been fully available.
    - `dead_s`: for how long a rollback has been possible and needed without a break.
    - `exits`: the last count of exits, or None before the first exit.
    - `is_shared`: it has exited while the revision before could not take over, and not again since.
    - `has_crashed`: its exits justify a rollback.
    """

    held_s: float = 0.0
    down_s: float | None = None
    dead_s: float | None = None
    exits: int | None = None
    is_shared: bool = False
    has_crashed: bool = False

    def older(self, least_s: float, most_s: float) -> Watch:
        """Return the watch after some time has passed. Where clocks disagree, the engine gets the benefit."""
        return self._replace(
            held_s=max(self.held_s - most_s, 0.0),
            down_s=None if self.down_s is None else min(self.down_s + most_s, DEAD_S),
            dead_s=None if self.dead_s is None else min(self.dead_s + least_s, 2 * DEAD_S),
        )

    def after(self, turn: Turn) -> Watch:
        """Return the watch after the decision of `turn` has been stored."""
        before = turn.look.record
        record = turn.decision.record
        is_over = before is None or before.stable != record.stable or not (record.hold or record.outage)
        watch = Watch() if before is None or is_over else self._observed(before, turn)
        is_due = _needs_rollback(turn)
        return watch._replace(held_s=held_after(self.held_s, turn), dead_s=(watch.dead_s or 0.0) if is_due else None)

    def _observed(self, before: Record, turn: Turn) -> Watch:
        if not isinstance(turn.look.snapshot.workloads, Observed):
            return self
        states = {state.id: state for state in turn.look.snapshot.workloads.value.revisions}
        live = states.get(before.stable) if before.stable else None
        standby = states.get(earlier) if (earlier := before.previous or stable_before(before.stable_order)) else None
        exits = live.exits if live and (live.exits or self.exits is not None) else self.exits
        if standby is None or standby.available < turn.look.rollout.replicas:
            return Watch(exits=exits, is_shared=bool(live and live.exited)) if none_cached(turn) else self
        if live and live.available:
            return self._replace(exits=exits, is_shared=False)
        is_again = self.exits is not None and (exits or 0) > self.exits
        is_shared = self.is_shared and not is_again
        have_all_exited = live is not None and live.exited >= max(live.replicas - live.rejected, 1)
        has_crashed = self.has_crashed or (have_all_exited and not is_shared and (is_again or (exits or 0) >= 2))
        return self._replace(down_s=self.down_s or 0.0, exits=exits, is_shared=is_shared, has_crashed=has_crashed)

    def problem(self, turn: Turn) -> str:
        """Return how the decision of `turn` violates the invariant, or ""."""
        before = turn.look.record
        record = turn.decision.record
        if before and rolls_back(before, record) and (why := self._observed(before, turn)._unjustified(before, turn)):
            return f"{turn.who} rolled back from {before.stable} to {record.stable}{why}"
        if _needs_rollback(turn) and (self.dead_s or 0.0) > DEAD_S + SKEW_S:
            return f"{turn.who} kept the dead revision {record.stable}, although {record.previous} could take over"
        held_s = held_after(self.held_s, turn)
        for action in turn.decision.actions:
            is_previous = isinstance(action, Retire) and action.revision == record.previous
            if not isinstance(action, Retire) or not is_previous or action.replicas >= turn.look.rollout.replicas:
                continue
            if held_s > SKEW_S and not makes_room(turn, action):
                return (
                    f"{turn.who} scaled the previous revision {record.previous} down, although {record.stable} had"
                    f" lacked replicas {max(RECOVERY_S - held_s, 0):.0f} s before"
                )
        return ""

    def _unjustified(self, before: Record, turn: Turn) -> str:
        live = available(turn, before.stable)
        standby = available(turn, turn.decision.record.stable)
        if (live and not self.has_crashed) or standby < turn.look.rollout.replicas:
            return f", which had {live} and {standby} replicas available"
        if self.has_crashed:
            return ""
        if self.is_shared:
            return ", although both were down, and there was no crash since"
        down_s = self.down_s or 0.0
        return f" only {down_s:.0f} s after the outage began" if down_s < DEAD_S - SKEW_S else ""


def check_hold(facts: Facts) -> Iterator[Broken]:
    """Check invariant 16. An observation counts only if its decision was stored, so that later ones could know it."""
    stored = {id(moment.truth.record) for moment in facts.trace.moments}
    turns = [turn for turn in facts.turns if id(turn.decision.record) in stored]
    watch = Watch()
    for earlier, turn in zip([*turns[:1], *turns], turns, strict=False):
        watch = watch.older(*sorted(seconds_between(earlier, turn)))
        if problem := watch.problem(turn):
            yield Broken(turn.number, problem)
        watch = watch.after(turn)


def rolls_back(before: Record, record: Record) -> bool:
    """Return True if the stable revision is replaced by an earlier one that no command or declaration has asked for."""
    phase = record.phase
    is_aborted = isinstance(phase, Degraded) and phase.reason is Reason.ABORTED and isinstance(before.phase, Healthy)
    is_asked = record.stable in (before.current, record.current, before.undo and before.undo.target)
    is_adopted = before.stable is None or record.stable is None
    return before.stable != record.stable and not (is_adopted or is_asked or is_aborted)


def _needs_rollback(turn: Turn) -> bool:
    """Return True if the live revision is down, and the previous one could take over. No phase is an excuse."""
    record = turn.decision.record
    policy = turn.look.rollout.policy
    previous = record.previous
    may_switch = all_live(turn) and not record.outstanding
    if previous is None or not may_switch or policy.on_failure is OnFailure.FREEZE:
        return False
    is_excused = rejection_of(record, previous) or (record.outage and record.outage.is_shared)
    is_live = all(state.active == record.stable for state in turn.layers.values())
    is_down = is_live and not isinstance(record.phase, Promoting) and not available(turn, record.stable)
    return is_down and available(turn, previous) >= turn.look.rollout.replicas > 0 and not is_excused
