"""Outages, and releases that nobody let through, of which users of Argo Rollouts tell. Each test is named after what
they saw, and says what happens here instead."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_TEMPLATE, HASH_LABEL, SERVICE
from tests.controller.meter import Meter, meter
from tests.controller.shop import ACTIVE, PREVIEW, Shop
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def live_and_unproven(world: World, service: Meter, **declared: Any) -> Shop:
    """A shop whose second version has the live traffic, and is being measured still."""
    lasting = service.metric(count=1000, interval="1s")
    await world.make(ANALYSIS_TEMPLATE, "measured", spec={"metrics": [lasting]})
    measured = {"postPromotionAnalysis": {"templates": [{"templateName": "measured"}]}}
    shop = await world.deploy(strategy={**measured, "abortScaleDownDelaySeconds": 1}, **declared)
    await shop.release("v2")
    await shop.shows("v2")
    return shop


async def test_an_abort_with_one_pod_unavailable_left_the_live_service_without_pods(world: World) -> None:
    async with meter(1) as service:
        shop = await live_and_unproven(world, service, replicas=2)
        await shop.befall("v2", "never-ready", pods=1)
        await shop.has(v1=2, v2=1)
        await shop.abort()
        await shop.shows("v1")
        await shop.runs(v1=2)
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_an_abort_of_a_paused_rollout_left_the_live_service_without_pods(world: World) -> None:
    async with meter(1) as service:
        shop = await live_and_unproven(world, service)
        await shop.declare(paused=True)
        await shop.abort()
        await shop.shows("v1")
        await shop.runs(v1=1)
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_a_selector_without_its_hash_let_a_release_through_that_nobody_had_promoted(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.point(ACTIVE, **{HASH_LABEL: None})
    await shop.shows("v1")
    await shop.becomes("Paused", "BlueGreenPause")
    assert await shop.traffic() == ["v1", "", "v1"]


async def test_a_selector_without_its_hash_sent_traffic_to_old_and_new_for_minutes(world: World) -> None:
    shop = await world.deploy()
    await shop.upgrade("v2")
    await shop.point(ACTIVE, **{HASH_LABEL: None})
    await shop.shows("v2")
    assert await shop.traffic() == ["v1", "v2", "", "v2"]


async def test_the_preview_had_no_pods_while_a_release_started(world: World) -> None:
    shop = await world.deploy()
    await shop.release("v2", fate="never-ready")
    await shop.has_pods("v2", 1)
    await shop.has(v1=1)
    await shop.becomes("Progressing", "updated replicas are still becoming available")
    assert await shop.shown(PREVIEW) == "v1"
    await shop.befall("v2", None)
    await shop.shows("v2", PREVIEW)


async def test_without_the_preview_service_nothing_was_scaled_and_no_abort_was_heard(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "abortScaleDownDelaySeconds": 1})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.api.delete(SERVICE, world.namespace, PREVIEW)
    await shop.scale(3)
    await shop.runs(v1=3, v2=3)
    await shop.abort()
    await shop.runs(v1=3)


async def test_a_newer_release_left_the_version_with_the_traffic_at_its_old_size(world: World) -> None:
    async with meter(1) as service:
        shop = await live_and_unproven(world, service)
        await shop.befall("v1", "never-ready")
        await shop.has(v2=1)
        await shop.release("v3", fate="never-ready")
        await shop.scale(3)
        await shop.asks(v2=3)
        assert await shop.live() == "v2"
