"""What can be told of an Istio layer before anything is asked: its options, and the VirtualService they name."""

from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.routers.istio import problems, read
from bluegreen.backends.kubernetes.routers.istio.destinations import Root
from bluegreen.backends.kubernetes.routers.istio.options import Options
from bluegreen.backends.kubernetes.routers.istio.release import PointedRoutes
from bluegreen.backends.kubernetes.routers.istio.routes import SlotRoutes
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Slot
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout, RolloutPolicy, RouterSpec
from bluegreen.errors import SpecError

A, B = RevisionId("6d4f"), RevisionId("7c9b")
ROOT = Root("shop-all", "default", subsets=True, revisions=frozenset({A, B}), foreign=frozenset({"v1"}))
OPTIONS = Options("shop", destination_rule="shop")


def a_rollout(*kinds: str, preview: str = "shop-preview") -> Rollout:
    """A rollout with these routers."""
    routers = tuple(RouterSpec(kind, kind) for kind in kinds)
    return Rollout("shop", BlueGreen("shop", preview), policy=RolloutPolicy(routers=routers))


def a_virtual_service(spec: str) -> Any:
    """As the API server gives it."""
    return {"metadata": {"name": "shop"}, "spec": yaml.safe_load(spec)}


def said(spec: str, rollout: Rollout, options: Options = OPTIONS, root: Root | None = ROOT) -> str:
    """All that is wrong with a VirtualService."""
    return "\n".join(map(str, problems(a_virtual_service(spec), rollout, options, root)))


ARTICLE = """
hosts: [my-app]
http:
- route:
  - destination: {host: %s, port: {number: 80}}
    weight: 100
"""


@pytest.mark.parametrize("host", ["shop", "shop.default", "shop.default.svc", "shop.default.svc.cluster.local"])
@pytest.mark.parametrize("root", [None, ROOT])
def test_a_route_to_the_service_that_a_layer_switches_needs_no_layer_of_its_own(host: str, root: Root | None) -> None:
    error = said(ARTICLE % host, a_rollout("service", "istio"), root=root)
    assert (
        "spec.http.0: this route points to Service shop, whose selector the `service` router already switches" in error
    )
    assert "only one router may switch this traffic: remove the `istio` router" in error
    assert "write `host: shop-all`" in error


def test_what_another_layer_does_not_switch_is_fine() -> None:
    assert said(ARTICLE % "shop-all", a_rollout("service", "istio")) == ""
    assert said(ARTICLE % "shop-all.default.svc.cluster.local", a_rollout("service", "istio")) == ""
    root = Root("shop", "default", subsets=True)
    assert said(ARTICLE % "shop", a_rollout("istio"), root=root) == ""


def test_subsets_of_the_service_that_a_layer_switches_are_refused() -> None:
    error = said(ARTICLE % "shop", a_rollout("service", "istio"), root=Root("shop", "default", subsets=True))
    assert "the subsets belong to Service shop, whose selector the `service` router switches" in error
    assert "set the DestinationRule's host to a Service that selects all revisions" in error


def test_a_service_of_the_same_name_elsewhere_is_another() -> None:
    error = said(ARTICLE % "shop.staging.svc.cluster.local", a_rollout("service", "istio"))
    assert error == "spec: no route points to Service shop-all (write `host: shop-all` in the route to be switched)"


def test_a_virtual_service_that_only_delegates_names_its_delegates() -> None:
    spec = """
    http:
    - {name: api, match: [{uri: {prefix: /api}}], delegate: {name: shop-api, namespace: apis}}
    - {name: rest, delegate: {name: shop-pages}}
    """
    assert said(spec, a_rollout("istio")).splitlines() == [
        "spec.http.0: this route is delegated to VirtualService apis/shop-api "
        "(set the router's virtualService option to the delegate VirtualService)",
        "spec.http.1: this route is delegated to VirtualService shop-pages "
        "(set the router's virtualService option to the delegate VirtualService)",
    ]
    assert "http.1" in said(spec, a_rollout("istio"), Options("shop", "shop", routes=("rest",)))


