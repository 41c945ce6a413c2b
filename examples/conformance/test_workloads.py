"""Runs the `workloads` conformance suite on the in-memory workloads. Put your own adapter in its place."""

import asyncio
from contextlib import asynccontextmanager

import pytest

from bluegreen import RevisionId, Rollout
from bluegreen.backends import memory
from bluegreen.core.spec import BlueGreen
from bluegreen.testing.conformance import workloads

SHOP = Rollout("shop", BlueGreen("shop"), {"spec": {"containers": [{"name": "shop", "image": "shop:v1"}]}})
ROLLOUTS = (SHOP, SHOP.with_image("shop:v2"), SHOP.with_image("shop:v3"))


@asynccontextmanager
async def fresh():
    world = memory.World(SHOP)

    async def fail(revision: RevisionId) -> None:
        world.fail(revision, 1, for_s=2)

    async def scale(revision: RevisionId, replicas: int) -> None:
        world.scale_elsewhere(revision, replicas)

    yield workloads.WorkloadsStage(
        memory.MemoryWorkloads(world), another=memory.MemoryWorkloads(world), fail=fail, scale=scale
    )


@pytest.mark.parametrize("rule", workloads.RULES)
def test_conformance(rule: str) -> None:
    asyncio.run(workloads.check(rule, workloads.WorkloadsCase(fresh, ROLLOUTS)))
