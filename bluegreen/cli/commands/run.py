"""`run` releases a manifest. `serve` supervises the declared rollouts until it is stopped."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from functools import partial

import click

from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import (
    CommonOptions,
    error_text,
    manifest_option,
    reconciling_command,
    seconds,
    timeout_option,
    verbose_option,
)
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.release_command import abort_option, until_option
from bluegreen.cli.release.report_files import ReportFiles
from bluegreen.cli.release.start import release
from bluegreen.client.author import user
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, JobOptions
from bluegreen.client.lookup import find_all, names_of
from bluegreen.client.manifest import only_rollout, read_manifest, select_rollouts, show_warnings, with_image
from bluegreen.client.output import show_retry
from bluegreen.client.signals import StopSignal
from bluegreen.client.stored.supervise import CommandSession
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.version_label import warn_of_image_option
from bluegreen.core.exit_code import Exit
from bluegreen.core.units import backoff_s
from bluegreen.core.verdict import Goal, Until
from bluegreen.engine.follow import with_retries
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.io.descriptors import DescriptorLimit
from bluegreen.io.file_watch import FileWatch
from bluegreen.io.processes import Process, zombies
from bluegreen.notifications.policy.notifier import shared_notify_queue

RETRY_S = 1.0
"""The shortest interval, in seconds, at which `serve` looks for rollouts to supervise."""
RETRY_MAX_S = 15.0
"""The maximum delay, in seconds, before `serve` retries a rollout. The delay doubles after each failure."""
REAP_S = 2.0
"""Seconds that a supervisor has to read the exit code of its process, before `serve` reaps it."""


@click.command("run")
@click.argument("name", required=False)
@manifest_option
@click.option("--image", metavar="IMAGE", help="Release this image instead of the one in the manifest.")
@click.option("--container", metavar="NAME", help="The container that gets --image, if the pod has several.")
@until_option(Until.RETIRED)
@timeout_option
@verbose_option
@abort_option
@click.option(
    "--rollback-timeout",
    "rollback_timeout_s",
    type=seconds,
    metavar="DURATION",
    help=f"Maximum time to wait for a rollback. Default: {ROLLBACK_TIMEOUT_S:g}s, or none with --no-abort-on-stop.",
)
@click.option(
    "--report",
    "report_files",
    metavar="FILE",
    multiple=True,
    help="Write a report: JUnit (.xml), Markdown (.md, or no suffix to append) or HTML (.html). Can be repeated.",
)
@reconciling_command
async def run(
    common: CommonOptions,
    screen: Screen,
    files: tuple[str, ...],
    name: str | None,
    image: str | None,
    container: str | None,
    until: str,
    timeout_s: float | None,
    abort_on_stop: bool,
    rollback_timeout_s: float | None,
    report_files: tuple[str, ...],
) -> Exit:
    """Release a manifest and follow the release until it ends.

    The command exits when the new revision has the live traffic, the old revision is scaled down, and any
    `afterRetirement` hooks have finished. If the release needs a manual step, the command exits immediately and prints
    how to continue. If another `bluegreen run` or `bluegreen serve` already supervises the rollout, this command only
    follows that process's progress.

    --until can make the command exit earlier. The old revision then keeps running until another process scales it
    down, so use --until only if `bluegreen serve` is running.

    Several rollouts are released concurrently, except that each starts only when those in its `after` list are released
    and their old revisions are gone. Pass NAME to release only one.

    Example, in a CI job: bluegreen run -f shop.yaml --timeout 600 --image shop:v2
    """
    reports = ReportFiles(report_files, screen)
    with reports.on_error(name or files[0], common.namespace):
        loaded = read_manifest(store_of(common), files, common.namespace, name)
        rollouts = select_rollouts(files, loaded.rollouts, name)
        if image is not None or container is not None:
            rollouts = [with_image(only_rollout(rollouts, "name the one that gets --image"), image, container)]
    screen.echo(backend_line(common))
    show_warnings(loaded, screen)
    if store_of(common).backend == "local":
        DescriptorLimit(screen.echo).make_room(len(rollouts))
    if abort_on_stop and rollback_timeout_s is None:
        rollback_timeout_s = ROLLBACK_TIMEOUT_S
    options = JobOptions(user(), None, abort_on_stop, rollback_timeout_s, Goal(Until(until)))
    with StopSignal(timeout_s) as stop:
        if image is not None:
            await warn_of_image_option(store_of(common), rollouts[0], loaded.rollouts, screen.echo)
        return await release(common, screen, rollouts, loaded, options, stop, reports)


@click.command("serve")
@click.argument("names", metavar="[NAME]...", nargs=-1)
@reconciling_command
async def serve(common: CommonOptions, screen: Screen, names: tuple[str, ...]) -> Exit:
    """Supervise rollouts: run releases, restart crashed replicas, scale down old revisions.

    The command runs in the foreground until you stop it with SIGTERM or Ctrl-C. Replicas keep running after that.

    Without NAME, it supervises all rollouts of the backend, including those created later. Commands from other
    terminals take effect within a second.

    Example: bluegreen serve shop
    """
    # An upgrade may remove this code, and a notification, unlike a gate, does not wait for a restart.
    from bluegreen.notifications.policy import command, webhook  # noqa: F401

    screen.echo(backend_line(common))
    with StopSignal() as stop:
        served: dict[str, asyncio.Task[None]] = {}
        store = store_of(common)
        limit = DescriptorLimit(screen.echo)
        spans_namespaces = len({name.rpartition("/")[0] for name in names}) > 1
        async with shared_notify_queue(), asyncio.TaskGroup() as group:
            while stop.received is None:
                with FileWatch(store.watched_paths()) as files:
                    try:
                        selected = await with_retries(
                            partial(find_all, store, names), partial(show_retry, screen), stop
                        )
                    except BackendError as error:
                        if error.permanent:
                            raise
                        break  # it was stopped
                    served = {name: task for name, task in served.items() if not task.done()}
                    new = [handle for handle in selected if handle.name not in served]
                    if store.backend == "local":
                        limit.make_room(len(new))
                    for handle in new:
                        own_screen = Screen(common.output, about=handle.name if spans_namespaces else "")
                        served[handle.name] = group.create_task(_serve(own_screen, handle, stop))
                    existing = {name for handle in selected for name in names_of(handle)}
                    missing = [name for name in names if name not in existing] or ([] if selected else ["a rollout"])
                    if missing:
                        screen.failure(f"Waiting for {', '.join(missing)} to be declared with bluegreen run -f FILE")
                    if exited := zombies():
                        group.create_task(_reap(exited, stop))
                    await _wait_for_rollouts(files, served.values(), stop)
    screen.echo("Stopped. Replicas keep running, but are not supervised unless another bluegreen serve is running.")
    return Exit.OK


async def _reap(exited: Collection[Process], stop: StopSignal) -> None:
    """Reap the children that no supervisor waits for any more, such as those that `delete` has stopped."""
    from bluegreen.io.processes import exit_code

    await stop.sleep(REAP_S)
    for process in exited:
        exit_code(process)


async def _wait_for_rollouts(files: FileWatch, served: Collection[asyncio.Task[None]], stop: StopSignal) -> None:
    """Wait for `RETRY_S` seconds, and then until the store's files have changed or one of the tasks has ended."""
    for task in served:
        task.add_done_callback(files.wake)
    await stop.sleep(RETRY_S)
    if not files.changed.done():
        await stop.or_(files.changed)
    for task in served:
        task.remove_done_callback(files.wake)