def test_a_named_route_has_to_be_there_and_to_lead_to_the_rollout() -> None:
    spec = """
    http:
    - {name: primary, route: [{destination: {host: shop-all}}]}
    - {name: legacy, route: [{destination: {host: old-shop}}]}
    tcp:
    - {match: [{port: 3306}], route: [{destination: {host: shop-all}}]}
    """
    layer = RouterContext("istio", a_rollout("istio"), {
        "virtualService": {
            "name": "shop", "routes": ["primry", "legacy"], "tcpRoutes": [{"port": 3307}],
            "tlsRoutes": [{"sniHosts": ["shop.example"]}],
        },
        "rootService": "shop-all",
    })  # fmt: skip
    assert said(spec, layer.rollout, read(layer)).splitlines() == [
        "spec.http: no route is named primry (available: primary, legacy)",
        "spec.tls: no route has a match for shop.example "
        "(correct or remove that entry in the `istio` router's tlsRoutes option)",
        "spec.tcp: no route has a match for port 3307 "
        "(correct or remove that entry in the `istio` router's tcpRoutes option)",
        "spec.http.1: this route sends no traffic to Service shop-all "
        "(write `host: shop-all` in the route's destination)",
    ]


def test_all_that_is_wrong_with_the_options_is_told_at_once() -> None:
    options = {
        "virtualService": {"routes": "primary", "tcpRoutes": [{"port": 0}]},
        "destinatonRule": {"name": "shop"},
        "mirror": {"percentage": 110},
    }
    with pytest.raises(SpecError) as caught:
        read(RouterContext("istio", a_rollout("istio"), options))
    assert [".".join(map(str, one.path)) for one in caught.value.problems] == [
        "virtualService.name",
        "virtualService.routes",
        "virtualService.tcpRoutes.0.port",
        "mirror.percentage",
        "destinatonRule",
    ]
    assert "did you mean destinationRule?" in str(caught.value)


@pytest.mark.parametrize(
    ("options", "error"),
    [
        ({}, "either destinationRule or rootService is required"),
        (
            {"destinationRule": {"name": "shop"}, "rootService": "shop-all"},
            "destinationRule and rootService are both set",
        ),
        ({"rootService": "shop"}, "another router already switches the selector of Service shop"),
        (
            {"rootService": "shop-all", "mirror": {"percentage": 5}},
            "needs a preview, but the rollout has no previewService",
        ),
    ],
)
def test_options_that_contradict_each_other_or_the_rollout_are_refused(options: Any, error: str) -> None:
    with pytest.raises(SpecError, match=error):
        read(RouterContext("istio", a_rollout("service", preview=""), {"virtualService": {"name": "shop"}, **options}))


@pytest.mark.parametrize(
    ("route", "shown"),
    [
        ("[{destination: {host: shop-all, subset: 6d4f}}]", A),
        ("[{destination: {host: shop-all}}]", EVERYTHING),
        ("[{destination: {host: shop-all, subset: v1}}]", Foreign("subset v1 of Service shop-all")),
        ("[{destination: {host: shop-all, subset: 6d4f}, weight: 90}, {destination: {host: old-shop}, weight: 10}]", A),
        (
            "[{destination: {host: shop-all, subset: 6d4f}, weight: 90},"
            " {destination: {host: shop-all, subset: 7c9b}, weight: 10}]",
            Foreign("several at once: revision 6d4f, revision 7c9b"),
        ),
        (
            "[{destination: {host: shop-all, subset: 6d4f}, weight: 100},"
            " {destination: {host: shop-all, subset: 7c9b}, weight: 0}]",
            A,
        ),
    ],
)
def test_a_route_shows_what_gets_its_traffic(route: str, shown: object) -> None:
    slots = SlotRoutes.of(a_virtual_service(f"http: [{{route: {route}}}]"), OPTIONS, ROOT)
    assert slots.shown(Slot.ACTIVE) == shown
    assert slots.shown(Slot.PREVIEW) == NOTHING


def previewed(*steps: dict[str, Any]) -> SlotRoutes:
    """What a look shows of a preview by header and by mirroring, after these steps of a patch."""
    live = "{name: primary, route: [{destination: {host: shop-all, subset: 6d4f}}], timeout: 5s}"
    by_header = "{name: preview, route: [{destination: {host: shop-all, subset: 7c9b, port: {number: 80}}}]}"
    shop = a_virtual_service(f"http: [{by_header}, {live}]")
    for step in steps:
        *parents, last = str(step["path"]).split("/")[1:]
        there: Any = shop
        for key in parents:
            there = there[int(key) if key.isdigit() else key]
        there[last] = step["value"]
    options = Options("shop", destination_rule="shop", preview_routes=("preview",), mirror_percentage=10)
    return SlotRoutes.of(shop, options, ROOT)


