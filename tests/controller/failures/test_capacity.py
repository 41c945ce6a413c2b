"""Old revisions give way to the live one on a real control plane: under a quota, on full nodes, with unready pods."""

from __future__ import annotations

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE
from tests.controller.meter import meter
from tests.controller.shop import Shop
from tests.controller.world import QUOTA, World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]

HOUR_S = 3600


async def promoted(world: World, replicas: int, later_pods: str | None = None) -> Shop:
    """Return a shop whose v2 is live while v1 is within its delay. Further pods of v2 get the fate `later_pods`."""
    shop = await world.deploy(replicas=replicas, strategy={"scaleDownDelaySeconds": HOUR_S})
    await shop.release("v2", **({"fate": later_pods} if later_pods else {}))
    await shop.has_pods("v2", replicas)
    await shop.befall("v2", None)
    await shop.becomes("Healthy")
    return shop


async def end_the_delay(shop: Shop) -> None:
    """End the scale-down delay now. A short delay could end before a busy machine has set the test up."""
    await shop.strategy(scaleDownDelayRevisionLimit=0)


async def limit_pods(world: World, count: int) -> None:
    await world.make(QUOTA, "pods", spec={"hard": {"pods": str(count)}})
    await world.until(QUOTA, lambda quotas: quotas["pods"].get("status", {}).get("used"), "the quota counts")


@pytest.mark.parametrize(("replicas", "quota"), [(4, 6), (7, 7)])
async def test_under_a_quota_the_live_revision_gets_all_its_pods(world: World, replicas: int, quota: int) -> None:
    shop = await promoted(world, 3)
    await limit_pods(world, quota)
    await shop.scale(replicas)
    await shop.has(v1=3, v2=quota - 3)
    await end_the_delay(shop)
    await shop.runs(v2=replicas)
    assert not (await shop.becomes("Healthy"))["status"].get("message")


@pytest.mark.nightly
async def test_under_a_quota_the_previous_revision_frees_only_the_rejected_pods(world: World) -> None:
    shop = await promoted(world, 3, "never-ready")
    await limit_pods(world, 6)
    await shop.scale(5)
    await end_the_delay(shop)
    await shop.has_pods("v2", 5)
    await shop.becomes("Progressing", "has 3 of 5 replicas available, and needs 75%")
    await shop.stays(1)
    await shop.asks(v1=1, v2=5)
    await shop.befall("v2", None)
    await shop.runs(v2=5)


@pytest.mark.nightly
async def test_on_full_nodes_the_previous_revision_frees_only_the_unschedulable_pods(world: World) -> None:
    shop = await promoted(world, 4, "unschedulable")
    await shop.scale(6)
    await shop.has_pods("v2", 6)
    await end_the_delay(shop)
    await shop.becomes("Progressing", "there is no capacity for 2 of them")
    await shop.asks(v1=2, v2=6)
    await shop.stays(2)  # the same two pods are still counted
    assert len(await shop.pods("v1")) >= 2
    await shop.befall("v2", None)
    await shop.runs(v2=6)


@pytest.mark.nightly
async def test_the_previous_revision_is_held_below_three_quarters_and_goes_with_one_pod_unready(world: World) -> None:
    shop = await promoted(world, 8)
    await shop.befall("v2", "never-ready", 3)
    await shop.has(v1=8, v2=5)
    await end_the_delay(shop)
    status = (await shop.becomes("Progressing", "is on hold"))["status"]
    assert "has 5 of 8 replicas available, and needs 75%" in status["message"]
    assert len(await shop.pods("v1")) == 8
    await shop.befall("v2", None, 2)
    await shop.has(v2=7)
    await shop.has_pods("v1", 0)


async def test_an_aborted_preview_goes_on_time_while_the_live_revision_lacks_pods(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy={"autoPromotionEnabled": False, "abortScaleDownDelaySeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.befall("v1", "never-ready", 1)
    await shop.has(v1=1, v2=2)
    await shop.abort()
    await shop.has(v1=1)


async def test_the_revision_limit_keeps_the_rollback_target(world: World) -> None:
    strategy = {"autoPromotionEnabled": False, "scaleDownDelaySeconds": HOUR_S, "scaleDownDelayRevisionLimit": 1}
    shop = await world.deploy(replicas=1, strategy=strategy)
    for version in ("v2", "v3", "v4"):
        await shop.release(version)
        await shop.shows(version, "shop-preview")
        await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    await shop.runs(v1=1, v4=1)
    await shop.abort()
    await shop.shows("v1")


@pytest.mark.nightly
async def test_scaling_down_is_followed_during_post_promotion_analysis(world: World) -> None:
    async with meter(1) as service:
        await world.make(ANALYSIS_TEMPLATE, "long", spec={"metrics": [service.metric(interval="1h", count=2)]})
        analysis = {"postPromotionAnalysis": {"templates": [{"templateName": "long"}]}}
        shop = await world.deploy(replicas=5, strategy=analysis)
        await shop.release("v2")
        await shop.becomes("Progressing", "analysis running")
        await shop.scale(1)
        await shop.runs(v1=1, v2=1)
        await shop.becomes("Progressing", "analysis running")
        await shop.abort()
        await shop.shows("v1")
