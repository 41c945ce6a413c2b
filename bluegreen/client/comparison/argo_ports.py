"""Finds the live ports that a pod template lacks. The engine holds such a release, but Argo's controller does not."""

from __future__ import annotations

from collections.abc import Callable

from attrs import evolve

from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.known_revisions import Revisions
from bluegreen.backends.kubernetes.workloads.live_services import UNNAMED, LiveServices
from bluegreen.backends.kubernetes.workloads.pod_ports import PodPorts
from bluegreen.core.spec import RolloutPolicy


async def lost_ports(revisions: Revisions, template: Object, warn: Callable[[str], None]) -> list[str]:
    """Describe each target port of the active Service that the stable pods have, and that `template` lacks."""
    rollout = evolve(revisions.rollout, policy=RolloutPolicy())  # Argo ignores the policy's routers
    try:
        ports = {name: PodPorts.of(stable) for name, stable in (await revisions.stable_under_argo()).items()}
        missing = await LiveServices(revisions.api, rollout).missing_ports({**ports, UNNAMED: PodPorts.of(template)})
    except Forbidden as error:
        warn(f"cannot check the target ports of Service {rollout.strategy.active_service}: {error}")
        return []
    remedy = (
        "Declare the port, or change the Service with kubectl apply. If another tool has applied this pod template, "
        "Argo is already releasing it: use its plugin to abort"
    )
    return [f"{port.text}. {remedy}" for port in missing if port.revision == UNNAMED]
