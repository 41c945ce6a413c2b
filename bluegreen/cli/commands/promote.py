"""Commands about the release in progress: promote, approve, abort, retry, pause, resume."""

from __future__ import annotations

import shlex
from collections.abc import Awaitable, Callable

import click

from bluegreen.cli.end_condition import Goal, Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, driving_command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.observe import look_at
from bluegreen.cli.release.release_command import (
    current_revision,
    release_command,
    save_and_follow,
    timeout_option,
    user,
)
from bluegreen.cli.stores.lookup import backend_line, find
from bluegreen.core import commands
from bluegreen.core.spec import RevisionId
from bluegreen.engine import Engine
from bluegreen.views.rollout import summary

named = click.argument("name", required=False)
for_revision = click.option("--revision", metavar="ID", help="Revision to act on; default: the one in progress.")


@click.command("promote")
@named
@for_revision
@click.option("--full", is_flag=True, help="Skip every gate of this attempt; recorded with your name.")
@release_command
async def promote(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    full: bool,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Promote a paused release to live traffic.

    It ends the pause before promotion, for this attempt only. With --full it skips every gate; traffic still moves
    only to available replicas.

    Example: bluegreen promote shop
    """

    def ask(engine: Engine, current: RevisionId) -> Awaitable[None]:
        return (engine.promote_full if full else engine.promote)(current, by=user())

    return await _act(common, screen, name, revision, ask, "promote", Goal(Until(until)), timeout_s)


@click.command("approve")
@named
@for_revision
@click.option("--gate", required=True, help="Name of the gate.")
@release_command
async def approve(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    gate: str,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Approve one gate, for this attempt of the release.

    Example: bluegreen approve shop --gate qa
    """

    def ask(engine: Engine, current: RevisionId) -> Awaitable[None]:
        return engine.approve(current, gate=gate, by=user())

    return await _act(common, screen, name, revision, ask, f"approve {gate}", Goal(Until(until)), timeout_s)


@click.command("abort")
@named
@for_revision
@click.option("--why", default="", help="Reason, for the history.")
@timeout_option
@driving_command
async def abort(
    common: CommonOptions, screen: Screen, name: str | None, revision: str | None, why: str, timeout_s: float | None
) -> Exit:
    """Roll back: live traffic returns to the stable revision at once.

    After a finished release it returns to the previous revision, as long as that one is retained.

    Example: bluegreen abort shop --why "errors at the checkout"
    """

    def ask(engine: Engine, current: RevisionId) -> Awaitable[None]:
        return engine.abort(current, by=user(), why=why)

    return await _act(common, screen, name, revision, ask, "abort", Goal(back=True), timeout_s)


@click.command("retry")
@named
@for_revision
@release_command
async def retry(
    common: CommonOptions, screen: Screen, name: str | None, revision: str | None, until: str, timeout_s: float | None
) -> Exit:
    """Retry an aborted release, with all its gates.

    Example: bluegreen retry shop
    """

    def ask(engine: Engine, current: RevisionId) -> Awaitable[None]:
        return engine.retry(current, by=user())

    return await _act(common, screen, name, revision, ask, "retry", Goal(Until(until)), timeout_s)


@click.command("pause")
@named
@driving_command
async def pause(common: CommonOptions, screen: Screen, name: str | None) -> Exit:
    """Hold back promotions until you resume them.

    Scaling, restarts of crashed replicas and aborts go on. It lasts until `bluegreen resume`, whatever is released
    meanwhile. A promotion that has begun is completed.

    Example: bluegreen pause shop
    """
    handle = await find(common, name)
    rollout = await handle.declared()
    screen.say(backend_line(common))
    async with handle.connect(rollout) as backend:
        await Engine(rollout, backend).change(commands.pause, by=user())
    # Whoever decides to promote saves that first, over what it has read: since this is saved, nobody can any more.
    screen.say("pause: saved; no promotion starts from now on")
    view = (await look_at(handle)).view()
    screen.say(summary(view))
    screen.say(f"to allow them again: bluegreen resume {shlex.quote(handle.name)}{common.flags}")
    screen.result(view)
    return Exit.OK


@click.command("resume")
@named
@release_command
async def resume(common: CommonOptions, screen: Screen, name: str | None, until: str, timeout_s: float | None) -> Exit:
    """Allow promotions again, and follow the release that waited.

    Example: bluegreen resume shop
    """
    handle = await find(common, name)
    goal = Goal(Until(until))

    def save(engine: Engine) -> Awaitable[RevisionId]:
        return engine.change(commands.resume, by=user())

    return await save_and_follow(common, screen, handle, save, "resume", goal, timeout_s)


async def _act(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    revision: str | None,
    ask: Callable[[Engine, RevisionId], Awaitable[None]],
    what: str,
    goal: Goal,
    timeout_s: float | None,
) -> Exit:
    """A command about one revision: the one in progress, or the one that is named."""
    handle = await find(common, name)

    async def save(engine: Engine) -> RevisionId:
        about = RevisionId(revision) if revision else await current_revision(handle, engine)
        await ask(engine, about)
        return about

    return await save_and_follow(common, screen, handle, save, what, goal, timeout_s)
