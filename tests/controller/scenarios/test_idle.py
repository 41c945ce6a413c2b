"""Rollouts to which nothing happens: whatever state they are in, nobody writes them."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from tests.controller.shop import ACTIVE, Shop
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]


async def paused(shop: Shop) -> None:
    """It waits for a person."""
    await shop.release("v2")
    await shop.becomes("Paused")


async def aborted(shop: Shop) -> None:
    """A person has given it up."""
    await paused(shop)
    await shop.abort()
    await shop.becomes("Degraded")


async def unusable(shop: Shop) -> None:
    """What is declared of it cannot be used."""
    await shop.strategy(previewService=ACTIVE)
    await shop.becomes("Degraded", "InvalidSpec")


async def asleep(shop: Shop) -> None:
    """There is a new version, and nobody wants any replicas."""
    await shop.scale(0)
    await shop.release("v2")
    await shop.becomes("Healthy", "spec.replicas is 0")


async def come_to_rest(shop: Shop) -> None:
    """Whatever its pods still have to do is done, and has been told, which is done every other second at most."""
    seen = None
    async with asyncio.timeout(100):
        while seen != (seen := await shop.get()):
            await shop.stays(7)


@pytest.mark.parametrize("how", [paused, aborted, unusable, asleep])
async def test_a_rollout_at_rest_is_not_written(world: World, how: Callable[[Shop], Awaitable[None]]) -> None:
    shop = await world.deploy(strategy={"autoPromotionEnabled": False})
    await how(shop)
    await come_to_rest(shop)
    before = await shop.get()
    await shop.stays(3)
    assert await shop.get() == before
