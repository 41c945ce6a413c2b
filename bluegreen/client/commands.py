"""Sends an operator's command to a rollout on any backend. The command line and the dashboard share this code."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from bluegreen.client.operator_command import CommandName, OperatorCommand
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.unstarted import must_have_started
from bluegreen.core.record import Record, is_given_up
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import RevisionId
from bluegreen.core.undo import is_exempt
from bluegreen.engine.declaration import run_command
from bluegreen.engine.engine import Engine, declare_again, driver_of

if TYPE_CHECKING:
    from bluegreen.client.controlled.receipt import Receipt


async def send_command(
    handle: RolloutHandle,
    command: CommandName,
    revision: str,
    *,
    attempt: int | None = None,
    gate: str = "",
    reason: str = "",
    flags: str = "",
    by: str = "",
) -> Receipt | None:
    """Send a command for `revision`, and return without following the release.

    `gate` is for `approve` and `reject`. The history records `reason` for those and for `abort`.
    `flags` are options for the commands that a refusal suggests.

    For a Rollout object, this leaves a request for the controller, or creates a RolloutApproval if the gate has an
    approval rule, and returns a receipt. For any other rollout, it saves the command in the record and returns None.

    Raises `StaleCommand` if `revision` or `attempt` is not the current one, `IllegalCommand` if the command does not
    apply, and `BackendError` if the backend fails or refuses.
    """
    order = OperatorCommand(command, RevisionId(revision), attempt, gate, reason, by)
    if handle.is_controlled:
        from bluegreen.client.controlled.send import send_to_controller  # slow to import

        return await send_to_controller(handle, order)
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        engine = Engine(rollout, backend)
        await must_have_started(handle, engine, order, flags)
        await save_command(handle, engine, order)
    return None


async def save_command(handle: RolloutHandle, engine: Engine, order: OperatorCommand) -> None:
    """Save a command in the record. Its attempt is checked on the same version of the record that it changes."""
    record = await record_of(handle) if order.name in ("retry", "promote-full") else None
    if record and is_given_up(record) and not is_exempt(record, WorkloadsState(order.revision)):
        await handle.check_approvals(engine.rollout)
    if order.name == "retry":
        await declare_again(engine.backend)
    await run_command(driver_of(engine), partial(order.apply, engine.rollout))


async def record_of(handle: RolloutHandle) -> Record | None:
    """Return the rollout's stored record, whether or not a controller manages it."""
    if not handle.is_controlled:
        return (await handle.stored()).record
    from bluegreen.client.controlled.rollout_object import RolloutObject  # slow to import

    return (await RolloutObject.read(handle)).record  # this needs neither a valid spec nor access to the policy
