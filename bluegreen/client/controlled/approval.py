"""Approves or rejects a gate that has an approval rule, by creating a RolloutApproval in the user's own name."""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotInstalled, Refused, server_message
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL, Kind
from bluegreen.client.controlled.receipt import ApprovalReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.core import commands
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, APPROVAL_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.history import WHY_MAX
from bluegreen.core.operator_command import Command, must_be_in_attempt
from bluegreen.core.record import Healthy, Promoting, Record, has_failed
from bluegreen.core.spec import ApprovalRule, Rollout
from bluegreen.errors import IllegalCommand, PermanentBackendError

_SELF_REVIEW: Final = Kind("authentication.k8s.io/v1", "SelfSubjectReview", "selfsubjectreviews", namespaced=False)


def rule_for(order: Command, rollout: Rollout | None, record: Record) -> ApprovalRule | None:
    """Return the approval rule of the command's gate, or None if it is an ordinary gate.

    `rollout` is None if its policy cannot be read. Every gate that has not started as an ordinary one is then taken to
    have a rule. Raises `IllegalCommand` for a gate `approval/NAME` without a rule.
    """
    name = order.gate.removeprefix(APPROVAL_GATE_PREFIX)
    if order.gate.startswith(AFTER_GATE_PREFIX):
        return None
    if rollout is None:
        is_ordinary = name == order.gate != WINDOW_GATE and any(memory.gate == name for memory in record.gates)
        return None if is_ordinary else ApprovalRule(name)
    rule = next((rule for rule in rollout.policy.approvals if rule.gate == name), None)
    if rule is None and name != order.gate:
        known = ", ".join(rule.gate for rule in rollout.policy.approvals) or "none"
        raise IllegalCommand(f"the rollout has no approval rule for the gate {name!r}; its rules: {known}")
    return rule


async def kubernetes_user(api: Api) -> str:
    """Return the name under which the API server knows this client."""
    review = await api.create(_SELF_REVIEW, "", {})
    return str(review["status"]["userInfo"]["username"])


async def create_approval(
    current: RolloutObject, order: Command, rule: ApprovalRule, *, is_declared: bool
) -> ApprovalReceipt:
    """Create the RolloutApproval for the current attempt. `is_declared` is False if `rule` is only assumed."""
    _check_open(current, order, rule)
    metadata = current.body["metadata"]
    approver = await kubernetes_user(current.api)
    spec = {
        "rollout": metadata["name"],
        "revision": order.revision,
        "attempt": current.record.attempt,
        "gate": rule.gate,
        "decision": order.name,
        "approver": approver,
        **({"reason": order.reason[:WHY_MAX]} if order.reason else {}),
    }
    body = {"metadata": {"generateName": f"{metadata['name']}-"}, "spec": spec}
    try:
        created = await current.api.create(ROLLOUT_APPROVAL, metadata["namespace"], body)
    except NotInstalled as error:
        remedy = "install it with bluegreen install --with approvals"
        raise PermanentBackendError("the cluster does not have the kind RolloutApproval", remedy=remedy) from error
    except (Forbidden, Refused) as error:
        problem = f"the API server refused the decision of {approver} on gate {rule.gate}: {server_message(error)}"
        remedy = "an approver needs the verb create on rolloutapprovals, and the verb approve on this gate"
        raise PermanentBackendError(problem, remedy=remedy) from error
    needed = rule.min_approvals if is_declared else None
    name = created["metadata"]["name"]
    receipt = ApprovalReceipt(current.record.attempt, name, rule.gate, approver, order.name == "approve", needed)
    # A repeated approval is still created, because the earlier object may have been deleted or may no longer count.
    return evolve(receipt, is_repeated=receipt.approved and approver in receipt.approvers(current.record))


def _check_open(current: RolloutObject, order: Command, rule: ApprovalRule) -> None:
    """Raise `StaleCommand` or `IllegalCommand` if the decision could no longer count."""
    record = current.record
    commands._must_be_current(record, order.revision, f"{order.name} {rule.gate} for")
    must_be_in_attempt(record, order.revision, order.attempt)
    phase = record.phase
    if has_failed(record):
        raise IllegalCommand(f"revision {order.revision} is Degraded: use retry to start a new attempt")
    if isinstance(phase, Healthy) or (isinstance(phase, Promoting) and current.status.active == order.revision):
        hint = "there is nothing left to approve" if order.name == "approve" else "use abort or undo to roll back"
        raise IllegalCommand(f"revision {order.revision} already has the live traffic: {hint}")
