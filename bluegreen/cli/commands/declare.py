"""Commands that change which revision is declared: `undo`, `set image` and `delete`."""

from __future__ import annotations

import shlex
import sys

import click
from attrs import evolve

from bluegreen.cli.lookup import store_of
from bluegreen.cli.options import CommonOptions, command
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.dependents import warn_of_dependents
from bluegreen.cli.release.release_command import abort_option, follow_request, release_command
from bluegreen.client.lookup import find, find_all, find_any
from bluegreen.client.opening import client_of
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.client.undo import plan_undo
from bluegreen.client.version_label import warn_of_set_image
from bluegreen.core.actions import router_names
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Goal, Until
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
    client = client_of(await find_any(store_of(common), name))
    plan = await plan_undo(client, to_revision, force=force, flags=common.flags)
    with StopSignal(timeout_s) as stop:
        await plan.send()  # before any output, so that a refusal is the first line too
        screen.echo(plan.headline)
        screen.echo(f"Images: {' '.join(images_of(plan.choice.revision.template))}")
        for warning in plan.warnings:
            screen.echo(f"warning: {warning}")
        goal = Goal(Until(until), plan.target)
        code = await follow_request(common, screen, client, goal, stop, plan.source.record, "Undo requested")
    await warn_of_dependents(common, client.handle, plan.target)
    return code


@click.group("set")
def set_() -> None:
    """Change one field of the declared rollout."""


@set_.command("image")
@click.argument("words", metavar="[NAME] [CONTAINER=]IMAGE", nargs=-1, required=True)
@abort_option
@release_command
async def set_image(
    common: CommonOptions,
    screen: Screen,
    words: tuple[str, ...],
    abort_on_stop: bool,
    until: str,
    timeout_s: float | None,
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
    client = client_of(handle)
    before = await client.record()
    with StopSignal(timeout_s) as stop:
        revision, notices = await client.set_image(image, container if equals else None)
        goal = Goal(Until(until), revision)
        return await follow_request(
            common, screen, client, goal, stop, before, "Image updated", notices, abort_on_stop=abort_on_stop
        )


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
