"""Finds the live ports that a revision lacks. The engine holds or reports such a release, but Argo does neither."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from attrs import evolve

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, POD, Object
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.rollout_client import RolloutStatus
from bluegreen.backends.kubernetes.workloads.live_services import UNNAMED, LiveServices
from bluegreen.backends.kubernetes.workloads.pod_ports import PodPorts, with_injected
from bluegreen.backends.kubernetes.workloads.pods import pods_of
from bluegreen.core.outages import lacked_ports
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, RolloutPolicy


async def lost_ports(revisions: Revisions, template: Object, warn: Callable[[str], None]) -> list[str]:
    """Describe each target port of the active Service that the stable pods have, and that `template` lacks."""
    try:
        ports = {name: PodPorts.of(stable) for name, stable in (await revisions.stable_under_argo()).items()}
        missing = await _services(revisions).missing_ports({**ports, UNNAMED: PodPorts.of(template)})
    except Forbidden as error:
        warn(f"cannot check the target ports of Service {revisions.rollout.strategy.active_service}: {error}")
        return []
    remedy = (
        "Declare the port, or change the Service with kubectl apply. If another tool has applied this pod template, "
        "Argo is already releasing it: use its plugin to abort"
    )
    return [f"{port.text}. {remedy}" for port in missing if port.revision == UNNAMED]


async def live_outage(revisions: Revisions, status: RolloutStatus) -> str:
    """Describe a target port of the active Service that the live revision lacks. Return "" if there is none.

    Argo makes a revision stable without this check, so the one that was declared before it counts as the stable one.
    """
    own = await revisions.own_under_argo(status)
    earlier = sorted((one for one in own if one.id != status.current), key=lambda one: one.number)
    live = next((one for one in own if one.id == status.active and one.replicas), None)
    if live is None or not earlier:
        return ""
    services = _services(revisions)
    states = tuple(RevisionState(one.id, age, one.replicas, available=0, version="") for age, one in enumerate(own))

    async def lacked(ports: dict[RevisionId, PodPorts]) -> str:
        missing = await services.missing_ports(ports)
        workloads = WorkloadsState(RevisionId(status.current), states, _missing_ports=missing)
        return "; ".join(lacked_ports(workloads, live.id, earlier[-1].id).values())

    declared = {one.id: PodPorts.of(one.template) for one in own}
    if outage := await lacked(declared):
        with suppress(Forbidden):
            pods, _ = await revisions.api.list(POD, revisions.rollout.namespace, labels=f"{HASH_LABEL}={live.id}")
            return await lacked(with_injected(declared, {live.id: pods_of(live, pods)}))
    return outage


def _services(revisions: Revisions) -> LiveServices:
    return LiveServices(revisions.api, evolve(revisions.rollout, policy=RolloutPolicy()))  # Argo has no other routers
