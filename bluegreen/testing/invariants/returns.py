"""Invariant 15: a revision that a return has left gets live traffic again only by a declaration, or in an outage.

A return is an attempt that goes back to the stable revision after another was declared, or to a revision that first
became stable before the one that it leaves. The check finds returns from the sequence of attempts. It ignores the
record's own notes on them, because those are what it tests.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from bluegreen.core.actions import Point
from bluegreen.core.record import Degraded, Healthy, Reason, Record
from bluegreen.core.snapshot import Shown
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.trace_queries import Broken, Facts, is_active_point


class ReturnLog(NamedTuple):
    """The history that invariant 15 needs. The model checker keeps it in its states.

    - `order`: the revisions in the order in which they first became stable.
    - `replaced`: the revision of the attempt before the current one, until the current one completes.
    - `left`: the revisions that a completed return has left, and that have not been declared since.
    - `undone_to`: the revision that a plain `undo` declared, until an attempt for another revision starts.
    """

    order: tuple[RevisionId, ...] = ()
    replaced: RevisionId | None = None
    left: frozenset[RevisionId | None] = frozenset()
    undone_to: RevisionId | None = None

    def after(self, before: Record | None, record: Record | None) -> ReturnLog:
        """Return the log after `record` has replaced the record `before`. A lost record takes its history with it."""
        if record is None:
            return ReturnLog()
        order, replaced, left, undone_to = self
        if record.stable and record.stable not in order:
            order = (*order, record.stable)
        if before is None:
            return self._replace(order=order)
        was_healthy = isinstance(before.phase, Healthy)
        if record.attempt != before.attempt:
            was_healthy = False
            replaced = None if before.current == record.current else before.current
            left -= {record.current}
            undone_to = undone_to if undone_to == record.current else None
        if was_healthy and isinstance(record.phase, Degraded) and record.phase.reason is not Reason.ABORTED:
            left -= {record.stable}  # invariant 16 checks that the automatic rollback was justified
        if isinstance(record.phase, Healthy) and not was_healthy:
            goes_back = before.stable in order[order.index(record.phase.revision) + 1 :]
            if goes_back or (replaced and before.stable == record.stable):
                left = (left | {before.stable, replaced}) - {record.stable, None}
            replaced = None
        return ReturnLog(order, replaced, left, undone_to)

    def undo_problem(self, declared: RevisionId, revision: RevisionId) -> str:
        """Return why a plain `undo` must not replace the `declared` revision with `revision`, or "" if it may."""
        if revision in self.left:
            return f"a plain undo declared {revision}, which a completed return had left"
        if declared == self.undone_to:
            return f"a plain undo declared {revision}, although the last one had just declared {declared}"
        return ""

    def switch_problem(self, router: str, revision: Shown) -> str:
        """Return why an engine must not move the live traffic of `router` to `revision`, or "" if it may."""
        if revision in self.left:
            return f"an engine pointed router {router} at {revision}, which a completed return had left"
        return ""


def check_returns_are_final(facts: Facts) -> Iterator[Broken]:
    """Check invariant 15: neither an abort nor another plain `undo` reverses a completed return."""
    actions = {landed.number: landed for landed in facts.landed}
    log = ReturnLog()
    before = None
    for moment in facts.trace.moments:
        if moment.number in facts.trace.undos:
            declared, chosen = facts.trace.undos[moment.number]
            if problem := log.undo_problem(declared, chosen):
                yield Broken(moment.number, problem)
            log = log._replace(undone_to=chosen)
        if (record := moment.truth.record) is not before:
            log = log.after(before, record)
            before = record
        landed = actions.get(moment.number)
        if landed and isinstance(point := landed.action, Point) and is_active_point(point):
            is_fence = landed.before.shows(point.layer) == point.revision
            if not is_fence and (problem := log.switch_problem(point.layer, point.revision)):
                yield Broken(moment.number, problem)
