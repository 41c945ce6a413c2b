"""What promote, undo and the like share: a command is saved, and then the release is followed to what was asked for."""

from __future__ import annotations

import asyncio
import getpass
import os
from collections.abc import Awaitable, Callable
from typing import TypeAlias

import click

from bluegreen.cli.end_condition import Goal, Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommandFunction, CommonOptions, driving_command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.follow import drive_or_follow
from bluegreen.cli.release.next_steps import say_next_steps
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.cli.stores.lookup import backend_line
from bluegreen.core.spec import RevisionId
from bluegreen.engine import Engine
from bluegreen.errors import IllegalCommand, driver_words

BEGIN_S = 3.0
"""How long a command waits for the driver to begin the revision that was declared a moment ago."""

Save: TypeAlias = Callable[[Engine], Awaitable[RevisionId]]
"""Saves a command, and returns the revision that it is about."""

timeout_option = click.option(
    "--timeout", "timeout_s", type=click.FloatRange(min=0), metavar="SECONDS", help="End after so long."
)


def until_option(default: Until) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """The option --until, with this default."""
    choices = click.Choice([one.value for one in Until])
    text = "How far to follow the release."
    return click.option("--until", type=choices, default=default.value, show_default=True, help=text)


def release_command(function: CommandFunction) -> Callable[..., None]:
    """A `driving_command` that continues a release: it takes `until` and `timeout_s` too."""
    return until_option(Until.HEALTHY)(timeout_option(driving_command(function)))


def user() -> str:
    """Who runs this program."""
    try:
        return getpass.getuser()
    except (OSError, KeyError):
        return f"user {os.getuid()}"


async def save_and_follow(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    save: Save,
    what: str,
    goal: Goal,
    timeout_s: float | None,
) -> Exit:
    """Saves a command for whoever drives, and follows the release to the goal; drives it where nobody does."""
    rollout = await handle.declared()
    if not goal.back:  # which must not wait for anything
        await handle.check_secrets(rollout)
    screen.say(backend_line(common))
    async with handle.connect(rollout) as backend:
        before = (await backend.records.load()).record
        screen.attempt = before.attempt if before else 0
        revision = await save(Engine(rollout, backend))
    if driver := await handle.driver():
        screen.say(f"{what}: saved; {driver_words(driver)} drives {handle.name} and notices within a second")
    else:
        screen.say(f"{what}: saved; nobody drives {handle.name}, so it is driven from here")
    goal = Goal(goal.until, revision, goal.back)
    with StopSignal(timeout_s) as stop:
        with screen:
            ending = await drive_or_follow(handle, await handle.declared(), screen, stop, goal)
        await say_next_steps(common, handle, screen, ending)
        screen.result(screen.last)
    return ending.code or Exit.OK


async def current_revision(handle: RolloutHandle, engine: Engine) -> RevisionId:
    """The revision in progress. One that was declared a moment ago is waited for, as long as somebody drives.

    Raises `IllegalCommand` when its release does not begin.
    """
    patience = asyncio.get_running_loop().time() + BEGIN_S
    while True:
        stored = await engine.backend.records.load()
        state = await engine.backend.workloads.observe(stored.rollout or engine.rollout)
        current = stored.record.current if stored.record else None
        if current == state.template:
            return state.template
        if await handle.driver() is None or asyncio.get_running_loop().time() > patience:
            waits = f"revision {state.template} is declared, but its release has not begun"
            raise IllegalCommand(f"{waits}: bluegreen serve {handle.name} begins it; or name another with --revision")
        await asyncio.sleep(0.1)
