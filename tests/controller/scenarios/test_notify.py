"""The controller sends the notifications of a policy's `notify`."""

import asyncio

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY, SECRET
from tests.controller.world import World
from tests.notifications.receiver import receiving

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def test_each_event_is_sent_once_and_a_command_is_refused(world: World) -> None:
    with receiving() as receiver:

        async def arrives(count: int) -> None:
            async with asyncio.timeout(60):
                while len(receiver.events()) < count:
                    await asyncio.sleep(0.05)

        await world.make(SECRET, "chat", stringData={"url": f"{receiver.url}/events"})
        events = {"webhook": {"urlFrom": {"secretKeyRef": {"name": "chat", "key": "url"}}, "format": "event"}}
        slow = {"webhook": {"url": f"{receiver.url}/slow"}}
        shop = await world.deploy(strategy={"autoPromotionEnabled": False}, policy={"notify": [slow, events]})
        await shop.befall("v1", "crash-loop")
        await arrives(2)
        await shop.befall("v1", None)
        await shop.release("v2")
        await shop.becomes("Paused")
        await shop.abort()
        await shop.becomes("Degraded")
        await shop.retry()
        await shop.becomes("Paused")
        await shop.promote()
        await shop.becomes("Healthy")
        await arrives(6)
        assert receiver.events() == [
            "completed",
            "unhealthy",
            "approvalNeeded",
            "aborted",
            "approvalNeeded",
            "completed",
        ]
        assert receiver.bodies("/events")[2]["command"].endswith(f"--backend kubernetes --namespace {world.namespace}")

        await world.api.patch(ROLLOUT_POLICY, world.namespace, "shop", {"spec": {"notify": [{"command": ["true"]}]}})
        await shop.becomes("Degraded", "the controller does not run commands")
