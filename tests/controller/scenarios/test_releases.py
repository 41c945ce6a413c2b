"""A release from its declaration to its end: what promotes it, and what its users see meanwhile."""

import pytest

from tests.controller.objects import condition
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def test_the_first_deployment_is_live_without_a_pause(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    assert await shop.traffic() == ["v1"]


async def test_a_release_is_live_as_soon_as_all_its_pods_are_available(world: World) -> None:
    shop = await world.deploy(replicas=2)
    await shop.release("v2", fate="never-ready")
    await shop.becomes("Progressing", "updated replicas are still becoming available")
    assert await shop.live() == "v1"
    await shop.has_pods("v2", 2)
    await shop.befall("v2", None)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_a_release_is_live_once_a_person_promotes_it(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused", "BlueGreenPause")
    assert (await shop.live(), await shop.shown("shop-preview")) == ("v1", "v2")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


@pytest.mark.nightly
async def test_a_release_promotes_itself_after_auto_promotion_seconds(world: World) -> None:
    shop = await world.deploy(strategy={"autoPromotionSeconds": 10})  # time for a busy machine to see the pause
    await shop.release("v2")
    await shop.becomes("Paused", "BlueGreenPause")
    assert await shop.live() == "v1"
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"


async def test_auto_promotion_seconds_count_for_nothing_where_a_person_promotes(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "autoPromotionSeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.stays(2)
    assert await shop.live() == "v1"


async def test_promote_full_waits_for_pods_and_for_nothing_else(world: World) -> None:
    shop = await world.deploy(replicas=3, strategy={**BY_HAND, "previewReplicaCount": 1})
    await shop.release("v2", ready_after="1s")
    await shop.becomes("Progressing|Paused")  # on a busy machine, the preview may be ready already
    await shop.promote_fully()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]
    assert len(await shop.pods("v2")) == 3


async def test_a_paused_rollout_scales_and_prepares_and_promotes_nothing(world: World) -> None:
    shop = await world.deploy()
    await shop.declare(paused=True, replicas=2)
    await shop.release("v2")
    await shop.runs(v1=2, v2=2)
    await shop.becomes("Paused", "manually paused")
    assert await shop.live() == "v1"
    await shop.declare(paused=False)
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"


async def test_an_abandoned_release_goes_and_the_next_one_passes_its_own_gates(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.release("v3")
    await shop.becomes("Paused")
    await shop.runs(v1=1, v3=1)
    assert (await shop.live(), await shop.shown("shop-preview")) == ("v1", "v3")


async def test_declaring_the_live_version_again_ends_a_release(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.release("v1")
    await shop.becomes("Healthy")
    await shop.shows("v1", "shop-preview")  # which may follow a moment later
    await shop.runs(v1=1)
    assert await shop.traffic() == ["v1"]


async def test_conditions_tell_scripts_where_a_release_stands(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    healthy = await shop.status()
    await shop.release("v2")
    paused = (await shop.becomes("Paused"))["status"]
    kinds = ("Available", "Healthy", "Completed", "Paused", "Progressing")
    assert [condition(healthy, one)[0] for one in kinds] == ["True", "True", "True", "False", "True"]
    assert [condition(paused, one)[0] for one in kinds] == ["True", "False", "False", "True", "Unknown"]


async def test_events_tell_the_story_of_a_release(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.promote()
    await shop.tells("RolloutUpdated", "ScalingReplicaSet", "RolloutPaused", "RolloutResumed", "RolloutCompleted")
