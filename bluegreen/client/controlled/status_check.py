"""Checks a Rollout's status against the cluster, because a dead controller's last status stays Healthy.

An idle controller writes nothing to a Rollout, so the object alone cannot show whether its controller is running.
Argo's status also stays Healthy while the active Service does not reach the pods.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.dependencies import outline_of
from bluegreen.client.comparison.argo_ports import live_outage
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.stores.cluster import ControlledRollout
from bluegreen.client.stores.observe import read_state
from bluegreen.core.outages import replica_shortfall
from bluegreen.core.progress import Progress, progress_of
from bluegreen.core.snapshot import LayerSeen, Observed, Snapshot, Unobserved
from bluegreen.core.spec import BlueGreen
from bluegreen.engine.clock import Clock
from bluegreen.errors import BluegreenError

OBSERVE_S: Final = 5.0
"""How long, in seconds, each of the two checks may take."""


async def is_contradicted(handle: ControlledRollout, current: RolloutObject, published: Progress) -> bool:
    """Return True if the cluster shows missing replicas, a route or a changed ConfigMap that the status does not.

    An observation can fail for a ClusterAnalysisTemplate that the account may not read, or for a gateway that it cannot
    reach. The replicas are then observed alone.
    """
    routes = {route.router: route.revision for route in published.routes}
    for observe in (_observe_all, _observe_replicas):
        with suppress(BluegreenError, TimeoutError):
            async with asyncio.timeout(OBSERVE_S):
                observed = await observe(handle, current)
            if any(route.revision != routes.get(route.router) for route in observed.routes if not route.error):
                return True
            if None not in (observed.declared, published.declared) and observed.declared != published.declared:
                return True
            if not observed.error:
                return bool(observed.shortfall and not published.shortfall)
    return False


async def with_port_outage(handle: ControlledRollout, current: RolloutObject, published: Progress) -> Progress:
    """Return the progress of Argo's status, as an outage if the live revision lacks a port of the active Service."""
    blue_green = (current.body["spec"].get("strategy") or {}).get("blueGreen") or {}
    if not (service := blue_green.get("activeService")):  # for example, another tool has made it a canary
        return published
    revisions = await handle.revisions(evolve(outline_of(current.body), strategy=BlueGreen(service)), current.body)
    with suppress(Forbidden):  # the comparison before the release has warned of that
        if outage := await live_outage(revisions, current.status):
            serving = evolve(published.serving, lacks_replicas=True)
            return evolve(published, serving=serving, shortfall=outage, is_down=True)
    return published


async def _observe_all(handle: ControlledRollout, current: RolloutObject) -> Progress:
    state = await read_state(handle)
    return progress_of(state.observation.rollout, current.record, state.observation.snapshot, state.at)


async def _observe_replicas(handle: ControlledRollout, current: RolloutObject) -> Progress:
    rollout = evolve(outline_of(current.body), replicas=current.body["spec"].get("replicas", 1))
    now = Clock().now()
    workloads = Observed(await handle.replicas(rollout, current.record), now)
    routers = (LayerSeen("", Unobserved(now, "not read")),)
    return Progress(shortfall=replica_shortfall(rollout, current.record, Snapshot(workloads, routers, now)))
