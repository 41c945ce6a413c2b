"""`restart` replaces a rollout's replicas without a release."""

from __future__ import annotations

import click

from bluegreen.cli.lookup import backend_line, store_of
from bluegreen.cli.options import KUBERNETES, CommonOptions, reconciling_command, timeout_option, verbose_option
from bluegreen.cli.output.formats import OutputFormat
from bluegreen.cli.output.plain import echo
from bluegreen.cli.output.screen import Screen
from bluegreen.client.lookup import find
from bluegreen.client.signals import StopSignal
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.core.exit_code import Exit
from bluegreen.core.verdict import Ending
from bluegreen.errors import CommandError


@click.command("restart")
@click.argument("name", required=False)
@timeout_option
@verbose_option
@reconciling_command
async def restart(common: CommonOptions, screen: Screen, name: str | None, timeout_s: float | None) -> Exit:
    """Replace all replicas with new ones, without a release.

    On one machine, each old replica is drained and stopped only after a new one is available. If a new replica does
    not become ready, the restart fails and the remaining old replicas keep serving.

    On Kubernetes, this sets `spec.restartAt` on the Rollout object, and its controller replaces the pods.

    Example: bluegreen restart shop --timeout 300
    """
    with StopSignal(timeout_s) as stop:
        restart_on = _restart_on_cluster if common.backend == KUBERNETES else _restart_on_this_machine
        handle, ending = await restart_on(common, screen, name, stop)
    code = ending.code or Exit.OK
    if code is Exit.OK:
        screen.echo(ending.reason or f"Restarted {handle.name}")
    else:
        echo(f"error: {handle.name}: {ending.reason}", err=True)
    if screen.output is not OutputFormat.TEXT:
        result = {"name": handle.plain, "namespace": handle.namespace, "restarted": code is Exit.OK}
        screen.data({**result, "message": ending.reason})
    return code


async def _restart_on_this_machine(
    common: CommonOptions, screen: Screen, name: str | None, stop: StopSignal
) -> tuple[RolloutHandle, Ending]:
    # The local backend needs Linux.
    from bluegreen.client.restart import restart_replicas
    from bluegreen.client.stores.local import LocalRollout

    handle = await find(store_of(common), name)
    assert isinstance(handle, LocalRollout)
    await handle.check_secrets(await handle.declared())
    screen.echo(backend_line(common))
    return handle, await restart_replicas(handle, screen, stop)


async def _restart_on_cluster(
    common: CommonOptions, screen: Screen, name: str | None, stop: StopSignal
) -> tuple[RolloutHandle, Ending]:
    # The Kubernetes client is slow to import.
    from bluegreen.client.cluster_restart import restart_pods
    from bluegreen.client.stores.cluster import ClusterRolloutStore, ControlledRollout

    if name is None:
        raise CommandError("on Kubernetes, name the Rollout object: bluegreen restart NAME")
    store = store_of(common)
    assert isinstance(store, ClusterRolloutStore)
    handle = await store.controlled(name)
    if not isinstance(handle, ControlledRollout):
        uncontrolled = await find(store_of(common), name)
        raise CommandError(
            f"cannot restart {uncontrolled.name}: only a controller restarts pods, and this rollout has no Rollout "
            "object; nothing was changed. To get new pods, release a pod template with a changed annotation"
        )
    screen.echo(backend_line(common, handle))
    api = (await store.connection()).api
    return handle, await restart_pods(api, handle.kind, handle.namespace, handle.plain, screen, stop)
