"""Invariants 15 and 20: a rollback is final, and the revision that it leaves stops at once.

A return is an attempt that goes back to the stable revision after another was declared, or to a revision that first
became stable before the one that it leaves. The check finds returns and rejections from the commands and the sequence
of attempts. It ignores what the engines note about them, because that is what it tests.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from bluegreen.core.actions import Ensure, Measure, Point
from bluegreen.core.record import Degraded, Healthy, Paused, Promoting, Reason, Record, elapsed, is_frozen, rejection_of
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.snapshot import Shown
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.hold import RECOVERY_S, rolls_back
from bluegreen.testing.invariants.replicas import stable_has_enough
from bluegreen.testing.invariants.trace_queries import (
    Broken,
    Facts,
    all_live,
    available,
    has_failed,
    is_active_point,
    seconds_between,
    traffic_writes,
)
from bluegreen.testing.trace import Turn

STOP_S = 5.0
"""Seconds that an engine may take to stop a revision, beyond the time that the switch needs to propagate."""


class ReturnLog(NamedTuple):
    """The history that invariant 15 needs. The model checker keeps it in its states.

    - `order`: the revisions in the order in which they first became stable.
    - `replaced`: the revision of the attempt before the current one, until the current one completes.
    - `left`: the revisions that a completed return has left, and that have not been declared since.
    - `undone_to`: the revision that a plain `undo` declared, until an attempt for another revision starts.
    - `rejected`: the revisions that must stay out. Those in `lasting` outlast later releases.
    - `undoing`: the target of an `undo` that needs no check, until it is stable.
    """

    order: tuple[RevisionId, ...] = ()
    replaced: RevisionId | None = None
    left: frozenset[RevisionId | None] = frozenset()
    undone_to: RevisionId | None = None
    rejected: frozenset[RevisionId | None] = frozenset()
    lasting: frozenset[RevisionId | None] = frozenset()
    undoing: RevisionId | None = None

    def after(self, before: Record | None, record: Record | None, *, is_command: bool = False) -> ReturnLog:
        """Return the log after `record` has replaced the record `before`. A lost record takes its history with it."""
        if record is None:
            return ReturnLog()
        log = self
        if record.stable and record.stable not in log.order:
            log = log._replace(order=(*log.order, record.stable))
        if before is None:
            return log
        log = log._after_command(before, record) if is_command else log
        log = log._after_failure(before, record)._after_attempt(before, record)
        is_undoing = record.undo is not None and log.undoing != record.stable
        return log._replace(lasting=log.lasting & log.rejected, undoing=log.undoing if is_undoing else None)

    def _after_command(self, before: Record, record: Record) -> ReturnLog:
        # A job's `retry=True` and the abort of an undo leave no other mark than the rejection that they remove.
        lifted = {old.revision for old in before.rejections if not rejection_of(record, old.revision)}
        log = self._replace(rejected=self.rejected - lifted - {record.request and record.request.revision})
        return log.after_undo(before, record.undo.target) if record.undo and record.undo != before.undo else log

    def after_undo(self, before: Record, target: RevisionId, declared: RevisionId | None = None) -> ReturnLog:
        """Return the log after an `undo` to `target`, which has replaced the `declared` revision if that is known."""
        earlier = self._earlier(before.stable)
        goes_back = target == before.stable or target in earlier
        undone = {declared, before.current, before.stable} - {target, None, *earlier} if goes_back else set()
        is_good = target in earlier and target not in {*self.rejected, *before.failed}
        return self._replace(
            rejected=(self.rejected | undone) - {target},
            lasting=self.lasting | undone & set(self.order),
            undoing=target if is_good and not unfit_reason(before, target) else None,
        )

    def _after_failure(self, before: Record, record: Record) -> ReturnLog:
        if is_frozen(before) and record.stable == before.current:  # the next release has accepted it
            return self._replace(rejected=self.rejected - {record.stable})
        phase = record.phase
        is_new = before.attempt != record.attempt or not (has_failed(before) or is_frozen(before))
        reason = phase.reason if isinstance(phase, Degraded) and is_new else None
        if rolls_back(before, record):  # invariant 16 checks that this was justified
            return self._replace(rejected=self.rejected | {before.stable}, left=self.left - {record.stable})
        if reason in (None, Reason.REJECTED) or not (has_failed(record) or is_frozen(record)):
            return self
        is_aborted = reason is Reason.ABORTED
        if record.interrupted or record.current in (record.stable, *self._earlier(record.stable) * is_aborted):
            return self
        has_served = is_aborted and isinstance(before.phase, Healthy | Promoting) and before.attempt == record.attempt
        lasting = self.lasting | {record.current} if has_served else self.lasting
        return self._replace(rejected=self.rejected | {record.current}, lasting=lasting, undoing=self._other(record))

    def _after_attempt(self, before: Record, record: Record) -> ReturnLog:
        log = self
        is_new = record.attempt != before.attempt
        if is_new:
            log = log._replace(
                replaced=None if before.current == record.current else before.current,
                left=log.left - {record.current},
                undone_to=log.undone_to if log.undone_to == record.current else None,
            )
        if not isinstance(record.phase, Healthy) or (isinstance(before.phase, Healthy) and not is_new):
            return log
        if record.stable in log._earlier(before.stable) or (log.replaced and before.stable == record.stable):
            return log._replace(left=(log.left | {before.stable, log.replaced}) - {record.stable, None}, replaced=None)
        return log._replace(rejected=log.lasting & log.rejected, replaced=None, undoing=None)

    def _earlier(self, revision: RevisionId | None) -> tuple[RevisionId, ...]:
        return self.order[: self.order.index(revision)] if revision in self.order else ()

    def _other(self, record: Record) -> RevisionId | None:
        return None if self.undoing == record.current else self.undoing

    def undo_problem(self, declared: RevisionId, revision: RevisionId) -> str:
        """Return why a plain `undo` must not replace the `declared` revision with `revision`, or "" if it may."""
        if revision in self.left:
            return f"a plain undo declared {revision}, which a completed return had left"
        if revision in self.rejected:
            return f"a plain undo declared {revision}, which was rejected"
        if declared == self.undone_to:
            return f"a plain undo declared {revision}, although the last one had just declared {declared}"
        return ""

    def switch_problem(self, router: str, revision: Shown) -> str:
        """Return why an engine must not move the live traffic of `router` to `revision`, or "" if it may."""
        if revision in self.left:
            return f"an engine pointed router {router} at {revision}, which a completed return had left"
        return ""

    def decision_problem(self, turn: Turn) -> str:
        """Return how the decision of `turn` reverses or delays a rollback, or "". The log is that of its snapshot."""
        before = turn.look.record
        problems = (*self._rejection_problems(before, turn), *self._undo_problems(before, turn)) if before else ()
        return f"{turn.who} {problems[0]}" if problems else ""

    def _rejection_problems(self, before: Record, turn: Turn) -> Iterator[str]:
        record = turn.decision.record
        is_accepted = is_frozen(before) and record.stable == before.current
        if record.stable != before.stable and record.stable in self.rejected and not is_accepted:
            yield f"made the rejected revision {record.stable} stable"
        kept = {record.stable, record.current if is_frozen(record) else None}
        needed = {*kept, *before.may_show, *(state.active for state in turn.layers.values())}
        for action in turn.decision.actions:
            if not isinstance(action, Ensure) or action.revision not in self.rejected - needed:
                continue
            state = (turn.revisions or {}).get(action.revision)
            if action.replicas > (state.replicas if state else 0):  # the same count only fences a scale-down
                yield f"started the rejected revision {action.revision}"
        for write in traffic_writes(turn):
            source = turn.layers[write.layer].active if write.layer in turn.layers else None
            is_spared = write.revision in kept and not (source == self.undoing and available(turn, source))
            if write.revision in self.rejected and source != write.revision and not is_spared:
                yield f"pointed router {write.layer} at the rejected revision {write.revision}"

    def _undo_problems(self, before: Record, turn: Turn) -> Iterator[str]:
        record = turn.decision.record
        phase = record.phase
        by_gate = isinstance(phase, Degraded) and phase.reason in (Reason.GATE_FAILED, Reason.GATE_DEADLINE)
        was_live = isinstance(before.phase, Promoting) and before.attempt == record.attempt
        if by_gate and was_live and record.current in self._earlier(record.stable):
            yield f"let a gate of the return to {record.current} send traffic back to {record.stable}"
        if self.undoing not in (turn.revisions or {}) or before.undo is None:
            return
        is_held = isinstance(phase, Paused) or any(isinstance(action, Measure) for action in turn.decision.actions)
        is_left_live = record.stable == before.stable and record.stable in self.rejected
        is_dropped = record.undo is None and is_left_live and not isinstance(phase, Promoting)
        is_late = elapsed(before.undo.at, turn.look.at).total_seconds() >= turn.look.rollout.progress_deadline_seconds
        if record.current == self.undoing and is_held:
            yield f"held the undo to {self.undoing} for a check or a pause"
        if record.current != self.undoing and is_dropped and not is_late:
            yield f"gave up the undo to {self.undoing}, and left {record.stable} live"


def _logs(facts: Facts) -> Iterator[tuple[int, ReturnLog, ReturnLog]]:
    """Yield the number of each moment, the log before it, and the log after it."""
    decided = {id(turn.decision.record) for turn in facts.turns}
    log = ReturnLog()
    before = None
    for moment in facts.trace.moments:
        earlier = log
        if (record := moment.truth.record) is not before:
            log = log.after(before, record, is_command=id(record) not in decided)
            before = record
        if moment.number in facts.trace.undos:
            log = log._replace(undone_to=facts.trace.undos[moment.number][1])
        yield moment.number, earlier, log


def check_returns_are_final(facts: Facts) -> Iterator[Broken]:
    """Check invariant 15: nothing but a retry or an outage reverses a rollback, and no check delays an `undo`."""
    actions = {landed.number: landed for landed in facts.landed}
    by_record: dict[int, ReturnLog] = {}
    for number, earlier, log in _logs(facts):
        by_record.setdefault(id(facts.trace.moments[number].truth.record), log)
        if number in facts.trace.undos and (problem := earlier.undo_problem(*facts.trace.undos[number])):
            yield Broken(number, problem)
        landed = actions.get(number)
        if landed and isinstance(point := landed.action, Point) and is_active_point(point):
            is_fence = landed.before.shows(point.layer) == point.revision
            if not is_fence and (problem := log.switch_problem(point.layer, point.revision)):
                yield Broken(number, problem)
    for turn in facts.turns:
        if problem := by_record.get(id(turn.look.record), ReturnLog()).decision_problem(turn):
            yield Broken(turn.number, problem)


def check_rollback_stops_replicas(facts: Facts) -> Iterator[Broken]:
    """Check invariant 20: a revision that loses its live traffic to a rollback stops once that has propagated."""
    logs = {number: log for number, _, log in _logs(facts)}
    waited: dict[RevisionId, float] = {}
    served: set[Shown] = set()
    for earlier, turn in zip(facts.turns, facts.turns[1:], strict=False):
        record = turn.decision.record
        if earlier.decision.record.stable != record.stable and isinstance(record.phase, Healthy):
            served -= {earlier.decision.record.stable} - logs[turn.number].rejected  # a release has replaced it
        served |= {state.active for state in turn.layers.values() if state.active == record.current}
        due = served & logs[turn.number].rejected - {*record.unserved} if _may_stop(turn) else set()
        running = [state.id for state in (turn.revisions or {}).values() if state.id in due and state.replicas]
        passed_s = min(seconds_between(earlier, turn))
        waited = {other: waited.get(other, -passed_s) + passed_s for other in running if other != record.stable}
        for revision, waited_s in waited.items():
            rejection = rejection_of(record, revision)
            kept_s = RECOVERY_S if rejection and rejection.crashed else 0.0
            if waited_s > kept_s + turn.look.rollout.policy.settle_seconds + STOP_S:
                yield Broken(turn.number, f"{turn.who} still runs {revision}, {waited_s:.0f} s after its rollback")
                return


def _may_stop(turn: Turn) -> bool:
    """Return True if the engine is idle, and neither the spec nor invariant 3 keeps a revision that was rolled back."""
    record = turn.decision.record
    is_written = turn.look.rollout.strategy.abort_scale_down_delay_seconds is not None
    has_switched = all(state.active == record.stable and state.converged for state in turn.layers.values())
    is_idle = not (turn.decision.actions or record.outstanding or isinstance(record.phase, Promoting))
    is_settled = all_live(turn) and has_switched and is_idle
    return is_settled and stable_has_enough(turn) and not is_written
