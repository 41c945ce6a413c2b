"""Part of invariant 4: when traffic starts to move, approvals, dependencies and the release window allow it."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.gate_order import window_name
from bluegreen.core.history import last_result
from bluegreen.core.record import EntryKind, Record, WaiverKind, waiver_kind
from bluegreen.core.restrictions.dependencies import dependency_gates
from bluegreen.core.restrictions.windows import closure
from bluegreen.core.snapshot import DependencyState, Observed, Unobserved
from bluegreen.core.spec import ApprovalRule
from bluegreen.core.spec.dependencies import is_at_least
from bluegreen.core.spec.windows import Calendar
from bluegreen.testing.trace import Turn


def broken_restrictions(turn: Turn) -> Iterator[str]:
    """Yield each reason why the decision of `turn` must not move the first router to the current revision.

    The snapshot is checked, and not the gates' stored results, which may be out of date.
    """
    record = turn.decision.record
    policy = turn.look.rollout.policy
    if not (policy.approvals or policy.after or policy.windows or turn.look.snapshot.calendars) or _is_exempt(record):
        return
    for rule in policy.approvals:
        if rule.gate != WINDOW_GATE and not _is_approved(turn, rule):
            yield f"gate {rule.gate} lacks approvals"
    yield from _unready_dependencies(turn)
    if _is_closed(turn) and not _is_overridden(turn) and not _is_forced_in_outage(turn):
        yield "the release window is closed"


def _unready_dependencies(turn: Turn) -> Iterator[str]:
    for gate in dependency_gates(turn.look.rollout, turn.look.snapshot):
        state = gate.state
        needed = gate.dependency.version
        if turn.decision.record.approved(gate.name):
            continue
        if not isinstance(state, DependencyState):
            yield f"its dependency {gate.subject} could not be read"
        elif state.obstacle or (needed and not is_at_least(state.version, needed)):
            yield f"its dependency {gate.subject} {state.obstacle or f'is older than version {needed}'}"


def _is_exempt(record: Record) -> bool:
    """Return True for a rollback, and for a promotion that is repeating a switch after an outside edit."""
    was_stable = last_result(record, record.current) in (EntryKind.ADOPTED, EntryKind.COMPLETED)
    return record.current in record.proven or was_stable or any(layer.heals for layer in record.layers)


def _is_approved(turn: Turn, rule: ApprovalRule) -> bool:
    record = turn.decision.record
    seen = turn.look.snapshot.approvals
    decisions = [
        decision
        for decision in (seen if isinstance(seen, tuple) else ())
        if (decision.gate, decision.revision, decision.attempt) == (rule.gate, record.current, record.attempt)
    ]
    approvers = {decision.approver for decision in decisions}
    return all(decision.approved for decision in decisions) and len(approvers) >= rule.min_approvals


def _is_closed(turn: Turn) -> bool:
    calendars = turn.look.snapshot.calendars
    own = Calendar("", turn.look.rollout.policy.windows)
    return isinstance(calendars, Unobserved) or closure((own, *calendars), turn.look.at) is not None


def _is_overridden(turn: Turn) -> bool:
    rollout = turn.look.rollout
    rule = next((rule for rule in rollout.policy.approvals if rule.gate == WINDOW_GATE), None)
    return _is_approved(turn, rule) if rule else bool(turn.decision.record.approved(window_name(rollout)))


def _is_forced_in_outage(turn: Turn) -> bool:
    record = turn.decision.record
    workloads = turn.look.snapshot.workloads
    is_forced = waiver_kind(record) is WaiverKind.PROMOTE_FULL
    if not (is_forced and record.stable and isinstance(workloads, Observed)):
        return False
    return not any(state.id == record.stable and state.available for state in workloads.value.revisions)
