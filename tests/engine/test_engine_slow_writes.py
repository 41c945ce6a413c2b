"""Releases, rollbacks and commands while writes are slow."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from bluegreen import Degraded, Engine, Healthy, Paused, Promoting
from bluegreen.backends.memory import World, backend_for
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import Analysis, Metric
from bluegreen.engine.events import Dropped, Failed, Saved
from tests.support.engines import Told, driving, engine_on, virtual
from tests.support.waiting import until
from tests.support.worlds import V1, V2, rollout

WRITES = ("save", "ensure", "retire", "forget", "point", "prepare")
LONG_ANALYSIS = Analysis((Metric("errors", "fake", {}, "result == 0", interval_seconds=1, count=1000),))


async def no_errors(query: object) -> int:
    return 0


def delaying(seconds: float, *calls: str) -> Callable[[str], Awaitable[None]]:
    """Return a `World.before` function that delays the calls whose names end with one of `calls`."""

    async def before(call: str) -> None:
        if call.endswith(calls):
            await asyncio.sleep(seconds)

    return before


async def seconds_until(condition: Callable[[], bool], limit_s: float = 1000) -> float:
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    await until(condition, within_s=limit_s, every_s=0.5)
    return loop.time() - began_s


@pytest.mark.parametrize("write_s", [10, 30])
def test_a_release_and_its_rollback_succeed_when_every_write_is_slow(write_s: float) -> None:
    layers = ("outer", "inner")
    told = Told()

    @virtual
    async def main() -> None:
        async with driving(rollout(layers=layers, scale_down_delay_seconds=600), told) as (engine, world):
            world.before = delaying(write_s, *WRITES)
            await engine.apply(rollout("v2", layers=layers, scale_down_delay_seconds=600))
            await engine.wait_for(Healthy, timeout_s=600)
            assert world.live() == {"outer": V2, "inner": V2}
            await engine.abort(V2, by="ann")
            await seconds_until(lambda: world.live() == {"outer": V1, "inner": V1}, 2 * write_s)

    main()
    assert not [failed for failed in told.of(Failed) if isinstance(failed.error, TimeoutError)]


@virtual
async def test_a_slow_scale_up_does_not_delay_a_rollback() -> None:
    async with driving() as (engine, world):
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        world.before = delaying(30, "ensure")
        await engine.apply(rollout("v2", replicas=3))
        await engine.apply(rollout("v2"))
        await engine.abort(V2, by="ann")
        assert world.live() == {"edge": V1}
        assert world.revisions[V2].wanted == 2, "the scale-up is still in flight"


@virtual
async def test_a_rollback_cancels_a_slow_scale_down_of_its_target() -> None:
    async with driving() as (engine, world):
        world.before = delaying(40, "retire")
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        await asyncio.sleep(35)
        await engine.apply(rollout("v1"))
        assert await seconds_until(lambda: world.live() == {"edge": V1}) < 5


@virtual
async def test_a_slow_action_is_not_started_twice_and_ends_with_the_engine() -> None:
    started = list[str]()

    async def before(call: str) -> None:
        if call.endswith("ensure"):
            started.append(call)
            await asyncio.sleep(40)

    async with driving() as (engine, world):
        world.before = before
        await engine.apply(rollout("v2"))
        await asyncio.sleep(20)
    await asyncio.sleep(60)
    assert len(started) == 1
    assert V2 not in world.revisions


@virtual
async def test_a_traffic_switch_does_not_wait_for_a_slow_switch_of_the_preview() -> None:
    declared = rollout(preview_service="preview", auto_promotion_enabled=False)
    async with driving(declared) as (engine, world):
        await engine.apply(rollout("v2", preview_service="preview", auto_promotion_enabled=False))
        await engine.wait_for(Paused)
        world.before = delaying(40, "point")
        await engine.abort(V2, by="ann")
        world.before = None
        world.point_elsewhere("edge", V2)
        assert await seconds_until(lambda: world.live() == {"edge": V1}) < 5


@virtual
async def test_a_traffic_switch_that_failed_once_does_not_wait_for_a_slow_prepare() -> None:
    async with driving(rollout()) as (engine, world):
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        world.before = delaying(55, "prepare")
        world.fail(V1, 1)
        world.refuse("layer edge point")
        await engine.abort(V2, by="ann")
        world.recover(V1)
        world.scale_elsewhere(V2, 9)
        assert await seconds_until(lambda: world.live() == {"edge": V1}) < 10


@virtual
async def test_an_action_that_cannot_start_within_five_seconds_of_the_saves_reply_is_dropped() -> None:
    told = Told()
    world = World(rollout())
    engine = engine_on(world, rollout(), told, lambda event: stall() if isinstance(event, Saved) else None)
    uptime_s = engine.clock.uptime_s
    readings = list[float]()

    def stall() -> None:
        """Freeze the process for 6 s, just after it has noted the time of the reply."""
        readings.append(uptime_s())
        engine.clock.uptime_s = lambda: readings.pop() if readings else uptime_s() + 6

    await engine.step()
    assert [dropped.age_s for dropped in told.of(Dropped)] == [6]
    assert not world.revisions


@virtual
async def test_an_abort_from_another_process_is_saved_between_the_slow_saves_of_an_analysis() -> None:
    world = World(rollout())
    async with Engine(rollout(), backend_for(world, metrics={"fake": no_errors})) as engine:
        await engine.wait_for(Healthy)
        await engine.apply(rollout("v2", post_promotion_analysis=LONG_ANALYSIS))
        await engine.wait_for(Promoting)
        await seconds_until(lambda: world.live() == {"edge": V2})
        world.before = delaying(10, *WRITES)
        await asyncio.sleep(55)
        async with asyncio.timeout(60):
            await Engine(rollout(), backend_for(world)).abort(V2, by="ann")
        await seconds_until(lambda: world.live() == {"edge": V1}, 40)
        assert "ann" in (await engine.wait_for(Degraded)).why


@virtual
async def test_an_adapter_with_its_own_timeouts_may_take_longer_to_be_read() -> None:
    world = World(rollout())
    engine = engine_on(world, rollout())
    engine.backend.workloads.call_timeout_s = 100
    world.before = delaying(60, "observe")
    snapshot = (await engine.step()).look.snapshot
    assert isinstance(snapshot.workloads, Observed)
    assert snapshot.layers[0].seen.error == "no answer within 5 s"
