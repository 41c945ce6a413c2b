"""`status`, `watch`, `stands`, `repr` and the lease."""

import asyncio
import json
import os
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import pytest
from attrs import evolve

from bluegreen import Degraded, Engine, Healthy, Paused
from bluegreen.backends.memory import World, backend_for
from bluegreen.errors import PermanentBackendError, RecordDamaged
from bluegreen.views.rollout import RolloutView
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import V1, V2, rollout

WAITING = rollout(auto_promotion_enabled=False)


@asynccontextmanager
async def watching(engine: Engine) -> AsyncGenerator[list[RolloutView]]:
    """Collect what `engine.watch()` yields during the block."""
    views: list[RolloutView] = []

    async def collect() -> None:
        async for view in engine.watch():
            views.append(view)

    async with asyncio.TaskGroup() as group:
        task = group.create_task(collect())
        await asyncio.sleep(0.01)
        yield views
        task.cancel()


def phases(views: list[RolloutView]) -> list[str]:
    """Return the phases of the views, without repeats."""
    return [view.phase for index, view in enumerate(views) if index == 0 or views[index - 1].phase != view.phase]


@virtual
async def test_status_is_current_on_an_engine_that_runs_and_on_one_that_does_not() -> None:
    async with driving(WAITING) as (running, world):
        idle = engine_on(world, WAITING)
        for engine in (running, idle):
            status = await engine.status()
            assert (status.name, status.phase, status.stable) == ("shop", "Healthy", V1)
        await running.apply(WAITING.with_image("v2"))
        await running.wait_for(Paused)
        await running.abort(V2, by="ann")
        for engine, supervisor in ((running, os.getpid()), (idle, None)):
            data = json.loads(json.dumps((await engine.status()).data()))
            assert (data["phase"], data["reason"], data["declared"]) == ("Degraded", "Aborted", V2)
            assert (data["layers"][0]["active"], data["driver"]) == (V1, supervisor)


@virtual
async def test_status_observes_the_replicas_and_changes_nothing() -> None:
    async with driving() as (_, world):
        pass
    world.fail(V1, 1)
    stored = world.stored
    status = await engine_on(world, rollout()).status()
    assert status.phase == "Progressing"
    assert "only 1 of 2 replicas" in status.message
    assert world.stored is stored


@virtual
async def test_status_is_unknown_before_the_first_save_and_while_a_router_cannot_be_read() -> None:
    world = World(rollout())
    assert (await engine_on(world, rollout()).status()).phase == "Unknown"
    async with driving(world=world) as (engine, _):
        world.blind("layer edge")
        status = await engine.status()
    assert (status.phase, status.layers[0].error) == ("Unknown", "connection refused")


@pytest.mark.parametrize("running", [True, False])
def test_watch_yields_at_once_and_then_only_changes(running: bool) -> None:
    @virtual
    async def scenario() -> None:
        async with driving(WAITING) as (engine, world):
            world.set_ready_after("v2", 5)
            await asyncio.sleep(60)
            async with watching(engine if running else engine_on(world, WAITING)) as views:
                assert [view.phase for view in views] == ["Healthy"]
                await asyncio.sleep(300)
                assert len(views) == 1
                await engine.apply(WAITING.with_image("v2"))
                await engine.wait_for(Paused)
                await asyncio.sleep(0.01 if running else 1.01)
                assert phases(views)[-2:] == ["Progressing", "Paused"]
                await engine.promote(V2, by="ann")
                await engine.wait_until_retired()
                await asyncio.sleep(2)
            assert [(revision.id, revision.replicas) for revision in views[-1].revisions] == [(V2, 2), (V1, 0)]

    scenario()


@virtual
async def test_a_slow_consumer_does_not_delay_the_release_and_gets_the_latest_status() -> None:
    async with driving() as (engine, _):
        watch = engine.watch()
        assert (await anext(watch)).stable == V1
        await engine.apply(rollout("v2"))
        await engine.wait_until_retired(timeout_s=60)
        async with asyncio.timeout(0.01):
            assert (await anext(watch)).stable == V2
        await watch.aclose()


