"""An edit to a gateway's object during a release may stop the release, but never its rollback."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HTTP_ROUTE, SERVICE, VIRTUAL_SERVICE, Kind
from bluegreen.backends.kubernetes.routers.gateway_api import GatewayApiRouter
from bluegreen.backends.kubernetes.routers.ingress_weights import KINDS, IngressWeightsRouter
from bluegreen.backends.kubernetes.routers.istio import IstioRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot, Target
from bluegreen.errors import BackendError
from tests.backends.kubernetes import releases, shop
from tests.backends.kubernetes.gateway_routes import RoutedShop
from tests.backends.kubernetes.releases import NEW, OLD, assert_only_rollback_works, point, promote
from tests.backends.kubernetes.virtual_services import SUBSETS, Shop, to
from tests.cluster.cluster import Cluster
from tests.cluster.traefik import Traefik
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.cluster]
INGRESS = KINDS["Ingress"][0]
TO_ROOT = {"backendRefs": [{"name": "shop-all", "port": 80}]}


async def edit(api: Api, kind: Kind, namespace: str, path: str, value: Any, name: str = "shop") -> Any:
    """Add or replace a field as another client would, and return the object's new spec."""
    return (await api.patch(kind, namespace, name, [{"op": "add", "path": path, "value": value}]))["spec"]


@pytest.fixture
async def routed(api: Api, namespace: str) -> RoutedShop:
    """An HTTPRoute without a parent, so that no gateway has to accept it."""
    await releases.create_replica_sets(api, namespace)
    front = RoutedShop(api, namespace, Traefik())
    await front.open(parentRefs=[])
    return front


HTTP_ROUTE_EDITS = {
    "new rule": ("/spec/rules/-", {"name": "api", **TO_ROOT}, "rule api routes to Service shop-all, but no router"),
    "renamed rule": ("/spec/rules/1/name", "main", "no rule is named primary"),
    "renamed preview": ("/spec/rules/0/name", "beta", "no rule is named preview"),
    "preview without backends": ("/spec/rules/0/backendRefs", [], "the rule has no backend"),
    "preview to the active Service": ("/spec/rules/0/backendRefs/0/name", "shop", "the `service` router already"),
}


@pytest.mark.sampled("renamed rule", "preview without backends")
@pytest.mark.parametrize(("path", "value", "problem"), HTTP_ROUTE_EDITS.values(), ids=HTTP_ROUTE_EDITS)
async def test_an_edited_http_route_is_rolled_back(
    path: str, value: Any, problem: str, routed: RoutedShop, caches: Informers
) -> None:
    router = GatewayApiRouter(routed.api, caches, routed.layer())
    await promote(router)
    await routed.edit((path, value))
    await assert_only_rollback_works(router, problem)
    assert (await routed.read())["spec"]["rules"][1]["backendRefs"][0]["name"] == f"shop-all-{OLD}"


async def test_a_second_http_route_holds_up_a_promotion(routed: RoutedShop, caches: Informers) -> None:
    router = GatewayApiRouter(routed.api, caches, routed.layer())
    await promote(router)
    await routed.api.create(HTTP_ROUTE, routed.namespace, {"metadata": {"name": "api"}, "spec": {"rules": [TO_ROOT]}})
    await assert_only_rollback_works(router, "in HTTPRoute api, rule 0 routes to Service shop-all")


async def test_a_rollback_keeps_another_backends_share_of_a_rule(routed: RoutedShop, caches: Informers) -> None:
    router = GatewayApiRouter(routed.api, caches, routed.layer())
    await promote(router)
    legacy = {"name": "legacy", "port": 81, "weight": 10}
    await routed.edit(("/spec/rules/1/backendRefs/0/weight", 90), ("/spec/rules/1/backendRefs/0", legacy))
    versions = {(await point(router, OLD)).version for _ in range(3)}
    await router.prepare([Target(OLD)])
    backends = (await routed.read())["spec"]["rules"][1]["backendRefs"]
    live = {(ref["name"], ref["port"], ref["weight"]) for ref in backends if ref["weight"]}
    assert live == {(f"shop-all-{OLD}", 80, 90), ("legacy", 81, 10)}
    assert (len(versions), (await router.observe()).active) == (3, OLD)


