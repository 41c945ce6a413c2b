"""A job that ends leaves no release to chance."""

import asyncio
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from bluegreen import deploy
from bluegreen.core.exit_code import Exit
from bluegreen.errors import CommandError
from tests.contract.manifest import ERROR_RATE
from tests.contract.modes import scenario
from tests.contract.shop import WARM, Shop
from tests.contract.users import ControllerUser
from tests.contract.world import Health

DEADLINE = {"progressDeadlineSeconds": 8}


@pytest.mark.parametrize(("words", "live"), [((), "v1"), (("--no-abort-on-stop",), "v2")], ids=["default", "opted out"])
@scenario(needs="a CI job")
async def test_a_run_that_gets_sigterm_during_its_analysis_rolls_back(shop: Shop, words: tuple, live: str) -> None:
    await shop.release("v1", postPromotionAnalysis=ERROR_RATE, **WARM)
    if not isinstance(shop.user, ControllerUser):  # `serve` would get the signal too
        await shop.user.stop()
    run = asyncio.create_task(shop.run("v2", *words))
    await shop.until(lambda: shop.measurements, "the analysis")
    signal.raise_signal(signal.SIGTERM)
    assert await run == Exit.TERMINATED
    await shop.serves(live, within_s=1)
    assert shop.served[:2] == ["v1", "v2"]


@scenario(needs="a CI job")
async def test_a_promotion_that_times_out_during_its_analysis_rolls_back(shop: Shop) -> None:
    await shop.release("v1", autoPromotionEnabled=False, postPromotionAnalysis=ERROR_RATE, **WARM)
    assert await shop.run("v2") == Exit.PAUSED
    assert await shop.user.cli("promote", "--timeout", "1.5") == Exit.TIMED_OUT
    await shop.settle()
    assert (shop.world.answering, await shop.phase()) == ("v1", "Degraded")


@scenario(needs="a CI job")
async def test_a_release_in_a_thread_is_refused_before_it_starts(shop: Shop) -> None:
    await shop.release("v1")
    with ThreadPoolExecutor() as pool, pytest.raises(CommandError, match="abort_on_stop=False"):
        pool.submit(deploy, shop.manifest("v2"), **shop.user.place).result()
    await shop.settle()
    assert shop.world.replicas("v2") == 0


@pytest.mark.parametrize(("words", "live"), [((), "v1"), (("--no-abort-on-stop",), "v2")], ids=["default", "opted out"])
@scenario(needs="a CI job")
async def test_a_build_whose_run_has_failed_does_not_go_live_later(shop: Shop, words: tuple, live: str) -> None:
    await shop.release("v1", **DEADLINE)
    await shop.world.make(Health.UNREADY, "v2")
    assert await shop.run("v2", *words) == Exit.DEGRADED
    await shop.world.make(Health.WELL, "v2")
    await shop.settle()
    await shop.serves(live)


@scenario(needs="a CI job")
async def test_a_build_whose_full_promotion_has_failed_does_not_go_live_later(shop: Shop) -> None:
    await shop.release("v1", prePromotionAnalysis=ERROR_RATE, **DEADLINE)
    await shop.world.make(Health.UNREADY, "v2")
    await shop.sync("v2")
    await shop.has(2, "v2")
    assert await shop.promote(full=True) == Exit.DEGRADED
    await shop.world.make(Health.WELL, "v2")
    await shop.settle()
    assert shop.served == ["v1"]


@scenario()
async def test_status_changes_nothing(shop: Shop) -> None:
    await shop.release("v1", **DEADLINE)
    await shop.world.make(Health.UNREADY, "v2")
    await shop.sync("v2")
    assert await shop.user.cli("status") == Exit.DEGRADED
    await shop.world.make(Health.WELL, "v2")
    await shop.serves("v2")


@scenario(needs="a Service object")
async def test_whatever_waits_or_supervises_outlasts_an_unreachable_api_server(shop: Shop) -> None:
    await shop.release("v1")
    await shop.world.make(Health.SLOW, "v2")
    await shop.sync("v2")
    status = asyncio.create_task(shop.user.cli("status"))
    await asyncio.sleep(2)
    with shop.world.unreachable():
        await asyncio.sleep(45)
    await shop.serves("v2", within_s=90)
    assert await status in (Exit.OK, Exit.TIMED_OUT)  # the supervisor's Lease may have expired meanwhile
    await shop.release("v3")
