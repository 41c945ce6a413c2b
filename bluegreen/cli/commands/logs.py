"""`logs`: print the replicas' logs."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta

import click

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.observe import look_at
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import PrintedLine, RolloutHandle
from bluegreen.cli.stores.lookup import find
from bluegreen.core.spec import RevisionId
from bluegreen.errors import CommandError
from bluegreen.manifests import UnitError, duration_s
from bluegreen.views.rollout import RolloutView

TAIL = 10
LOOK_S = 1.0
"""Whether another revision has become a current one is looked up so often."""


@click.command("logs")
@click.argument("name", required=False)
@click.option("--revision", metavar="N", help="Number or ID of a revision; default: those that are current.")
@click.option("--all", "every", is_flag=True, help="Old revisions too.")
@click.option("--since", metavar="DURATION", help="Nothing older, as in 30s, 10m or 2h.")
@click.option("-f", "--follow", is_flag=True, help="Print new lines too, until Ctrl-C.")
@click.option(
    "--tail", type=click.IntRange(min=0), help=f"Last lines of each replica; default: {TAIL}, with --since all."
)
@command
async def logs(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    every: bool,
    since: str | None,
    follow: bool,
    tail: int | None,
) -> Exit:
    """Print the replicas' logs by time, each line with its revision and replica.

    Shown are the revisions that have live traffic or are being released.

    Example: bluegreen logs shop -f --since 10m
    """
    if revision and every:
        raise click.UsageError("--revision names one revision, and --all wants all of them: leave one out")
    handle = await find(common, name)
    start = _start(since)
    lines = tail if tail is not None or since else TAIL

    async def print_lines() -> None:
        async for one in _lines(handle, revision, lines, start, every=every, follow=follow):
            click.echo(f"{one.replica}  {_moment(one.at)}  {one.text}")

    if not follow:
        await print_lines()
        return Exit.OK
    with StopSignal() as stop:
        printing = asyncio.create_task(print_lines())
        try:
            return await stop.or_(printing) or Exit.OK
        finally:
            printing.cancel()


async def _lines(
    handle: RolloutHandle,
    revision: str | None,
    lines: int | None,
    since: datetime | None,
    *,
    every: bool,
    follow: bool,
) -> AsyncIterator[PrintedLine]:
    """The lines that are wanted. Who follows the current revisions is shown those that become it, too."""
    view = (await look_at(handle)).view()
    current = {_revision(handle, view, revision)} if revision else _current(view)
    joins = follow and not every and revision is None
    wanted = None if every or joins else current
    clock = asyncio.get_running_loop().time
    looked_s = {one.id: clock() for one in view.revisions}
    async for one in handle.logs(wanted, lines, since, follow=follow):
        if joins and one.revision not in current and clock() - looked_s.get(one.revision, 0) > LOOK_S:
            looked_s[one.revision] = clock()
            current |= _current((await look_at(handle)).view())
        if not joins or one.revision in current:
            yield one


def _current(view: RolloutView) -> set[RevisionId]:
    """The revisions that have live traffic or are being released."""
    return {RevisionId(one.id) for one in view.revisions if one.live_on or one.id in (view.current, view.declared)}


def _revision(handle: RolloutHandle, view: RolloutView, wanted: str) -> RevisionId:
    found = [one.id for one in view.revisions if wanted in (one.id, str(one.ordinal))]
    if not found:
        there = ", ".join(f"{one.ordinal} ({one.id})" for one in view.revisions) or "none"
        raise CommandError(f"no revision {wanted} of {handle.name} is known; there are: {there}")
    return RevisionId(found[0])


def _start(since: str | None) -> datetime | None:
    if since is None:
        return None
    try:
        return datetime.now(UTC) - timedelta(seconds=duration_s(since))
    except (UnitError, OverflowError) as error:
        raise click.UsageError(f"--since: {error}") from error


def _moment(at: datetime) -> str:
    """The time of day here; with the day where that is not today."""
    local = at.astimezone()
    return f"{local:%H:%M:%S}" if local.date() == datetime.now().astimezone().date() else f"{local:%Y-%m-%d %H:%M:%S}"
