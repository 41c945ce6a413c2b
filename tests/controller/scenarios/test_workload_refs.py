"""Rollouts whose pod template stands in another workload, and what becomes of that one's own pods."""

from contextlib import aclosing
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import DEPLOYMENT, REPLICA_SET, Kind
from bluegreen.backends.kubernetes.workloads.workload_ref import KINDS
from tests.controller.shop import template
from tests.controller.watching import There
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
BY_HAND = {"autoPromotionEnabled": False}
SELECTOR = {"matchLabels": {"app": "shop"}}


def running(replicas: int) -> Any:
    """Whether the workload `web` is to have so many pods."""

    def holds(found: There) -> bool:
        return bool(found["web"]["spec"]["replicas"] == replicas)

    return holds


@pytest.mark.sampled("Deployment")
@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
async def test_another_image_in_the_workload_is_a_release(world: World, kind: Kind) -> None:
    pods, spec = template("v1"), {"replicas": 0, "selector": SELECTOR}
    body: dict[str, Any] = {"template": pods} if kind.name == "PodTemplate" else {"spec": {**spec, "template": pods}}
    await world.make(kind, "web", **body)
    shop = await world.deploy(
        "", strategy=BY_HAND, workloadRef={"apiVersion": kind.version, "kind": kind.name, "name": "web"}
    )
    assert await shop.live() == "v1"
    place = "/template" if kind.name == "PodTemplate" else "/spec/template"
    await world.api.patch(kind, world.namespace, "web", [{"op": "replace", "path": place, "value": template("v2")}])
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


@pytest.mark.sampled("progressively-0")
@pytest.mark.parametrize(("how", "left"), [("never", 2), ("onsuccess", 0), ("progressively", 0)])
async def test_the_pods_of_a_deployment_stay_or_go_as_scale_down_says(world: World, how: str, left: int) -> None:
    await world.make(DEPLOYMENT, "web", spec={"replicas": 2, "selector": SELECTOR, "template": template("v1")})
    ref = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web", "scaleDown": how}
    shop = await world.deploy(None, replicas=2, strategy={"scaleDownDelaySeconds": 0}, workloadRef=ref)
    own = await shop.until(REPLICA_SET, lambda found: any(name.startswith("shop-") for name in found), "it has its own")
    assert own
    await shop.until(DEPLOYMENT, running(left), f"the Deployment has {left} pods left")
    assert await shop.live() == "v1"


async def test_each_status_of_a_release_has_the_generation_of_its_workload(world: World) -> None:
    await world.make(DEPLOYMENT, "web", spec={"replicas": 0, "selector": SELECTOR, "template": template("v1")})
    shop = await world.deploy("", workloadRef={"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"})
    await shop.stays(2)  # a step that is under way would see the change before the cache does
    before = await shop.get()
    change = [{"op": "replace", "path": "/spec/template", "value": template("v2")}]
    generation = (await world.api.patch(DEPLOYMENT, world.namespace, "web", change))["metadata"]["generation"]
    async with aclosing(world.api.watch(shop.kind, world.namespace, before["metadata"]["resourceVersion"])) as changes:
        async for what, one in changes:
            if what != "BOOKMARK" and one["status"]["currentPodHash"] != before["status"]["currentPodHash"]:
                break
    assert one["status"]["workloadObservedGeneration"] == str(generation)