@virtual
async def test_watch_continues_after_its_engine_has_stopped() -> None:
    async with driving() as (engine, world), watching(engine) as views:
        engine.stop()
        await asyncio.sleep(1)
        world.fail(V1, 1)
        await asyncio.sleep(2)
    assert (views[-1].phase, views[-1].driver) == ("Progressing", None)


@virtual
async def test_watch_reports_an_outage_of_the_record_store_once_and_recovers() -> None:
    async with driving() as (engine, world):
        await asyncio.sleep(60)
        async with watching(engine) as views:
            world.blind("records")
            await asyncio.sleep(100)
            world.see("records")
            await asyncio.sleep(2)
    assert [view.phase for view in views] == ["Healthy", "Unknown", "Healthy"]
    assert views[1].message == "cannot load the record: connection refused"


@pytest.mark.parametrize("error", [RecordDamaged("damaged"), PermanentBackendError("forbidden", remedy="allow it")])
async def test_watch_raises_if_an_operator_must_act(error: Exception) -> None:
    async def fail(_call: str) -> None:
        raise error

    world = World(rollout())
    world.before = fail
    with pytest.raises(type(error)):
        await anext(engine_on(world, rollout()).watch())


@virtual
async def test_stands_follows_a_running_engine_without_any_wait() -> None:
    world = World(WAITING)
    async with engine_on(world, WAITING) as engine:
        await asyncio.sleep(60)
        assert engine.stands() == "the rollout is Healthy"
        await engine.wait_for(Healthy)
        await engine.apply(WAITING.with_image("v2"))
        await asyncio.sleep(60)
        await engine_on(world, WAITING).abort(V2, by="ann")
        await asyncio.sleep(60)
        assert isinstance(world.record.phase, Degraded)
        assert engine.stands().startswith("the rollout is Degraded: ")


@virtual
async def test_stands_does_not_pass_off_an_old_read_as_current() -> None:
    async with driving() as (_, world):
        engine = engine_on(world, rollout())
        assert engine.stands() == "this engine has not read the rollout's status yet: call `await engine.status()`"
        await engine.status()
        assert engine.stands() == "the rollout is Healthy"
        await asyncio.sleep(90.5)
        assert engine.stands() == "the rollout was Healthy when this engine last read it, 1m 30s ago"


@virtual
async def test_repr_names_the_rollout_and_the_state() -> None:
    engine = engine_on(World(rollout()), rollout(namespace="prod"))
    assert repr(engine) == "<Engine prod/shop: not running>"
    async with engine:
        await engine.wait_for(Healthy)
        assert repr(engine) == "<Engine prod/shop: running, last seen Healthy>"


class CountedLease:
    """A lease that counts its holders, and takes `delay_s` seconds to acquire."""

    def __init__(self, delay_s: float = 1.0) -> None:
        self.holders = 0
        self.delay_s = delay_s

    @asynccontextmanager
    async def __call__(self) -> AsyncGenerator[None]:
        await asyncio.sleep(self.delay_s)
        self.holders += 1
        try:
            yield
        finally:
            await asyncio.sleep(0.1)
            self.holders -= 1


@virtual
async def test_the_lease_is_held_exactly_while_the_loop_runs() -> None:
    lease = CountedLease()
    holders_at_events = set[int]()
    backend = evolve(backend_for(World(rollout())), lease=lease)
    engine = Engine(rollout(), backend, observers=[lambda _event: holders_at_events.add(lease.holders)])
    async with engine:
        await engine.wait_for(Healthy)
    assert (holders_at_events, lease.holders) == ({1}, 0)
    async with engine:
        await engine.apply(rollout("v2"))
        engine.stop()
        await asyncio.sleep(1)
        assert lease.holders == 0
    holders_at_events.clear()
    await engine.step()
    assert holders_at_events == {0}


@virtual
async def test_a_cancelled_block_releases_the_lease() -> None:
    lease = CountedLease()
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(60), Engine(rollout(), evolve(backend_for(World(rollout())), lease=lease)):
            await asyncio.Event().wait()
    assert lease.holders == 0


@virtual
async def test_an_engine_exits_although_its_lease_hangs() -> None:
    backend = evolve(backend_for(World(rollout())), lease=CountedLease(delay_s=3600))
    async with asyncio.timeout(10), Engine(rollout(), backend):
        await asyncio.sleep(1)
