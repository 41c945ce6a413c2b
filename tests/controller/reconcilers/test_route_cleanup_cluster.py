"""A Rollout whose traffic Istio switches is deleted beside a Deployment, and no request fails meanwhile."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest

from bluegreen.backends.kubernetes.client.kinds import INSTANCE, REPLICA_SET, ROLLOUT, ROLLOUT_POLICY, VIRTUAL_SERVICE
from bluegreen.backends.kubernetes.routers.marks import marked_name
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.load import LAST, load
from tests.backends.kubernetes.virtual_services import SERVICES, SUBSETS, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.controller.reconcilers.test_service_cleanup_cluster import deployed, healthy, template
from tests.controller.world import World
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.mark.parametrize("reached_by", [SUBSETS, SERVICES])
async def test_routes_lead_to_a_deployment_once_their_rollout_is_deleted(
    cluster: Cluster, world: World, mesh: Mesh, reached_by: dict[str, Any]
) -> None:
    front = Shop(cluster, world.api, world.namespace, mesh, has_record=True)
    await front.open({"route": to("shop-all")})
    await shop.expose(world.api, world.namespace, "shop")
    layer = {"virtualService": {"name": "shop"}, **reached_by}
    policy = {"routers": [{"istio": layer}], "settleSeconds": 1, "drain": {"minSeconds": 0}}
    await world.make(ROLLOUT_POLICY, "shop", spec={**policy, "rolloutRef": {"name": "shop"}})
    blue_green = {"activeService": "shop", "scaleDownDelaySeconds": 1}
    spec = {"selector": {"matchLabels": shop.LABELS}, "strategy": {"blueGreen": blue_green}, "template": template()}
    await world.make(ROLLOUT, "shop", labels={INSTANCE: world.instance}, spec=spec)
    revision = await healthy(world, "shop")
    await deployed(world)
    async with load(front.url, per_s=50) as traffic:
        await until(partial(traffic.reaches, revision))
        await world.api.delete(ROLLOUT, world.namespace, "shop", propagation="Orphan")
        await until(lambda: {one.body for one in traffic.new.answers[-LAST:]} == {revision, "plain"})
        await world.api.delete(REPLICA_SET, world.namespace, f"shop-{revision}")
        await until(partial(traffic.reaches, "plain"))
    assert traffic.failed == []
    there = await world.api.get(VIRTUAL_SERVICE, world.namespace, "shop")
    assert there["spec"]["http"] == [{"route": to("shop-all")}]
    assert not marked_name(there)
