"""The gates that restrict who may promote and when: approvals, dependencies (`after`) and the release window.

Unlike other gates, they also apply to a first deployment and to `promote --full`, and they must keep passing until the
first router has moved. They do not hold a revision that was stable and has not failed since. A revision that was undone
is exempt only in a return, and one that `may_be_another_template` never is.
"""

from __future__ import annotations

from datetime import datetime

from attrs import evolve

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.images import revision_images
from bluegreen.core.gate_names import APPROVER_PREFIX, WINDOW_GATE
from bluegreen.core.gate_order import window_name
from bluegreen.core.gates import Gate
from bluegreen.core.python_gates import StandInGate
from bluegreen.core.record import (
    Approval,
    ApprovalKind,
    DependencyNeed,
    EntryKind,
    Record,
    WaiverKind,
    is_known_good,
    waiver_kind,
)
from bluegreen.core.restrictions.approvals import ApprovalGate
from bluegreen.core.restrictions.dependencies import DependencyGate, dependency_gates, older_dependencies
from bluegreen.core.restrictions.windows import WindowGate
from bluegreen.core.retirement import unfit_mark, unfit_reason
from bluegreen.core.snapshot import DependencyState, Snapshot
from bluegreen.core.spec import ApprovalRule, RevisionId, Rollout
from bluegreen.core.spec.restriction_check import APPROVERS_MAX


def restrictions(plan: Plan) -> tuple[Gate, ...]:
    """Return the restrictions of the current attempt, with their inputs from the snapshot."""
    policy = plan.rollout.policy
    name = window_name(plan.rollout)
    # A gate that has started is also kept when its calendar is deleted, so that it passes and is not left pending.
    has_window = policy.windows or plan.snapshot.calendars or any(memory.gate == name for memory in plan.record.gates)
    # The controller supplies such a gate while it cannot read the policy's `after`.
    stand_ins = [gate for gate in plan.rollout.gates if isinstance(gate, StandInGate) and gate.replaces_after]
    has_dependencies = policy.after or stand_ins
    if not (policy.approvals or has_dependencies or has_window):
        return ()
    if waiver_kind(plan.record) is WaiverKind.FAST_TRACK:
        return ()
    approvals = {rule.gate: _approval_gate(plan, rule) for rule in policy.approvals}
    override = approvals.pop(WINDOW_GATE, None)
    exemption = _rollback_exemption(plan) or _outage_exemption(plan)
    window = WindowGate(policy.windows, plan.snapshot.calendars, override, exemption, name)
    dependencies = dependency_gates(plan.rollout, plan.snapshot, _rollback_exemption(plan))
    stand_ins = [] if _rollback_exemption(plan) else stand_ins
    return (*approvals.values(), *dependencies, *stand_ins, *([window] if has_window else ()))


