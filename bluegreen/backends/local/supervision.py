"""Keeps a local rollout's proxy and replicas running, and probes its live traffic.

These tasks run in the process that reconciles the rollout, such as `bluegreen run` or `bluegreen serve`.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import asynccontextmanager

# Loaded now, so that a rollback still works if the installation is removed while this process runs.
import bluegreen.backends.local.declare.declarer
import bluegreen.core.analysis.gate  # noqa: F401
from bluegreen.backends.local.gateways import GatewayWatch, uses_proxy
from bluegreen.backends.local.preflight import LISTEN, LocalPlan, split_address
from bluegreen.backends.local.proxy.addresses import check_free
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import MARKER_HEADER
from bluegreen.backends.local.replicas.replicas import Supervisor
from bluegreen.backends.local.router import LocalRouter
from bluegreen.backends.local.runtime.pod import HttpGet
from bluegreen.backends.local.state.inventory import is_lost
from bluegreen.backends.local.state.state_dir import Place, has_state
from bluegreen.backends.local.state.store import StateStore
from bluegreen.backends.probed import Probed
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem, SpecError
from bluegreen.ports import Secrets

log = logging.getLogger("bluegreen")


@asynccontextmanager
async def supervised(
    place: Place,
    store: StateStore,
    proxy: Proxy,
    listen: Mapping[Slot, str],
    trusted_proxies: Sequence[str],
    gateways: GatewayWatch | None = None,
    *,
    secrets: Secrets | None = None,
) -> AsyncGenerator[None]:
    """Start the local reverse proxy. Until the block exits, restart the proxy and the replicas if they crash.

    If `listen` is empty, only the `gateways` serve the rollout, and the proxy is not started.
    """
    taken = await proxy.caddy.listens_on()
    proxy.is_used = bool(listen or taken)
    if listen:
        _check_free(proxy, {slot: address for slot, address in listen.items() if address not in taken})
        await proxy.start(listen, trusted_proxies)

    async def supervise() -> None:
        async with asyncio.TaskGroup() as group:
            group.create_task(Supervisor(place, store, proxy, gateways, secrets).run())
            if listen:
                group.create_task(proxy.supervise(listen, trusted_proxies))
            elif taken and gateways is not None:
                group.create_task(_retire_proxy(proxy, gateways))

    supervising = asyncio.create_task(supervise(), name=f"supervise {place.name}")
    supervising.add_done_callback(_log_failure)
    try:
        yield
    finally:
        supervising.cancel()
        await asyncio.wait([supervising])


async def _retire_proxy(proxy: Proxy, gateways: GatewayWatch) -> None:
    """Stop the proxy of a `service` router that was removed. A gateway may forward to it until its first switch."""
    await gateways.wait_until_switched()
    await proxy.stop(grace_s=10.0)
    proxy.is_used = False


async def reconfigure(
    proxy: Proxy,
    listen: dict[Slot, str],
    wanted: Mapping[Slot, str],
    trusted_proxies: Sequence[str],
    h2c: frozenset[Slot],
) -> None:
    """Update the running proxy's preview address and protocols, and `listen`, which `supervised` was given.

    Raises `SpecError` if the active address differs, and `PermanentBackendError` if the new address is in use.
    """
    if wanted.get(Slot.ACTIVE) != listen.get(Slot.ACTIVE):
        message = f"this backend was opened with the active Service on {listen[Slot.ACTIVE]}, not {wanted[Slot.ACTIVE]}"
        raise SpecError([Problem(LISTEN, message, "open a new backend with this rollout, and apply it there")])
    if wanted != listen or (listen and h2c != proxy.h2c):
        _check_free(proxy, {slot: address for slot, address in wanted.items() if address not in listen.values()})
        previous = proxy.h2c
        proxy.h2c = h2c
        try:
            await proxy.start(wanted, trusted_proxies)
        except BaseException:
            proxy.h2c = previous  # so that the next call tries again
            raise
        listen.clear()
        listen.update(wanted)


def _log_failure(task: asyncio.Task[None]) -> None:
    if not task.cancelled() and (error := task.exception()):
        log.critical(
            "the task that monitors the replicas and the proxy failed, so crashed replicas will not be restarted; "
            "restart this bluegreen process",
            exc_info=error,
        )


def check_first_addresses(place: Place, listen: Mapping[Slot, str]) -> None:
    """Raise `PermanentBackendError` if the rollout is new and cannot listen on an address. This creates no state."""
    proxy = Proxy(place.folder)
    if not (has_state(place) or is_lost(place) or proxy.caddy.running()):
        _check_free(proxy, listen)


def _check_free(proxy: Proxy, listen: Mapping[Slot, str]) -> None:
    """Raise `PermanentBackendError` if the proxy cannot bind an address, for example because it is in use."""
    for slot, address in listen.items():
        check_free(proxy.caddy, f"the {slot} Service cannot listen on {address}", *split_address(address) or ("", 0))


def listen_addresses(rollout: Rollout, local_plan: LocalPlan) -> dict[Slot, str]:
    """Return the addresses on which the proxy listens for active traffic and, if configured, for preview traffic."""
    if not uses_proxy(rollout):
        return {}
    strategy = rollout.strategy
    addresses = {Slot.ACTIVE: local_plan.listen[strategy.active_service]}
    if strategy.preview_service:
        addresses[Slot.PREVIEW] = local_plan.listen[strategy.preview_service]
    return addresses


def probed(router: LocalRouter, rollout: Rollout, local_plan: LocalPlan) -> Probed:
    """Wrap the router with an HTTP probe that confirms that a traffic switch has taken effect.

    The probe from the RolloutPolicy is used if there is one. The default probe sends a request to the active Service's
    address, and reads the response header in which the proxy names the revision. There is no settle time, because the
    proxy is one process that reads its route on every request.
    """
    if local_plan.probe is not None:
        return Probed.of(router, local_plan.probe, settle_s=0)
    host, port = split_address(local_plan.listen[rollout.strategy.active_service]) or ("", 0)
    host = {"": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    readiness = local_plan.pod.readiness
    path = readiness.action.path if readiness and isinstance(readiness.action, HttpGet) else "/"
    url = f"http://{f'[{host}]' if ':' in host else host}:{port}/{path.lstrip('/')}"
    return Probed(router, url, MARKER_HEADER, settle_s=0)
