"""Calendars and approvals that do not respond hold promotions, and never a rollback. In virtual time."""

import asyncio
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen import Degraded, Engine, Healthy, Paused, Promoting, Rollout
from bluegreen.backends.memory import World, backend_for
from bluegreen.core.snapshot import ApprovalDecision
from bluegreen.core.spec import Analysis, ApprovalRule, Metric
from bluegreen.core.spec.windows import Calendar
from bluegreen.engine.clock import Clock
from bluegreen.engine.observation import LOOK_TIMEOUT_S
from tests.support.engines import virtual
from tests.support.worlds import START, V1, V2, rollout


class Calendars:
    """A reader with the long timeout of the Kubernetes adapters. It finds no calendars, after `delay_s`."""

    call_timeout_s = 150.0
    delay_s = 0.0

    async def __call__(self, declared: Rollout) -> tuple[Calendar, ...]:
        await asyncio.sleep(self.delay_s)
        return ()


@asynccontextmanager
async def running(**metrics: Callable[..., object]) -> AsyncGenerator[tuple[Engine, World, Calendars]]:
    world, calendars = World(rollout()), Calendars()
    backend = evolve(backend_for(world, metrics=metrics), _calendars=calendars)
    clock = Clock(wall=lambda: START + timedelta(seconds=world.time()))
    async with Engine(rollout(), backend, clock=clock) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        yield engine, world, calendars


@virtual
async def test_a_failed_analysis_rolls_back_at_once() -> None:
    async def errors(query: object) -> int:
        return int(calendars.delay_s > 0)

    analysis = Analysis((Metric("errors", "fake", {}, "result == 0", interval_seconds=1, count=1000),))
    async with running(fake=errors) as (engine, world, calendars):
        await engine.apply(rollout("v2", post_promotion_analysis=analysis))
        await engine.wait_for(Promoting, timeout_s=100)
        await asyncio.sleep(10)
        assert world.live() == {"edge": V2}
        calendars.delay_s = 1000
        await asyncio.sleep(2)
        assert world.live() == {"edge": V1}
        await engine.wait_for(Degraded, timeout_s=1)


@pytest.mark.parametrize("during_release", [False, True])
def test_an_undo_does_not_wait_for_the_calendars(during_release: bool) -> None:
    @virtual
    async def main() -> None:
        async with running() as (engine, world, calendars):
            await engine.apply(rollout("v2", scale_down_delay_seconds=600))
            await asyncio.sleep(60)
            if during_release:
                await engine.apply(rollout("v3", auto_promotion_enabled=False, scale_down_delay_seconds=600))
                await engine.wait_for(Paused, timeout_s=100)
                await asyncio.sleep(0.5)
            assert world.live() == {"edge": V2}
            calendars.delay_s = 1000
            async with asyncio.timeout(2):
                await engine.apply(rollout("v1", scale_down_delay_seconds=600))
                await asyncio.sleep(1)
            assert world.live() == {"edge": V1}

    main()


@virtual
async def test_a_held_release_still_scales_and_continues_when_the_calendars_respond() -> None:
    async with running() as (engine, world, calendars):
        calendars.delay_s = 1000
        await engine.apply(rollout("v2", progress_deadline_seconds=20))
        await engine.wait_for(Paused, timeout_s=60)
        await asyncio.sleep(30)
        assert "cannot read the release calendars" in (await engine.status()).message
        scaled = rollout("v2", progress_deadline_seconds=20, replicas=3)
        async with asyncio.timeout(3 * LOOK_TIMEOUT_S):
            await engine.apply(scaled)
        workloads = await engine.backend.workloads.observe(scaled)
        assert [state.replicas for state in workloads.revisions] == [3, 3]
        assert world.live() == {"edge": V1}
        calendars.delay_s = LOOK_TIMEOUT_S - 1
        await engine.wait_for(Healthy, timeout_s=100)
        assert world.live() == {"edge": V2}


@virtual
async def test_an_abort_does_not_wait_for_the_approvals() -> None:
    delay_s = 0

    async def approvals(declared: Rollout) -> tuple[ApprovalDecision, ...]:
        await asyncio.sleep(delay_s)
        return (ApprovalDecision("business", V2, 2, "ann", approved=True),)

    world = World(rollout())
    clock = Clock(wall=lambda: START + timedelta(seconds=world.time()))
    async with Engine(rollout(), evolve(backend_for(world), _approvals=approvals), clock=clock) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        await engine.apply(rollout("v2", approvals=(ApprovalRule("business"),)))
        await asyncio.sleep(10)
        assert world.live() == {"edge": V2}
        delay_s = 1000
        async with asyncio.timeout(2):
            await engine.abort(V2, by="ann")
            await asyncio.sleep(1)
        assert world.live() == {"edge": V1}
