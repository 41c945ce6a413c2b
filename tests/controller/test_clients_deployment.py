"""A Deployment and a Rollout: one takes over from the other, or refers to it. And what pods are called meanwhile."""

from __future__ import annotations

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, POD, REPLICA_SET
from tests.cluster.cluster import Cluster
from tests.cluster.skipping import skipping
from tests.controller.plugin import ARGO, Command
from tests.controller.shop import template
from tests.controller.watching import There
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


def available(found: There) -> bool:
    """Whether the Deployment has a pod that serves."""
    return any((one.get("status") or {}).get("availableReplicas") for one in found.values())


async def test_what_a_deployment_ran_can_be_undone_to(world: World, cluster: Cluster) -> None:
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "shop"}}, "template": template("v1")}
    await world.make(DEPLOYMENT, "old", spec=spec)
    await world.until(DEPLOYMENT, available, "it serves")
    await world.api.delete(DEPLOYMENT, world.namespace, "old", propagation="Orphan")
    shop = await world.deploy("v1")
    (taken,) = await world.until(REPLICA_SET, bool, "it is there")
    await shop.upgrade("v2")
    with skipping():
        undo = Command(cluster, world.namespace, ARGO)
        assert await asyncio.to_thread(undo, "undo", "shop") == "rollout 'shop' undo\n"
    await shop.becomes("Healthy")
    assert await shop.live() == "v1"
    found = await world.until(REPLICA_SET, bool, "they are there")
    assert len(found) == 2, "it is the revision that was taken over"
    assert found[taken]["spec"]["replicas"] == 1
    assert found[taken]["metadata"]["labels"]["app"] == "shop", "by which Argo's controller knows it"


async def test_a_workload_that_is_not_there_is_an_invalid_spec_until_it_is(world: World) -> None:
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "shop"}
    shop = await world.declare(None, workloadRef=reference)
    status = (await shop.becomes("Degraded"))["status"]
    assert [one["type"] for one in status["conditions"] if one["type"] == "InvalidSpec"]
    assert "the workloadRef of shop, does not exist" in status["message"]
    spec = {"replicas": 0, "selector": {"matchLabels": {"app": "shop"}}, "template": template("v1")}
    await world.make(DEPLOYMENT, "shop", spec=spec)
    status = (await shop.becomes("Healthy"))["status"]
    assert "InvalidSpec" not in [one["type"] for one in status["conditions"]]


async def test_pods_are_born_with_the_metadata_of_their_role(world: World) -> None:
    roles = {f"{role}Metadata": {"labels": {"role": role}} for role in ("active", "preview")}
    shop = await world.declare(template("v1", ready_after="2s"), strategy={**roles, "autoPromotionEnabled": False})
    ((_, first),) = (await world.until(POD, bool, "there is a pod")).items()
    assert first["metadata"]["labels"]["role"] == "active"
    await shop.becomes("Healthy")
    await shop.release("v2", fate="never-ready")

    def second(found: There) -> bool:
        return any(one["spec"]["containers"][0]["image"] == "shop:v2" for one in found.values())

    found = await world.until(POD, second, "there is a pod of the next version")
    roles_of = {one["spec"]["containers"][0]["image"]: one["metadata"]["labels"]["role"] for one in found.values()}
    assert roles_of == {"shop:v1": "active", "shop:v2": "preview"}
