"""While the target of an `undo` cannot start, other things happen. Results and reports stay true."""

import asyncio

import pytest

from bluegreen.core.exit_code import Exit
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import COLD, Shop
from tests.contract.world import Health


async def stop_v1_for_good(shop: Shop) -> None:
    await shop.release("v1", "v2", **COLD)
    await shop.has(0, "v1")
    await shop.world.make(Health.UNREADY, "v1")


async def start_undo(shop: Shop) -> None:
    await stop_v1_for_good(shop)
    assert await shop.undo(waits=False) == Exit.OK
    await shop.has(2, "v1")


async def abort_a_live_fix(shop: Shop) -> None:
    shop.error_rate = 0.2  # the analysis is inconclusive, so the release does not complete
    await shop.sync("v3", postPromotionAnalysis=ERROR_RATE)
    await shop.serves("v3")
    assert await shop.user.command("abort", waits=False) == Exit.OK
    await shop.becomes("Degraded")


@scenario()
async def test_the_history_names_the_fix_that_loses_the_traffic_to_the_undo(shop: Shop) -> None:
    await start_undo(shop)
    await abort_a_live_fix(shop)
    await shop.world.make(Health.WELL, "v1")
    await shop.serves("v1")
    switch = next(entry for entry in await shop.user.history() if entry["what"] == "RolledBack")
    assert await shop.revision("v3") in switch["why"]
    assert await shop.revision("v1") in switch["why"]


@pytest.mark.parametrize("rollback", ["undo", "revert"])
@scenario(needs="a CI job")
async def test_the_report_counts_until_the_undone_build_last_had_traffic(shop: Shop, rollback: str) -> None:
    clock = asyncio.get_running_loop().time
    await stop_v1_for_good(shop)
    start_s = clock()
    await (shop.undo(waits=False) if rollback == "undo" else shop.sync("v1"))
    await shop.has(2, "v1")
    await abort_a_live_fix(shop)
    lost_s = clock()
    await asyncio.sleep(40)
    assert shop.world.answering == ("v3" if rollback == "undo" else "v2")
    await shop.sync("v2")
    await shop.settle()
    assert await shop.undo(to_revision=1, waits=False) == Exit.OK
    await shop.settle()
    await shop.world.make(Health.WELL, "v1")
    await shop.serves("v1")
    lost_s = lost_s if rollback == "undo" else clock()
    await shop.becomes("Healthy")
    assert (await shop.user.report())["live_seconds"] == pytest.approx(lost_s - start_s, abs=20)


@pytest.mark.parametrize("rollback", ["undo", "revert"])
@scenario()
async def test_a_rollback_that_was_called_off_can_be_started_again(shop: Shop, rollback: str) -> None:
    await stop_v1_for_good(shop)
    await (shop.undo(waits=False) if rollback == "undo" else shop.sync("v1"))
    await shop.has(2, "v1")
    if rollback == "undo":
        assert await shop.user.command("abort", revision=await shop.revision("v1")) == Exit.OK
    await shop.release("v2", progressDeadlineSeconds=601)  # `Engines` ignores a manifest that it has just applied
    await shop.world.make(Health.WELL, "v1")
    assert await shop.undo() == Exit.OK
    await shop.serves("v1", within_s=1)
    assert await shop.undo() != Exit.OK
    assert shop.served == ["v1", "v2", "v1"]


@pytest.mark.parametrize("is_aborted", [False, True], ids=["starting", "aborted"])
@scenario()
async def test_the_status_of_a_fix_that_cannot_start_names_the_target_of_the_undo(shop: Shop, is_aborted: bool) -> None:
    await start_undo(shop)
    await shop.world.make(Health.UNREADY, "v3")
    await shop.sync("v3")
    await shop.has(2, "v3")
    if is_aborted:
        assert await shop.user.command("abort", waits=False) == Exit.OK
    await shop.settle()
    assert await shop.revision("v1") in (await shop.user.view())["message"]


@scenario(needs="no supervisor")
async def test_a_run_of_the_bad_build_that_times_out_has_failed(shop: Shop) -> None:
    await start_undo(shop)
    assert await shop.run("v2", "--timeout", "3") == Exit.DEGRADED
    await shop.user.stop()
    assert await shop.run("v2", "--timeout", "3") == Exit.DEGRADED
    assert await shop.job("v2", timeout_s=3) == Exit.DEGRADED
