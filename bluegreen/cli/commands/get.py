"""The read-only commands: `get`, `list`, `status` and `history`.

Scripts call these commands repeatedly, so they import `render`, and with it rich, only to draw a tree or a table.
"""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

import click
from attrs import evolve

from bluegreen.cli.lookup import copy_notice, hold_notices, store_of
from bluegreen.cli.options import LOCAL, CommonOptions, command, timeout_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.progress import no_supervisor_notice
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import print_how_to_continue, print_status
from bluegreen.client.lookup import all_rollouts, find, find_any
from bluegreen.client.opening import follower_of, inspection_of
from bluegreen.client.output import show_retry
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.status import wait_for_result
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import Inspection, RolloutReader
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_end import GateEnd, operator_end
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.spec import JSON
from bluegreen.engine.follow import PolledSource, follow
from bluegreen.errors import BluegreenError, SpecError
from bluegreen.views.history import history_rows, history_table
from bluegreen.views.rollout import (
    CONTROLLER,
    RolloutView,
    has_unknown_replicas,
    live_revision,
    lost_notice,
    outage,
    silence_notice,
    unstarted_notice,
)
from bluegreen.views.text import one_line

name_argument = click.argument("name", required=False)
_ROLLOUT_KINDS = ("rollout", "rollouts", "ro")
"""The words that Argo Rollouts' kubectl plugin accepts between `get` and the name."""


@click.command("get")
@click.argument("name", metavar="[rollout] [NAME]", required=False)
@click.argument("after_kind", metavar="", nargs=-1)
@click.option("-w", "--watch", is_flag=True, help="Show changes until you press Ctrl-C, or the rollout is deleted.")
@command
async def get(
    common: CommonOptions, screen: Screen, name: str | None, after_kind: tuple[str, ...], watch: bool
) -> Exit:
    """Show a rollout's phase, traffic, revisions and replicas.

    With -w, a terminal shows a live tree. In a pipe, each change is printed as a line, or as a JSON value with -o json.

    On a cluster, NAME can also be a Rollout object that a controller manages. `get rollout NAME` works too, as in
    Argo Rollouts.

    Example: bluegreen get shop
    """
    if len(after_kind) > 1 or (after_kind and name not in _ROLLOUT_KINDS):
        raise click.UsageError("expected `bluegreen get NAME` or `bluegreen get rollout NAME`")
    name = after_kind[0] if after_kind else name
    controlled = await store_of(common).controlled(name) if name else None
    handle = controlled or await find(store_of(common), name)
    # Without a name, `serve` covers only the namespace that the options select.
    words = f" {shlex.quote(handle.name)}{common.flags}" if name and "/" in name else common.flags
    screen.no_supervisor = copy_notice(common, handle) or no_supervisor_notice(words, local=common.backend == LOCAL)
    if watch:
        return await _watch(handle, screen)
    view = await inspection_of(handle).view()
    if screen.output is not OutputFormat.TEXT:
        screen.result(view)
        return Exit.OK
    from bluegreen.cli.output.render import tree

    screen.draw(tree(view, view.at, screen.no_supervisor))
    if view.gate == WINDOW_GATE or operator_end(view.gate) is GateEnd.APPROVAL:
        print_how_to_continue(common, screen, handle.name, view)
    for notice in await hold_notices(common, [handle]) if view.phase != "Paused" else ():
        echo(notice, err=True)
    return Exit.OK


async def _watch(handle: RolloutHandle, screen: Screen) -> Exit:
    inspection = inspection_of(handle)
    handle = inspection.handle
    rollout = await handle.declared()
    shown: RolloutView | None = None

    async def show(state: RolloutState) -> None:
        nonlocal shown
        await inspection.check_controller(wait=False)
        view = inspection.completed(state.view())
        if screen.output is OutputFormat.TEXT:
            screen.show(view)
        elif shown is None or evolve(view, at=shown.at) != shown:
            shown = view
            screen.data_line(view.data())

    with StopSignal() as stop, screen:
        async with handle.connect(rollout) as backend:
            try:
                await follow(
                    PolledSource(RolloutReader(handle, rollout, backend).read), show, stop, partial(show_retry, screen)
                )
            except BluegreenError:
                if await handle.exists():
                    raise
                screen.echo(f"rollout {handle.name} was deleted")
                return Exit.DEGRADED
    return stop.received or Exit.OK


