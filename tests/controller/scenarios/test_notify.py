"""The controller sends the notifications of a policy's `notify`."""

from datetime import UTC, datetime

import pytest

from bluegreen.backends.kubernetes.client.kinds import ROLLOUT_POLICY, SECRET
from bluegreen.controller.observability.metrics import ControllerMetrics
from bluegreen.controller.status.command_requests import CommandRequest
from bluegreen.controller.status.record_condition import record_in
from tests.controller.shop import Shop
from tests.controller.world import World
from tests.notifications.receiver import receiving
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]


async def request_abort(shop: Shop) -> None:
    """Add the condition that `bluegreen abort` leaves in the status."""
    record = record_in(await shop.get())
    request = CommandRequest("1", "abort", record.current, record.attempt, by="ann", reason="errors")
    patch = [{"op": "add", "path": "/status/conditions/-", "value": request.condition(datetime.now(UTC))}]
    await shop.api.patch(shop.kind, shop.namespace, "shop", patch, part="status")


async def test_each_event_is_sent_and_counted_once_and_a_command_is_refused(world: World, monkeypatch) -> None:
    counted = []
    original = ControllerMetrics.on_notification

    def spy(metrics, name, event, result) -> None:
        original(metrics, name, event, result)
        if not result.error:
            counted.append(metrics._rollouts.counters(name))

    monkeypatch.setattr(ControllerMetrics, "on_notification", spy)
    with receiving() as receiver:

        async def arrives(count: int) -> None:
            await until(lambda: len(counted) >= count)

        await world.make(SECRET, "chat", stringData={"url": f"{receiver.url}/events"})
        events = {"webhook": {"urlFrom": {"secretKeyRef": {"name": "chat", "key": "url"}}, "format": "event"}}
        slow = {"webhook": {"url": f"{receiver.url}/slow"}}
        shop = await world.deploy(strategy={"autoPromotionEnabled": False}, policy={"notify": [slow, events]})
        await shop.release("stuck", fate="never-ready")
        await shop.asks(stuck=1)
        await shop.befall("v1", "crash-loop")
        await arrives(2)
        await shop.befall("v1", None)
        await shop.release("v2")
        await shop.becomes("Paused")
        await request_abort(shop)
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
        assert [receiver.bodies("/events")[3][name] for name in ("by", "attempt")] == ["ann (unverified)", 3]
        assert counted[-1].notifications[False, "Warning", "aborted"] == 1
        assert counted[-1].releases._counts == {"completed": 2, "superseded": 1, "aborted": 1}
        assert receiver.bodies("/events")[2]["command"].endswith(f"--backend kubernetes --namespace {world.namespace}")

        await world.api.patch(ROLLOUT_POLICY, world.namespace, "shop", {"spec": {"notify": [{"command": ["true"]}]}})
        await shop.becomes("Degraded", "the controller does not run commands")
