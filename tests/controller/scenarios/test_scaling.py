"""Scaling, by people and by autoscalers, at any moment of a release."""

import pytest

from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, POD, SERVICE
from tests.controller.shop import ACTIVE
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def test_an_autoscaler_scales_the_live_version(world: World) -> None:
    shop = await world.deploy()
    await shop.scale(3)
    await shop.runs(v1=3)
    await shop.scale(2)
    await shop.runs(v1=2)


async def test_an_autoscaler_reads_the_pods_with_the_live_traffic(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy={**BY_HAND, "previewReplicaCount": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    scale = await shop.api.get(shop.kind, shop.namespace, "shop", "scale")
    (hash_of_v1,) = {one["metadata"]["labels"]["rollouts-pod-template-hash"] for one in await shop.pods("v1")}
    assert scale["status"]["replicas"] == 2
    assert f"rollouts-pod-template-hash={hash_of_v1}" in scale["status"]["selector"]


async def test_an_autoscaler_finds_the_live_pods_after_the_selector_gets_a_label(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy=BY_HAND, kind=OWN_ROLLOUT)  # Argo's CRD forbids the change
    live = {pod["metadata"]["name"] for pod in await shop.pods("v1")}
    spec = {"selector": {"matchLabels": {"tier": "web"}}, "template": {"metadata": {"labels": {"tier": "web"}}}}
    await shop.api.patch(shop.kind, shop.namespace, "shop", {"spec": spec})
    await shop.becomes("Paused")
    scale = await shop.api.get(shop.kind, shop.namespace, "shop", "scale")
    selected, _ = await shop.api.list(POD, shop.namespace, labels=scale["status"]["selector"])
    assert {pod["metadata"]["name"] for pod in selected} == live


async def test_scaling_during_a_pause_reaches_both_versions(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.scale(3)
    await shop.runs(v1=3, v2=3)
    await shop.scale(2)
    await shop.runs(v1=2, v2=2)


async def test_scaling_during_a_pause_leaves_a_preview_of_fixed_size_alone(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "previewReplicaCount": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.scale(3)
    await shop.runs(v1=3, v2=1)


async def test_the_version_to_go_back_to_is_scaled_as_well(world: World) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.scale(3)
    await shop.runs(v1=3, v2=3)


async def test_scaling_to_nothing_and_back_again(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 0})
    await shop.scale(0)
    await shop.runs()
    await shop.scale(2)
    await shop.runs(v1=2)
    await shop.becomes("Healthy")
    assert await shop.live() == "v1"


async def test_min_ready_seconds_change_in_place(world: World) -> None:
    shop = await world.deploy()
    before = await shop.pods("v1")
    await shop.declare(minReadySeconds=1)
    await shop.scale(2)
    await shop.runs(v1=2)
    await shop.becomes("Healthy")
    assert before[0]["metadata"]["name"] in {one["metadata"]["name"] for one in await shop.pods("v1")}


@pytest.mark.nightly
async def test_a_service_without_endpoints_holds_no_scale_down_after_scaling_to_zero(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 600, "abortScaleDownDelaySeconds": 10})
    await shop.upgrade("v2")
    await shop.abort()
    await shop.becomes("Degraded", "all traffic is on")
    await shop.scale(0)
    await shop.has_pods("v1", 0)
    edit = {"metadata": {"labels": {"team": "shop"}}}  # the router checks the endpoints again after any edit
    await world.api.patch(SERVICE, world.namespace, ACTIVE, edit)
    await shop.runs()
