"""A Rollout whose traffic Istio switches is deleted beside a Deployment, and no request fails meanwhile."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    INSTANCE,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    VIRTUAL_SERVICE,
)
from bluegreen.backends.kubernetes.routers.marks import route_owner_names
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import LAST, load
from tests.backends.kubernetes.virtual_services import SERVICES, SUBSETS, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.controller.reconcilers.test_service_cleanup_cluster import deployed, healthy, template
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def deploy(world: World, name: str, reached_by: dict[str, Any]) -> str:
    """Start a Rollout behind the VirtualService `shop`, and return its revision once it is healthy."""
    router = {"virtualService": {"name": "shop"}, **reached_by}
    policy = {"routers": [{"istio": router}], "settleSeconds": 1, "drain": {"minSeconds": 0}}
    await world.make(ROLLOUT_POLICY, name, spec={**policy, "rolloutRef": {"name": name}})
    spec = {
        "selector": {"matchLabels": {"app": name}},
        "strategy": {"blueGreen": {"activeService": name, "scaleDownDelaySeconds": 1}},
        "template": template(),
    }
    spec["template"]["metadata"]["labels"] = {"app": name}
    await world.make(ROLLOUT, name, labels={INSTANCE: world.instance}, spec=spec)
    return await healthy(world, name)


async def return_to_a_deployment(world: World, front: Shop, revision: str) -> None:
    """Replace the Rollout `shop` as the manual describes, and check that no request fails."""
    await deployed(world)
    async with load(front.url, per_s=50) as traffic:
        await until(partial(traffic.reaches, revision))
        await world.api.delete(ROLLOUT, world.namespace, "shop", propagation="Orphan")
        await until(lambda: {one.body for one in traffic.new.answers[-LAST:]} == {revision, "plain"})
        await world.api.delete(REPLICA_SET, world.namespace, f"shop-{revision}")
        await until(partial(traffic.reaches, "plain"))
    assert traffic.failed == []


@pytest.mark.sampled("reached_by0")
@pytest.mark.parametrize("reached_by", [SUBSETS, SERVICES])
async def test_routes_lead_to_a_deployment_once_their_rollout_is_deleted(
    cluster: Cluster, world: World, mesh: Mesh, reached_by: dict[str, Any]
) -> None:
    front = Shop(cluster, world.api, world.namespace, mesh, has_record=True)
    await front.open({"route": to("shop-all")})
    await shop.expose(world.api, world.namespace, "shop")
    await return_to_a_deployment(world, front, await deploy(world, "shop", reached_by))
    there = await world.api.get(VIRTUAL_SERVICE, world.namespace, "shop")
    assert there["spec"]["http"] == [{"route": to("shop-all")}]
    assert not route_owner_names(there)


async def deploy_cart(world: World, reached_by: dict[str, Any]) -> str:
    """Start a second Rollout behind the VirtualService `shop`, and return its revision."""
    labels = {"app": "cart"}
    for service in ("cart", "cart-all"):
        await shop.expose(world.api, world.namespace, service, selector=labels)
    await world.make(DESTINATION_RULE, "cart", spec={"host": "cart-all"})
    options = {"destinationRule": {"name": "cart"}} if reached_by is SUBSETS else {"rootService": "cart-all"}
    return await deploy(world, "cart", options)


@pytest.mark.nightly
@pytest.mark.parametrize("reached_by", [SUBSETS, SERVICES], ids=["subsets", "services"])
async def test_only_the_routes_of_the_deleted_rollout_are_reset_in_a_shared_virtual_service(
    cluster: Cluster, world: World, mesh: Mesh, reached_by: dict[str, Any]
) -> None:
    front = Shop(cluster, world.api, world.namespace, mesh, has_record=True)
    await front.open({"match": [{"uri": {"prefix": "/cart"}}], "route": to("cart-all")}, {"route": to("shop-all")})
    await shop.expose(world.api, world.namespace, "shop")
    revision = await deploy(world, "shop", reached_by)
    cart = await deploy_cart(world, reached_by)
    cart_route = (await front.read())["spec"]["http"][0]
    async with load(f"{front.url}/cart", per_s=20) as traffic:
        await return_to_a_deployment(world, front, revision)
    assert ({answer.body for answer in traffic.new.answers}, traffic.failed) == ({cart}, [])
    assert cart in str(cart_route)
    assert (await front.read())["spec"]["http"] == [cart_route, {"route": to("shop-all")}]