def test_a_preview_that_shows_nothing_leads_where_nobody_is_and_is_mirrored_nothing() -> None:
    """Envoy answers 503 for a subset that there is not. Live traffic stays as it is."""
    full = previewed(*previewed().pointed(Slot.PREVIEW, B))
    assert (full.shown(Slot.ACTIVE), full.shown(Slot.PREVIEW)) == (A, B)
    emptied = previewed(*previewed().pointed(Slot.PREVIEW, B), *full.pointed(Slot.PREVIEW, NOTHING))
    assert (emptied.shown(Slot.ACTIVE), emptied.shown(Slot.PREVIEW)) == (A, NOTHING)
    preview, live = emptied.virtual_service["spec"]["http"]
    assert preview["route"][0]["destination"] == {"host": "shop-all", "subset": "no-revision", "port": {"number": 80}}
    assert live["route"] == [{"destination": {"host": "shop-all", "subset": A}}]
    assert (live["mirrorPercentage"], emptied.used()) == ({"value": 0}, {A})


def test_a_route_that_mirrors_to_one_place_already_is_told_to_name_several() -> None:
    spec = "http: [{route: [{destination: {host: shop-all}}], mirror: {host: audit}}]"
    mirroring = Options("shop", destination_rule="shop", mirror_percentage=10)
    assert said(spec, a_rollout("istio"), mirroring) == (
        "spec.http.0.mirror: this route already mirrors to audit, and `mirror` allows only one destination (move that "
        "destination into the `mirrors` list, where the new revision can be added)"
    )
    assert said(spec, a_rollout("istio")) == ""
    assert said(spec.replace("audit", "shop-all"), a_rollout("istio"), mirroring) == ""


RELEASED = """
http:
- route:
  - {destination: {host: shop-all, SUBSET}, weight: 90}
  - {destination: {host: legacy, subset: v1}, weight: 10}
  MIRRORS
- route: [{destination: {host: shop-all, subset: v1}}]
- route: [{destination: {host: help}}]
tcp: [{route: [{destination: {host: shop-all, SUBSET}}]}]
"""


@pytest.mark.parametrize(
    ("mirrors", "left"),
    [
        ("mirror: {host: shop-all, subset: 7c9b}, mirrorPercentage: {value: 5}", ""),
        ("mirror: {host: audit}", "mirror: {host: audit}"),
        (
            "mirrors: [{destination: {host: audit}}, {destination: {host: shop-all, subset: no-revision}}]",
            "mirrors: [{destination: {host: audit}}]",
        ),
    ],
)
def test_released_routes_lead_to_all_revisions_and_what_is_not_ours_stays(mirrors: str, left: str) -> None:
    def written(subset: str, more: str) -> Any:
        lines = RELEASED.replace(", SUBSET", subset).replace("MIRRORS", more.replace(", mirrorP", "\n  mirrorP"))
        return a_virtual_service(lines)

    routes = PointedRoutes(NotImplemented, there := written(", subset: 6d4f", mirrors), [ROOT])
    assert routes.revisions == {A}
    for step in routes.steps():
        _, _, kind, index = step["path"].split("/")
        assert step["op"] == "replace"
        there["spec"][kind][int(index)] = step["value"]
    assert there == written("", left)


def test_a_revision_with_a_service_of_its_own_is_reached_by_its_host() -> None:
    root = Root("shop-all", "default", subsets=False, revisions=frozenset({A}))
    full = "{host: shop-all-6d4f.default.svc.cluster.local, port: {number: 80}}"
    slots = SlotRoutes.of(a_virtual_service(f"http: [{{route: [{{destination: {full}}}]}}]"), OPTIONS, root)
    assert slots.shown(Slot.ACTIVE) == A
    host = "shop-all-7c9b.default.svc.cluster.local"
    written = {"op": "add", "path": "/spec/http/0/route/0/destination", "value": {"host": host, "port": {"number": 80}}}
    assert slots.pointed(Slot.ACTIVE, B) == [written]
