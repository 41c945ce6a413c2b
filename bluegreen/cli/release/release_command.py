"""Shared code for `promote`, `undo` and similar commands, which send a request and then follow the release."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import click

from bluegreen.cli.lookup import backend_line
from bluegreen.cli.options import CommandFunction, CommonOptions, reconciling_command, timeout_option, verbose_option
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.result import print_result
from bluegreen.client.author import user
from bluegreen.client.client import Client
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, Job, JobOptions
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Record
from bluegreen.core.verdict import Goal, Until
from bluegreen.errors import driver_words
from bluegreen.views.rollout import CONTROLLER

abort_option = click.option(
    "--abort-on-stop/--no-abort-on-stop",
    default=True,
    show_default=True,
    help="Abort an unfinished release on SIGTERM, Ctrl-C or --timeout, or if it stalls, and wait for the rollback.",
)


def until_option(default: Until) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the --until option with the given default."""
    choices = click.Choice([stage.value for stage in Until])
    text = "Exit when the release reaches this state."
    return click.option("--until", type=choices, default=default.value, show_default=True, help=text)


def release_command(function: CommandFunction) -> Callable[..., None]:
    """Decorate a command that continues a release, such as `promote`. Adds the options that they all have."""
    return until_option(Until.HEALTHY)(timeout_option(verbose_option(reconciling_command(function))))


async def follow_request(
    common: CommonOptions,
    screen: Screen,
    client: Client,
    goal: Goal,
    stop: StopSignal,
    before: Record | None,
    confirmation: str,
    notices: Sequence[str] = (),
    *,
    abort_on_stop: bool = False,
) -> Exit:
    """Confirm a request that was sent, follow the release until `goal`, and print the result.

    `before` is the record before the request. A request is sent before this process can become the supervisor, because
    that starts the proxy and the replicas, and a refused command must change nothing.
    """
    screen.echo(backend_line(common, client.handle))
    screen.attempt = before.attempt if before else 0
    for line in notices or [_confirmation(screen, confirmation, await client.handle.driver())]:
        screen.echo(line)
    options = JobOptions(user(), None, abort_on_stop, ROLLBACK_TIMEOUT_S if abort_on_stop else None, goal)
    job = Job(client, await client.rollout(), options, screen)
    if goal.revision is not None:
        job.note_request(before, goal.revision)
    with screen:
        ending = await job.run(stop)
    await print_result(common, screen, client, job, ending)
    screen.result(screen.last)
    return ending.code or Exit.OK


def _confirmation(screen: Screen, confirmation: str, driver: int | str | None) -> str:
    if screen.brief or driver == CONTROLLER:
        return f"{confirmation}."
    if driver:
        return f"{confirmation}. The supervisor ({driver_words(driver)}) will act on it within a second."
    return f"{confirmation}. No supervisor is running, so this command runs the rollout."
