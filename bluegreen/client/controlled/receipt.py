"""The receipt for a request to a controller, and the check that the controller has recorded the request."""

from __future__ import annotations

from datetime import UTC, datetime

from attrs import frozen

from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_APPROVAL
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.controller.status.client_requests import carry_out_requests
from bluegreen.controller.status.command_requests import REQUEST_PREFIX, request_types
from bluegreen.core.gate_names import APPROVER_PREFIX, WINDOW_GATE
from bluegreen.core.hook_runs import waits_for_hooks
from bluegreen.core.record import ApprovalKind, Record, has_ended
from bluegreen.core.spec import RevisionId
from bluegreen.errors import IllegalCommand

_RECORDED = "The controller has recorded the request."


@frozen
class RequestReceipt:
    """A request in the Rollout's status. `id` is empty if none was needed, because the same one was made before.

    `no_effect` explains why nothing was sent, if the request would change nothing and no other one waits.
    """

    attempt: int
    id: str = ""
    no_effect: str = ""
    notices: tuple[str, ...] = ()
    """The lines that tell the user what was sent. Every kind of receipt has them."""

    async def confirmation(self, current: RolloutObject) -> str | None:
        """Return a sentence that confirms the request, or None while it waits. Raises `IllegalCommand` if ignored."""
        if self.no_effect:
            return self.no_effect
        if not self.id:
            _, results = carry_out_requests(current.body, current.record, datetime.now(UTC))
            return None if any(result.changed for result in results) else _RECORDED
        if REQUEST_PREFIX + self.id in request_types(current.body):
            return None
        for entry in current.record.history:
            if entry.request and entry.request.id == self.id and entry.request.refused:
                raise IllegalCommand(f"the controller ignored the request to {entry.why}")
        return _RECORDED

    def delay_notice(self, current: RolloutObject) -> str:
        """Explain that the request has not been recorded."""
        return (
            "No controller has recorded the request, so it has had no effect yet. It stays in the Rollout object until "
            "a controller carries it out. Check that the controller is running."
        )


@frozen
class ApprovalReceipt:
    """A RolloutApproval named `name`. `needed` is the rule's `minApprovals`, or None if the rule cannot be read.

    `is_repeated` is True if the record already counted the same user, so that it cannot show this object's effect.
    """

    attempt: int
    name: str
    gate: str
    approver: str
    approved: bool
    needed: int | None
    is_repeated: bool = False

    @property
    def notices(self) -> tuple[str, ...]:
        """The lines that tell the user what was sent."""
        verb = "approves" if self.approved else "rejects"
        created = f"Created RolloutApproval {self.name}: {self.approver} {verb} gate {self.gate}."
        repeated = f"{self.approver} has already approved this gate in this attempt. Each user counts once."
        return (created, repeated) if self.is_repeated else (created,)

    async def confirmation(self, current: RolloutObject) -> str | None:
        """Return a sentence that confirms the decision, or None while the controller has not counted it.

        Raises `IllegalCommand` if the controller reports that the decision does not count.
        """
        record = current.record
        approvers = self.approvers(record)
        is_counted = self.approved and self.approver in approvers
        is_accepted = (is_counted and not self.is_repeated) or await self._is_accepted(current)
        if is_counted and is_accepted:
            count = f"{len(approvers)} of {self.needed}" if self.needed else str(len(approvers))
            noun = "approval" if (self.needed or len(approvers)) == 1 else "approvals"
            return f"Gate {self.gate} has {count} {noun}: {', '.join(approvers)}."
        if is_accepted and not self.approved and self.gate == WINDOW_GATE:
            return "The window can no longer be overridden in this attempt. The release continues when it opens."
        return "" if record.attempt != self.attempt or has_ended(record) else None

    async def _is_accepted(self, current: RolloutObject) -> bool:
        """Return True if the object has the status Accepted, or the user may not read it. Raises if it is Ignored."""
        try:
            approval = await current.api.get(ROLLOUT_APPROVAL, current.body["metadata"]["namespace"], self.name)
        except Forbidden:
            return True
        except NotFound:
            return False
        status = approval.get("status") or {}
        if status.get("phase") == "Ignored":
            raise IllegalCommand(f"RolloutApproval {self.name} does not count: {status.get('message')}")
        return bool(status)

    def approvers(self, record: Record) -> list[str]:
        """Return the users whose approval of this gate and attempt the controller counts."""
        key = (APPROVER_PREFIX + self.gate, self.attempt, ApprovalKind.VERIFIED)
        entries = () if record.findings.approvals_unknown else record.approvals
        return sorted({entry.by for entry in entries if (entry.gate, entry.attempt, entry.kind) == key})

    def delay_notice(self, current: RolloutObject) -> str:
        """Explain that the decision has not been counted."""
        message = current.record.phase.message
        if current.record.findings.approvals_unknown:
            return (
                f"The controller reports: {message}. RolloutApproval {self.name} has not been counted. "
                "Resolve that, and run this command again."
            )
        return (
            f"No controller has counted RolloutApproval {self.name} yet. Check that the controller is running, that "
            f"the admission policies for approvals are installed, and that the policy has a rule for the gate "
            f"{self.gate}. The controller's last message: {message}"
        )


@frozen
class SpecReceipt:
    """A changed spec. `generation` is the Rollout's or its workload's, and `revision` is what it declares."""

    attempt: int
    generation: int
    is_workload: bool
    revision: RevisionId | None
    notices: tuple[str, ...] = ()

    async def confirmation(self, current: RolloutObject) -> str | None:
        """Return "" once the controller has acted on the change or holds it for a hook, and None until then."""
        record = current.record
        field = "workloadObservedGeneration" if self.is_workload else "observedGeneration"
        observed = str(current.body["status"].get(field))
        is_observed = observed.isdecimal() and int(observed) >= self.generation > 0
        # Older API servers give a PodTemplate no generation.
        has_started = self.revision == record.current and (record.attempt > self.attempt or not self.generation)
        is_held = not current.status.seen and waits_for_hooks(record)
        return "" if is_observed or has_started or is_held else None

    def delay_notice(self, current: RolloutObject) -> str:
        """Explain that the change has not been acted on."""
        return (
            "No controller has acted on the change, so it has had no effect yet. It stays in the spec. "
            "Check that the controller is running."
        )


Receipt = RequestReceipt | ApprovalReceipt | SpecReceipt
