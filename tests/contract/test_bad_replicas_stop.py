"""Kept connections stay with a replica until it stops, so the revision that a rollback leaves stops at once."""

import asyncio

import pytest

from bluegreen.core.exit_code import Exit
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import COLD, WARM, Shop
from tests.contract.world import Health

STOP_S = 4
"""The switch needs `settleSeconds`, which is 2, to propagate."""


@scenario(ci=["machine", "real-controller"])
async def test_an_undo_stops_the_bad_build_at_once_with_default_delays(shop: Shop) -> None:
    await shop.release("v1", "v2")
    assert await shop.undo() == Exit.OK
    await shop.serves("v1", within_s=1)
    await shop.has(0, "v2", within_s=STOP_S)


@pytest.mark.parametrize("rollback", ["undo", "abort", "revert"])
@scenario()
async def test_a_long_scale_down_delay_does_not_keep_the_bad_build(shop: Shop, rollback: str) -> None:
    await shop.release("v1", "v2", **WARM)
    if rollback == "revert":
        await shop.sync("v1")
    else:
        assert await shop.user.command(rollback) == Exit.OK
    await shop.serves("v1", within_s=1)
    await shop.has(0, "v2", within_s=STOP_S)


@scenario()
async def test_an_automatic_rollback_stops_the_bad_build_at_once(shop: Shop) -> None:
    await shop.release("v1", postPromotionAnalysis=ERROR_RATE, **WARM)
    shop.error_rate = 1
    await shop.sync("v2")
    await shop.until(lambda: shop.served == ["v1", "v2", "v1"], "the rollback")
    await shop.has(0, "v2", within_s=STOP_S)


@pytest.mark.parametrize("rollback", ["undo", "abort"])
@scenario(needs="no supervisor")
async def test_a_rollback_without_a_supervisor_stops_the_bad_build_at_once(shop: Shop, rollback: str) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.user.stop()
    command = asyncio.create_task(shop.user.command(rollback))
    await shop.serves("v1", within_s=1)
    await shop.has(0, "v2", within_s=STOP_S)
    assert await command == Exit.OK


@pytest.mark.parametrize("rollback", ["undo", "abort"])
@scenario()
async def test_a_written_abort_delay_is_obeyed(shop: Shop, rollback: str) -> None:
    await shop.release("v1", "v2", abortScaleDownDelaySeconds=30, **WARM)  # the value that used to be the default
    assert await shop.user.command(rollback) == Exit.OK
    await shop.serves("v1")
    await asyncio.sleep(25)
    assert shop.world.replicas("v2") == 2
    await shop.has(0, "v2", within_s=15)


@scenario()
async def test_a_build_that_never_had_traffic_keeps_its_thirty_seconds(shop: Shop) -> None:
    await shop.release("v1", autoPromotionEnabled=False)
    await shop.sync("v2")
    await shop.becomes("Paused")
    assert await shop.abort() == Exit.OK
    await asyncio.sleep(25)
    assert shop.world.replicas("v2") == 2
    await shop.has(0, "v2", within_s=15)


@scenario()
async def test_the_undone_build_stops_while_a_fix_that_overtook_the_undo_awaits_its_verdict(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.SLOW, "v1")
    shop.error_rate = 0.2
    assert await shop.undo(waits=False) == Exit.OK
    await shop.has(2, "v1")
    await shop.sync("v3", postPromotionAnalysis=ERROR_RATE)
    await shop.serves("v3")
    await shop.until(lambda: shop.world.ready("v1") == 2, "v1 can replace v3")
    await shop.has(0, "v2", within_s=STOP_S)
    assert await shop.phase() != "Healthy"
    assert await shop.abort() == Exit.OK
    await shop.serves("v1", within_s=1)
