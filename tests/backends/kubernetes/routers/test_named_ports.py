"""A router with a root Service refuses a revision on which that Service's named port would reach nothing."""

import pytest

from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.backends.kubernetes.routers.ingress_weights import KINDS, IngressWeightsRouter
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Target
from bluegreen.errors import PermanentBackendError
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.releases import NEW, NEXT, OLD, create_replica_sets, point
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop
from tests.cluster.traefik import Traefik

pytestmark = [pytest.mark.real, pytest.mark.cluster]


@pytest.fixture(params=["istio", "gatewayApi", "ingressWeights"])
async def router(request, cluster, api, namespace, caches):
    if request.param == "istio":
        front = Shop(cluster, api, namespace)
        await front.open()
        return IstioRouter(api, caches, front.layer(SUBSETS))
    front = RoutedShop(api, namespace, Traefik())
    if request.param == "gatewayApi":
        await front.open(parentRefs=[])
        return GatewayApiRouter(api, caches, front.layer())
    await front.expose("shop-all")
    path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "shop-all", "port": {"number": 80}}}}
    ingress = {"metadata": {"name": "shop"}, "spec": {"rules": [{"http": {"paths": [path]}}]}}
    await api.create(KINDS["Ingress"][0], namespace, ingress)
    options = {"kind": "Ingress", "name": "shop", "rootService": "shop-all"}
    return IngressWeightsRouter(api, caches, RouterContext("edge", shop.rollout(namespace), options))


async def test_only_a_newer_revision_needs_the_named_port(router, api, namespace):
    async def target(port):
        await api.patch(
            SERVICE, namespace, "shop-all", [{"op": "add", "path": "/spec/ports/0/targetPort", "value": port}]
        )

    await create_replica_sets(api, namespace, NEW, **{NEW: {"ports": [{"name": "web", "containerPort": 8080}]}})
    await target("web")
    await router.prepare([Target(NEW)])
    await point(router, NEW)
    with pytest.raises(PermanentBackendError, match=f"targetPort web, but revision {NEXT}"):
        await router.prepare([Target(OLD), Target(NEW), Target(NEXT)])
    assert (await router.observe()).prepared == {Target(OLD), Target(NEW)}
    await target(8080)
    await router.prepare([Target(NEW), Target(NEXT)])
    assert (await point(router, NEXT)).active == NEXT
