"""`Engine.undo`."""

import pytest

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.errors import IllegalCommand, StaleCommand
from tests.support.engines import virtual
from tests.support.jobs import PREVIEWED
from tests.support.worlds import V1, V2


async def released_twice(engine):
    await engine.wait_for(Healthy)
    await engine.apply(PREVIEWED.with_image("v2"))
    await engine.wait_for(Healthy)


@virtual
async def test_a_second_undo_does_not_reverse_the_first():
    world = memory.World(PREVIEWED)
    engine = Engine(PREVIEWED, memory.backend_for(world))
    with pytest.raises(IllegalCommand):
        await engine.undo(by="ci")
    async with engine:
        await released_twice(engine)
        assert await engine.undo(by="ci") == (await engine.wait_for(Healthy)).revision == V1
        with pytest.raises(IllegalCommand):
            await engine.undo(by="ci")
        assert world.live() == {"edge": V1}


@virtual
async def test_a_failed_revision_that_is_named_is_retried():
    async with memory.connect(PREVIEWED) as backend, Engine(PREVIEWED, backend) as engine:
        await released_twice(engine)
        await engine.abort(V2, by="ci")
        assert await engine.undo(to_revision=2, by="ci") == (await engine.wait_for(Healthy)).revision == V2


@virtual
async def test_an_undo_does_not_overwrite_a_revision_that_it_has_not_seen():
    world = memory.World(PREVIEWED)
    async with Engine(PREVIEWED, memory.backend_for(world)) as engine:
        await released_twice(engine)
    fixes = [fix := PREVIEWED.with_image("v3")]

    async def overtake(call):
        if call == "records save" and fixes:
            await Engine(PREVIEWED, memory.backend_for(world)).apply(fixes.pop())

    world.before = overtake
    with pytest.raises(StaleCommand):
        await engine.undo(by="ci")
    assert world.stored.rollout.template == fix.template
