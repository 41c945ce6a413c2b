"""The approval gate, which counts the approvals of users whose identity the backend has verified."""

from __future__ import annotations

from datetime import datetime
from typing import ClassVar

from attrs import frozen

from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.gates import Answer, CannotSay, No, OnDeadline, Release, Stage, Yes
from bluegreen.core.record import PauseReason
from bluegreen.core.snapshot import ApprovalDecision, Unobserved
from bluegreen.core.spec import ApprovalRule


@frozen
class ApprovalGate:
    """A gate that passes while enough different users approve the attempt, and fails if one rejects it.

    `decisions` are those about this gate in the current attempt, or the reason why they are unknown, as in
    `Snapshot.approvals`. A non-empty `exemption` is the reason why the attempt needs no approval. `was_complete` says
    that there were enough approvals at some time, so that the deadline has been met.
    """

    rule: ApprovalRule
    decisions: tuple[ApprovalDecision, ...] | Unobserved | None = None
    exemption: str = ""
    was_complete: bool = False

    stage: ClassVar[Stage] = Stage.PRE_PROMOTION
    must_hold: ClassVar[bool] = True

    @property
    def name(self) -> str:
        """The gate's name, such as `approval/business`."""
        return APPROVAL_GATE_PREFIX + self.rule.gate

    @property
    def deadline_seconds(self) -> int | None:
        """The rule's deadline, until it has been met."""
        return None if self.was_complete else self.rule.deadline_seconds

    @property
    def on_deadline(self) -> OnDeadline:
        """What happens if there are too few approvals at the deadline."""
        return self.rule.on_deadline

    @property
    def approvals(self) -> tuple[ApprovalDecision, ...]:
        """One approval for each user who has approved, sorted by name."""
        known = self.decisions if isinstance(self.decisions, tuple) else ()
        by_user = {decision.approver: decision for decision in reversed(known) if decision.approved}
        return tuple(by_user[user] for user in sorted(by_user))

    @property
    def rejection(self) -> ApprovalDecision | None:
        """The decision that fails this gate, if there is one."""
        known = self.decisions if isinstance(self.decisions, tuple) and not self.exemption else ()
        return next((decision for decision in known if not decision.approved), None)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Count the approvals. `release.approval` is ignored, because its name is not verified."""
        if self.exemption:
            return Yes(self.exemption)
        if self.decisions is None:
            return CannotSay("approvals need the Kubernetes controller, because only it can verify who approves")
        if isinstance(self.decisions, Unobserved):
            return CannotSay(f"cannot count approvals: {self.decisions.error}")
        if rejection := self.rejection:
            return No(f"rejected by {rejection.approver}" + (f": {rejection.reason}" if rejection.reason else ""))
        approvers = [approval.approver for approval in self.approvals]
        needed = self.rule.min_approvals
        if len(approvers) >= needed:
            return Yes(f"approved by {', '.join(approvers[:needed])}")
        names = f", by {', '.join(approvers)}" if approvers else ""
        message = f"waiting for approval of gate {self.rule.gate} ({len(approvers)} of {needed}{names})"
        return CannotSay(message, pause=PauseReason.PERSON)
