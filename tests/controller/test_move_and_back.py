"""From Argo's controller to ours in mid-release, back to Argo's, and then to a Deployment: no request fails."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import POD, REPLICA_SET, ROLLOUT, ROLLOUT_POLICY, SERVICE
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import load
from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller.argo.program import argo
from tests.controller.plugin import ARGO, Command
from tests.controller.program import Program, bluegreen, installed
from tests.controller.reconcilers.test_service_cleanup_cluster import deployed, template
from tests.controller.watching import watch_until
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [pytest.mark.xdist_group("argo"), pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(400)]


async def becomes(api: Api, namespace: str, phase: str, before: str = "") -> str:
    """The Rollout's newest revision, which is another than before, once it is in this phase."""

    def there(found: Any) -> bool:
        status = found["shop"].get("status", {})
        return status.get("phase") == phase and status.get("currentPodHash") != before

    found = await watch_until(api, ROLLOUT, namespace, there, f"a revision after {before!r} is {phase}")
    return str(found["shop"]["status"]["currentPodHash"])


async def release(api: Api, namespace: str, number: int) -> None:
    """Declares another template."""
    change = {"spec": {"template": {"metadata": {"annotations": {"release": str(number)}}}}}
    await api.patch(ROLLOUT, namespace, "shop", change)


async def argos_marks(api: Api, namespace: str, revision: str) -> set[tuple[str, str, str]]:
    """The labels and annotations by which Argo's controller knows the objects of this revision, and the Service."""
    found = set[tuple[str, str, str]]()
    for kind in (SERVICE, REPLICA_SET, POD, ROLLOUT):
        for one in (await api.list(kind, namespace))[0]:
            marks = {**one["metadata"].get("labels", {}), **one["metadata"].get("annotations", {})}
            if one["metadata"]["name"].startswith(f"shop-{revision}") or kind in (SERVICE, ROLLOUT):
                found |= {(kind.name, key, marks[key]) for key in marks if "argo" in key or "rollouts-" in key}
    return found


async def replaced(old: Program, new: Program) -> None:
    """Another controller is in charge, which has stood by."""
    await asyncio.to_thread(new.start)
    await asyncio.to_thread(old.stop)


@pytest.mark.nightly
async def test_a_shop_moves_to_ours_and_back_and_to_a_deployment(
    cluster: Cluster, api: Api, namespace: str, access: Path, tmp_path: Path
) -> None:
    url = await shop.expose(api, namespace, "shop")
    world, plugin = World(api, namespace, ""), Command(cluster, namespace, ARGO)
    strategy = {"activeService": "shop", "autoPromotionEnabled": False, "scaleDownDelaySeconds": 1}
    policy = {"settleSeconds": 1, "drain": {"minSeconds": 0}, "rolloutRef": {"name": "shop"}}
    await world.make(ROLLOUT_POLICY, "shop", spec=policy)
    # The terminating pods must serve until the selector has changed, however busy the machine is.
    pod = template(pre_stop_s=int(shop.WITHIN_S))
    spec = {"selector": {"matchLabels": shop.LABELS}, "strategy": {"blueGreen": strategy}, "template": pod}
    await world.make(ROLLOUT, "shop", spec=spec)
    with skipping(), Processes(cluster.network, tmp_path) as processes:
        argos = argo(cluster, processes, namespace, "--namespaced", f"--namespace={namespace}")
        ours = bluegreen(processes, installed(cluster, namespace, tmp_path), "", f"--namespace={namespace}")
        await asyncio.to_thread(argos.start)
        first = await becomes(api, namespace, "Healthy")
        async with load(url, per_s=50) as traffic:
            await release(api, namespace, 2)
            second = await becomes(api, namespace, "Paused", first)
            before = await argos_marks(api, namespace, second)
            await replaced(argos, ours)
            await asyncio.to_thread(plugin, "promote", "shop")
            await becomes(api, namespace, "Healthy", first)
            await until(partial(traffic.reaches, second))
            assert before <= await argos_marks(api, namespace, second)
            await replaced(ours, argos)
            await release(api, namespace, 3)
            third = await becomes(api, namespace, "Paused", second)
            await asyncio.to_thread(plugin, "promote", "shop")
            await becomes(api, namespace, "Healthy", second)
            await until(partial(traffic.reaches, third))
            await deployed(world)
            await api.delete(ROLLOUT, namespace, "shop", propagation="Background")
            await until(partial(traffic.reaches, "plain"))
        assert traffic.failed == []