async def _serve(screen: Screen, handle: RolloutHandle, stop: StopSignal) -> None:
    """Supervise one rollout until the stop signal. Failures are printed and retried."""
    handle.mark_served()
    failures = 0
    while stop.received is None:
        try:
            if not await handle.exists():
                return
            rollout = (await handle.stored()).rollout
            if rollout is not None:
                try:
                    await handle.check_secrets(rollout)
                except PermanentBackendError as error:  # Replicas and aborts still need a supervisor.
                    screen.failure(f"{handle.name}: {error_text(error)}")
                ending = await CommandSession(handle, screen, stop, None).run(rollout)
                if ending.code is Exit.DEGRADED:
                    screen.echo(ending.reason)
        except Exception as error:  # A failure in one rollout must not stop the supervision of the others.
            screen.failure(f"{handle.name}: {error_text(error)}")
            failures += 1
        await _wait_to_retry(handle, stop, backoff_s(failures + 1, RETRY_S, RETRY_MAX_S))


async def _wait_to_retry(handle: RolloutHandle, stop: StopSignal, wait_s: float) -> None:
    """Wait for `wait_s` seconds. A change of the rollout's files, such as a restore, shortens that to `RETRY_S`."""
    with FileWatch(handle.watched_paths(), recheck=False) as files:  # the failed attempt may have just written them
        is_watching = not files.changed.done()
        await stop.sleep(RETRY_S if is_watching else wait_s)
        if not files.changed.done() and wait_s > RETRY_S:
            await stop.or_(files.changed, wait_s - RETRY_S)
