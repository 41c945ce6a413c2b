"""Earlier versions: how fast they are live again, how long they run on, and which are remembered."""

import time

import pytest

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}


async def test_a_version_that_still_runs_is_live_again_without_a_pause(world: World) -> None:
    shop = await world.deploy(strategy=BY_HAND)
    await shop.upgrade("v2")
    await shop.release("v1")
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v1"]


async def test_of_the_versions_that_were_scaled_down_only_the_last_one_needs_nobody(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 0})
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    await shop.runs(v3=1)
    await shop.release("v1")
    await shop.becomes("Paused")
    await shop.release("v2")
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2", "v3", "v2"]


async def test_within_the_rollback_window_a_version_that_was_scaled_down_needs_nobody(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 0}, rollbackWindow={"revisions": 2})
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    await shop.runs(v3=1)
    await shop.release("v1")
    await shop.becomes("Healthy")
    assert await shop.live() == "v1"


async def test_the_last_version_runs_on_for_the_scale_down_delay(world: World) -> None:
    shop = await world.deploy(strategy={**BY_HAND, "scaleDownDelaySeconds": 3})
    await shop.release("v2")
    await shop.becomes("Paused")
    promoted_s = time.time()
    await shop.promote()
    await shop.until(REPLICA_SET, lambda found: any(not rs["spec"]["replicas"] for rs in found.values()), "v1 goes")
    assert time.time() - promoted_s >= 3
    await shop.runs(v2=1)


async def test_no_more_versions_run_on_than_the_revision_limit(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 600, "scaleDownDelayRevisionLimit": 1})
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    await shop.runs(v2=1, v3=1)


async def test_versions_beyond_the_history_limit_are_forgotten(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 0}, revisionHistoryLimit=1)
    for version in ("v2", "v3"):
        await shop.upgrade(version)
    await shop.until(REPLICA_SET, lambda found: len(found) == 2, "one old revision is left")
    assert set((await shop.versions()).values()) == {"v2", "v3"}
