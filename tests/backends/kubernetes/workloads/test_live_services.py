"""With Istio subsets, live traffic uses the ports of the DestinationRule's host."""

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.backends.kubernetes.workloads.replicasets import ReplicaSets
from bluegreen.core.spec import RolloutPolicy, RouterSpec
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.releases import NEW, NEXT, create_replica_sets
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop

pytestmark = [pytest.mark.real, pytest.mark.cluster]


async def test_a_revision_needs_the_named_port_of_the_host(cluster, api, namespace, caches):
    front = Shop(cluster, api, namespace)
    await front.open()
    await create_replica_sets(api, namespace, NEW, **{NEW: {"ports": [{"name": "web", "containerPort": 8080}]}})
    await api.patch(SERVICE, namespace, "shop-all", [{"op": "add", "path": "/spec/ports/0/targetPort", "value": "web"}])
    policy = RolloutPolicy(routers=(RouterSpec("istio", "mesh", front.layer(SUBSETS).options),))
    rollout = evolve(shop.rollout(namespace), policy=policy)
    state = await ReplicaSets(api, caches, rollout, drives=False).observe(rollout)
    assert [(port.router, port.owners) for port in state._missing_ports if port.revision == NEXT] == [("mesh", {NEW})]
