"""A job that ends leaves no release to chance."""

import asyncio
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest

from bluegreen import deploy
from bluegreen.backends.kubernetes.client.kinds import ROLLOUT, ROLLOUT_POLICY
from bluegreen.core.exit_code import Exit
from bluegreen.errors import CommandError
from tests.contract.manifest import ERROR_RATE, NAME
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


async def declared_image(shop: Shop) -> str:
    body = await shop.user._api.get(ROLLOUT, shop.namespace, NAME)
    return body["spec"]["template"]["spec"]["containers"][0]["image"]


async def release_with(shop: Shop, command: str, build: str, *words: str) -> int:
    if command == "run":
        return await shop.run(build, *words)
    return await shop.user.set_image((await declared_image(shop)).rpartition(":")[0] + f":{build}", *words)


@pytest.mark.parametrize(("words", "live"), [((), "v1"), (("--no-abort-on-stop",), "v2")], ids=["default", "opted out"])
@pytest.mark.parametrize("command", ["run", "set image"])
@scenario(needs="a controller")
async def test_a_build_that_an_invalid_spec_kept_from_starting_does_not_go_live_later(
    shop: Shop, command: str, words: tuple, live: str
) -> None:
    await shop.release("v1")
    api = shop.user._api
    policy = await api.get(ROLLOUT_POLICY, shop.namespace, NAME)
    second = {**policy, "metadata": {"name": "second"}}
    await api.create(ROLLOUT_POLICY, shop.namespace, second)
    await shop.becomes("Degraded")
    assert await release_with(shop, command, "v2", *words) == Exit.DEGRADED
    await api.delete(ROLLOUT_POLICY, shop.namespace, "second")
    await shop.settle()
    await shop.serves(live)
    await shop.becomes("Healthy")


@pytest.mark.parametrize("command", ["run", "set image"])
@scenario(needs="a controller")
async def test_a_build_that_a_stopped_controller_has_not_started_does_not_go_live_later(
    shop: Shop, command: str
) -> None:
    await shop.release("v1")
    await shop.user.stop()
    assert await release_with(shop, command, "v2", "--timeout", "2") == Exit.TIMED_OUT
    await shop.user.start()
    await shop.settle()
    assert (shop.served, shop.world.replicas("v2"), await shop.phase()) == (["v1"], 0, "Healthy")
    assert await release_with(shop, command, "v2", "--until", "healthy") == Exit.OK


@scenario(needs="a controller")
async def test_a_withdrawal_does_not_declare_the_build_of_a_superseded_job_again(shop: Shop) -> None:
    await shop.release("v1")
    await shop.user.stop()
    first = asyncio.create_task(shop.run("v2"))

    async def is_applied() -> bool:
        return (await declared_image(shop)).endswith(":v2")

    await shop.until(is_applied, "v2 is declared")
    assert (await shop.run("v3", "--timeout", "2"), await first) == (Exit.TIMED_OUT, Exit.DEGRADED)
    await shop.user.start()
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1"], "Healthy")


@scenario(needs="a controller")
async def test_the_json_of_a_job_that_no_controller_has_answered_says_so(shop: Shop) -> None:
    await shop.release("v1")
    await shop.user.stop()
    printed = await shop.user._printed("run", "-f", str(shop.manifest("v2")), "--timeout", "2", code=Exit.TIMED_OUT)
    assert printed.data()["not_responding"]


@scenario(needs="a controller")
async def test_a_revert_waits_for_a_stopped_controller(shop: Shop) -> None:
    await shop.release("v1", "v2", **WARM)
    await shop.user.stop()
    assert await shop.run("v1", "--timeout", "2", "--rollback-timeout", "2") == Exit.TIMED_OUT
    await shop.user.start()
    await shop.serves("v1")


@scenario(needs="a controller")
async def test_a_promotion_that_no_controller_answers_does_not_happen_later(shop: Shop) -> None:
    await shop.release("v1", autoPromotionEnabled=False)
    assert await shop.run("v2") == Exit.PAUSED
    await shop.user.stop()
    assert await shop.promote() == Exit.TIMED_OUT
    await shop.user.start()
    await shop.settle()
    assert (shop.served, await shop.phase()) == (["v1"], "Degraded")


@pytest.mark.parametrize("cause", ["invalid spec", "stopped controller"])
@scenario(needs="a controller")
async def test_a_retry_that_could_not_start_does_not_start_later(shop: Shop, cause: str) -> None:
    await shop.release("v1", autoPromotionEnabled=False)
    assert (await shop.run("v2"), await shop.abort()) == (Exit.PAUSED, Exit.OK)
    api = shop.user._api
    policy = await api.get(ROLLOUT_POLICY, shop.namespace, NAME)
    if cause == "invalid spec":
        await api.create(ROLLOUT_POLICY, shop.namespace, {**policy, "metadata": {"name": "second"}})
        await shop.settle()
        async with asyncio.timeout(60):
            assert await shop.retry() == Exit.DEGRADED
        await api.delete(ROLLOUT_POLICY, shop.namespace, "second")
    else:
        await shop.user.stop()
        assert await shop.retry() == Exit.TIMED_OUT
        await shop.user.start()
    await shop.settle()
    assert await shop.phase() == "Degraded"
