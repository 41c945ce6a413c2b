"""An adapter from before previews could show nothing refuses that, and no release waits for it."""

import pytest
from attrs import evolve

from bluegreen import Backend, Engine, Healthy, Paused, RevisionId, Slot
from bluegreen.backends import memory
from bluegreen.core.snapshot import NOTHING, Nothing
from bluegreen.core.spec import BlueGreen
from bluegreen.errors import PermanentBackendError
from bluegreen.testing import virtual_time
from tests.support.waiting import until
from tests.support.worlds import rollout

STRATEGY = BlueGreen("shop", preview_service="shop-preview", auto_promotion_enabled=False)


@pytest.mark.parametrize(
    "refusal",
    [PermanentBackendError("a slot has to show a revision", remedy="name one"), TypeError("no JSON")],
    ids=repr,
)
def test_no_release_waits_for_a_preview_that_cannot_show_nothing(refusal: Exception) -> None:
    refused: list[Slot] = []

    class Refusing(memory.MemoryRouter):
        async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
            if revision == NOTHING:
                refused.append(slot)
                raise refusal
            await super().point(slot, revision, if_version=if_version)

    async def releases() -> None:
        first = evolve(rollout("v1"), strategy=STRATEGY)
        world = memory.World(first, ready_after_s=0.1)
        routers = tuple(Refusing(world, name) for name in world.layers)
        backend = Backend(memory.MemoryWorkloads(world), routers, memory.MemoryRecords(world))
        async with Engine(first, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=600)
            await engine.apply(evolve(first, replicas=0))
            await until(lambda: refused, within_s=600, every_s=1)
            second = await engine.apply(evolve(rollout("v2"), strategy=STRATEGY))
            await engine.wait_for(Paused, timeout_s=600)
            await engine.promote(second, by="a person")
            await engine.wait_for(Healthy, timeout_s=600)
        assert world.live() == dict.fromkeys(world.layers, second)

    virtual_time.run(releases())
    assert set(refused) == {Slot.PREVIEW}
