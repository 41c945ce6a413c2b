"""Returning to an old revision, and keeping one for longer than was declared."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest

from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, annotations_of
from bluegreen.backends.kubernetes.workloads.revisions import DEADLINE
from bluegreen.controller.status.parser import format_time
from bluegreen.controller.status.record_condition import record_in
from tests.controller.shop import template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]


async def test_a_draining_revision_outside_the_rollback_window_has_to_pass_its_gates(world: World) -> None:
    strategy = {"scaleDownDelaySeconds": 0, "autoPromotionEnabled": False}
    policy = {"drain": {"minSeconds": 600}}
    shop = await world.deploy(strategy=strategy, policy=policy, rollbackWindow={"revisions": 1})
    await shop.upgrade("v2")
    await shop.upgrade("v3")
    await shop.runs(v1=1, v2=1, v3=1)
    await shop.release("v1")
    assert (await shop.becomes("Healthy|Paused"))["status"]["phase"] == "Paused"
    assert await shop.live() == "v3"


async def test_an_old_revision_stays_until_a_deadline_that_was_moved_later(world: World) -> None:
    shop = await world.deploy(strategy={"scaleDownDelaySeconds": 1})
    name = f"shop-{(await shop.status())['stableRS']}"
    await shop.strategy(scaleDownDelaySeconds=600)
    await shop.upgrade("v2")
    await shop.until(REPLICA_SET, lambda found: DEADLINE in annotations_of(found[name]), "v1 has a deadline")

    async def move_deadline(seconds: int) -> datetime:
        text = format_time(datetime.now(UTC) + timedelta(seconds=seconds))
        await world.api.patch(REPLICA_SET, world.namespace, name, {"metadata": {"annotations": {DEADLINE: text}}})
        return datetime.fromisoformat(text)

    def delay_s(found) -> int:
        return record_in(found["shop"]).retained[0].delay_s

    deadline = await move_deadline(7200)
    await shop.until(shop.kind, lambda found: delay_s(found) >= 7200, "the record has the later deadline")
    assert annotations_of(await world.api.get(REPLICA_SET, world.namespace, name))[DEADLINE] == format_time(deadline)
    await shop.strategy(scaleDownDelaySeconds=1)
    deadline = await move_deadline(3)
    await shop.runs(v2=1)
    assert datetime.now(UTC) >= deadline


async def test_a_template_that_is_too_large_for_an_annotation_is_released_and_undone(world: World) -> None:
    def large(version: str) -> dict:
        made = template(version)
        made["spec"]["containers"][0]["env"] = [{"name": f"PART_{part}", "value": "x" * 30_000} for part in range(10)]
        return made

    shop = await world.declare(large("v1"))
    first = (await shop.becomes("Healthy|Degraded"))["status"]
    assert first["phase"] == "Healthy"
    await shop.declare(template=large("v2"))
    await shop.becomes("Healthy")
    old = await world.api.get(REPLICA_SET, world.namespace, f"shop-{first['stableRS']}")
    await shop.declare(template=old["spec"]["template"])  # as the plugin's undo does
    assert (await shop.becomes("Healthy"))["status"]["stableRS"] == first["stableRS"]
    assert await shop.traffic() == ["v1", "v2", "v1"]
