"""Sends an operator's command to a rollout on any backend. The command line and the dashboard share this code."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from typing import TYPE_CHECKING, Literal, TypeAlias

from attrs import frozen

from bluegreen.core.record import Record
from bluegreen.core.spec import RevisionId
from bluegreen.deployment.run import user
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.engine import Engine
from bluegreen.engine.validation import must_be_in_attempt
from bluegreen.errors import IllegalCommand

if TYPE_CHECKING:
    from bluegreen.deployment.controlled.receipt import Receipt

CommandName: TypeAlias = Literal["promote", "promote-full", "abort", "retry", "approve", "reject"]


@frozen
class OperatorCommand:
    """A command for `revision`. If `attempt` is not None, the command applies only in that attempt."""

    name: CommandName
    revision: RevisionId
    attempt: int | None = None
    gate: str = ""
    reason: str = ""


async def send_command(
    handle: RolloutHandle,
    command: CommandName,
    revision: str,
    *,
    attempt: int | None = None,
    gate: str = "",
    reason: str = "",
) -> Receipt | None:
    """Send a command for `revision`, and return without following the release.

    `gate` is for `approve` and `reject`. The history records `reason` for those and for `abort`.

    For a Rollout object, this leaves a request for the controller, or creates a RolloutApproval if the gate has an
    approval rule, and returns a receipt. For any other rollout, it saves the command in the record and returns None.

    Raises `StaleCommand` if `revision` or `attempt` is not the current one, `IllegalCommand` if the command does not
    apply, and `BackendError` if the backend fails or refuses.
    """
    order = OperatorCommand(command, RevisionId(revision), attempt, gate, reason)
    if handle.is_controlled:
        from bluegreen.deployment.controlled.send import send_to_controller  # slow to import

        return await send_to_controller(handle, order)
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        await _CommandEngine(rollout, backend).save(order)
    return None


class _CommandEngine(Engine):
    """Saves one command. It checks the attempt on the same version of the record that the command changes."""

    async def save(self, order: OperatorCommand) -> None:
        """Save the command under the name of this program's user."""
        self._order = order
        match order.name:
            case "promote":
                await self.promote(order.revision, by=user())
            case "promote-full":
                await self.promote_full(order.revision, by=user())
            case "abort":
                await self.abort(order.revision, by=user(), why=order.reason)
            case "retry":
                await self.retry(order.revision, by=user())
            case "approve":
                await self.approve(order.revision, gate=order.gate, by=user(), why=order.reason)
            case "reject":
                raise cannot_reject(order.gate)

    async def _command(self, command: Callable[[Record, datetime], Record]) -> None:
        def guarded(record: Record, now: datetime) -> Record:
            must_be_in_attempt(record, self._order.revision, self._order.attempt)
            return command(record, now)

        await super()._command(guarded)


def cannot_reject(gate: str) -> IllegalCommand:
    """Return the error for a rejection of a gate that has no approval rule."""
    return IllegalCommand(f"gate {gate!r} has no approval rule, so it cannot be rejected: use abort to end the release")
