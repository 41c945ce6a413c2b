"""`logs`: print the logs of replicas or hooks."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta

import click

from bluegreen.cli.commands.hook_logs import ALL_HOOKS, print_hook_logs
from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.client.lookup import find_any
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import PrintedLine, RolloutHandle
from bluegreen.client.stores.observe import read_state
from bluegreen.core.exit_code import Exit
from bluegreen.core.spec import RevisionId
from bluegreen.core.units import UnitError, duration_s
from bluegreen.errors import CommandError
from bluegreen.views.rollout import RolloutView
from bluegreen.views.text import format_time

TAIL = 10
REFRESH_S = 1.0
"""The minimum interval, in seconds, between checks of whether a revision is new or has become current."""


@click.command("logs")
@click.argument("name", required=False)
@click.option("--revision", metavar="N", help="Revision number or ID. Default: the current revisions.")
@click.option("--all", "every", is_flag=True, help="Include old revisions.")
@click.option("--since", metavar="DURATION", help="Print only lines newer than this, such as 30s, 10m or 2h.")
@click.option("-f", "--follow", is_flag=True, help="Keep printing new lines until Ctrl-C. Local backend only.")
@click.option("--tail", type=click.IntRange(min=0), help=f"Lines per replica. Default: {TAIL}, or all with --since.")
@click.option(
    "--hook",
    is_flag=False,
    flag_value=ALL_HOOKS,
    metavar="[HOOK]",
    help="Print the output of this hook instead, or of all hooks if HOOK is omitted.",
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
    hook: str | None,
) -> Exit:
    """Print the logs of a rollout's replicas or hooks.

    Lines are sorted by time, and each starts with its revision and replica. By default, only revisions that have live
    traffic or are being released are included. Colors and other control characters are removed. With -o json, each line
    is one JSON object, with the text as it was written. On one machine, the rollout's secrets are masked.

    On Kubernetes, the logs are those of the containers that fail, including init containers, and of the one that the
    annotation kubectl.kubernetes.io/default-container names. If there is none, the first container is used. A pod with
    several containers is shown as POD/CONTAINER. If a restarted container has no log yet, its previous run is printed.

    --hook prints the last output lines of the hooks in the latest release attempt, with secrets masked. It also shows
    where to find the full output. Put the rollout's NAME before --hook.

    Example: bluegreen logs shop --since 10m
    """
    if revision and every:
        raise click.UsageError("--revision and --all cannot be used together")
    if hook is not None:
        if revision or every or since or follow or tail is not None:
            raise click.UsageError("--hook cannot be used with --revision, --all, --since, --follow or --tail")
        await print_hook_logs(await find_any(store_of(common), name), hook, screen)
        return Exit.OK
    handle = await find_any(store_of(common), name)
    start = _start_time(since)
    lines = tail if tail is not None or since else TAIL

    async def print_lines() -> None:
        async for number, line in _lines(handle, revision, lines, start, every=every, follow=follow):
            _print_line(screen, number, line)

    if not follow:
        await print_lines()
        return Exit.OK
    with StopSignal() as stop:
        printing = asyncio.create_task(print_lines())
        try:
            return await stop.or_(printing) or Exit.OK
        finally:
            printing.cancel()


def _print_line(screen: Screen, number: int | None, line: PrintedLine) -> None:
    if screen.output is OutputFormat.TEXT:
        label = line.revision if number is None else number
        replica = f"{line.replica}/{line.container}" if line.container else line.replica
        echo(f"revision {label}  {replica}  {format_time(line.at, datetime.now(UTC))}  {line.text}")
    else:
        source = {"revision": line.revision, "ordinal": number, "replica": line.replica.removeprefix("replica ")}
        container = {"container": line.container} if line.container else {}
        screen.data_line({"at": line.at.isoformat(), **source, **container, "text": line.text})


async def _lines(
    handle: RolloutHandle,
    revision: str | None,
    lines: int | None,
    since: datetime | None,
    *,
    every: bool,
    follow: bool,
) -> AsyncIterator[tuple[int | None, PrintedLine]]:
    """Yield the log lines to print, each with its revision's number (None if the number is unknown).

    `revision` selects one revision, and `every` selects all. By default, the revisions that have live traffic or are
    being released are selected. With `follow`, that default also picks up revisions that are released later. `lines`
    limits the lines per replica, and lines older than `since` are skipped.
    """
    view = (await read_state(handle)).view()
    numbers = view.revision_numbers
    current = {_find_revision(handle, view, revision)} if revision else _current_revisions(view)
    tracks_current = follow and not every and revision is None
    selected = None if every or tracks_current else current
    clock = asyncio.get_running_loop().time
    checked_s = {known.id: clock() for known in view.revisions}
    async for line in handle.logs(selected, lines, since, follow=follow):
        unknown = follow and line.revision not in (current if tracks_current else numbers)
        if unknown and clock() - checked_s.get(line.revision, 0) > REFRESH_S:
            checked_s[line.revision] = clock()
            view = (await read_state(handle)).view()
            numbers |= view.revision_numbers
            current |= _current_revisions(view)
        if not tracks_current or line.revision in current:
            yield numbers.get(line.revision), line


def _current_revisions(view: RolloutView) -> set[RevisionId]:
    """Return the revisions that have live traffic or are being released."""
    releasing = (view.current, view.declared)
    return {RevisionId(revision.id) for revision in view.revisions if revision.live_on or revision.id in releasing}


def _find_revision(handle: RolloutHandle, view: RolloutView, number_or_id: str) -> RevisionId:
    matches = [revision.id for revision in view.revisions if number_or_id in (revision.id, str(revision.ordinal))]
    if not matches:
        known = ", ".join(f"{revision.ordinal} ({revision.id})" for revision in view.revisions) or "none"
        raise CommandError(f"{handle.name} has no revision {number_or_id}; known revisions: {known}")
    return RevisionId(matches[0])


def _start_time(since: str | None) -> datetime | None:
    if since is None:
        return None
    try:
        return datetime.now(UTC) - timedelta(seconds=duration_s(since))
    except (UnitError, OverflowError) as error:
        raise click.UsageError(f"--since: {error}") from error
