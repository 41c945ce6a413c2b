"""All four routers keep a realistic configuration and move all traffic, with the real Traefik, Istio and kube-proxy."""

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from typing import Any

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HTTP_ROUTE, VIRTUAL_SERVICE
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.backends.kubernetes.routers.ingress_weights import KINDS, IngressWeightsRouter
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.kubernetes.routers.service_router import ServiceRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Target
from bluegreen.core.spec import RevisionId
from bluegreen.ports import Router
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import sample_requests, shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.sample_requests import ADMIN, SampleRequest, existing, gateway_requests, hosts_of
from tests.backends.kubernetes.virtual_services import SERVICES, SUBSETS, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh
from tests.cluster.traefik import GATEWAY, Traefik

pytestmark = [
    pytest.mark.real,
    pytest.mark.cluster,
    pytest.mark.usefixtures("applications"),
    pytest.mark.parametrize("rule", sample_requests.PRESERVATION_RULES),
]
A, B, C = (RevisionId(letter * 10) for letter in "abc")
INGRESS_ROUTE = KINDS["IngressRoute"][0]


@pytest.fixture
async def applications(api: Api, namespace: str) -> AsyncIterator[None]:
    """Run a pod of each revision, and another application."""
    async with shop.answering(api, namespace, A, B, C), sample_requests.other_application(api, namespace):
        yield


async def check(
    rule: str,
    adapter: Router,
    sample: Mapping[str, SampleRequest],
    unsupported: Callable[[], AbstractAsyncContextManager[str]] | None = None,
) -> None:
    """Run a conformance rule. The rule also accepts a refusal, so check that the router has taken over."""

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        requests = partial(sample_requests.responses, sample, adapter)
        yield router.RouterStage(adapter, requests=requests, unsupported=unsupported)

    targets = Target(A, ("10.244.0.1:80",)), Target(B), Target(C, ("10.244.0.3:80",))
    await router.check(rule, router.RouterCase(make, targets, shop.WITHIN_S))
    assert (await adapter.observe()).active == A


def traefik_route(match: str, service: str, *middlewares: str) -> dict[str, Any]:
    """Return one route of an IngressRoute."""
    names = [{"name": name} for name in middlewares]
    return {"kind": "Rule", "match": match, "services": [{"name": service, "port": 80}], "middlewares": names}


async def create_ingress_route(api: Api, namespace: str, live: str, preview: str) -> None:
    """Create the IngressRoute `shop`, whose first route is for live traffic and whose second is for the preview."""
    await sample_requests.create_middlewares(api, namespace)
    first, second = (f"Host(`{host}`)" for host in hosts_of(namespace))
    routes = [
        traefik_route(first, live),
        traefik_route(f"{first} && Header(`X-Preview`, `yes`)", preview),
        traefik_route(second, live),
        traefik_route(f"{first} && PathPrefix(`/account`)", live, "login"),
        traefik_route(f"{first} && PathPrefix(`/old`)", live, "rewrite", "tenant"),
        traefik_route(f"{first} && PathPrefix(`/admin`)", ADMIN),
    ]
    await api.create(INGRESS_ROUTE, namespace, {"metadata": {"name": "shop"}, "spec": {"routes": routes}})


async def test_service_router(rule: str, api: Api, namespace: str, traefik: Traefik, caches: Informers) -> None:
    await shop.record(api, namespace)
    active, preview = [await shop.expose(api, namespace, name) for name in ("shop", "shop-preview")]
    await create_ingress_route(api, namespace, "shop", "shop-preview")
    direct = {"cluster IP": SampleRequest(active), "preview's cluster IP": SampleRequest(preview, {"X-Preview": "yes"})}
    adapter = ServiceRouter(api, caches, RouterContext("service", shop.rollout(namespace)))
    await check(rule, adapter, gateway_requests(traefik.url, namespace) | direct)


