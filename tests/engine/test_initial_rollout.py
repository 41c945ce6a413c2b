"""An engine that has stored nothing yet."""

import asyncio

import pytest

from bluegreen import Healthy
from bluegreen.backends.memory import World
from bluegreen.core.spec import Analysis, Metric
from bluegreen.errors import SpecError, StaleCommand
from tests.support.engines import driving, engine_on, virtual
from tests.support.worlds import V1, rollout

INVALID = rollout("v2", pre_promotion_analysis=Analysis((Metric("errors", "web", {}, "result =="),)))


@virtual
async def test_an_invalid_rollout_is_not_started_and_a_later_apply_works():
    world = World(INVALID)
    with pytest.raises(SpecError):
        await engine_on(world, INVALID).step()
    async with engine_on(world, INVALID) as engine:
        status = await engine.status()
        assert (status.phase, status.reason) == ("Degraded", "InvalidSpec")
        assert "successCondition" in status.message
        await asyncio.sleep(60)
        assert not world.revisions
        with pytest.raises(SpecError):
            await engine.wait_for(Healthy)
        with pytest.raises(SpecError):
            await engine.change(lambda spec: spec.with_image("v3"))
        await engine.apply(rollout())
        await engine.wait_for(Healthy, timeout_s=10)


@virtual
async def test_an_invalid_argument_does_not_stop_the_stored_rollout():
    async with driving() as (_, world):
        pass
    async with driving(INVALID, world=world) as (engine, _):
        assert (await engine.status()).stable == V1


@virtual
async def test_a_command_for_the_revision_of_a_status_without_one_is_refused():
    engine = engine_on(World(rollout()), rollout())
    for command in (engine.promote, engine.promote_full, engine.abort, engine.retry):
        with pytest.raises(StaleCommand):
            await command((await engine.status()).current, by="ci")
