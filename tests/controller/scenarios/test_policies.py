"""What a RolloutPolicy beside a Rollout adds to its releases."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, ROLLOUT_POLICY, SERVICE
from tests.controller.meter import meter
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}
MEASURED = {"templates": [{"templateName": "measured"}]}


async def test_hooks_run_once_each_and_in_their_order(world: World) -> None:
    async with meter(1) as service:

        def hook(name: str) -> list[dict[str, Any]]:
            return [{"name": name, "webhook": {"url": f"http://{service.address}/{name}"}}]

        points = ("beforePreview", "beforePromotion", "afterPromotion", "onAbort")
        shop = await world.deploy(strategy=BY_HAND, policy={"hooks": {one: hook(one.lower()) for one in points}})
        service.asked.clear()
        await shop.upgrade("v2")
        assert service.asked == ["/beforepreview", "/beforepromotion", "/afterpromotion"]
        service.asked.clear()
        await shop.abort()
        await shop.shows("v1")
        await shop.becomes("Degraded", "Use retry to start a new attempt")
        # Traffic goes back without waiting for the hook, of which the message tells until it has ended.
        await shop.until(shop.kind, lambda found: "onabort" not in found["shop"]["status"]["message"], "it has ended")
        assert service.asked == ["/onabort"]


async def test_a_release_that_fails_once_it_is_live_may_stay_for_a_person_to_look_at(world: World) -> None:
    async with meter(0) as service:
        await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [service.metric()]})
        shop = await world.deploy(strategy={"postPromotionAnalysis": MEASURED}, policy={"onFailure": "freeze"})
        await shop.release("v2")
        await shop.becomes("Degraded", "RolloutFrozen")
        assert await shop.live() == "v2"
        await shop.abort()
        await shop.shows("v1")


async def test_several_services_are_promoted_as_one(world: World) -> None:
    spec = {"selector": {"app": "shop"}, "ports": [{"port": 80}]}
    await world.make(SERVICE, "internal", spec=spec)
    routers = [{"service": {}}, {"service": {"active": "internal"}, "name": "internal"}]
    shop = await world.deploy(strategy=BY_HAND, policy={"routers": routers})
    await shop.release("v2")
    await shop.becomes("Paused")
    assert (await shop.live(), await shop.shown("internal")) == ("v1", "v1")
    await shop.promote()
    await shop.becomes("Healthy")
    assert (await shop.live(), await shop.shown("internal")) == ("v2", "v2")


async def test_a_word_that_no_policy_knows_is_told_and_what_runs_stays(world: World) -> None:
    shop = await world.deploy()
    policy = {"spec": {"setleSeconds": 5}}
    await world.api.patch(ROLLOUT_POLICY, world.namespace, "shop", policy)
    await shop.becomes("Degraded", "settleSeconds")
    assert await shop.live() == "v1"
    await world.api.patch(ROLLOUT_POLICY, world.namespace, "shop", {"spec": {"setleSeconds": None}})
    await shop.becomes("Healthy")
