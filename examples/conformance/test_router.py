"""Runs the `router` conformance suite on the in-memory router. Put your own adapter in its place."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from bluegreen import RevisionId, Rollout, Slot, Target
from bluegreen.backends import memory
from bluegreen.core.spec import BlueGreen
from bluegreen.testing.conformance import router

SHOP = Rollout("shop", BlueGreen("shop", preview_service="shop-preview"))
TARGETS = (
    Target(RevisionId("aaa"), ("192.0.2.1:80",)),
    Target(RevisionId("bbb"), ("192.0.2.2:80",)),
    Target(RevisionId("ccc"), ("192.0.2.3:80",)),
)


@asynccontextmanager
async def fresh():
    world = memory.World(SHOP)

    async def point_elsewhere(slot: Slot, revision: RevisionId) -> None:
        world.point_elsewhere("service", revision, slot=slot)

    async def answers(slot: Slot) -> RevisionId | None:
        routes = world.layers["service"]
        destination = routes.active if slot is Slot.ACTIVE else routes.preview
        return RevisionId(destination) if isinstance(destination, str) else None

    yield router.RouterStage(
        memory.MemoryRouter(world, "service"),
        another=memory.MemoryRouter(world, "service"),
        point_elsewhere=point_elsewhere,
        answers=answers,
    )


@pytest.mark.parametrize("rule", router.RULES)
def test_conformance(rule: str) -> None:
    asyncio.run(router.check(rule, router.RouterCase(fresh, TARGETS)))
