"""`release`: what a CI job is told, and what it can get wrong."""

import asyncio
from datetime import timedelta

import pytest

from bluegreen import Engine, Healthy, Paused, RevisionId, release
from bluegreen.backends.memory import NEVER, World, backend_for
from bluegreen.engine import ReleaseResult
from bluegreen.engine.clock import Clock
from bluegreen.errors import RolloutDegraded
from bluegreen.ports.metrics import NoData
from tests.support.analyses import analysis
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import START, V1, V2, rollout

WAITING = rollout(auto_promotion_enabled=False, preview_service="shop-preview")


@virtual
async def test_a_check_that_says_yes_promotes_what_the_preview_shows():
    async with driving(WAITING) as (engine, world):
        asked = []

        async def check(revision: RevisionId) -> bool:
            asked.append((revision, world.live(), world.layers["edge"].preview))
            return True

        report = await release(engine, WAITING.with_image("v2"), check=check, timeout_s=100, by="ci")
        assert (report.result, report.revision) == (ReleaseResult.RELEASED, V2)
        assert asked == [(V2, {"edge": V1}, V2)]
        assert world.live() == {"edge": V2}


@virtual
async def test_a_check_that_says_no_ends_the_release_with_live_traffic_where_it_was():
    async with driving(WAITING) as (engine, world):

        async def check(_revision: RevisionId) -> bool:
            return False

        report = await release(engine, WAITING.with_image("v2"), check=check)
        assert (report.result, world.live()) == (ReleaseResult.REFUSED, {"edge": V1})
        assert "the preview check failed" in report.why


@virtual
async def test_a_check_that_raises_aborts_and_is_seen():
    async with driving(WAITING) as (engine, world):

        async def check(_revision: RevisionId) -> bool:
            raise KeyError("a typing error")

        with pytest.raises(KeyError, match="a typing error"):
            await release(engine, WAITING.with_image("v2"), check=check)
        with pytest.raises(RolloutDegraded, match="the preview check raised KeyError"):
            await engine.wait_for(Healthy)
        assert world.live() == {"edge": V1}


@virtual
async def test_without_a_check_it_ends_where_a_person_has_to_promote():
    async with driving(WAITING) as (engine, world):
        report = await release(engine, WAITING.with_image("v2"))
        assert (report.result, report.why) == (ReleaseResult.WAITING, "waiting for an operator to promote")
        assert world.live() == {"edge": V1}
        again = await release(engine, WAITING.with_image("v2"))
        assert again.result is ReleaseResult.WAITING


@virtual
async def test_a_clock_is_waited_for_and_a_deadline_is_kept():
    async with driving(timed := rollout(auto_promotion_seconds=60)) as (engine, world):
        late = await release(engine, timed.with_image("v2"), timeout_s=20)
        assert late.result is ReleaseResult.LATE
        assert (await release(engine, timed.with_image("v2"))).result is ReleaseResult.RELEASED
        assert world.live() == {"edge": V2}


@virtual
async def test_a_deadline_before_the_first_look_does_not_tell_the_phase_of_the_release_before():
    async with driving() as (engine, world):
        world.blind("workloads")
        late = await release(engine, rollout("v2"), timeout_s=5)
        assert (late.result, late.revision) == (ReleaseResult.LATE, None)
        assert late.why == "not released within 5 s; nothing was applied"


@virtual
async def test_it_follows_a_release_that_somebody_else_drives():
    async with driving(WAITING) as (_, world):

        async def check(_revision: RevisionId) -> bool:
            return True

        bystander = engine_on(world, WAITING)
        report = await release(bystander, WAITING.with_image("v2"), check=check, timeout_s=100)
        assert (report.result, world.live()) == (ReleaseResult.RELEASED, {"edge": V2})


@virtual
async def test_a_job_that_is_run_again_is_done_at_once_and_a_failure_says_when_it_was():
    async with driving() as (engine, world):
        assert (await release(engine, rollout("v2"))).result is ReleaseResult.RELEASED
        began = asyncio.get_running_loop().time()
        assert (await release(engine, rollout("v2"))).result is ReleaseResult.RELEASED
        assert asyncio.get_running_loop().time() - began < 1
        world.set_ready_after("v3", NEVER)
        await engine.apply(rollout("v3"))
        with pytest.raises(RolloutDegraded) as now:
            await engine.wait_for(Healthy)
        await engine.apply(rollout("v3"))
        with pytest.raises(RolloutDegraded) as before:
            await engine.wait_for(Healthy)
        assert (now.value.earlier, before.value.earlier) == (False, True)


@virtual
async def test_several_phases_can_be_waited_for_and_the_last_old_revision():
    async with driving(WAITING) as (engine, world):
        assert isinstance(await engine.wait_for(Paused, Healthy, timeout_s=5), Healthy)
        revision = await engine.apply(WAITING.with_image("v2"))
        assert isinstance(await engine.wait_for(Paused, Healthy), Paused)
        await engine.promote(revision, by="ann")
        await engine.wait_for(Healthy, 60)
        assert world.revisions[V1].wanted == 2
        await engine.wait_until_retired(timeout_s=100)
        assert world.revisions[V1].wanted == 0


@virtual
async def test_an_engine_drives_each_time_it_is_entered_and_only_once_at_a_time():
    world = World(rollout())
    engine: Engine = engine_on(world, rollout())
    async with engine:
        await engine.wait_for(Healthy)
        with pytest.raises(RuntimeError, match="is already running"):
            async with engine:
                pass
    async with engine:
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy, timeout_s=60)
    assert world.live() == {"edge": V2}


@virtual
async def test_a_job_stays_to_roll_back_a_live_revision_without_data():
    class Silent:
        async def measure(self, _query: object) -> NoData:
            return NoData([])

    shop = rollout(post_promotion_analysis=analysis())
    world = World(shop)
    clock = Clock(wall=lambda: START + timedelta(seconds=world.time()))
    async with Engine(shop, backend_for(world, metrics={"prometheus": Silent()}), clock=clock) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        report = await release(engine, shop.with_image("v2"))
        assert (report.result, world.live()) == (ReleaseResult.REFUSED, {"edge": V1})
        assert world.time() > shop.progress_deadline_seconds