async def test_ingress_weights_router(rule: str, api: Api, namespace: str, traefik: Traefik, caches: Informers) -> None:
    await RoutedShop(api, namespace, traefik).expose("shop-all")
    await create_ingress_route(api, namespace, "shop-all", "shop-all")
    target = {"kind": "IngressRoute", "name": "shop"}
    options = {**target, "rootService": "shop-all", "preview": {**target, "path": "/spec/routes/1/services/0/name"}}
    adapter = IngressWeightsRouter(api, caches, RouterContext("edge", shop.rollout(namespace), options))
    second = {"routes": [traefik_route(f"Host(`partner.{namespace}.example`)", "shop-all")]}
    unsupported = partial(existing, api, INGRESS_ROUTE, namespace, "partner", second)
    await check(rule, adapter, gateway_requests(traefik.url, namespace), unsupported)


def http_rule(prefix: str, service: str, *filters: Any) -> dict[str, Any]:
    """Return one rule of an HTTPRoute."""
    matches = [{"path": {"type": "PathPrefix", "value": prefix}}]
    return {"matches": matches, "filters": list(filters), "backendRefs": [{"name": service, "port": 80}]}


async def test_gateway_api_router(rule: str, api: Api, namespace: str, traefik: Traefik, caches: Informers) -> None:
    front = RoutedShop(api, namespace, traefik)
    await sample_requests.create_middlewares(api, namespace)
    login = {"type": "ExtensionRef", "extensionRef": {"group": "traefik.io", "kind": "Middleware", "name": "login"}}
    rewrite = {
        "type": "URLRewrite",
        "urlRewrite": {"path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}},
    }
    tenant = {
        "type": "RequestHeaderModifier",
        "requestHeaderModifier": {"set": [{"name": "X-Tenant", "value": "blue"}]},
    }
    by_header = [{"headers": [{"name": "X-Preview", "value": "yes"}]}]
    rules = [
        {**http_rule("/", "shop-all"), "name": "preview", "matches": by_header},
        http_rule("/account", "shop-all", login),
        http_rule("/old", "shop-all", rewrite, tenant),
        http_rule("/admin", ADMIN),
        http_rule("/", "shop-all"),
    ]
    await front.open(hostnames=hosts_of(namespace), rules=rules)
    adapter = GatewayApiRouter(api, caches, front.layer(httpRoute={"name": "shop", "previewRules": ["preview"]}))
    second = {"parentRefs": [GATEWAY], "hostnames": [f"partner.{namespace}.example"], "rules": rules[-1:]}
    unsupported = partial(existing, api, HTTP_ROUTE, namespace, "partner", second)
    await check(rule, adapter, gateway_requests(traefik.url, namespace), unsupported)


@pytest.mark.sampled(
    "subsets-the gateway's configuration is preserved, or the router refuses",
    "subsets-converged means that all traffic has moved",
)
@pytest.mark.parametrize("reached_by", [SUBSETS, SERVICES], ids=["subsets", "services"])
async def test_istio_router(
    rule: str, reached_by: Any, cluster: Cluster, api: Api, namespace: str, mesh: Mesh, caches: Informers
) -> None:
    front = Shop(cluster, api, namespace, mesh)
    account = {"uri": {"prefix": "/account"}}
    logged_in = {**account, "headers": {"authorization": {"exact": sample_requests.LOGIN}}}
    rewrite = {"rewrite": {"uri": "/new"}, "headers": {"request": {"set": {"x-tenant": "blue"}}}}
    await front.open(
        {"name": "preview", "match": [{"headers": {"x-preview": {"exact": "yes"}}}], "route": to("shop-all")},
        {"match": [logged_in], "route": to("shop-all")},
        {"match": [account], "directResponse": {"status": 401}},
        {"match": [{"uri": {"prefix": "/old"}}], **rewrite, "route": to("shop-all")},
        {"match": [{"uri": {"prefix": "/admin"}}], "route": to(ADMIN)},
        {"route": to("shop-all")},
        hosts=hosts_of(namespace),
    )
    adapter = IstioRouter(api, caches, front.layer(reached_by))
    second = front.virtual_service({"route": to("shop-all")}, hosts=[f"partner.{namespace}.example"])["spec"]
    unsupported = partial(existing, api, VIRTUAL_SERVICE, namespace, "partner", second)
    await check(rule, adapter, gateway_requests(front.url, namespace), unsupported)
