"""Runs the `records` conformance suite on the in-memory record store. Put your own adapter in its place."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from bluegreen import Records, Rollout
from bluegreen.backends import memory
from bluegreen.core.spec import BlueGreen
from bluegreen.testing.conformance import records

SHOP = Rollout("shop", BlueGreen("shop"), {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}})


@asynccontextmanager
async def fresh():
    world = memory.World(SHOP)

    async def reopened() -> Records:
        return memory.MemoryRecords(world)

    @asynccontextmanager
    async def cut():
        world.blind("records", "the database refused the connection")
        yield
        world.see("records")

    yield records.RecordsStage(
        memory.MemoryRecords(world), another=memory.MemoryRecords(world), reopened=reopened, cut=cut
    )


@pytest.mark.parametrize("rule", records.RULES)
def test_conformance(rule: str) -> None:
    asyncio.run(records.check(rule, records.RecordsCase(fresh, (SHOP, SHOP.with_image("shop:v2")))))
