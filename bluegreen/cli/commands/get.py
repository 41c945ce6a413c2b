"""Commands that only read: `get`, `list`, `status`, `history`.

Scripts call them again and again, so `render`, and rich with it, is imported only where something is drawn.
"""

from __future__ import annotations

import asyncio
from datetime import datetime
from typing import Any

import click
from attrs import evolve

from bluegreen.cli.end_condition import Goal
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import say_how_to_continue
from bluegreen.cli.release.observe import RolloutReader, look_at
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.cli.stores.lookup import find, store_of
from bluegreen.core.record import Record
from bluegreen.errors import BluegreenError
from bluegreen.views.analysis import run_data, runs_in
from bluegreen.views.rollout import RolloutView

named = click.argument("name", required=False)
WATCH_S = 0.5
ALONE_S = 1.0
"""Where nobody drives, `status` looks again `settleSeconds` and so much longer after its first look, and gives up."""


@click.command("get")
@named
@click.option("-w", "--watch", is_flag=True, help="Show changes until Ctrl-C.")
@command
async def get(common: CommonOptions, screen: Screen, name: str | None, watch: bool) -> Exit:
    """Show a rollout: phase, traffic, revisions, replicas.

    With -w the tree is live on a terminal; in a pipe each change is a line, with -o json a JSON value. On a cluster it
    also shows the Rollout object of this name, which a controller drives.

    Example: bluegreen get shop -w
    """
    controlled = await store_of(common).controlled(name) if name else None
    handle = controlled or await find(common, name)
    if watch:
        return await _watch(handle, screen)
    view = (await look_at(handle)).view()
    if screen.output is not OutputFormat.TEXT:
        screen.result(view)
        return Exit.OK
    from bluegreen.cli.output.render import tree

    screen.draw(tree(view, view.at))
    return Exit.OK


async def _watch(handle: RolloutHandle, screen: Screen) -> Exit:
    rollout = await handle.declared()
    shown: RolloutView | None = None
    with StopSignal() as stop, screen:
        async with handle.connect(rollout) as backend:
            onlooker = RolloutReader(handle, rollout, backend)
            while stop.received is None:
                view = (await onlooker.look()).view()
                if screen.output is OutputFormat.TEXT:
                    screen.show(view)
                elif shown is None or evolve(view, at=shown.at) != shown:
                    shown = view
                    screen.data_line(view.data())
                await stop.sleep(WATCH_S)
    return stop.received or Exit.OK


@click.command("list")
@command
async def list_(common: CommonOptions, screen: Screen) -> Exit:
    """List all rollouts.

    Example: bluegreen list
    """
    found = [await _row(handle) for handle in await store_of(common).all()]
    if screen.output is not OutputFormat.TEXT:
        screen.data(found)
    elif not found:
        screen.say(f"no rollout is kept in {store_of(common).where}: begin with bluegreen run -f FILE")
    else:
        from bluegreen.cli.output.render import table

        columns = ("NAME", "PHASE", "CURRENT", "STABLE", "IMAGE", "DRIVER")
        screen.draw(table(columns, [[str(row[key.lower()] or "-") for key in columns] for row in found]))
    return Exit.OK


async def _row(handle: RolloutHandle) -> dict[str, str | int | None]:
    """One row of the list, also for a rollout that cannot be read."""
    row: dict[str, str | int | None] = {"name": handle.name, "driver": await handle.driver()}
    try:
        view = (await look_at(handle)).view()
    except BluegreenError as error:
        return {**row, "phase": "Unknown", "current": None, "stable": None, "image": None, "message": str(error)}
    images = next((" ".join(one.images) for one in view.revisions if one.id == view.current), None)
    return {
        **row,
        "phase": view.phase,
        "current": view.current,
        "stable": view.stable,
        "image": images,
        "message": view.message,
    }


@click.command("status")
@named
@click.option(
    "--timeout",
    "timeout_s",
    type=click.FloatRange(min=0),
    metavar="SECONDS",
    help="Wait at most so long.",
)
@command
async def status(common: CommonOptions, screen: Screen, name: str | None, timeout_s: float | None) -> Exit:
    """Wait for the result of a release; the exit code says which.

    The result is Healthy, Degraded, or Paused for a person. It drives nothing, so it ends soon when no other process
    drives the rollout. --timeout 0 prints the present state.

    Example: bluegreen status shop --timeout 300
    """
    handle = await find(common, name)
    rollout = await handle.declared()
    quiet = Screen(common.output)
    with StopSignal(timeout_s) as stop:
        async with handle.connect(rollout) as backend:
            onlooker = RolloutReader(handle, rollout, backend)
            clock = asyncio.get_running_loop().time
            alone_s: float | None = None
            while True:
                began_s = clock()
                sight = await onlooker.look()
                ending = sight.ending(Goal())
                driver = sight.driver
                if driver is not None or alone_s is None:
                    alone_s = clock()
                alone = began_s - alone_s > sight.look.rollout.policy.settle_seconds + ALONE_S
                if ending.code is not None or alone or stop.received is not None:
                    break
                await stop.sleep(WATCH_S)
    view = sight.view(ending)
    code = ending.code if ending.code is not None else stop.received or Exit.TIMED_OUT
    quiet.summary(view)
    if code is Exit.PAUSED:
        say_how_to_continue(common, screen, handle.name, view)
    if code is Exit.TIMED_OUT and driver is None:
        screen.say(f"nobody drives it, so nothing will happen; to go on: bluegreen serve {handle.name}{common.flags}")
    return code


@click.command("history")
@named
@command
async def history(common: CommonOptions, screen: Screen, name: str | None) -> Exit:
    """Show a rollout's events and analysis runs: when, what, by whom, why.

    Example: bluegreen history shop
    """
    record = (await (await find(common, name)).stored()).record
    rows = _history_rows(record) if record else []
    if screen.output is not OutputFormat.TEXT:
        screen.data(rows)
        return Exit.OK
    from bluegreen.cli.output.render import table

    shown = [(_local(one["at"]), one["what"], one["revision"] or "-", one["by"] or "-", one["why"]) for one in rows]
    screen.draw(table(("WHEN", "WHAT", "REVISION", "BY", "WHY"), shown))
    return Exit.OK


def _local(at: str) -> str:
    return f"{datetime.fromisoformat(at).astimezone():%Y-%m-%d %H:%M:%S}"


def _history_rows(record: Record) -> list[dict[str, Any]]:
    """Events and analysis runs by time; a run has the time at which it ended, or began while it is running."""
    rows: list[dict[str, Any]] = [
        {"at": one.at.isoformat(), "what": one.what, "revision": one.revision, "by": one.by, "why": one.why}
        for one in record.history
    ]
    for run in runs_in(record):
        at = (run.finished_at or run.started_at).isoformat()
        what = f"Analysis {run.id}: {run.phase}"
        row = {"at": at, "what": what, "revision": run.revision, "by": "", "why": run.message}
        rows.append({**row, "analysis": run_data(run)})
    return sorted(rows, key=lambda row: datetime.fromisoformat(row["at"]))
