"""Checks a Rollout's status against the cluster, because a dead controller's last status stays Healthy.

An idle controller writes nothing to a Rollout, so the object alone cannot show whether its controller is running.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUT_LABEL
from bluegreen.backends.kubernetes.workloads.revisions import read_revisions
from bluegreen.client.controlled.rollout_object import RolloutObject
from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.observe import read_state
from bluegreen.core.progress import Progress, progress_of
from bluegreen.errors import BluegreenError

OBSERVE_S: Final = 5.0
"""How long, in seconds, each of the two checks may take."""


async def is_contradicted(handle: RolloutHandle, current: RolloutObject, published: Progress) -> bool:
    """Return True if the cluster shows missing replicas or a route that the status does not.

    An observation can fail for a ClusterAnalysisTemplate that the account may not read, or for a gateway that it cannot
    reach. The live revision's ReplicaSet is then checked alone.
    """
    for check in (_differs_from_observation, _lacks_replicas):
        with suppress(BluegreenError, TimeoutError):
            async with asyncio.timeout(OBSERVE_S):
                return await check(handle, current, published)
    return False


async def _differs_from_observation(handle: RolloutHandle, current: RolloutObject, published: Progress) -> bool:
    state = await read_state(handle)
    observed = progress_of(state.observation.rollout, current.record, state.observation.snapshot, state.at)
    if observed.error:  # of the workloads, which include pods and Services
        return await _lacks_replicas(handle, current, published)
    routes = {route.router: route.revision for route in published.routes}
    has_other_route = any(route.revision != routes.get(route.router) for route in observed.routes if not route.error)
    return has_other_route or bool(observed.shortfall and not published.shortfall)


async def _lacks_replicas(handle: RolloutHandle, current: RolloutObject, published: Progress) -> bool:
    bodies, _ = await current.api.list(REPLICA_SET, handle.namespace, labels=f"{ROLLOUT_LABEL}={handle.plain}")
    available = {revision.id: revision.count("availableReplicas") for revision in read_revisions(bodies)}
    live = published.serving.live
    may_be_workload = live not in available and "workloadRef" in current.body["spec"]
    if live is None or may_be_workload or published.shortfall:
        return False
    return available.get(live, 0) < int(current.body["spec"].get("replicas", 1))
