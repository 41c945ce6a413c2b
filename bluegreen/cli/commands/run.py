"""`run` releases what a manifest declares; `serve` drives the rollouts that are declared until it is stopped."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Sequence

import click

from bluegreen.cli.end_condition import Until
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.options import KUBERNETES, CommonOptions, driving_command, error_text, manifest_option
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.follow import drive_or_follow
from bluegreen.cli.release.release_command import timeout_option, until_option
from bluegreen.cli.release.start import release
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.cli.stores.lookup import backend_line, store_of
from bluegreen.core.spec import Rollout
from bluegreen.errors import CommandError, PermanentBackendError
from bluegreen.manifests import read
from bluegreen.manifests.syntax.source import DEFAULT_NAMESPACE

RETRY_S = 1.0
RETRY_MAX_S = 15.0
"""How often `serve` looks for rollouts that nobody drives; after a failure the pause doubles, up to the second."""


@click.command("run")
@click.argument("name", required=False)
@manifest_option
@until_option(Until.RETIRED)
@timeout_option
@driving_command
async def run(
    common: CommonOptions, screen: Screen, files: tuple[str, ...], name: str | None, until: str, timeout_s: float | None
) -> Exit:
    """Release what a manifest declares, and follow the release to its end.

    Drives the rollout, or follows the process that drives it already. It ends when the new revision has the traffic
    and the old one is scaled down. When the release waits for a person, it ends at once and prints the command that
    continues it.

    Several rollouts in a folder are released side by side; NAME picks one.

    Example, in a CI job: bluegreen run -f shop.yaml --until healthy --timeout 600
    """
    elsewhere = ("Service",) if common.backend == KUBERNETES else ()  # a cluster has what it was given before
    namespace = common.namespace or DEFAULT_NAMESPACE
    store = store_of(common)
    loaded = read(*files, check=store.check, check_around=store.check_around, namespace=namespace, elsewhere=elsewhere)
    rollouts = _chosen(files, loaded.rollouts, name)
    screen.say(backend_line(common))
    for note in loaded.notes:
        screen.say(f"note: {note}")
    for warning in loaded.warnings:
        screen.say(f"warning: {warning}")
    with StopSignal(timeout_s) as stop:
        return await release(common, screen, rollouts, loaded.objects, Until(until), stop)


@click.command("serve")
@click.argument("names", metavar="[NAME]...", nargs=-1)
@driving_command
async def serve(common: CommonOptions, screen: Screen, names: tuple[str, ...]) -> Exit:
    """Drive rollouts in the foreground until stopped: releases, restarts of crashed replicas, scale-down.

    Without names it drives every rollout of the backend, later ones too. Commands from other terminals take effect
    within a second. SIGTERM or Ctrl-C ends it; the replicas keep running.

    Example: bluegreen serve shop
    """
    screen.say(backend_line(common))
    with StopSignal() as stop:
        served: dict[str, asyncio.Task[None]] = {}
        async with asyncio.TaskGroup() as group:
            while stop.received is None:
                known = await store_of(common).all()
                found = [one for one in known if not names or {one.name, one.plain} & set(names)]
                for handle in found:
                    if handle.name not in served or served[handle.name].done():
                        served[handle.name] = group.create_task(_serve(common, handle, stop))
                there = {name for handle in found for name in (handle.name, handle.plain)}
                if missing := [name for name in names if name not in there] or ([] if found else ["any rollout"]):
                    screen.failure(
                        f"nothing is declared of {', '.join(missing)} yet: waiting for bluegreen run -f FILE"
                    )
                await stop.sleep(RETRY_S)
    screen.say("stopped; replicas keep running, but are not restarted until you run bluegreen serve")
    return Exit.OK


def _chosen(files: Sequence[str], rollouts: Sequence[Rollout], name: str | None) -> Sequence[Rollout]:
    """Those that are to be released: all, or the one of this name."""
    found = [one for one in rollouts if name in (None, one.name, f"{one.namespace}/{one.name}")]
    if not found:
        if name and os.path.exists(name):
            raise CommandError(f"{name} is a file, and no rollout: write -f before each file")
        there = ", ".join(one.name for one in rollouts)
        raise CommandError(f"{', '.join(files)} declares no rollout named {name}; there are: {there}")
    return found


async def _serve(common: CommonOptions, handle: RolloutHandle, stop: StopSignal) -> None:
    """Drives one rollout until the stop signal. A failure is logged, and tried again."""
    screen = Screen(common.output)
    wait_s = RETRY_S
    while stop.received is None and await handle.exists():
        try:
            rollout = (await handle.stored()).rollout
            if rollout is not None:
                try:
                    await handle.check_secrets(rollout)
                except PermanentBackendError as error:  # replicas need a driver all the same, and so does an abort
                    screen.failure(f"{handle.name}: {error}")
                ending = await drive_or_follow(handle, rollout, screen, stop, None)
                if ending.code is Exit.DEGRADED:
                    screen.say(ending.why)
        except Exception as error:  # one rollout's fault must not leave the others undriven
            screen.failure(f"{handle.name}: {error_text(error)}")
            wait_s = min(wait_s * 2, RETRY_MAX_S)
        await stop.sleep(wait_s)