async def test_a_missing_service_of_another_rule_does_not_hold_up_a_rollback(
    routed: RoutedShop, caches: Informers, traefik: Traefik
) -> None:
    await routed.edit(("/spec/parentRefs", routed.route()["spec"]["parentRefs"]))
    router = GatewayApiRouter(routed.api, caches, routed.layer())
    await promote(router)
    help_page = {
        "matches": [{"path": {"value": f"/{routed.namespace}/help"}}],
        "backendRefs": [{"name": "x", "port": 80}],
    }
    await routed.edit(("/spec/rules/-", help_page))
    await until(router.observe, holds=lambda state: "ResolvedRefs=False" in state.note)
    await point(router, OLD)
    await until(router.observe, within_s=30, holds=lambda state: state.converged)


async def test_a_rollback_needs_no_root_service(routed: RoutedShop, caches: Informers) -> None:
    await promote(GatewayApiRouter(routed.api, caches, routed.layer()))
    await routed.api.delete(SERVICE, routed.namespace, "shop-all")
    restarted = GatewayApiRouter(routed.api, caches, routed.layer())
    await point(restarted, OLD)
    await point(restarted, OLD, Slot.PREVIEW)
    await restarted.prepare([Target(OLD)])
    assert (await restarted.observe()).prepared == {Target(OLD)}


async def test_a_deleted_pool_does_not_stop_a_rollback(routed: RoutedShop, caches: Informers) -> None:
    pools = ["shop-x", "shop-y", "shop-z"]
    await evolve(routed, has_record=True).expose(*pools)
    await routed.edit(("/spec/rules", routed.route("shop-x")["spec"]["rules"]))
    router = GatewayApiRouter(routed.api, caches, routed.layer(reached_by={"pools": pools}))
    await promote(router)
    await routed.api.delete(SERVICE, routed.namespace, "shop-x")
    await assert_only_rollback_works(router, "Service shop-x is listed in `pools`, but does not exist")


async def test_the_stable_revisions_service_is_recreated_despite_a_problem(
    routed: RoutedShop, caches: Informers
) -> None:
    router = GatewayApiRouter(routed.api, caches, routed.layer())
    await promote(router)
    await router.prepare([Target(NEW)])
    await routed.edit(("/spec/rules/-", TO_ROOT))
    await router.prepare([Target(OLD), Target(NEW)])
    assert (await point(router, OLD)).active == OLD


VIRTUAL_SERVICE_EDITS = {
    "new route": (
        "/spec/http/-",
        {"name": "api", "route": to("shop-all")},
        "http route api points to shop-all, but no",
    ),
    "renamed route": ("/spec/http/1/name", "main", "no route is named primary"),
    "renamed preview": ("/spec/http/0/name", "beta", "no route is named preview"),
    "preview to the active Service": ("/spec/http/0/route", to("shop"), "the `service` router already"),
    "mirror": ("/spec/http/1/mirror", {"host": "audit"}, "already mirrors to audit"),
}


@pytest.mark.sampled("renamed route", "mirror")
@pytest.mark.parametrize(("path", "value", "problem"), VIRTUAL_SERVICE_EDITS.values(), ids=VIRTUAL_SERVICE_EDITS)
async def test_an_edited_virtual_service_is_rolled_back(
    path: str, value: Any, problem: str, cluster: Cluster, api: Api, namespace: str, caches: Informers
) -> None:
    await releases.create_replica_sets(api, namespace)
    front = Shop(cluster, api, namespace)
    await front.open()
    routes = {"name": "shop", "routes": ["primary"], "previewRoutes": ["preview"]}
    router = IstioRouter(api, caches, front.layer(SUBSETS, virtualService=routes, mirror={"percentage": 5}))
    await promote(router)
    before = await edit(api, VIRTUAL_SERVICE, namespace, path, value)
    await assert_only_rollback_works(router, problem)
    await point(router, OLD, Slot.PREVIEW)
    after = (await front.read())["spec"]
    assert after["http"][1]["route"] == to("shop-all", OLD)
    assert after["http"][2:] == before["http"][2:]
    assert after["http"][1]["mirror"]["host"] == before["http"][1]["mirror"]["host"]


