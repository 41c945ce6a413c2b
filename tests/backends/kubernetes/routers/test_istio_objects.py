"""What the router `istio` writes, and what it leaves alone, whoever else writes the same objects."""

import copy
from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, HASH_LABEL, WRITE
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.kubernetes.routers.marks import ROUTE_OWNERS
from bluegreen.core.snapshot import EVERYTHING, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop, to
from tests.cluster.cluster import Cluster

pytestmark = [pytest.mark.real, pytest.mark.cluster]
A, B = (RevisionId(letter * 10) for letter in "ab")

FULL = """
hosts: [shop.example, "*.shop.example"]
gateways: [mesh, istio-system/gateway]
exportTo: ["."]
http:
- name: old links
  match: [{uri: {prefix: /old}, ignoreUriCase: true}, {queryParams: {v: {regex: "1.*"}}}]
  redirect: {uri: /, redirectCode: 301}
- name: checkout
  match: [{uri: {prefix: /checkout}, withoutHeaders: {x-test: {}}, sourceLabels: {app: web}}]
  route:
  - destination: {host: shop-all.NAMESPACE.svc.cluster.local, port: {number: 80}}
    weight: 90
    headers: {request: {set: {x-a: "1"}, remove: [x-b]}, response: {add: {x-c: "2"}}}
  - {destination: {host: old-shop, subset: v1}, weight: 10}
  timeout: 5s
  retries: {attempts: 3, perTryTimeout: 2s, retryOn: "5xx,reset"}
  fault: {delay: {percentage: {value: 0.1}, fixedDelay: 1s}, abort: {httpStatus: 418, percentage: {value: 0}}}
  corsPolicy: {allowOrigins: [{exact: "https://shop.example"}], allowCredentials: true, maxAge: 24h}
  rewrite: {uriRegexRewrite: {match: "/checkout(.*)", rewrite: '\\1'}}
  mirrors: [{destination: {host: audit}, percentage: {value: 1}}]
- name: help
  route: [{destination: {host: help.example}}]
- route: [{destination: {host: shop-all}}]
tls:
- match: [{port: 443, sniHosts: [shop.example]}]
  route: [{destination: {host: shop-all}, weight: 100}]
- match: [{port: 443, sniHosts: [help.example]}]
  route: [{destination: {host: help}}]
tcp:
- match: [{port: 6379, sourceLabels: {app: web}}]
  route: [{destination: {host: shop-all, port: {number: 80}}}]
"""


@pytest.fixture
def front(cluster: Cluster, api: Api, namespace: str) -> Shop:
    """A shop that is not open yet."""
    return Shop(cluster, api, namespace)


async def point(router: IstioRouter, revision: RevisionId, slot: Slot = Slot.ACTIVE) -> None:
    """Points a slot elsewhere."""
    await router.point(slot, revision, if_version=(await router.observe()).version)


async def test_all_of_a_virtual_service_but_where_the_rollout_is_survives(front: Shop, caches: Informers) -> None:
    await front.open(**yaml.safe_load(FULL.replace("NAMESPACE", front.namespace)))
    before = await front.read()
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, virtualService={"name": "shop"}))
    await router.prepare([Target(A), Target(B)])
    for revision in (A, B):
        await point(router, revision)
        wanted = copy.deepcopy(before["spec"])
        for kind, index in (("http", 1), ("http", 3), ("tls", 0), ("tcp", 0)):
            wanted[kind][index]["route"][0]["destination"]["subset"] = revision
        after = await front.read()
        assert after["spec"] == wanted
        assert after["metadata"]["annotations"].keys() == {WRITE, ROUTE_OWNERS}


async def test_subsets_of_others_stay_and_those_in_use_too(front: Shop, caches: Informers) -> None:
    mirror = {"host": "shop-all", "subset": A}
    await front.open({"name": "primary", "route": to("shop-all")}, {"route": to("shop-all", "v1"), "mirror": mirror})
    api, namespace = front.api, front.namespace
    theirs = {"name": "v1", "labels": {"version": "v1"}, "trafficPolicy": {"connectionPool": {"tcp": {}}}}
    spec = {"trafficPolicy": {"loadBalancer": {"simple": "LEAST_REQUEST"}}, "subsets": [theirs]}
    await api.patch(DESTINATION_RULE, namespace, "shop", {"spec": spec})
    options = {"name": "shop", "routes": ["primary"]}
    router = IstioRouter(api, caches, front.layer(SUBSETS, virtualService=options))
    await router.prepare([Target(B)])
    await point(router, B)
    await router.prepare([])
    ours = [{"name": one, "labels": {HASH_LABEL: one}} for one in (A, B)]
    rule = await api.get(DESTINATION_RULE, namespace, "shop")
    assert rule["spec"] == {"host": "shop-all", **spec, "subsets": [theirs, *ours]}
    with pytest.raises(BackendError, match="router istio is not yet configured for revision cccc"):
        await point(router, RevisionId("cccc"))


async def test_a_gitops_tool_that_leaves_the_routes_alone_changes_nothing(front: Shop, caches: Informers) -> None:
    await front.open()
    router = IstioRouter(front.api, caches, front.layer(SUBSETS))
    await router.prepare([Target(A)])
    await point(router, A)
    manifest: Any = front.virtual_service()
    del manifest["spec"]["http"]
    manifest["metadata"]["labels"] = {"team": "shop"}
    front.apply(manifest)
    assert (await front.read())["metadata"]["labels"] == {"team": "shop"}
    assert (await router.observe()).active == A


async def test_a_gitops_tool_that_insists_on_its_routes_is_seen_and_mended(front: Shop, caches: Informers) -> None:
    await front.open()
    router = IstioRouter(front.api, caches, front.layer(SUBSETS))
    await router.prepare([Target(A)])
    await point(router, A)
    manifest = front.virtual_service()
    with pytest.raises(OSError, match=r"conflict with .*bluegreen.*: \.spec\.http"):
        front.apply(manifest)
    assert (await router.observe()).active == A
    front.apply(manifest, force=True)
    assert (await router.observe()).active == EVERYTHING
    await point(router, A)
    assert (await router.observe()).active == A


async def test_a_virtual_service_in_series_with_a_layer_of_the_rollout_waits_for_a_person(
    front: Shop, caches: Informers
) -> None:
    await front.open({"route": to(f"shop.{front.namespace}")})
    router = IstioRouter(front.api, caches, front.layer(SUBSETS, virtualService={"name": "shop"}))
    with pytest.raises(PermanentBackendError, match="only one router may switch this traffic") as told:
        await router.observe()
    assert str(told.value).startswith(
        f"VirtualService {front.namespace}/shop: spec.http.0: this route points to Service shop"
    )
