"""Invariant 9: losing the record never lets a revision skip a gate."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.gate_order import gates_of
from bluegreen.core.record import Promoting, WaiverKind, waiver_kind
from bluegreen.core.spec import RevisionId
from bluegreen.testing.invariants.promotion import BEFORE_STABLE
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.trace import Turn


def check_lost_record_skips_no_gate(facts: Facts) -> Iterator[Broken]:
    """Check invariant 9: after the record is lost, a revision that was never stable still has to pass its gates.

    An engine without a record can rely only on what it observes. The check therefore applies while the snapshot shows
    replicas of the revision that the lost record named stable. Without those, a restore looks like a first deployment.
    """
    turns = {turn.number: turn for turn in facts.turns}
    ever_stable: set[RevisionId] = set()
    last_stable: RevisionId | None = None
    lost: RevisionId | None = None
    for moment in facts.trace.moments:
        record = moment.truth.record
        if record is None:
            lost = last_stable
        elif record.stable is not None:
            ever_stable.add(record.stable)
            last_stable = record.stable
        turn = turns.get(moment.number)
        if turn and lost and (problem := _skipped_gates(turn, lost, ever_stable)):
            yield Broken(turn.number, f"{turn.who} {problem}, although {lost} was stable and still has replicas")


def _skipped_gates(turn: Turn, lost: RevisionId, ever_stable: set[RevisionId]) -> str:
    """Return how this decision lets a revision skip its gates, or "". `lost` is the lost record's stable revision."""
    before = turn.look.record
    record = turn.decision.record
    state = (turn.revisions or {}).get(lost)
    has_gates = any(gates_of(turn.look.rollout, stage) for stage in BEFORE_STABLE)
    if state is None or not state.replicas or not has_gates:
        return ""
    if (before is None or before.stable is None) and record.stable and record.stable not in ever_stable:
        is_routed = any(layer.active == record.stable for layer in turn.layers.values())
        is_completed = before is not None and isinstance(before.phase, Promoting)
        if not is_completed and (state.marked_stable or not is_routed):
            return f"adopted {record.stable} as stable without its gates"
    starts = isinstance(record.phase, Promoting) and not (before and isinstance(before.phase, Promoting))
    if starts and waiver_kind(record) is WaiverKind.FIRST_DEPLOYMENT and record.current not in ever_stable:
        return f"promotes {record.current} as a first deployment"
    return ""
