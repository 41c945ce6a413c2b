"""Services that name a label or a port that differs between revisions."""

from __future__ import annotations

from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    OWN_ROLLOUT,
    SERVICE,
    SERVICE_LABEL,
    Object,
)
from tests.controller.shop import ACTIVE, PREVIEW, Shop, template
from tests.controller.watching import There
from tests.controller.world import World

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.timeout(300)]
MANUAL = {"autoPromotionEnabled": False}


def labelled(image: str, **labels: str) -> dict[str, Any]:
    pod = template(image)
    pod["metadata"]["labels"] = labels
    return pod


async def reaches(shop: Shop, service: str, image: str) -> None:
    """Wait until the Service's ready endpoints are exactly the pods with this image."""
    await shop.has_pods(image, 1)
    pods = {pod["metadata"]["name"] for pod in await shop.pods(image)}

    def has_endpoints(slices: There) -> bool:
        own = (part for part in slices.values() if part["metadata"]["labels"][SERVICE_LABEL] == service)
        endpoints = [endpoint for part in own for endpoint in part.get("endpoints") or ()]
        return {endpoint["targetRef"]["name"] for endpoint in endpoints if endpoint["conditions"]["ready"]} == pods

    await shop.until(ENDPOINT_SLICE, has_endpoints, f"{service} reaches {image}")


async def selects(shop: Shop, service: str, **labels: str) -> None:
    def has_labels(services: There) -> bool:
        selector = dict(services[service]["spec"].get("selector") or {})
        return bool(selector.pop(HASH_LABEL, "")) and selector == labels

    await shop.until(SERVICE, has_labels, f"{service} selects {labels}")


def condition(rollout: Object, kind: str) -> Object:
    return next((entry for entry in rollout["status"]["conditions"] if entry["type"] == kind), {})


async def test_a_version_label_in_the_selector_follows_the_revision_that_the_service_routes_to(world: World) -> None:
    shop = await world.declare(labelled("v1", app="shop", version="1"), strategy=MANUAL)
    await shop.becomes("Healthy")

    async def apply_services(version: str) -> None:
        for service in (ACTIVE, PREVIEW):
            await shop.point(service, version=version)

    await apply_services("1")
    await apply_services("2")  # Helm applies Services first
    await shop.declare(template=labelled("v2", app="shop", version="2"))
    paused = await shop.becomes("Paused")
    await selects(shop, ACTIVE, app="shop", version="1")
    await reaches(shop, ACTIVE, "v1")
    await reaches(shop, PREVIEW, "v2")
    assert "[selects-version]" in condition(paused, "bluegreen.dev/Warnings")["message"]

    await shop.abort()
    await shop.becomes("Degraded")
    await apply_services("2")  # a GitOps tool applies the same manifests again
    await selects(shop, ACTIVE, app="shop", version="1")
    await reaches(shop, ACTIVE, "v1")

    await shop.retry()
    await shop.becomes("Paused")
    await shop.promote()
    await shop.becomes("Healthy")
    await selects(shop, ACTIVE, app="shop", version="2")
    await reaches(shop, ACTIVE, "v2")

    await shop.abort()
    await selects(shop, ACTIVE, app="shop", version="1")
    await reaches(shop, ACTIVE, "v1")


@pytest.mark.parametrize("labels", [{"app": "store"}, {"name": "store"}], ids=["another value", "another key"])
async def test_services_without_a_selector_follow_a_change_of_the_rollouts_selector(
    world: World, labels: dict[str, str]
) -> None:
    shop = await world.deploy(strategy=MANUAL, kind=OWN_ROLLOUT)  # Argo's CRD makes the selector immutable

    async def remove_selectors() -> None:
        for service in (ACTIVE, PREVIEW):
            await world.api.patch(SERVICE, world.namespace, service, {"spec": {"selector": None}})

    await remove_selectors()
    await selects(shop, ACTIVE, app="shop")
    await shop.declare(selector={"matchLabels": labels}, template=labelled("v2", **labels))
    assert not condition(await shop.becomes("Paused"), "InvalidSpec")
    await reaches(shop, PREVIEW, "v2")
    await remove_selectors()
    await shop.shows("v1")
    await reaches(shop, ACTIVE, "v1")
    await shop.promote()
    await shop.becomes("Healthy")
    await selects(shop, ACTIVE, **labels)
    await reaches(shop, ACTIVE, "v2")


async def test_a_service_that_selects_other_pods_is_named_and_left_alone(world: World) -> None:
    shop = await world.declare(labelled("v1", app="store"), selector={"matchLabels": {"app": "store"}})
    rollout = await shop.becomes("Degraded", "selects app: shop, but the rollout's pods have app: store")
    assert condition(rollout, "Available")["status"] == "False"
    assert (await world.api.get(SERVICE, world.namespace, ACTIVE))["spec"]["selector"] == {"app": "shop"}


def with_ports(image: str, **ports: int) -> dict[str, Any]:
    pod = template(image)
    pod["spec"]["containers"][0]["ports"] = [{"name": name, "containerPort": port} for name, port in ports.items()]
    return pod


async def test_a_revision_that_lacks_a_named_port_is_not_promoted_but_may_be_rolled_back_to(world: World) -> None:
    shop = await world.declare(with_ports("v1", http=8080))
    await shop.becomes("Healthy")
    names = ("http", "admin", "unused")
    ports = [{"name": name, "port": 80 + index, "targetPort": name} for index, name in enumerate(names)]
    await world.api.patch(SERVICE, world.namespace, ACTIVE, {"spec": {"ports": ports}})

    await shop.declare(template=with_ports("v2", web=8080))
    await shop.becomes("Degraded", "targets port http, which revision")
    assert await shop.traffic() == ["v1"]

    await shop.declare(template=with_ports("v3", http=8080, admin=8081))
    await shop.becomes("Healthy")
    await shop.declare(template=with_ports("v1", http=8080))
    await shop.becomes("Healthy")
    assert await shop.traffic() == ["v1", "v3", "v1"]
