"""Previews with readiness gates or after an abort, and settings that change running pods."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing, asynccontextmanager
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import POD, REPLICA_SET, SERVICE, Kind, Object, annotations_of
from bluegreen.backends.kubernetes.workloads.pod_metadata import PODS_BEHIND
from bluegreen.errors import BackendError
from tests.controller.shop import PREVIEW, Shop, template
from tests.controller.watching import There
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300), pytest.mark.nightly]
MANUAL = {"autoPromotionEnabled": False}
GATE = "target-health.elbv2.k8s.aws/shop"
WEBHOOKS = Kind("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "validatingwebhookconfigurations")


def gated(image: str) -> dict[str, Any]:
    pod = template(image, ready_after="1s")  # the ReplicaSet's status does not change when the containers become ready
    pod["spec"]["readinessGates"] = [{"conditionType": GATE}]
    return pod


async def open_gates(shop: Shop, image: str) -> None:
    """Do what a load balancer's controller does for the pods behind its Service."""
    for pod in await shop.pods(image):
        patch = [{"op": "add", "path": "/status/conditions/-", "value": {"type": GATE, "status": "True"}}]
        await shop.api.patch(POD, shop.namespace, pod["metadata"]["name"], patch, part="status")


async def replica_set(shop: Shop, image: str) -> Object:
    bodies, _ = await shop.api.list(REPLICA_SET, shop.namespace)
    return next(body for body in bodies if body["spec"]["template"]["spec"]["containers"][0]["image"].endswith(image))


async def test_pods_with_a_readiness_gate_get_the_preview_but_no_live_traffic_until_it_opens(world: World) -> None:
    shop = await world.declare(gated("v1"))
    for image, live in (("v1", ""), ("v2", "v1")):
        await shop.declare(template=gated(image))
        await shop.shows(image, PREVIEW)
        await shop.becomes("Progressing", f"1 pod: waiting for readiness gate {GATE}")
        assert await shop.live() == live
        await open_gates(shop, image)
        await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v2"]


async def test_a_readiness_gate_that_no_service_can_open_is_named_with_the_remedy(world: World) -> None:
    shop = await world.deploy(strategy={"previewService": ""})
    await shop.declare(template=gated("v2"))
    rollout = await shop.becomes("Progressing", f"readiness gate {GATE}")
    assert "add a previewService" in rollout["status"]["message"]
    assert await shop.traffic() == ["v1"]


async def test_the_preview_stays_on_an_aborted_revision_until_just_before_its_scale_down(world: World) -> None:
    shop = await world.deploy(strategy={**MANUAL, "abortScaleDownDelaySeconds": 3})
    await shop.release("v2")
    await shop.becomes("Paused")
    await shop.abort()
    await shop.runs(v1=1)
    preview = await world.api.get(SERVICE, world.namespace, PREVIEW)
    assert await shop.shown(PREVIEW) == "v1"
    assert int(preview["metadata"]["resourceVersion"]) < await scale_down_version(shop)

    await shop.strategy(abortScaleDownDelaySeconds=0)
    await shop.retry()
    await shop.becomes("Paused")
    await shop.abort()
    await shop.becomes("Degraded")
    await shop.scale(2)  # proves that the controller has acted after the abort
    await shop.runs(v1=2, v2=1)
    assert (await shop.shown(PREVIEW), await shop.live()) == ("v2", "v1")


async def scale_down_version(shop: Shop) -> int:
    """Return the resourceVersion at which a ReplicaSet was first scaled to 0. All objects share one counter."""
    async with aclosing(shop.api.watch(REPLICA_SET, shop.namespace, shop.since)) as changes:
        async for _, body in changes:
            if body.get("spec", {}).get("replicas") == 0:
                return int(body["metadata"]["resourceVersion"])
    raise AssertionError("the watch ended")


@asynccontextmanager
async def failing_pod_webhook(shop: Shop) -> AsyncGenerator[None]:
    """Make every update of a pod in the shop's namespace fail, with a webhook whose Service does not exist."""
    webhook = {
        "name": "pods.example.com",
        "clientConfig": {"service": {"namespace": shop.namespace, "name": "policy"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["UPDATE"], "resources": ["pods"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": shop.namespace}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    pods, _ = await shop.api.list(POD, shop.namespace)

    async def is_in_effect() -> bool:
        try:
            await shop.api.patch(POD, shop.namespace, pods[0]["metadata"]["name"], {"metadata": {}})
        except BackendError:
            return True
        return False

    await shop.api.create(WEBHOOKS, "", {"metadata": {"name": shop.namespace}, "webhooks": [webhook]})
    try:
        await until(is_in_effect)
        yield
    finally:
        await shop.api.delete(WEBHOOKS, "", shop.namespace)


async def test_pod_metadata_that_a_webhook_rejects_is_reported_and_retried(world: World) -> None:
    roles = {
        "activeMetadata": {"labels": {"role": "active"}},
        "previewMetadata": {"labels": {"role": "preview", "untested": "yes"}},
    }
    shop = await world.deploy(strategy={**MANUAL, **roles, "scaleDownDelaySeconds": 600})
    await shop.release("v2")
    await shop.becomes("Paused")
    async with failing_pod_webhook(shop):
        await shop.promote()
        rollout = await shop.becomes("Healthy", "retrying the update of pod labels")
        assert "pods.example.com" in rollout["status"]["message"]
        assert await shop.live() == "v2"

    def have_their_roles(pods: There) -> bool:
        labels = {pod["spec"]["containers"][0]["image"]: pod["metadata"]["labels"] for pod in pods.values()}
        roles = labels["shop:v1"].get("role"), labels["shop:v2"].get("role"), labels["shop:v2"].get("untested")
        return roles == (None, "active", None)

    await shop.until(POD, have_their_roles, "v2 is active")
    await shop.until(shop.kind, lambda rollouts: not rollouts["shop"]["status"].get("message"), "the message is gone")
    assert PODS_BEHIND not in annotations_of(await replica_set(shop, "v2"))


async def test_min_ready_seconds_that_rise_with_the_image_apply_only_to_the_new_revision(world: World) -> None:
    shop = await world.deploy()
    await shop.declare(template=template("v2"), minReadySeconds=300)
    await shop.has_pods("v2", 1)
    await shop.scale(2)
    await shop.has(v1=2)
    assert (await replica_set(shop, "v1"))["spec"].get("minReadySeconds", 0) == 0
    assert (await replica_set(shop, "v2"))["spec"]["minReadySeconds"] == 300

    def is_available(rollouts: There) -> bool:
        conditions = rollouts["shop"]["status"]["conditions"]
        return any((entry["type"], entry["status"]) == ("Available", "True") for entry in conditions)

    await shop.until(shop.kind, is_available, "the rollout is available")
