"""A rollback runs no check, no pause holds it, and no failed gate reverses it."""

import pytest

from bluegreen.core.exit_code import Exit
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import COLD, Shop
from tests.contract.world import Health


@scenario(ci=["machine", "real-controller"])
async def test_a_cold_undo_is_not_reversed_by_an_error_rate_that_is_still_high(shop: Shop) -> None:
    await shop.release("v1", "v2", postPromotionAnalysis=ERROR_RATE, **COLD)
    await shop.has(0, "v1")
    shop.error_rate = 1
    measured = shop.measurements
    assert await shop.undo() == Exit.OK
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1", "v2", "v1"], "Healthy")
    assert shop.measurements == measured


@scenario()
async def test_a_cold_revert_is_not_reversed_by_an_error_rate_that_is_still_high(shop: Shop) -> None:
    await shop.release("v1", "v2", postPromotionAnalysis=ERROR_RATE, **COLD)
    await shop.has(0, "v1")
    shop.error_rate = 1
    await shop.sync("v1")
    await shop.serves("v1")
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1", "v2", "v1"], "Healthy")


@pytest.mark.parametrize("obstacle", ["manual promotion", "pause", "analysis", "migration"])
@scenario()
async def test_nothing_holds_a_cold_undo(shop: Shop, obstacle: str) -> None:
    fields = {
        "manual promotion": {"autoPromotionEnabled": False},
        "analysis": {"prePromotionAnalysis": ERROR_RATE},
        "migration": {"migration": True},
    }.get(obstacle, {})
    await shop.release("v1", **fields, **COLD)
    await shop.sync("v2")
    if obstacle == "manual promotion":
        await shop.becomes("Paused")
        assert await shop.promote() == Exit.OK
    await shop.serves("v2")
    await shop.has(0, "v1")
    if obstacle == "pause":
        assert await shop.pause() == Exit.OK
    shop.error_rate = 1
    migrations = shop.world.migrations()
    assert ("v2" in migrations) == (obstacle == "migration")
    assert await shop.undo() == Exit.OK
    await shop.serves("v1", within_s=1)
    assert shop.world.migrations() == migrations


@scenario()
async def test_a_failed_gate_of_a_return_never_sends_traffic_back(shop: Shop) -> None:
    await shop.release("v1", "v2", "v3", postPromotionAnalysis=ERROR_RATE, **COLD)
    await shop.has(0, "v2")
    shop.error_rate = 1
    await shop.sync("v1")  # it is not the previous stable revision, so it has gates
    await shop.serves("v1")
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1", "v2", "v3", "v1"], "Degraded")


@scenario(needs="a Rollout object")
async def test_status_abort_does_not_cancel_a_revert(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.SLOW, "v1")
    await shop.sync("v1")
    await shop.has(2, "v1")
    await shop.user.set_abort(True)
    await shop.serves("v1")
    await shop.becomes("Healthy")
    assert not (await shop.user.status()).get("abort")
