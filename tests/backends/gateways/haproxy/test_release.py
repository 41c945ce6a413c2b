"""A whole release over a HAProxy layer, with replicas of the memory backend: nobody has to answer for that."""

import asyncio
from collections.abc import Collection

import pytest
from attrs import evolve, field, frozen

from bluegreen import Engine, Healthy
from bluegreen.backends import memory
from bluegreen.backends.gateways.haproxy import HAProxy
from bluegreen.core.snapshot import RouterState, Slot, Target
from bluegreen.core.spec import RevisionId, RolloutPolicy
from tests.backends.gateways.haproxy.gateway import SHOP, Gateway

pytestmark = [pytest.mark.real, pytest.mark.servers]


@frozen
class Counted:
    """The router, and how often it was told to do something."""

    router: HAProxy
    told: list[str] = field(factory=list[str])
    name: str = "edge"

    async def observe(self) -> RouterState:
        """As the router."""
        return await self.router.observe()

    async def prepare(self, targets: Collection[Target]) -> None:
        """As the router."""
        self.told.append("prepare")
        await self.router.prepare(targets)

    async def point(self, slot: Slot, revision: RevisionId, *, if_version: str) -> None:
        """As the router."""
        self.told.append(slot.value)
        await self.router.point(slot, revision, if_version=if_version)


async def test_a_release_takes_as_many_writes_as_it_needs_and_then_there_is_peace(haproxy: Gateway) -> None:
    container = {"name": "shop", "image": "shop:v1"}
    policy = RolloutPolicy(settle_seconds=0, drain_min_seconds=0)
    rollout = evolve(SHOP, replicas=2, template={"spec": {"containers": [container]}}, policy=policy)
    edge = Counted(haproxy.router())
    async with memory.connect(rollout) as backend, Engine(rollout, evolve(backend, routers=(edge,))) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        revision = await engine.apply(rollout.with_image("shop:v2"))
        healthy = await engine.wait_for(Healthy, timeout_s=100)
        assert healthy.revision == revision
        state = await edge.observe()
        assert (state.active, state.preview) == (revision, revision)
        release = ["prepare", "active", "preview"]
        assert sorted(edge.told) == sorted(release * 2)
        await asyncio.sleep(1.5)
        assert len(edge.told) == 6