@click.command("list")
@command
async def list_(common: CommonOptions, screen: Screen) -> Exit:
    """List all rollouts.

    IMAGE and AVAILABLE describe the revision with live traffic. PHASE is Down if that traffic reaches no replica. The
    message of a Healthy rollout, such as a failed hook, follows on standard error. So does a warning about a declared
    revision whose release has not started.

    On a cluster, the list includes the Rollout objects that bluegreen's controller manages.

    Example: bluegreen list
    """
    handles, incomplete = await all_rollouts(store_of(common))
    if incomplete:
        echo(incomplete, err=True)
    inspections = [inspection_of(handle) for handle in handles]
    for inspection in inspections:  # start all waits for a controller now, so that they overlap
        with suppress(BluegreenError):  # its row reports it
            await inspection.check_controller(wait=False)
    views = [await _view_or_error(inspection) for inspection in inspections]
    rows = [await _row(handle, view) for handle, view in zip(handles, views, strict=True)]
    if screen.output is not OutputFormat.TEXT:
        screen.data(rows)
    elif not rows:
        screen.echo(f"No rollouts in {store_of(common).where}. Start with bluegreen run -f FILE{common.flags}")
    else:
        from bluegreen.cli.output.render import table

        columns = ("NAME", "PHASE", "CURRENT", "STABLE", "IMAGE", "SUPERVISOR", "AVAILABLE")
        screen.draw(table(columns, [_cells(row) for row in rows]))
        for notice in await hold_notices(common, handles):
            echo(notice, err=True)
        _print_row_notices(common, handles, views, rows)
    return Exit.OK


def _print_row_notices(
    common: CommonOptions,
    handles: Sequence[RolloutHandle],
    views: Sequence[RolloutView | BluegreenError],
    rows: list[dict[str, JSON]],
) -> None:
    """Print what the table of `list` does not show. Use standard error, so that scripts can read the table."""
    needs_supervisor = False
    for handle, view, row in zip(handles, views, rows, strict=True):
        if isinstance(view, BluegreenError) or (row["phase"] == "Unknown" and not row["down"]):
            echo(f"{row['name']} cannot be read: {row['message']}", err=True)
        elif row["down"] and (notice := copy_notice(common, handle)):
            echo(notice, err=True)
        elif row["down"]:
            echo(". ".join(filter(None, (f"{row['name']} is down: {row['outage']}", lost_notice(view)))), err=True)
            needs_supervisor = needs_supervisor or row["driver"] is None
        else:
            is_blocked = view.current is None and any(router.error for router in view.layers)
            is_misrouted = bool(view._wrong_routes)
            needs_supervisor = needs_supervisor or (is_misrouted and row["driver"] is None)
            needs_message = view.phase in ("Healthy", "Degraded") or is_blocked or is_misrouted
            if view.message and needs_message:
                echo(f"{row['name']}: {one_line(view.message)}", err=True)
            if notice := unstarted_notice(view):
                echo(f"{row['name']}: {notice}", err=True)
                needs_supervisor = needs_supervisor or row["driver"] is None
    for cause in dict.fromkeys(row["not_responding"] for row in rows if row["not_responding"]):
        echo(silence_notice(cause), err=True)
    if needs_supervisor:
        echo(no_supervisor_notice(common.flags, local=common.backend == LOCAL), err=True)


def _cells(row: Mapping[str, JSON]) -> list[str]:
    phase = "Down" if row["down"] else row["phase"]
    available = None if row["available"] is None else f"{row['available']}/{row['wanted']}"
    driver = "" if row["driver"] == CONTROLLER else row["driver"] or "none"
    supervisor = "not responding" if row["not_responding"] else driver
    cells = (row["name"], phase, row["current"], row["stable"], row["live_image"], supervisor, available)
    return [one_line(str(cell or "-")) for cell in cells]


