"""Commands such as `promote`, `undo` and `status` for a Rollout object, which a controller manages."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial

from attrs import evolve

from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.inspection import InspectedRollout
from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import continuation_hints, failure_hints, is_stable_down
from bluegreen.cli.release.retirement_notices import failure_notices
from bluegreen.client.commands import send_command
from bluegreen.client.controlled.follow import status_lines, until_goal, until_recorded
from bluegreen.client.controlled.receipt import ApprovalReceipt, Receipt, RequestReceipt, SpecReceipt
from bluegreen.client.controlled.rollout_object import RolloutObject, no_release_yet
from bluegreen.client.operator_command import OperatorCommand
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import Ending, Goal
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import read_state
from bluegreen.client.unstarted import BEGIN_S, abort_target, must_not_be_queued
from bluegreen.core.gate_names import UNFIT_GATE, WINDOW_GATE
from bluegreen.core.record import Healthy, Paused, PauseReason, Promoting, Record, has_ended
from bluegreen.core.retirement import failed_hook
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import GIVEN_UP, standing_of
from bluegreen.engine.follow import Countdown, PolledSource, follow
from bluegreen.errors import BluegreenError, IllegalCommand
from bluegreen.views.rollout import RolloutView


async def released_revision(handle: RolloutHandle, goal: Goal, flags: str) -> RevisionId:
    """Return the revision that the controller is releasing. Wait briefly if it has not seen the latest template.

    Raises `IllegalCommand` if it still has not, except for the abort of an unfinished release, which is always safe.
    """
    begin = Countdown(BEGIN_S)

    async def judge(current: RolloutObject) -> RevisionId | None:
        revision = current.record.current
        if goal.rollback and (target := abort_target(current.record)):
            return target
        is_late = begin.is_over
        if is_late and not current.is_template_recorded:
            must_not_be_queued(handle, current.record, flags)
        is_safe = is_late and goal.rollback and not isinstance(current.record.phase, Healthy)
        if revision and (current.is_template_recorded or is_safe):
            return revision
        if is_late and current.status.seen:  # for example, its active Service does not exist
            raise IllegalCommand(no_release_yet(handle, current.status))
        if is_late:
            anyway = (
                f". --revision {revision} aborts the current revision anyway, but does not stop the release of a "
                "newer pod template: use undo for that"
            )
            raise IllegalCommand(
                f"the controller has not acted on the latest spec of {handle.name}: check that the controller is "
                f"running{anyway if revision and goal.rollback else ''}"
            )
        return None

    return await follow(PolledSource(partial(RolloutObject.read, handle), interval_s=0.1), judge)


async def request_and_follow(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    order: OperatorCommand,
    goal: Goal,
    timeout_s: float | None,
) -> Exit:
    """Send a command to the controller, wait until it is recorded, and follow the release until `goal`."""
    screen.echo(backend_line(common, handle))
    receipt = await send_command(handle, order.name, order.revision, gate=order.gate, reason=order.reason)
    assert receipt is not None  # the rollout has a controller
    if isinstance(receipt, ApprovalReceipt):
        verb = "approves" if receipt.approved else "rejects"
        screen.echo(f"Created RolloutApproval {receipt.name}: {receipt.approver} {verb} gate {receipt.gate}.")
        if receipt.is_repeated:
            screen.echo(f"{receipt.approver} has already approved this gate in this attempt. Each user counts once.")
        goal = evolve(goal, rollback=not receipt.approved and receipt.gate != WINDOW_GATE)
    elif isinstance(receipt, RequestReceipt) and not receipt.no_effect:
        screen.echo(f"Sent the {order.name} request for revision {order.revision}.")
    with StopSignal(timeout_s) as stop:
        return await _await_answer(screen, handle, receipt, stop) or await _follow(common, screen, handle, goal, stop)


async def follow_change(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    receipt: Receipt,
    goal: Goal | None,
    timeout_s: float | None,
    *,
    is_forced: bool = False,
) -> Exit:
    """Wait until the controller has acted on a changed spec, and then follow the release until `goal`, if there is one.

    A spec cannot say that an undo `is_forced`, so this then approves the gate `unfit`.
    """
    for warning in receipt.warnings if isinstance(receipt, SpecReceipt) else ():
        screen.echo(f"warning: {warning}")
    screen.echo(backend_line(common, handle))
    with StopSignal(timeout_s) as stop:
        if code := await _await_answer(screen, handle, receipt, stop):
            return code
        if goal is None:
            await _print_data(screen, handle, await RolloutObject.read(handle))
            return Exit.OK
        if is_forced and (code := await _pass_unfit_gate(screen, handle, goal, stop)):
            return code
        return await _follow(common, screen, handle, goal, stop)


async def _pass_unfit_gate(screen: Screen, handle: RolloutHandle, goal: Goal, stop: StopSignal) -> Exit:
    """Approve the gate `unfit` once the release has started, which may be after a hook of the last one."""

    async def judge(current: RolloutObject) -> Record | None:
        return current.record if current.record.current == goal.revision or current.status.seen else None

    record = await follow(PolledSource(partial(RolloutObject.read, handle)), judge, stop)
    if record is None or record.current != goal.revision:  # the command was stopped, or the undo was superseded
        return Exit.OK
    if has_ended(record) or record.approved(UNFIT_GATE):
        return Exit.OK
    receipt = await send_command(handle, "approve", str(goal.revision), gate=UNFIT_GATE, reason="undo --force")
    assert receipt is not None  # the rollout has a controller
    return await _await_answer(screen, handle, receipt, stop)


async def _await_answer(screen: Screen, handle: RolloutHandle, receipt: Receipt, stop: StopSignal) -> Exit:
    """Wait until the controller has recorded what was sent. Any code but 0 ends the command."""
    ending, current = await until_recorded(handle, await RolloutObject.read(handle), receipt, screen, stop)
    if ending.reason:
        screen.echo(ending.reason)
    if ending.code:
        await _print_data(screen, handle, current)
    return ending.code or Exit.OK


async def _follow(common: CommonOptions, screen: Screen, handle: RolloutHandle, goal: Goal, stop: StopSignal) -> Exit:
    ending, current = await until_goal(handle, await RolloutObject.read(handle), goal, screen, stop)
    code = await _conclude(common, screen, handle, current, ending)
    return code or (Exit.DEGRADED if goal.requires_hooks and failed_hook(current.record) else Exit.OK)


async def report_status(common: CommonOptions, screen: Screen, handle: RolloutHandle, timeout_s: float | None) -> Exit:
    """Wait for the result of the release, print it, and return its exit code."""
    with StopSignal(timeout_s) as stop:
        first = await RolloutObject.read(handle, may_be_new=True)
        ending, current = await until_goal(handle, first, Goal(), None, stop)
    if ending.code and screen.output is OutputFormat.TEXT and (view := await _observed_view(handle)):
        screen.outage(view)
    screen.echo("\n".join(status_lines(current)))
    return await _conclude(common, screen, handle, current, ending)


async def _observed_view(handle: RolloutHandle) -> RolloutView | None:
    """Observe the rollout as `get` does. Return None if the user can only read the Rollout's status."""
    with suppress(BluegreenError, TimeoutError):
        async with asyncio.timeout(BEGIN_S):
            return (await read_state(InspectedRollout(handle))).view()
    return None


