"""Read the `approvals` of a RolloutPolicy, and combine those of several policies."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.spec import ApprovalRule, OnDeadline
from bluegreen.core.spec.restriction_check import APPROVAL_DEADLINE_ACTIONS, approval_problems
from bluegreen.manifests.schema.fields import Field
from bluegreen.manifests.schema.readers import integer, seconds, text
from bluegreen.manifests.schema.table import FieldRow, enum_schema, instance_of, list_of, reads


@reads(enum_schema(APPROVAL_DEADLINE_ACTIONS))
def _on_deadline(at: Field) -> OnDeadline:
    if text(at) not in APPROVAL_DEADLINE_ACTIONS:
        at.type_error(" or ".join(APPROVAL_DEADLINE_ACTIONS), "a deadline cannot replace an approval")
    return OnDeadline(at.value)


_rule = instance_of(
    ApprovalRule,
    FieldRow(
        "gate",
        text,
        "The name for bluegreen approve and for RBAC. window sets who may override a closed window.",
        required=("an approval needs the name of its gate", "for example, write gate: business"),
    ),
    FieldRow("minApprovals", integer, "The number of different users who must approve."),
    FieldRow("deadlineSeconds", seconds, "The time limit for the approvals.", default="no limit"),
    FieldRow("onDeadline", _on_deadline, "The action when the time limit expires."),
    description="A gate that waits for RolloutApproval objects.",
)
approvals = list_of(_rule, indexed=True)


def with_added(rules: Iterable[ApprovalRule], added: Iterable[ApprovalRule]) -> tuple[ApprovalRule, ...]:
    """Return `rules`, followed by the rules in `added` for other gates. For the same gate, the stricter values win.

    The items of `rules` keep their indexes, and their invalid values, so that an error points at the right field.
    """
    combined = list(rules)
    for rule in added:
        index = next((index for index, known in enumerate(combined) if known.gate == rule.gate), None)
        if index is None:
            combined.append(rule)
        else:
            combined[index] = _stricter(combined[index], rule)
    return tuple(combined)


def _stricter(first: ApprovalRule, second: ApprovalRule) -> ApprovalRule:
    """Combine two rules for one gate. Of two deadlines, one that aborts wins, and then the shorter one."""
    if approval_problems([first], ()):
        return first
    timed = [rule for rule in (first, second) if rule.deadline_seconds is not None]
    deadline = min(timed, key=lambda rule: (rule.on_deadline != OnDeadline.ABORT, rule.deadline_seconds), default=first)
    count = max(first.min_approvals, second.min_approvals)
    return ApprovalRule(first.gate, count, deadline.deadline_seconds, deadline.on_deadline)
