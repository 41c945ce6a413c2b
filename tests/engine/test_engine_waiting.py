"""Waiting for a phase: what ends it, and with which words."""

import asyncio

import pytest

from bluegreen import Degraded, Healthy, Paused
from bluegreen.backends.memory import NEVER, World
from bluegreen.core.record import Progressing, Reason
from bluegreen.errors import RolloutDegraded, WaitTimedOut
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import V2, V3, rollout

WAITING = rollout(auto_promotion_enabled=False)


def seconds() -> float:
    """Virtual seconds so far."""
    return asyncio.get_running_loop().time()


@virtual
async def test_waiting_ends_with_an_error_when_it_becomes_degraded_instead() -> None:
    async with driving() as (engine, world):
        world.set_ready_after("v2", NEVER)
        await engine.apply(rollout("v2"))
        with pytest.raises(RolloutDegraded, match="no progress for 600 s") as caught:
            await engine.wait_for(Healthy)
        assert isinstance(caught.value.phase, Degraded)
        assert 600 <= seconds() < 602


@virtual
async def test_waiting_for_degraded_is_no_error() -> None:
    async with driving() as (engine, _):
        revision = await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        await engine.abort(revision, by="ann")
        assert (await engine.wait_for(Degraded)).reason is Reason.ABORTED


@virtual
async def test_a_degraded_revision_that_is_no_longer_declared_does_not_end_the_wait_for_the_next() -> None:
    async with driving(progressing := rollout(progress_deadline_seconds=50)) as (engine, world):
        world.set_ready_after("v2", NEVER)
        await engine.apply(progressing.with_image("v2"))
        await asyncio.sleep(60)
        await engine.apply(progressing.with_image("v3"))
        assert (await engine.wait_for(Healthy)).revision == V3


@virtual
async def test_who_does_not_drive_is_not_told_of_the_failure_before_the_new_revision() -> None:
    async with driving(progressing := rollout(progress_deadline_seconds=50)) as (engine, world):
        world.set_ready_after("v2", NEVER)
        await engine.apply(progressing.with_image("v2"))
        await asyncio.sleep(60)
        bystander = engine_on(world, progressing)
        await bystander.apply(progressing.with_image("v3"))
        assert (await bystander.wait_for(Healthy)).revision == V3


@virtual
async def test_a_retry_that_has_not_begun_is_not_told_of_the_failure_before_it() -> None:
    async with driving() as (engine, world):
        revision = await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        await engine.abort(revision, by="ann")
        bystander = engine_on(world, rollout("v2"))
        await bystander.retry(revision, by="ann")
        assert (await bystander.wait_for(Healthy)).revision == revision


@virtual
async def test_who_drives_is_not_told_of_a_failure_that_somebody_else_has_just_put_behind() -> None:
    async with driving() as (engine, world):
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        await engine.abort(V2, by="ann")
        await engine.wait_for(Degraded)
        await asyncio.sleep(100)
        await engine_on(world, rollout()).apply(rollout("v3"))
        assert (await engine.wait_for(Healthy)).revision == V3


@virtual
async def test_who_drives_is_not_told_of_the_release_before_the_one_that_somebody_else_has_just_declared() -> None:
    async with driving() as (engine, world):
        await asyncio.sleep(100)
        await engine_on(world, rollout()).apply(rollout("v3"))
        assert (await engine.wait_for(Healthy)).revision == V3


@virtual
async def test_who_drives_is_not_told_of_a_pause_that_somebody_else_has_just_ended() -> None:
    async with driving(WAITING) as (engine, world):
        revision = await engine.apply(WAITING.with_image("v2"))
        await engine.wait_for(Paused)
        await asyncio.sleep(100)
        await engine_on(world, WAITING).promote(revision, by="ann")
        assert isinstance(await engine.wait_for(Paused, Healthy), Healthy)


@virtual
async def test_a_phase_that_passes_at_once_is_not_missed_by_who_waits_for_it_right_after_apply() -> None:
    async with driving() as (engine, world):
        world.set_ready_after("v2", 0)
        await engine.apply(rollout("v2"))
        assert (await engine.wait_for(Progressing, timeout_s=60)).revision == V2


@virtual
async def test_waiting_too_long_says_what_phase_it_is_in() -> None:
    async with driving(WAITING) as (engine, _):
        await engine.apply(WAITING.with_image("v2"))
        with pytest.raises(
            WaitTimedOut, match="not Healthy within 60 s; the rollout is Paused: waiting for an operator"
        ) as caught:
            await engine.wait_for(Healthy, timeout_s=60)
        assert isinstance(caught.value, TimeoutError)


@virtual
async def test_waiting_for_what_was_never_recorded_says_so() -> None:
    with pytest.raises(WaitTimedOut, match="has no record yet"):
        await engine_on(World(rollout()), rollout()).wait_for(Healthy, timeout_s=5)


@virtual
async def test_a_time_out_of_an_adapter_is_not_taken_for_the_end_of_the_wait() -> None:
    world = World(rollout())

    async def before(call: str) -> None:
        raise TimeoutError("the database did not answer")

    world.before = before
    with pytest.raises(TimeoutError, match="the database did not answer"):
        await engine_on(world, rollout()).wait_for(Healthy)


@virtual
async def test_a_release_takes_no_longer_because_others_were_declared_just_before() -> None:
    async with driving() as (engine, world):
        bystander = engine_on(world, rollout())
        for who in (engine, bystander):
            for image in ("v2", "v3", "v4", "v5"):
                await who.apply(rollout(image))
                await asyncio.sleep(0.3)
            began = seconds()
            await bystander.wait_for(Healthy)
            assert seconds() - began < 5
