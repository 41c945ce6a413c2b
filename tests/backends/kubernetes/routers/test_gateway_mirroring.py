"""The `gatewayApi` router never mirrors more requests than its options say."""

from collections.abc import AsyncIterator
from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GATEWAY, GATEWAY_CLASS, HTTP_ROUTE, Kind
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter, features, options
from bluegreen.core.snapshot import NOTHING, Foreign, Slot, Target
from bluegreen.errors import BackendError, PermanentBackendError
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.releases import NEW, OLD, point
from tests.cluster.cluster import DEFINITIONS, Cluster
from tests.cluster.traefik import Traefik
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster, pytest.mark.recent]
MIRROR = "HTTPRouteRequestMirror"
ROUTE = {"parentRefs": [{"name": "edge"}], "rules": [{"backendRefs": [{"name": "shop-all", "port": 80}]}]}


async def list_features(api: Api, namespace: str, *names: str) -> None:
    """Set the features that the namespace's GatewayClass reports."""
    status = {"supportedFeatures": [{"name": name} for name in names]}
    await api.patch(GATEWAY_CLASS, "", namespace, {"status": status}, part="status")


@pytest.fixture(autouse=True)
async def gateway(api: Api, namespace: str) -> AsyncIterator[None]:
    """Create the root Service, and a Gateway whose class supports mirroring a percentage."""
    await RoutedShop(api, namespace, Traefik()).expose("shop-all")
    await api.create(GATEWAY_CLASS, "", {"metadata": {"name": namespace}, "spec": {"controllerName": "a.example/edge"}})
    await list_features(api, namespace, MIRROR, features.PERCENTAGE)
    spec = {"gatewayClassName": namespace, "listeners": [{"name": "web", "protocol": "HTTP", "port": 80}]}
    await api.create(GATEWAY, namespace, {"metadata": {"name": "edge"}, "spec": spec})
    yield
    await api.delete(GATEWAY_CLASS, "", namespace)


def without_percentages(schema: Any) -> Any:
    """Return a CRD's schema without the fields that the standard channel gained in v1.3, and without CEL rules."""
    if not isinstance(schema, dict):
        return schema
    dropped = ("percent", "fraction", "x-kubernetes-validations")
    return {key: without_percentages(value) for key, value in schema.items() if key not in dropped}


@pytest.fixture
async def old_kind(cluster: Cluster, api: Api, namespace: str, monkeypatch: pytest.MonkeyPatch) -> Kind:
    """Make the router use a copy of the HTTPRoute kind whose mirror filter has no percentage."""
    kind = evolve(HTTP_ROUTE, version="old.gateway.example/v1")
    spec = cluster.ask("GET", f"{DEFINITIONS}/{HTTP_ROUTE.plural}.{HTTP_ROUTE.group}")["spec"]
    spec |= {
        "group": kind.group,
        "versions": [without_percentages(it) for it in spec["versions"] if it["name"] == "v1"],
    }
    spec["names"].pop("categories", None)
    definition = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "spec": spec}
    cluster.define([{**definition, "metadata": {"name": f"{kind.plural}.{kind.group}"}}])
    monkeypatch.setitem(options._ROUTE_KINDS, "httpRoute", kind)

    async def is_created() -> bool:
        try:
            return bool(await api.create(kind, namespace, {"metadata": {"name": "shop"}, "spec": ROUTE}))
        except BackendError:
            return False

    await until(is_created)
    return kind


def mirroring(api: Api, namespace: str, caches: Informers, percentage: int) -> GatewayApiRouter:
    """Return a router that mirrors this percentage of the requests."""
    layer = RoutedShop(api, namespace, Traefik()).layer(httpRoute={"name": "shop"}, mirror={"percentage": percentage})
    return GatewayApiRouter(api, caches, layer)


async def preview(router: GatewayApiRouter) -> None:
    """Route live traffic to `OLD`, and mirror it to `NEW`."""
    await router.prepare([Target(OLD), Target(NEW)])
    await point(router, OLD)
    assert (await point(router, NEW, Slot.PREVIEW)).preview == NEW


async def mirrors(api: Api, namespace: str, kind: Kind = HTTP_ROUTE) -> list[int | None]:
    """Return the percentage of each of the route's mirror filters."""
    filters = (await api.get(kind, namespace, "shop"))["spec"]["rules"][0].get("filters", ())
    return [entry["requestMirror"].get("percent") for entry in filters]


async def test_a_percentage_needs_the_gateways_feature(api: Api, namespace: str, caches: Informers) -> None:
    await api.create(HTTP_ROUTE, namespace, {"metadata": {"name": "shop"}, "spec": ROUTE})
    await list_features(api, namespace, MIRROR)
    with pytest.raises(PermanentBackendError, match="does not list the feature HTTPRouteRequestPercentageMirror"):
        await mirroring(api, namespace, caches, 1).prepare([Target(OLD)])
    await list_features(api, namespace, MIRROR, features.PERCENTAGE)
    await preview(mirroring(api, namespace, caches, 1))
    assert await mirrors(api, namespace) == [1]


async def test_an_abort_stops_the_mirror_after_the_gateway_was_deleted(
    api: Api, namespace: str, caches: Informers
) -> None:
    await api.create(HTTP_ROUTE, namespace, {"metadata": {"name": "shop"}, "spec": ROUTE})
    router = mirroring(api, namespace, caches, 1)
    await preview(router)
    await api.delete(GATEWAY, namespace, "edge")
    await point(router, OLD, Slot.PREVIEW)
    assert await mirrors(api, namespace) == []


async def test_crds_that_drop_the_percentage_are_refused_before_any_write(
    api: Api, namespace: str, caches: Informers, old_kind: Kind
) -> None:
    with pytest.raises(PermanentBackendError, match=r"every request would be mirrored.*v1\.3"):
        await mirroring(api, namespace, caches, 1).prepare([Target(OLD)])
    assert (await api.get(old_kind, namespace, "shop"))["metadata"]["generation"] == 1


async def test_a_filter_that_copies_every_request_is_reported_and_removed(
    api: Api, namespace: str, caches: Informers, old_kind: Kind
) -> None:
    await preview(mirroring(api, namespace, caches, 100))
    router = mirroring(api, namespace, caches, 1)
    assert (await router.observe()).preview == Foreign("a mirror of 100% of the requests")
    with pytest.raises(PermanentBackendError, match="every request would be mirrored"):
        await point(router, NEW, Slot.PREVIEW)
    assert await mirrors(api, namespace, old_kind) == []


async def test_a_written_filter_is_read_back(
    api: Api, namespace: str, caches: Informers, old_kind: Kind, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def is_inconclusive(*_: object) -> bool:
        return False

    monkeypatch.setattr(features, "_drops_percent", is_inconclusive)
    with pytest.raises(PermanentBackendError, match="every request would be mirrored"):
        await preview(mirroring(api, namespace, caches, 1))
    assert await mirrors(api, namespace, old_kind) == []


async def test_a_closed_preview_has_no_mirror_and_another_process_sees_it_as_closed(
    api: Api, namespace: str, caches: Informers
) -> None:
    await api.create(HTTP_ROUTE, namespace, {"metadata": {"name": "shop"}, "spec": ROUTE})
    router = mirroring(api, namespace, caches, 1)
    await preview(router)
    await router.point(Slot.PREVIEW, NOTHING, if_version=(await router.observe()).version)
    state = await mirroring(api, namespace, caches, 1).observe()
    assert (state.active, state.preview, await mirrors(api, namespace)) == (OLD, NOTHING, [])
    assert (await point(router, OLD, Slot.PREVIEW)).preview == OLD
