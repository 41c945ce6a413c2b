"""Istio as a gateway of the Gateway API: another implementation, and one that can copy requests."""

import asyncio
from functools import partial

import pytest
from aiohttp import ClientSession

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GATEWAY, GATEWAY_CLASS
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import RevisionId
from tests.backends.kubernetes import server, shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.load import until_copied
from tests.cluster.mesh import Mesh
from tests.cluster.traefik import Traefik
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B = (RevisionId(letter * 10) for letter in "ab")
SPEC = {
    "gatewayClassName": "istio",
    # Where its pods run already, in whose namespace it has to be.
    "addresses": [{"type": "Hostname", "value": "gateway.istio-system.svc.cluster.local"}],
    "listeners": [{"name": "web", "protocol": "HTTP", "port": 80, "allowedRoutes": {"namespaces": {"from": "All"}}}],
}


async def has_class(api: Api) -> bool:
    """Istiod has made its GatewayClass."""
    return any(one["metadata"]["name"] == "istio" for one in (await api.list(GATEWAY_CLASS, ""))[0])


async def test_live_requests_are_copied_to_the_preview_until_it_is_live_itself(
    api: Api, namespace: str, mesh: Mesh, caches: Informers, monkeypatch: pytest.MonkeyPatch
) -> None:
    servers: dict[str, server.Server] = {}
    make = server.Server
    monkeypatch.setattr(server, "Server", lambda name: servers.setdefault(name, make(name)))
    await until(partial(has_class, api))
    await api.create(GATEWAY, "istio-system", {"metadata": {"name": namespace}, "spec": SPEC})
    front = RoutedShop(api, namespace, Traefik(mesh.url))
    await front.open(parentRefs=[{"name": namespace, "namespace": "istio-system"}])
    layer = front.layer(httpRoute={"name": "shop"}, mirror={"percentage": 100})
    router = GatewayApiRouter(api, caches, layer)

    async def point(slot: Slot, revision: RevisionId) -> None:
        await router.point(slot, revision, if_version=(await router.observe()).version)

    async with shop.answering(api, namespace, A, B), ClientSession() as http:
        await router.prepare([Target(A), Target(B)])
        await point(Slot.ACTIVE, A)
        before = (await router.observe()).version
        await point(Slot.PREVIEW, A)  # which it shows already
        assert (await router.observe()).version != before
        await point(Slot.PREVIEW, B)
        await until_copied(front.url, servers[B], B)
        assert await front.answers(Slot.ACTIVE, A) == A
        before_copies = servers[B].requests
        async with asyncio.timeout(60):
            while servers[B].requests == before_copies:
                async with http.get(front.url) as reply:
                    assert reply.headers["X-Revision"] == A
        await until(partial(converged, router))
        assert (await router.observe()).preview == B
        await point(Slot.ACTIVE, B)
        assert await front.answers(Slot.ACTIVE, B) == B
    assert (await router.observe()).preview == B
    assert not (await front.read())["spec"]["rules"][1].get("filters"), "it gets no request twice"


async def converged(router: GatewayApiRouter) -> bool:
    """Istio has accepted the route."""
    return (await router.observe()).converged
