"""A controller with an instance ID releases the labelled Rollouts, while Argo's controller keeps the others."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.managed_fields import written_by_argo
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import INSTANCE, LEASE, ROLLOUT, ROLLOUT_POLICY, SERVICE, Object
from bluegreen.controller.argo import presence
from bluegreen.controller.manager import ManagerOptions, run_manager
from bluegreen.controller.status.conditions import RECORD, STANDBY
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import load
from tests.cluster.cluster import Cluster
from tests.cluster.process import Processes
from tests.cluster.skipping import skipping
from tests.controller.argo.program import argo
from tests.controller.program import installed
from tests.controller.reconcilers.test_service_cleanup_cluster import template
from tests.controller.test_move_and_back import becomes, release
from tests.controller.world import World, beside
from tests.support.waiting import until

pytestmark = [
    pytest.mark.xdist_group("argo"),
    pytest.mark.real,
    pytest.mark.cluster,
    pytest.mark.timeout(400),
    pytest.mark.nightly,
]


async def declare(world: World, name: str, pods: dict[str, Any], **strategy: Any) -> None:
    """Create a Rollout without an instance ID."""
    policy = {"settleSeconds": 1, "drain": {"minSeconds": 0}, "rolloutRef": {"name": name}}
    await world.make(ROLLOUT_POLICY, name, spec=policy)
    blue_green = {"activeService": name, "scaleDownDelaySeconds": 2, **strategy}
    spec = {"selector": {"matchLabels": {"app": name}}, "strategy": {"blueGreen": blue_green}, "template": pods}
    await world.make(ROLLOUT, name, spec=spec)


async def move(world: World, name: str, instance: str | None) -> Object:
    """Give the Rollout this instance ID, or remove its ID. The write has the same field manager as the controller's."""
    return await world.api.patch(ROLLOUT, world.namespace, name, {"metadata": {"labels": {INSTANCE: instance}}})


async def taken_over(world: World, name: str) -> None:
    """Wait until bluegreen has probed the Rollout and manages it."""

    def holds(found: Any) -> bool:
        conditions = {condition["type"] for condition in found[name]["status"]["conditions"]}
        return RECORD in conditions and STANDBY not in conditions and not written_by_argo(found[name])

    await world.until(ROLLOUT, holds, f"bluegreen manages {name}")


async def handed_back(world: World, name: str) -> None:
    """Wait until Argo's controller has observed a harmless change of the Rollout.

    Scaling would show that too, but Argo forgets a promotion that arrives while the new pods are starting.
    """
    changed = await world.api.patch(ROLLOUT, world.namespace, name, {"spec": {"revisionHistoryLimit": 7}})
    generation = str(changed["metadata"]["generation"])

    def holds(found: Any) -> bool:
        return bool(found[name]["status"]["observedGeneration"] == generation and written_by_argo(found[name]))

    await world.until(ROLLOUT, holds, f"Argo manages {name}")


async def scaled_by_argo(world: World, name: str, replicas: int) -> bool:
    """Scale a Rollout, and return True if Argo's controller carried that out."""
    await world.api.patch(ROLLOUT, world.namespace, name, {"spec": {"replicas": replicas}})
    what = f"{name} has {replicas} replicas"
    found = await world.until(ROLLOUT, lambda found: found[name]["status"].get("availableReplicas") == replicas, what)
    return bool(written_by_argo(found[name]))


async def promote(world: World, before: str) -> None:
    """Promote the shop's paused release."""
    await world.api.patch(ROLLOUT, world.namespace, "shop", {"status": {"pauseConditions": None}}, part="status")
    await becomes(world.api, world.namespace, "Healthy", before)


async def test_a_rollout_moves_over_and_back_under_load_while_argo_keeps_the_others(
    cluster: Cluster, api: Api, namespace: str, access: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(presence, "FIRST_S", 5.0)  # on a busy machine, Argo's last write can come late
    monkeypatch.setattr(presence, "ANSWER_S", 2.0)
    monkeypatch.setattr(presence, "SILENT_S", 1000.0)  # a standby for the whole namespace would fail the test
    world = World(api, namespace, namespace)
    url = await shop.expose(api, namespace, "shop")
    await world.make(SERVICE, "cart", spec={"selector": {"app": "cart"}, "ports": [{"port": 80}]})
    await declare(world, "shop", template(), autoPromotionEnabled=False)
    containers = [{"name": "cart", "image": "cart:v1"}]
    await declare(world, "cart", {"metadata": {"labels": {"app": "cart"}}, "spec": {"containers": containers}})
    await world.make(LEASE, "bluegreen-controller", spec={})  # a missing Lease is taken only after its duration
    kubeconfig = str(installed(cluster, namespace, tmp_path))
    options = ManagerOptions(kubeconfig, namespace=namespace, instance=namespace, metrics_port=0)
    with skipping(), Processes(cluster.network, tmp_path) as processes, beside(run_manager(options)):
        await asyncio.to_thread(argo(cluster, processes, namespace, "--namespaced", f"--namespace={namespace}").start)
        first = await becomes(api, namespace, "Healthy")
        async with load(url, per_s=50) as traffic:
            await release(api, namespace, 2)
            second = await becomes(api, namespace, "Paused", first)
            await move(world, "shop", namespace)
            await taken_over(world, "shop")
            assert await scaled_by_argo(world, "cart", 2)
            assert await traffic.reaches(first)

            await asyncio.sleep(1)  # managedFields has whole seconds, and the label has to be the newest write
            assert written_by_argo(await move(world, "cart", namespace))
            await promote(world, first)
            await until(partial(traffic.reaches, second))
            await taken_over(world, "cart")
            assert not await scaled_by_argo(world, "cart", 3)

            await release(api, namespace, 3)
            third = await becomes(api, namespace, "Paused", second)
            await move(world, "shop", None)
            await handed_back(world, "shop")
            assert await traffic.reaches(second)
            await becomes(api, namespace, "Paused", second)
            await promote(world, second)
            await until(partial(traffic.reaches, third))
            assert await scaled_by_argo(world, "shop", 2)
        assert traffic.failed == []
