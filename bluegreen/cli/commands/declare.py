"""Commands that change which revision is declared: `undo`, `set image` and `delete`."""

from __future__ import annotations

import shlex
import sys

import click
from attrs import evolve

from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.dependents import warn_of_dependents
from bluegreen.cli.release.release_command import follow_saved, release_command, save_and_follow
from bluegreen.client.lookup import find, find_all, find_any
from bluegreen.client.operator_command import user
from bluegreen.client.stored.finish import Goal, Until
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.client.undo import plan_undo, send_undo
from bluegreen.client.version_label import warn_of_set_image
from bluegreen.core import commands
from bluegreen.core.actions import router_names
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine import Engine
from bluegreen.errors import BluegreenError, CommandError, PermanentBackendError
from bluegreen.views.rollout import images_of

name_argument = click.argument("name", required=False)


@click.command("undo")
@name_argument
@click.option("--to-revision", metavar="N", help="Revision number or ID. Default: the last good revision.")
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
    """Roll back to the last good revision.

    If a release is in progress or has failed, the stable revision is declared again. Otherwise the revision that was
    stable before it is released. Repeating the command follows the same rollback, and is refused once that has
    completed. A revision whose last release failed is released only with --to-revision.

    A revision that was stable before goes live without gates or pauses, and the one that it replaces is stopped at
    once. If the rollback must wait, the first line says for what.

    A revision from before an `afterRetirement` hook is refused, because the hook may have removed something that the
    revision needs. With --force, it is released and must pass the gates.

    Your manifest file is not changed. Applying it again releases nothing, until you use `bluegreen retry`.

    Example: bluegreen undo shop
    """
    handle = await find_any(store_of(common), name)
    plan = await plan_undo(handle, to_revision, force=force, flags=common.flags)
    receipt = await send_undo(handle, plan)  # before any output, so that a refusal is the first line too
    screen.echo(plan.headline)
    screen.echo(f"Images: {' '.join(images_of(plan.choice.revision.template))}")
    for warning in plan.warnings:
        screen.echo(f"warning: {warning}")
    goal = Goal(Until(until), plan.target)
    if receipt is None:
        screen.attempt = plan.source.record.attempt
        screen.echo(backend_line(common))
        code = await follow_saved(common, screen, handle, "Undo requested", goal, timeout_s)
    else:
        from bluegreen.cli.release.controlled import follow_change  # slow to import

        is_forced = plan.undone.forced_revision is not None
        code = await follow_change(common, screen, handle, receipt, goal, timeout_s, is_forced=is_forced)
    await warn_of_dependents(common, handle, plan.target)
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

    CONTAINER is required if the pod template has several containers. Your manifest file is not changed. The command
    warns if the image keeps a version label that another rollout's `after` reads.

    Example: bluegreen set image shop shop:v2
    """
    if len(words) not in (1, 2):
        raise click.UsageError("wrong number of arguments: expected [NAME] [CONTAINER=]IMAGE")
    if len(words) == 1:
        await _reject_rollout_name(common, words[0])
    handle = await find_any(store_of(common), words[0] if len(words) == 2 else None)
    container, equals, image = words[-1].rpartition("=")
    await warn_of_set_image(store_of(common), handle, image, container if equals else None, screen.echo)
    if handle.is_controlled:
        from bluegreen.cli.release.controlled import follow_change  # slow to import
        from bluegreen.client.controlled import spec

        receipt = await spec.set_image(handle, image, container if equals else None)
        return await follow_change(common, screen, handle, receipt, Goal(Until(until), receipt.revision), timeout_s)

    def with_image(rollout: Rollout) -> Rollout:
        return commands.set_image(rollout, image, container if equals else None)

    async def save(engine: Engine) -> RevisionId:
        await store_of(common).compare((), with_image(engine.rollout), lambda _: None)  # its notes are about files
        if with_image(engine.rollout).template == engine.rollout.template:
            await handle.warn_of_changes(engine.rollout)
        return await engine.change(with_image, by=user())

    return await save_and_follow(common, screen, handle, save, "Image updated", Goal(Until(until)), timeout_s)


async def _reject_rollout_name(common: CommonOptions, argument: str) -> None:
    """Raise `CommandError` if the only argument is a rollout's name, which means that the image was left out."""
    if "/" in argument:  # NAMESPACE/NAME is no image even if --namespace selects another namespace
        common = evolve(common, namespace=None)
    store = store_of(common)
    try:
        is_rollout = bool(await store.controlled(argument) or await find_all(store, [argument]))
    except NoSuchRollout, PermanentBackendError:  # an image is no valid name, or seems to name a forbidden namespace
        return
    if is_rollout:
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
    handle = await find(store_of(common), name)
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