def closed_window(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> str:
    """Return why a freeze or a release window would hold the promotion now, or "" if none would."""
    for gate in restrictions(Plan.of(rollout, record, snapshot, now)):
        if isinstance(gate, WindowGate) and not gate.exemption:
            own = gate.override
            is_overridden = len(own.approvals) >= own.rule.min_approvals if own else record.approved(gate.name)
            if not is_overridden and (waiting := gate.waiting(now)):
                return waiting.reason
    return ""


def needs_verified_approval(gate: Gate) -> bool:
    """Return True if an operator's `approve` command, whose user name is only claimed, does not pass the gate."""
    return isinstance(gate, ApprovalGate) or (isinstance(gate, WindowGate) and gate.override is not None)


def rejected_gates(plan: Plan) -> tuple[Gate, ...]:
    """Return the approval gates that a user has rejected in the current attempt."""
    return tuple(gate for gate in restrictions(plan) if isinstance(gate, ApprovalGate) and gate.rejection)


def note_decisions(plan: Plan) -> None:
    """Keep the record's approvers equal to those who count, and add each change and each rejection to the history.

    Nothing changes while the approvals cannot be read.
    """
    for rule in plan.rollout.policy.approvals:
        gate = _approval_gate(plan, rule)
        if gate.exemption or not isinstance(gate.decisions, tuple):
            return
        _note_withdrawals(plan, gate)
        _note_approvals(plan, gate)
        if gate.rejection and rule.gate != WINDOW_GATE:
            plan.note(EntryKind.REJECTED, gate=rule.gate, by=gate.rejection.approver, why=gate.rejection.reason)


def _note_withdrawals(plan: Plan, gate: ApprovalGate) -> None:
    counted = {approval.approver for approval in gate.approvals}
    for entry in _approver_entries(plan, gate.rule):
        if entry.kind is ApprovalKind.VERIFIED and entry.by not in counted:
            _replace_entry(plan, entry, evolve(entry, again=True, kind=ApprovalKind.WITHDRAWN))
            why = f"the approval of {entry.by} was deleted or is now ignored"  # who caused that is unknown
            plan.note(EntryKind.WITHDRAWN, gate=gate.rule.gate, why=why)


def _note_approvals(plan: Plan, gate: ApprovalGate) -> None:
    record = plan.record
    assert record.current is not None  # every attempt has a revision
    name = APPROVER_PREFIX + gate.rule.gate
    known = {entry.by for entry in _approver_entries(plan, gate.rule) if entry.kind is ApprovalKind.VERIFIED}
    new = [approval for approval in gate.approvals if approval.approver not in known]
    for approval in new[: max(APPROVERS_MAX - len(known), 0)]:
        entries = _approver_entries(plan, gate.rule)
        withdrawn = next((entry for entry in entries if entry.kind is ApprovalKind.WITHDRAWN), None)
        verified = Approval(
            name, record.current, record.attempt, approval.approver, plan.now, kind=ApprovalKind.VERIFIED
        )
        _replace_entry(plan, withdrawn, verified)
        plan.note(EntryKind.APPROVED, gate=gate.rule.gate, by=approval.approver, why=approval.reason)


def _replace_entry(plan: Plan, old: Approval | None, new: Approval) -> None:
    plan.remember(approvals=(*(entry for entry in plan.record.approvals if entry is not old), new))


def note_dependencies(plan: Plan) -> None:
    """Store what the revision that is being promoted needs from its dependencies.

    A rollback keeps what was stored for its revision, because the policy may still be that of a later one.
    """
    gates = [gate for gate in restrictions(plan) if isinstance(gate, DependencyGate)]
    record = plan.record
    assert record.current is not None  # every attempt has a revision
    if waiver_kind(record) is WaiverKind.FAST_TRACK or any(gate.exemption for gate in gates):
        return
    needs = [need for need in record.needs if need.revision != record.current and need.revision in plan.revisions]
    for gate in gates:
        served = gate.state.revision if isinstance(gate.state, DependencyState) else None
        needs.append(DependencyNeed(record.current, gate.name, served or "", gate.dependency.version))
    plan.remember(needs=tuple(sorted(needs, key=lambda need: (need.revision, need.gate))))


def report_dependencies(plan: Plan) -> None:
    """Add a warning to the status message for each dependency that is older than a live revision needs."""
    for need, warning in older_dependencies(plan.rollout, plan.record, plan.snapshot).items():
        plan.add_message(warning)
        plan.found(unmet_needs=(*plan.findings.unmet_needs, need))


def why_unfit(plan: Plan) -> str:
    """Return why the current revision may not work after an `afterRetirement` hook, or "".

    That also applies to a new revision with the images of an unfit one, unless they have served since the hook.
    """
    record = plan.record
    if not record.unfit or unfit_mark(record, record.current) or record.current in record.proven:
        return unfit_reason(record, record.current)
    images = revision_images(plan, record.current)
    for mark in record.unfit:
        known_good = [revision_images(plan, good) for good in (mark.later_revision, record.stable)]
        if images and images == revision_images(plan, mark.revision) and images not in known_good:
            return f"{unfit_reason(record, mark.revision)}, and revision {record.current} has the same images"
    return ""


def may_be_another_template(plan: Plan, revision: RevisionId | None) -> bool:
    """Return True if the rollout needs approvals, and the backend no longer has the template of this revision.

    An ID is a short hash, so an author can prepare two templates with the same ID. The backend tells them apart only
    while it has the first. After that, the ID does not prove that a template was stable before.
    """
    if not plan.rollout.policy.approvals or plan.workloads is None:
        return False
    return revision not in plan.revisions and revision not in plan.workloads.restorable


def _approval_gate(plan: Plan, rule: ApprovalRule) -> ApprovalGate:
    was_complete = len(_approver_entries(plan, rule)) >= rule.min_approvals
    gate = ApprovalGate(rule, plan.snapshot.approvals, _rollback_exemption(plan), was_complete)
    if not isinstance(gate.decisions, tuple):
        return gate
    subject = (rule.gate, plan.record.current, plan.record.attempt)
    own = (decision for decision in gate.decisions if (decision.gate, decision.revision, decision.attempt) == subject)
    return evolve(gate, decisions=tuple(own))


def _approver_entries(plan: Plan, rule: ApprovalRule) -> list[Approval]:
    return [entry for entry in plan.record.approvals if entry.gate == APPROVER_PREFIX + rule.gate]


def _rollback_exemption(plan: Plan) -> str:
    """Return why the attempt is a rollback, or "". Its revision must have been stable, and not have failed since."""
    record = plan.record
    is_rollback = record.current in record.proven or (record.is_return and is_known_good(record, record.current))
    return "not required, because this revision was stable before" if is_rollback else ""


def _outage_exemption(plan: Plan) -> str:
    """Return why no window holds this `promote --full`, or ""."""
    stable = plan.record.stable
    is_down = stable is not None and plan.workloads is not None and not plan.available(stable)
    if waiver_kind(plan.record) is WaiverKind.PROMOTE_FULL and is_down:
        return f"not required for promote --full, because revision {stable} has nothing available"
    return ""
