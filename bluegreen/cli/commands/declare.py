"""Commands that change which revision is declared: `undo`, `set image` and `delete`."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Awaitable

import click

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.lookup import all_rollouts, find
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.dependents import warn_of_dependents
from bluegreen.cli.release.release_command import release_command, save_and_follow
from bluegreen.core import commands
from bluegreen.core.actions import router_names
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.spec import RevisionId
from bluegreen.deployment.run import user
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.engine import Engine
from bluegreen.engine.job.end_condition import Goal, Until
from bluegreen.errors import BluegreenError, CommandError, IllegalCommand

NUMBER_LENGTH_MAX = 18
"""The maximum number of digits in a revision number. Python refuses to parse very long integers."""

name_argument = click.argument("name", required=False)


@click.command("undo")
@name_argument
@click.option("--to-revision", metavar="N", help="Revision number or ID. Default: the previous revision.")
@click.option("--force", is_flag=True, help="Release the revision even if it is from before an afterRetirement hook.")
@release_command
async def undo(
    common: CommonOptions,
    screen: Screen,
    name: str | None,
    to_revision: str | None,
    force: bool,
    until: str,
    timeout_s: float | None,
) -> Exit:
    """Release an earlier revision again.

    A revision that was stable before goes live without gates within its scale-down delay or `rollbackWindow`. Any
    other revision must pass the gates, as in a normal release.

    A revision from before an `afterRetirement` hook is refused, because the hook may have removed something that the
    revision needs. With --force, it is released and must pass the gates.

    Without --to-revision, revisions that were rolled back are passed over if there is another choice. Repeating the
    command while a rollback without gates is in progress continues it.

    Your manifest file is not changed, so the next `bluegreen run` releases the revision in that file again.

    Example: bluegreen undo shop --to-revision 1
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
        raise IllegalCommand(f"cannot undo: {handle.name} has not been released yet")

    chosen = commands.choose_undo(record, state, to)
    to = chosen.revision.id
    commands.undo(rollout, record, state, to_revision=to, force=force)  # refuse before anything is announced
    if reason := unfit_reason(record, to):
        screen.echo(f"warning: {reason}")

    def save(engine: Engine) -> Awaitable[RevisionId]:
        screen.echo(f"Rolling back to revision {chosen.revision.ordinal} ({chosen.revision.id}): {chosen.why}")
        return engine.change(lambda now: commands.undo(now, record, state, to_revision=to, force=force), by=user())

    code = await save_and_follow(common, screen, handle, save, "Undo requested", Goal(Until(until)), timeout_s)
    await warn_of_dependents(common, handle, to)
    return code


@click.group("set")
def set_() -> None:
    """Change one field of the declared rollout."""


@set_.command("image")
@click.argument("words", metavar="[NAME] [CONTAINER=]IMAGE", nargs=-1, required=True)
@release_command
async def set_image(
    common: CommonOptions, screen: Screen, words: tuple[str, ...], until: str, timeout_s: float | None
) -> Exit:
    """Release a different image.

    CONTAINER is required if the pod template has several containers. Your manifest file is not changed, and neither is
    the version label that other rollouts' `after` entries compare.

    Example: bluegreen set image shop shop:v2
    """
    if len(words) not in (1, 2):
        raise click.UsageError("wrong number of arguments: expected [NAME] [CONTAINER=]IMAGE")
    if len(words) == 1:
        await _reject_rollout_name(common, words[0])
    handle = await find(common, words[0] if len(words) == 2 else None)
    container, equals, image = words[-1].rpartition("=")

    def save(engine: Engine) -> Awaitable[RevisionId]:
        return engine.change(lambda now: commands.set_image(now, image, container if equals else None), by=user())

    return await save_and_follow(common, screen, handle, save, "Image updated", Goal(Until(until)), timeout_s)


async def _reject_rollout_name(common: CommonOptions, argument: str) -> None:
    """Raise `CommandError` if the only argument is a rollout's name, which means that the image was left out."""
    handles, _ = await all_rollouts(common)
    if argument in {name for handle in handles for name in (handle.name, handle.plain)}:
        message = f"{argument} is the name of a rollout, and no image was given"
        raise CommandError(f"{message}: use bluegreen set image {shlex.quote(argument)} IMAGE{common.flags}")


@click.command("delete")
@name_argument
@click.option("-y", "--yes", is_flag=True, help="Do not ask for confirmation.")
@command
async def delete(common: CommonOptions, screen: Screen, name: str | None, yes: bool) -> Exit:
    """Delete a rollout: stop its replicas and live traffic, and remove its history.

    On one machine, a running supervisor stops reconciling the rollout automatically. On Kubernetes, stop the
    supervisor first. The command warns about rollouts that name this one in `after`.

    Example, without the confirmation prompt: bluegreen delete shop --yes
    """
    handle = await find(common, name)
    if not yes and not sys.stdin.isatty():
        raise CommandError(f"cannot confirm the deletion of {handle.name} without a terminal: pass --yes")
    await _warn_of_routers(screen, handle)
    await warn_of_dependents(common, handle, is_deleted=True)
    if not yes and not click.confirm(f"Delete {handle.name} and stop its live traffic?", err=True):
        screen.echo("Nothing was changed")
        return Exit.BAD_INPUT
    await handle.delete()
    screen.echo(f"Deleted {handle.name}")
    return Exit.OK


async def _warn_of_routers(screen: Screen, handle: RolloutHandle) -> None:
    """Name the routers that keep their routes to the rollout after it is deleted."""
    try:
        routers = (await handle.declared()).policy.routers
    except BluegreenError:
        return  # a rollout that cannot be read can still be deleted
    if names := [router.name for router in routers if router.kind != "service"]:
        screen.echo(
            f"Deleting {handle.name} does not change {router_names(names)}. "
            "Requests that are still routed to its replicas will fail until you route them elsewhere."
        )
