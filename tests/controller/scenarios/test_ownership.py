"""Whose rollouts are minded, and what becomes of those that are handed over, or deleted."""

import asyncio
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    DEPLOYMENT,
    HASH_LABEL,
    INSTANCE,
    OWN_ROLLOUT,
    POD,
    REPLICA_SET,
    ROLLOUT,
    SERVICE,
)
from bluegreen.controller.reconcilers.rollout.handover import AGAIN_S
from tests.controller.shop import ACTIVE, PREVIEW, template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
CANARY: dict[str, Any] = {"canary": {"steps": [{"setWeight": 20}]}}
BLUE_GREEN = {"blueGreen": {"activeService": ACTIVE}}


@pytest.mark.parametrize(
    ("instance", "strategy"),
    [pytest.param("others", BLUE_GREEN, id="of-another-controller"), pytest.param("", CANARY, id="canary")],
)
async def test_a_rollout_that_is_not_its_own_is_left_alone(world: World, instance: str, strategy: Any) -> None:
    spec = {"selector": {"matchLabels": {"app": "other"}}, "strategy": strategy, "template": template("v1")}
    await world.make(ROLLOUT, "other", labels={INSTANCE: instance or world.instance}, spec=spec)
    shop = await world.deploy()
    assert "status" not in await shop.api.get(ROLLOUT, world.namespace, "other")
    assert len((await shop.api.list(REPLICA_SET, world.namespace))[0]) == 1


@pytest.mark.nightly
async def test_a_rollout_that_becomes_a_canary_is_left_in_order_and_may_come_back(world: World) -> None:
    shop = await world.deploy(strategy={"autoPromotionEnabled": False})
    await shop.release("v2")
    await shop.becomes("Paused")
    late = {HASH_LABEL: (await shop.status())["currentPodHash"]}  # a pod that its ReplicaSet has yet to delete
    await world.make(POD, "late", labels=late, spec=template("v2")["spec"])
    await shop.declare(strategy=CANARY)
    await shop.runs(v1=1)
    await asyncio.sleep(AGAIN_S + 1)
    assert await shop.live() == "v1"
    await shop.api.delete(POD, world.namespace, "late")

    def lets_go(found: Any) -> bool:
        return all(HASH_LABEL not in found[name]["spec"]["selector"] for name in (ACTIVE, PREVIEW))

    await shop.until(SERVICE, lets_go, "the Services select all pods")
    assert (len(await shop.pods("v1")), await shop.pods("v2")) == (1, [])
    await shop.until(ROLLOUT, lambda found: "Record" not in str(found["shop"]["status"]), "its status is free")
    await shop.declare(strategy={"blueGreen": {"activeService": ACTIVE, "autoPromotionEnabled": False}})
    await shop.becomes("Paused")
    assert await shop.live() == "v1"


async def test_a_rollout_of_our_own_group_carries_its_policy(world: World) -> None:
    shop = await world.deploy(kind=OWN_ROLLOUT, strategy={"autoPromotionEnabled": False})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_a_deleted_rollout_takes_its_pods_with_it_and_may_be_made_again(world: World) -> None:
    shop = await world.deploy()
    declared = await shop.get()
    await shop.api.delete(ROLLOUT, world.namespace, "shop")
    await shop.until(POD, lambda found: not found, "its pods have gone")
    spec = {**declared["spec"], "template": template("v2")}
    await world.make(ROLLOUT, "shop", labels=declared["metadata"]["labels"], spec=spec)
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"


async def test_pods_that_a_deployment_has_left_behind_are_taken_over_without_a_restart(world: World) -> None:
    selector = {"matchLabels": {"app": "shop"}}
    await world.make(DEPLOYMENT, "web", spec={"replicas": 2, "selector": selector, "template": template("v1")})
    ready = lambda found: "web" in found and found["web"].get("status", {}).get("availableReplicas") == 2  # noqa: E731
    await world.until(DEPLOYMENT, ready, "the Deployment is there")
    before = {one["metadata"]["uid"] for one in (await world.api.list(POD, world.namespace))[0]}
    await world.api.delete(DEPLOYMENT, world.namespace, "web", propagation="Orphan")
    await world.until(DEPLOYMENT, lambda found: not found, "the Deployment has gone")
    shop = await world.deploy(replicas=2)
    assert {one["metadata"]["uid"] for one in await shop.pods("v1")} == before
    await shop.upgrade("v2")
    assert await shop.traffic() == ["v1", "v2"]
