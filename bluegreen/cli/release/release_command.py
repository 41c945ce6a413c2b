"""Shared code for `promote`, `undo` and similar commands, which save a request and then follow the release."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

import click
from attrs import evolve

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.lookup import backend_line
from bluegreen.cli.options import CommandFunction, CommonOptions, reconciling_command, timeout_option, verbose_option
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.next_steps import print_next_steps
from bluegreen.cli.release.retirement_notices import hooks_exit_code
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.finish import Goal, Until
from bluegreen.client.stored.supervise import run_or_follow
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine import Engine
from bluegreen.errors import driver_words

type Save = Callable[[Engine], Awaitable[RevisionId]]
"""A function that saves a command and returns the revision that the command applies to."""


def until_option(
    default: Until, callback: Callable[..., str | None] | None = None
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Return the --until option with the given default."""
    choices = click.Choice([stage.value for stage in Until])
    text = "Exit when the release reaches this state."
    return click.option("--until", type=choices, default=default.value, show_default=True, help=text, callback=callback)


def release_command(function: CommandFunction) -> Callable[..., None]:
    """Decorate a command that continues a release, such as `promote`. Adds the options that they all have."""
    return until_option(Until.HEALTHY)(timeout_option(verbose_option(reconciling_command(function))))


async def save_and_follow(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    save: Save,
    confirmation: str,
    goal: Goal,
    timeout_s: float | None,
    *,
    may_be_refused: bool = True,
) -> Exit:
    """Save a user's command, such as promote, and follow the release until it reaches `goal`.

    `save` is the callback that saves the command, and `confirmation` is printed after it. If no other process is
    reconciling the rollout, this process does.

    Becoming the supervisor starts the proxy and the replicas, and a refused command must change nothing. So a command
    that `may_be_refused` is saved first, on a connection of its own. Any other needs only one connection.
    """
    rollout = await handle.declared()
    if not goal.rollback:  # A missing secret must not block a rollback.
        await handle.check_secrets(rollout)
    screen.echo(backend_line(common))

    async def save_on(engine: Engine) -> Goal:
        before = (await engine.backend.records.load()).record
        screen.attempt = before.attempt if before else 0
        return evolve(goal, revision=await save(engine))

    if may_be_refused:
        async with handle.connect(rollout) as backend:
            saved = await save_on(Engine(rollout, backend))
        return await follow_saved(common, screen, handle, confirmation, saved, timeout_s)

    driver = await handle.driver()
    is_tried = False

    async def save_and_confirm(engine: Engine) -> Goal:
        nonlocal is_tried
        is_tried = True
        saved = await save_on(engine)
        _confirm(screen, confirmation, driver)
        return saved

    with StopSignal(timeout_s) as stop:
        try:
            return await _follow(common, screen, handle, rollout, stop, goal, save_and_confirm)
        except Exception:
            if not is_tried:  # this process cannot be the supervisor, but the next one must find the command
                async with handle.connect(rollout) as backend:
                    await save_and_confirm(Engine(rollout, backend))
            raise


async def follow_saved(
    common: CommonOptions, screen: Screen, handle: RolloutHandle, confirmation: str, goal: Goal, timeout_s: float | None
) -> Exit:
    """Confirm a command that is saved already, and follow the release until it reaches `goal`."""
    with StopSignal(timeout_s) as stop:  # before the confirmation, so that a Ctrl-C after it prints how to continue
        _confirm(screen, confirmation, await handle.driver())
        return await _follow(common, screen, handle, await handle.declared(), stop, goal, None)


async def _follow(
    common: CommonOptions,
    screen: Screen,
    handle: RolloutHandle,
    rollout: Rollout,
    stop: StopSignal,
    goal: Goal,
    save: Callable[[Engine], Awaitable[Goal]] | None,
) -> Exit:
    with screen:
        ending = await run_or_follow(handle, rollout, screen, stop, goal, save=save)
    await print_next_steps(common, handle, screen, ending)
    screen.result(screen.last)
    return ending.code or (hooks_exit_code(screen.last) if goal.requires_hooks else Exit.OK)


def _confirm(screen: Screen, confirmation: str, driver: int | str | None) -> None:
    if screen.brief:
        screen.echo(f"{confirmation}.")
    elif driver:
        screen.echo(f"{confirmation}. The supervisor ({driver_words(driver)}) will act on it within a second.")
    else:
        screen.echo(f"{confirmation}. No supervisor is running, so this command runs the rollout.")
