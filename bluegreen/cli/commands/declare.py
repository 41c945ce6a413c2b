"""Commands that declare another revision: undo and set image; and delete, after which nothing is declared."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Awaitable

import click

from bluegreen.cli.end_condition import Goal, Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.release_command import release_command, save_and_follow, user
from bluegreen.cli.stores.lookup import find, store_of
from bluegreen.core import commands
from bluegreen.core.spec import RevisionId
from bluegreen.engine import Engine
from bluegreen.errors import CommandError, IllegalCommand

NUMBER_LENGTH_MAX = 18
"""No revision has a longer number; Python refuses to read a very long one."""

named = click.argument("name", required=False)


@click.command("undo")
@named
@click.option("--to-revision", metavar="N", help="Number or ID of a revision; default: the previous one.")
@release_command
async def undo(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    to_revision: str | None,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Release an earlier revision again.

    A revision that was stable before and still runs goes live at once; any other passes the gates of a release.

    Example: bluegreen undo shop --to-revision 3
    """
    to: int | RevisionId | None = RevisionId(to_revision) if to_revision is not None else None
    if to_revision is not None and to_revision.isdecimal() and len(to_revision) <= NUMBER_LENGTH_MAX:
        to = int(to_revision)
    handle = await find(common, name)
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        stored = await backend.records.load()
        state = await backend.workloads.observe(rollout)
    record = stored.record
    if record is None:
        raise IllegalCommand(f"nothing of {handle.name} has been released yet: there is nothing to go back to")

    chosen = commands.choose_undo(record, state, to)
    to = chosen.revision.id

    def save(engine: Engine) -> Awaitable[RevisionId]:
        screen.say(f"undo: back to revision {chosen.revision.ordinal} ({chosen.revision.id}), since {chosen.why}")
        return engine.change(lambda now: commands.undo(now, record, state, to_revision=to), by=user())

    return await save_and_follow(common, screen, handle, save, "undo", Goal(Until(until)), timeout_s)


@click.group("set")
def set_() -> None:
    """Change one field of the declared rollout."""


@set_.command("image")
@click.argument("words", metavar="[NAME] [CONTAINER=]IMAGE", nargs=-1, required=True)
@release_command
async def set_image(
    common: CommonOptions, screen: Screen, words: tuple[str, ...], until: str, timeout_s: float | None
) -> Exit:
    """Release another image.

    Example: bluegreen set image shop shop:v2
    """
    if len(words) not in (1, 2):
        raise click.UsageError("expected [NAME] [CONTAINER=]IMAGE")
    if len(words) == 1:
        await _refuse_a_name(common, words[0])
    handle = await find(common, words[0] if len(words) == 2 else None)
    container, equals, image = words[-1].rpartition("=")

    def save(engine: Engine) -> Awaitable[RevisionId]:
        return engine.change(lambda now: commands.set_image(now, image, container if equals else None), by=user())

    return await save_and_follow(common, screen, handle, save, "set image", Goal(Until(until)), timeout_s)


async def _refuse_a_name(common: CommonOptions, word: str) -> None:
    """Raises `CommandError` when the only word names a rollout: its image was forgotten."""
    if word in {name for one in await store_of(common).all() for name in (one.name, one.plain)}:
        message = f"{word} is the name of a rollout, and no image was given"
        raise CommandError(f"{message}: bluegreen set image {shlex.quote(word)} IMAGE{common.flags}")


@click.command("delete")
@named
@click.option("-y", "--yes", is_flag=True, help="Do not ask for confirmation.")
@command
async def delete(common: CommonOptions, screen: Screen, name: str | None, yes: bool) -> Exit:
    """Delete a rollout: stop its replicas and live traffic, and forget its history.

    Whoever drives it lets go first.

    Example: bluegreen delete shop
    """
    handle = await find(common, name)
    if not yes and not sys.stdin.isatty():
        raise CommandError(f"nobody is there to be asked whether {handle.name} may be deleted: say so with --yes")
    if not yes and not click.confirm(f"Stop {handle.name}, live traffic included, and forget it?", err=True):
        screen.say("nothing was changed")
        return Exit.BAD_INPUT
    await handle.delete()
    screen.say(f"{handle.name} is deleted")
    return Exit.OK