def host_rule(host: str, service: str) -> dict[str, Any]:
    """Return one rule of an Ingress."""
    backend = {"service": {"name": service, "port": {"number": 80}}}
    return {"host": host, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}


async def create_ingress(api: Api, namespace: str, name: str, *services: str) -> None:
    """Create an Ingress with one host for each Service."""
    rules = [host_rule(f"host{index}.example", service) for index, service in enumerate(services)]
    await api.create(INGRESS, namespace, {"metadata": {"name": name}, "spec": {"rules": rules}})


async def ingress_services(api: Api, namespace: str, name: str = "shop") -> list[str]:
    """Return the Service of each of the Ingress's hosts."""
    rules = (await api.get(INGRESS, namespace, name))["spec"]["rules"]
    return [rule["http"]["paths"][0]["backend"]["service"]["name"] for rule in rules]


async def ingress_router(api: Api, namespace: str, caches: Informers, **options: Any) -> IngressWeightsRouter:
    """Return a router for the Ingress `shop`."""
    await releases.create_replica_sets(api, namespace)
    await RoutedShop(api, namespace, Traefik()).expose("shop-all")
    options = {"kind": "Ingress", "name": "shop", "rootService": "shop-all", **options}
    return IngressWeightsRouter(api, caches, RouterContext("edge", shop.rollout(namespace), options))


async def test_every_host_of_an_ingress_is_switched_and_other_applications_stay(
    api: Api, namespace: str, caches: Informers
) -> None:
    await shop.expose(api, namespace, "shop-all-20240101")
    await create_ingress(api, namespace, "shop", "shop-all", "shop-all-admin", "shop-all", "shop-all-20240101")
    router = await ingress_router(api, namespace, caches)
    await promote(router)
    new = f"shop-all-{NEW}"
    assert await ingress_services(api, namespace) == [new, "shop-all-admin", new, "shop-all-20240101"]
    await edit(api, INGRESS, namespace, "/spec/rules/-", host_rule("late.example", "shop-all"))
    assert (await router.observe()).active != NEW
    await point(router, OLD)
    assert (await ingress_services(api, namespace))[::2] == [f"shop-all-{OLD}"] * 3


async def test_a_rule_inserted_at_the_routers_path_is_not_overwritten(
    api: Api, namespace: str, caches: Informers
) -> None:
    await create_ingress(api, namespace, "shop", "shop-all", "shop-all")
    preview = {"kind": "Ingress", "name": "shop", "path": "/spec/rules/1/http/paths/0/backend/service/name"}
    router = await ingress_router(api, namespace, caches, preview=preview)
    await promote(router)
    await edit(api, INGRESS, namespace, "/spec/rules/0", host_rule("help.example", "help"))
    await assert_only_rollback_works(router, "this field routes to Service help")
    with pytest.raises(BackendError, match="has no field"):  # the preview's path now leads to the live host
        await point(router, NEW, Slot.PREVIEW)
    assert await ingress_services(api, namespace) == ["help", f"shop-all-{OLD}", f"shop-all-{OLD}"]


async def test_a_deleted_preview_ingress_does_not_stop_a_rollback(api: Api, namespace: str, caches: Informers) -> None:
    for name in ("shop", "preview"):
        await create_ingress(api, namespace, name, "shop-all")
    router = await ingress_router(api, namespace, caches, preview={"kind": "Ingress", "name": "preview"})
    await promote(router)
    await api.delete(INGRESS, namespace, "preview")
    await assert_only_rollback_works(router, f"Ingress {namespace}/preview does not exist")


async def test_a_second_ingress_holds_up_a_promotion(api: Api, namespace: str, caches: Informers) -> None:
    await create_ingress(api, namespace, "shop", "shop-all")
    router = await ingress_router(api, namespace, caches)
    await promote(router)
    await create_ingress(api, namespace, "partner", "shop-all")
    await assert_only_rollback_works(router, "in Ingress partner, /spec/rules/0/http/paths/0/backend/service/name")