async def print_run_hints(common: CommonOptions, screen: Screen, name: str) -> None:
    """Print how to continue a release that `run` has left waiting. Print nothing if Argo's controller runs it."""
    with suppress(BluegreenError, TimeoutError):
        async with asyncio.timeout(BEGIN_S):
            handle = await store_of(common).controlled(name)
            current = handle and await RolloutObject.read(handle)
        if handle and current:
            await _print_hints(common, screen, handle, current)


async def _conclude(
    common: CommonOptions, screen: Screen, handle: RolloutHandle, current: RolloutObject, ending: Ending
) -> Exit:
    if ending.reason:
        screen.echo(ending.reason)
    await _print_hints(common, screen, handle, current)
    for notice in failure_notices(common, handle.name, current.record):
        screen.echo(notice)
    can_restart = standing_of(current.record) in GIVEN_UP and current.status.reason != INVALID_SPEC
    if ending.code is Exit.DEGRADED and can_restart and not ending.reason:
        screen.echo(failure_hints(common, handle.name, await _observed_view(handle) or current.record))
    if current.record.is_return and isinstance(phase := current.record.phase, Healthy) and current.is_up_to_date:
        screen.echo(f"The rollback has completed: live traffic is on revision {phase.revision}.")
    await _print_data(screen, handle, current)
    return ending.code or Exit.OK


async def _print_hints(common: CommonOptions, screen: Screen, handle: RolloutHandle, current: RolloutObject) -> None:
    phase = current.record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None or current.record.asked:
        return
    if not current.is_template_recorded:  # the pause belongs to a release that is about to be replaced
        return
    if current.is_abort_pending:
        screen.echo("An abort was requested, and the controller has not recorded it yet.")
        return
    if phase.until is None or phase.gate == WINDOW_GATE or phase.reason is PauseReason.INCONCLUSIVE:
        pause = (phase.revision, type(phase).__name__, phase.reason, phase.gate)
        is_abort_safe = not current.record.is_return and not await _is_stable_down(handle, current)
        for hint in continuation_hints(
            common, handle.name, *pause, is_paused=current.is_paused, is_supervised=True, is_abort_safe=is_abort_safe
        ):
            screen.echo(hint)


async def _is_stable_down(handle: RolloutHandle, current: RolloutObject) -> bool:
    """Return True if the status or the cluster shows that. The status is out of date while no controller is running."""
    has_none_available = current.status.lacks_replicas and not current.body["status"].get("availableReplicas")
    if has_none_available and isinstance(current.record.phase, Paused):
        return True
    view = await _observed_view(handle)
    return view is not None and is_stable_down(view)


async def _print_data(screen: Screen, handle: RolloutHandle, current: RolloutObject) -> None:
    """With `-o json` or `-o yaml`, print what `get` does. If the spec cannot be read, print what the status has."""
    if screen.output is OutputFormat.TEXT:
        return
    status = current.status
    try:
        inspected = InspectedRollout(handle)
        state = await read_state(inspected)
        view = inspected.completed(state.view())
        is_unknown = view.phase == "Unknown"  # the user may be unable to read a router that the controller can
        screen.result(evolve(view, phase=status.phase, message=status.message) if is_unknown else view)
    except BluegreenError:
        names = {"name": handle.plain, "namespace": handle.namespace}
        revisions = {"current": current.record.current, "stable": current.record.stable}
        screen.data({**names, "phase": status.phase, "reason": status.reason, "message": status.message, **revisions})
