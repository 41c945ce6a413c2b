"""Releases that are given up, by a person or by the clock, and what becomes of them."""

import pytest

from bluegreen.backends.kubernetes.client.kinds import POD
from tests.controller.shop import PREVIEW
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def test_an_abort_leaves_live_traffic_alone_and_ends_the_release(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "abortScaleDownDelaySeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.abort()
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.runs(v1=1)
    assert (await shop.traffic(), await shop.shown(PREVIEW)) == (["v1"], "v1")


async def test_an_aborted_release_keeps_its_pods_where_the_delay_is_zero(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "abortScaleDownDelaySeconds": 0})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.abort()
    await shop.becomes("Degraded")
    await shop.stays(1.5)
    await shop.runs(v1=1, v2=1)


async def test_a_retry_asks_all_gates_again(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.abort()
    await shop.becomes("Degraded")
    await shop.retry()
    await shop.becomes("Paused", "BlueGreenPause")
    assert await shop.live() == "v1"
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_after_an_abort_the_next_version_is_released_as_ever(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.abort()
    await shop.becomes("Degraded")
    await shop.release("v3")
    await shop.becomes("Paused", "BlueGreenPause")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v3"]


async def test_an_abort_of_a_finished_release_goes_back_while_the_last_version_runs(world: World) -> None:
    shop = await world.deploy()
    await shop.release("v2")
    await shop.becomes("Healthy")
    await shop.abort()
    await shop.becomes("Degraded", "RolloutAborted")
    await shop.shows("v1")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_an_abort_with_nothing_to_go_back_to_changes_nothing(world: World) -> None:
    shop = await world.deploy()
    await shop.abort()
    await shop.until(shop.kind, lambda found: not found["shop"]["status"].get("abort"), "the abort is taken back")
    await shop.becomes("Healthy")
    assert await shop.live() == "v1"


async def test_a_release_that_never_becomes_ready_is_degraded_and_recovers_by_itself(world: World) -> None:
    shop = await world.deploy(progressDeadlineSeconds=2)
    await shop.release("v2", fate="never-ready")
    await shop.becomes("Degraded", "ProgressDeadlineExceeded")
    assert await shop.live() == "v1"
    await shop.has_pods("v2", 1)
    await shop.befall("v2", None)
    await shop.becomes("Healthy")
    assert await shop.live() == "v2"


async def test_a_release_that_never_becomes_ready_is_aborted_where_that_is_wanted(world: World) -> None:
    shop = await world.deploy(strategy={"abortScaleDownDelaySeconds": 1})
    await shop.release("v2", fate="image-pull")
    # The deadline comes last: on a busy machine it would abort v1 too, or v2 before its pod says what is wrong.
    await shop.until(POD, lambda found: any("ImagePull" in str(one["status"]) for one in found.values()), "pulls fail")
    await shop.declare(progressDeadlineSeconds=2, progressDeadlineAbort=True)
    await shop.becomes("Degraded", "image shop:v2 cannot be pulled")
    await shop.runs(v1=1)
    assert (await shop.status())["abort"] is True
