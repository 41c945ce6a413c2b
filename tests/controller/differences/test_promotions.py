"""Situations in which Argo Rollouts loses a promotion or an abort, or skips a gate.

Each test is named after a row in docs/explanation/differences-from-argo.md, and checks bluegreen's behavior.
"""

import pytest

from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
BY_HAND = {"autoPromotionEnabled": False}
A_DAY_S = 86_400


async def test_promote_before_the_promotion_timer_expires(world: World) -> None:
    shop = await world.deploy(strategy={"autoPromotionSeconds": A_DAY_S})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"


async def test_promote_while_a_new_pod_is_unavailable(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.befall("v2", "never-ready", pods=1)
    await shop.has(v1=2, v2=1)
    await shop.promote()
    await shop.becomes("Progressing")
    assert await shop.live() == "v1"
    await shop.befall("v2", None)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_rollback_while_an_old_pod_is_unavailable(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy={**BY_HAND, "scaleDownDelaySeconds": A_DAY_S})
    await shop.upgrade("v2")
    await shop.befall("v1", "never-ready", pods=1)
    await shop.has(v1=1, v2=2)
    await shop.release("v1")
    await shop.becomes("Progressing")
    await shop.befall("v1", None)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_a_release_starts_while_the_last_one_is_scaling_up(world: World) -> None:
    shop = await world.deploy(replicas=3, strategy={**BY_HAND, "previewReplicaCount": 1})
    await shop.release("v2", fate="never-ready")
    await shop.has_pods("v2", 1)
    await shop.befall("v2", None)  # the preview's pod alone, so that the growth lasts until the next release
    await shop.becomes("Paused")
    await shop.promote()
    await shop.asks(v2=3)
    await shop.release("v3")
    await shop.becomes("Paused", "BlueGreenPause")
    await shop.asks(v3=1)
    assert await shop.live() == "v1"
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v3"]


async def test_abort_after_the_release_has_finished(world: World) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.abort()
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.shows("v1")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_rollback_after_the_old_pods_have_stopped(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 0})
    await shop.upgrade("v2")
    await shop.runs(v2=1)
    await shop.release("v1")
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_rollback_while_the_rollout_is_paused(world: World) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.declare(paused=True)
    await shop.release("v1")
    await shop.shows("v1")


async def test_abort_during_a_rollback(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": A_DAY_S})
    await shop.upgrade("v2")
    await shop.befall("v1", "never-ready")
    await shop.has(v2=1)
    await shop.release("v1")
    await shop.becomes("Progressing")
    await shop.abort()
    await shop.tells("RolloutRequestIgnored")
    await shop.befall("v1", None)
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_clients_stay_connected_after_a_rollback(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": A_DAY_S})
    await shop.upgrade("v2")
    await shop.release("v1")
    await shop.runs(v1=1)


async def test_an_aborted_template_is_reverted_and_applied_again(world: World) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.abort()
    await shop.becomes("Degraded")
    await shop.upgrade("v1")
    await shop.release("v2")
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.runs(v1=1)
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_two_revisions_are_created_in_the_same_second(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 0}, rollbackWindow={"revisions": 1})
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    await shop.runs(v3=1)
    await shop.release("v1")
    await shop.becomes("Paused")
    await shop.release("v2")
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v3", "v2"]
