"""Prints the closing lines for a Rollout object, whose status may be all that the user can read."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC
from bluegreen.cli.options import CommonOptions
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import READ_S, continuation_hints, failure_hints, is_stable_down
from bluegreen.cli.release.retirement_notices import failure_notices
from bluegreen.client.controlled.inspection import ObjectInspection
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.controlled.status_text import status_lines
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import read_state
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_end import GateEnd, gate_end
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.record import Healthy, Paused, Promoting
from bluegreen.core.standing import GIVEN_UP, standing_of
from bluegreen.core.verdict import Ending
from bluegreen.errors import BluegreenError
from bluegreen.views.rollout import RolloutView

_UNANSWERED: Final = "No controller has acted on the latest state, so this phase is out of date. Check that one runs."


async def print_published_status(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    current: RolloutObject,
    ending: Ending,
    stopped: Exit | None,
) -> None:
    """Print the result of `status`, which has shown no progress."""
    if ending.code and screen.output is OutputFormat.TEXT and (view := await _observed_view(handle)):
        screen.outage(view)
    screen.echo("\n".join(status_lines(current)))
    await print_published(common, screen, handle, current, ending, stopped if ending.code is not Exit.PAUSED else None)


async def print_published(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    current: RolloutObject,
    ending: Ending,
    stopped: Exit | None,
) -> None:
    """Do what `print_result` describes. `stopped` is the stop on which the command leaves the release running."""
    if ending.reason:
        screen.echo(ending.reason)
    if stopped and ending.code:
        cause = "timed out" if stopped is Exit.TIMED_OUT else "was stopped"
        screen.echo(f"The command {cause}. {'The controller continues.' if current.progress else _UNANSWERED}")
    if current.is_argos or ending.is_deleted:  # bluegreen's commands do not work under Argo's controller
        return
    await _print_hints(common, screen, handle, current)
    for notice in failure_notices(common, handle.name, current.record):
        screen.echo(notice)
    can_restart = standing_of(current.record) in GIVEN_UP and current.status.reason != INVALID_SPEC
    if ending.code is Exit.DEGRADED and can_restart and not ending.reason:
        screen.echo(failure_hints(common, handle.name, await _observed_view(handle) or current.record))
    is_served = current.progress is not None and not current.progress.shortfall
    if current.record.is_return and isinstance(phase := current.record.phase, Healthy) and is_served:
        screen.echo(f"The rollback has completed: live traffic is on revision {phase.revision}.")
    await note_status(screen, handle, current)


async def _observed_view(handle: RolloutHandle) -> RolloutView | None:
    """Observe the rollout as `get` does. Return None if the user can only read the Rollout's status."""
    with suppress(BluegreenError, TimeoutError):
        async with asyncio.timeout(READ_S):
            return (await read_state(ObjectInspection(handle).handle)).view()
    return None


async def _print_hints(common: CommonOptions, screen: Screen, handle: RolloutHandle, current: RolloutObject) -> None:
    phase = current.record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None or current.record.asked:
        return
    if not current.is_template_recorded:  # the pause belongs to a release that is about to be replaced
        return
    if current.is_abort_pending:
        screen.echo("An abort was requested, and the controller has not recorded it yet.")
        return
    if gate_end(current.record) is not GateEnd.ITSELF or phase.gate == WINDOW_GATE:
        pause = (phase.revision, type(phase).__name__, phase.reason, phase.gate)
        is_abort_safe = not current.record.is_return and not await _is_stable_down(handle, current)
        for hint in continuation_hints(
            common, handle.name, *pause, is_paused=current.is_paused, is_supervised=True, is_abort_safe=is_abort_safe
        ):
            screen.echo(hint)


async def _is_stable_down(handle: RolloutHandle, current: RolloutObject) -> bool:
    """Return True if the status or the cluster shows that. The status is out of date while no controller is running."""
    has_none_available = current.record.stable and current.published and current.published.is_down
    if has_none_available and isinstance(current.record.phase, Paused):
        return True
    view = await _observed_view(handle)
    return view is not None and is_stable_down(view)


async def note_status(screen: Screen, handle: RolloutHandle, current: RolloutObject) -> None:
    """Give the screen what `get` shows, for `-o json`. If the spec cannot be read, give it what the status has."""
    if screen.output is OutputFormat.TEXT:
        return
    status = current.status
    try:
        inspection = ObjectInspection(handle)
        if current.progress is None:  # otherwise the controller has answered
            await inspection.check_controller(wait=True)
        view = inspection.completed((await read_state(inspection.handle)).view())
        is_unknown = view.phase == "Unknown"  # the user may be unable to read a router that the controller can
        screen.last = evolve(view, phase=status.phase, message=status.message) if is_unknown else view
    except BluegreenError:
        names = {"name": handle.plain, "namespace": handle.namespace}
        revisions = {"current": current.record.current, "stable": current.record.stable}
        screen.partial = {
            **names,
            "phase": status.phase,
            "reason": status.reason,
            "message": status.message,
            **revisions,
        }
