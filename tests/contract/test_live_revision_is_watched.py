"""The crash rule belongs to the live revision, and does not take a good release for a bad one."""

import asyncio

import pytest

from bluegreen.core.exit_code import Exit
from tests.contract.modes import scenario
from tests.contract.shop import COLD, WARM, Shop
from tests.contract.world import Health

ROLLED_BACK = ["v1", "v2", "v1"]


async def assert_v2_stays(shop: Shop) -> None:
    await shop.serves("v2", within_s=100)
    await shop.settle()
    await shop.becomes("Healthy")
    assert shop.served == ["v1", "v2"]


async def push_a_build_that_cannot_start(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.UNREADY, "v3")
    await shop.sync("v3")
    await shop.has(2, "v3")


@pytest.mark.parametrize(("health", "within_s"), [(Health.CRASHING, 5), (Health.UNREADY, 40)])
@scenario()
async def test_a_push_does_not_switch_the_crash_rule_off(shop: Shop, health: Health, within_s: float) -> None:
    await push_a_build_that_cannot_start(shop)
    await shop.world.make(health, "v2")
    await shop.serves("v1", within_s)
    await shop.settle()
    assert shop.served == ROLLED_BACK


@scenario()
async def test_an_undo_does_not_choose_a_stable_build_that_has_died(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.UNREADY, "v3")
    await shop.sync("v3")
    await shop.has(2, "v3")
    await shop.world.make(Health.CRASHING, "v2")
    await shop.until(lambda: shop.world.answering is None, "the outage")
    await asyncio.sleep(5)
    assert await shop.undo(waits=False) == Exit.OK
    await shop.serves("v1", within_s=10)


@scenario()
async def test_a_build_that_dies_after_the_scale_down_is_rolled_back(shop: Shop) -> None:
    await shop.release("v1", "v2")
    await shop.has(0, "v1")
    await asyncio.sleep(15)
    await shop.world.make(Health.CRASHING, "v2")
    await shop.serves("v1", within_s=80)  # 30 s, the start of v1, and the next crash after a back-off
    await shop.becomes("Degraded")
    assert shop.served == ROLLED_BACK


@scenario(ci=["machine", "real-cluster", "real-engines"])
async def test_a_build_whose_replicas_all_crash_is_off_the_traffic_within_five_seconds(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.CRASHING, "v2")
    await shop.serves("v1", within_s=5)
    await shop.becomes("Degraded")


@scenario()
async def test_a_crashed_build_is_kept_for_a_minute(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.CRASHING, "v2")
    await shop.serves("v1")
    await asyncio.sleep(55)
    assert shop.world.replicas("v2") == 2
    await shop.has(0, "v2", within_s=15)


@scenario()
async def test_failed_probes_keep_their_thirty_seconds(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.UNREADY, "v2")
    await asyncio.sleep(25)
    assert shop.served == ["v1", "v2"]
    await shop.serves("v1", within_s=15)


@scenario()
async def test_the_crash_rule_never_chooses_a_rejected_build(shop: Shop) -> None:
    await shop.release("v1", "v2", abortScaleDownDelaySeconds=600, **WARM)
    assert await shop.undo() == Exit.OK
    await shop.world.make(Health.CRASHING, "v1")
    await asyncio.sleep(80)
    assert (shop.served, shop.world.ready("v2")) == (ROLLED_BACK, 2)


@pytest.mark.parametrize("replicas", [1, 2])
@scenario()
async def test_one_crash_of_a_single_replica_causes_no_rollback(shop: Shop, replicas: int) -> None:
    await shop.release("v1", "v2", replicas=replicas, **WARM)
    await shop.world.make(Health.SLOW, "v2")
    await shop.world.crash_once("v2")
    await assert_v2_stays(shop)


@scenario(needs="eviction")
async def test_the_eviction_of_all_pods_causes_no_rollback(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.SLOW, "v2")
    await shop.world.evict("v2")
    await shop.until(lambda: shop.world.answering is None, "the outage")
    await assert_v2_stays(shop)


@scenario()
async def test_doubling_the_replicas_causes_no_rollback(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.world.make(Health.SLOW, "v2")
    await shop.sync("v2", replicas=4)
    await shop.until(lambda: shop.world.ready("v2") == 4, "v2 has grown")
    await assert_v2_stays(shop)


@pytest.mark.parametrize("outage_s", [15, 50])
@pytest.mark.parametrize("fields", [WARM, COLD], ids=["warm", "cold"])
@scenario()
async def test_a_database_outage_that_ends_causes_no_rollback(shop: Shop, fields: dict, outage_s: float) -> None:
    await shop.release("v1", "v2", **fields)
    await shop.has(2 if fields is WARM else 0, "v1")
    await shop.world.make(Health.CRASHING, "v1", "v2")
    await asyncio.sleep(outage_s)
    assert shop.world.answering is None
    await shop.world.make(Health.WELL, "v1", "v2")
    await assert_v2_stays(shop)
    await shop.has(2 if fields is WARM else 0, "v1", within_s=90)
