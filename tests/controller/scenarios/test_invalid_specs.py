"""Declarations that cannot be used: what is said of them, what goes on meanwhile, and what mending them does."""

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import SERVICE
from tests.controller.objects import condition
from tests.controller.shop import ACTIVE, template
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}
POD = template("v1")


@pytest.mark.sampled("one-service-for-both", "no-such-template")
@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        pytest.param({"strategy": {"previewService": ACTIVE}}, "previewService", id="one-service-for-both"),
        pytest.param({"strategy": {"activeService": ""}}, "activeService", id="no-active-service"),
        pytest.param({"minReadySeconds": 600}, "progressDeadlineSeconds", id="never-ready-in-time"),
        pytest.param(
            {"strategy": {"scaleDownDelayRevisionLimit": 5}, "revisionHistoryLimit": 1},
            "revisionHistoryLimit",
            id="more-kept-running-than-remembered",
        ),
        pytest.param(
            {"strategy": {"prePromotionAnalysis": {"templates": [{"templateName": "nowhere"}]}}},
            "nowhere",
            id="no-such-template",
        ),
        pytest.param({"workloadRef": {"kind": "Deployment", "name": "shop"}}, "workloadRef", id="two-templates"),
    ],
)
async def test_what_is_wrong_with_a_new_rollout_stands_in_its_status(
    world: World, wrong: dict[str, Any], said: str
) -> None:
    shop = await world.declare(POD, **wrong)
    refused = await shop.becomes("Degraded", said)
    assert condition(refused["status"], "InvalidSpec") == ("True", "InvalidSpec")
    assert await shop.pods("v1") == []


async def test_a_mended_declaration_is_released_at_once(world: World) -> None:
    shop = await world.declare(POD, strategy={"previewService": ACTIVE})
    await shop.becomes("Degraded", "InvalidSpec")
    await shop.strategy(previewService="shop-preview")
    healthy = await shop.becomes("Healthy")
    assert condition(healthy["status"], "InvalidSpec") == ("", "")


async def test_a_rollout_waits_for_its_active_service(world: World) -> None:
    shop = await world.declare(POD, strategy={"activeService": "later"})
    await shop.becomes("Progressing|Degraded", "later")
    await world.make(SERVICE, "later", spec={"selector": {"app": "shop"}, "ports": [{"port": 80}]})
    await shop.becomes("Healthy")
    assert await shop.shown("later") == "v1"


async def test_a_service_that_selects_other_pods_is_told(world: World) -> None:
    await world.make(SERVICE, "other", spec={"selector": {"app": "cart"}, "ports": [{"port": 80}]})
    shop = await world.declare(POD, strategy={"activeService": "other"})
    await shop.becomes("Progressing|Degraded", "other")
    assert await shop.shown("other") == ""


async def test_an_edit_that_cannot_be_used_changes_nothing_that_runs(world: World) -> None:
    shop = await world.deploy(replicas=2, strategy=BY_HAND)
    await shop.strategy(previewService=ACTIVE)
    await shop.becomes("Degraded", "InvalidSpec")
    await shop.scale(3)
    await shop.runs(v1=3)
    await shop.release("v2")
    await shop.stays(1)
    assert await shop.live() == "v1"
    await shop.strategy(previewService="shop-preview")
    await shop.becomes("Paused", "BlueGreenPause")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_pods_that_a_quota_forbids_are_told(world: World) -> None:
    shop = await world.deploy()
    await world.forbid_pods()
    await shop.release("v2")
    failing = await shop.until(
        shop.kind, lambda found: condition(found["shop"]["status"], "ReplicaFailure")[0] == "True", "a pod is refused"
    )
    assert "quota" in str(failing["shop"]["status"]["conditions"])
    assert await shop.live() == "v1"