async def _view_or_error(inspection: Inspection) -> RolloutView | BluegreenError:
    try:
        return await inspection.view()
    except BluegreenError as error:
        return error


async def _row(handle: RolloutHandle, view: RolloutView | BluegreenError) -> dict[str, JSON]:
    """Return the `list` row for a rollout. `view` is the error if the rollout cannot be read."""
    row: dict[str, JSON] = {"name": handle.name, "driver": await handle.driver()}
    if isinstance(view, BluegreenError):
        is_invalid = isinstance(view, SpecError)  # a Rollout object that has no earlier spec to fall back on
        phase, reason = ("Degraded", "InvalidSpec") if is_invalid else ("Unknown", "")
        unknown = {"phase": phase, "current": None, "stable": None, "image": None, "message": str(view)}
        return {**row, **unknown, "reason": reason, "not_responding": "", **_availability(None)}
    images = next((" ".join(revision.images) for revision in view.revisions if revision.id == view.current), None)
    return {
        **row,
        "phase": view.phase,
        "current": view.current,
        "stable": view.stable,
        "image": images,
        "message": ". ".join(filter(None, (unstarted_notice(view), view.message))),
        "reason": view.reason,
        "not_responding": view.not_responding,
        **_availability(view),
    }


def _availability(view: RolloutView | None) -> dict[str, JSON]:
    """Return the fields of a `list` row that describe live traffic. `view` is None if the rollout cannot be read."""
    live = live_revision(view) if view else None
    cause = outage(view) if view else ""
    available = live.available if live else 0
    is_observed = view is not None and not view.workloads_error and not has_unknown_replicas(view)
    stable = view.stable if view and is_observed else None  # `live_revision` does not find a deleted one
    return {
        "down": bool(cause),
        "outage": cause,
        "live": live.id if live else stable,
        "live_image": " ".join(live.images) if live else None,
        "available": available if is_observed else None,
        "wanted": view.wanted if view else None,
    }


@click.command("status")
@name_argument
@timeout_option
@command
async def status(common: CommonOptions, screen: Screen, name: str | None, timeout_s: float | None) -> Exit:
    """Wait for the result of a release and report it in the exit code.

    The result is Healthy, Degraded, or Paused and waiting for an operator. This command changes nothing. If the
    release is unfinished and no supervisor is running, it exits with code 5 after a few seconds. A controller has
    2 minutes to act on a change. Use --timeout 0 to print the current state without waiting.

    A closed release window that has a next opening is not a result, so the command waits for it.

    Example: bluegreen status shop --timeout 300
    """
    handle = await find_any(store_of(common), name)
    follower = follower_of(handle)
    with StopSignal(timeout_s) as stop:
        reading, ending = await wait_for_result(follower, screen, stop)
    if follower.published is None:
        print_status(common, screen, handle, reading.state, ending)
    else:
        from bluegreen.cli.release.published import print_published_status  # slow to import

        await print_published_status(common, screen, handle, follower.published, ending, stop.received)
    screen.result(screen.last)
    return ending.code or Exit.OK


@click.command("history")
@name_argument
@command
async def history(common: CommonOptions, screen: Screen, name: str | None) -> Exit:
    """Show a rollout's events and analysis runs.

    Each row has the time, the event, the revision, the user and the reason.

    Example: bluegreen history shop
    """
    handle = await find_any(store_of(common), name)
    record = (await handle.stored()).record
    if screen.output is not OutputFormat.TEXT:
        screen.data(history_rows(record) if record else [])
        return Exit.OK
    from bluegreen.cli.output.render import table

    rows = history_table(record, await _revision_numbers(handle)) if record else []
    screen.draw(table(("TIME", "EVENT", "REVISION", "BY", "REASON"), rows))
    return Exit.OK


async def _revision_numbers(handle: RolloutHandle) -> dict[str, int]:
    """Return each revision's number (1, 2, ...) by revision ID, or an empty mapping if the workloads cannot be read."""
    try:
        rollout = await handle.declared()
        async with handle.connect(rollout) as backend:
            workloads = await backend.workloads.observe(rollout)
    except BluegreenError:
        return {}
    return {revision.id: revision.ordinal for revision in workloads.revisions}
