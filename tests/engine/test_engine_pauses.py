"""A pause by hand lasts until somebody resumes it, whatever is applied meanwhile."""

import asyncio

import pytest
from attrs import evolve

from bluegreen import Healthy
from bluegreen.backends.memory import World
from bluegreen.core import commands
from bluegreen.engine import Engine
from bluegreen.testing.virtual_time import run
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import V1, V2, V3, rollout


@pytest.mark.parametrize("with_driver", [True, False])
def test_a_manifest_applied_later_lifts_no_pause_by_hand(with_driver: bool) -> None:
    run(_pause_and_apply(with_driver))


async def _pause_and_apply(with_driver: bool) -> None:
    async with driving() as (driver, world):
        person = driver if with_driver else engine_on(world, rollout())
        await person.change(commands.pause, by="ann")
        for image in ("v1", "v2", "v3"):
            await person.apply(rollout(image), by="bob")
            await asyncio.sleep(30)
        assert world.live() == {"edge": V1}
        await person.change(commands.resume, by="ann")
        await driver.wait_for(Healthy)
        assert world.live() == {"edge": V3}
        assert world.record is not None
        told = [(one.what, one.by) for one in world.record.history if one.what in ("Paused", "Resumed", "Declared")]
        assert told == [("Paused", "ann"), ("Declared", "bob"), ("Declared", "bob"), ("Resumed", "ann")]


@virtual
async def test_a_pause_by_hand_outlives_those_who_drive() -> None:
    async with driving() as (_, world):
        pass
    await engine_on(world, rollout()).change(commands.pause)
    await engine_on(world, rollout()).apply(rollout("v2"))
    async with engine_on(world, rollout("v2")) as driver:
        await driver.apply(rollout("v2"))
        await asyncio.sleep(60)
        assert world.live() == {"edge": V1}


async def resumed(engine: Engine, world: World, how: str) -> None:
    """Somebody ends the pause, in one of the ways there are."""
    assert world.stored.rollout is not None
    now = world.stored.rollout
    match how:
        case "change":
            await engine.change(commands.resume)
        case "apply":
            await engine.apply(commands.resume(now))
        case "the field itself":
            await engine.change(lambda rollout: evolve(rollout, paused=False))
        case "the field, applied":
            await engine.apply(evolve(now, paused=False))


@pytest.mark.parametrize("how", ["change", "apply", "the field itself", "the field, applied"])
def test_each_way_to_resume_counts_and_no_later_manifest_pauses_it_again(how: str) -> None:
    run(_resume_and_apply(how))


async def _resume_and_apply(how: str) -> None:
    async with driving() as (engine, world):
        await engine.apply(commands.pause(rollout()))
        await engine.apply(rollout("v2"))
        await resumed(engine, world, how)
        await engine.wait_for(Healthy)
        assert world.live() == {"edge": V2}
        await engine.apply(rollout("v3"))
        await engine.wait_for(Healthy)
        assert world.live() == {"edge": V3}


@virtual
async def test_a_pause_that_a_manifest_declares_ends_with_the_manifest() -> None:
    async with driving() as (engine, world):
        await engine.apply(rollout("v2", paused=True))
        await asyncio.sleep(60)
        assert world.live() == {"edge": V1}
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        assert world.live() == {"edge": V2}
