"""Which rules of a gateway's object belong to the rollout, and which of them no router would switch."""

from typing import Any

import pytest
import yaml

from bluegreen.backends.kubernetes.preflight import in_series
from bluegreen.backends.kubernetes.routers.ingress_fields import service_fields
from bluegreen.backends.kubernetes.routers.ingress_weights import KINDS, SlotFields, read
from bluegreen.backends.kubernetes.routers.istio.destinations import Root
from bluegreen.backends.kubernetes.routers.istio.options import Options
from bluegreen.backends.kubernetes.routers.istio.routes import SlotRoutes
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout, RolloutPolicy, RouterSpec


def rollout_with(kind: str, *options: str) -> Rollout:
    """Return a rollout with one router of this kind for each YAML text of options."""
    routers = tuple(RouterSpec(kind, f"edge{index}", yaml.safe_load(text)) for index, text in enumerate(options))
    return Rollout("web", BlueGreen("web-active", "web-preview"), policy=RolloutPolicy(routers=routers))


def manifest(kind: str, spec: str, name: str = "web") -> dict[str, Any]:
    """Return an object with this YAML text as its spec."""
    return {"kind": kind, "metadata": {"name": name}, "spec": yaml.safe_load(spec)}


def lint(rollout: Rollout, *objects: Any) -> list[str]:
    """Return the problems that lint finds in the objects."""
    return [str(problem) for problem in in_series(rollout, objects)]


RULES = """
rules:
- {name: primary, backendRefs: [{name: web}]}
- {name: admin, backendRefs: [{name: web-admin}], sessionPersistence: {sessionName: s}}
- {name: api, backendRefs: [{name: web}]}
"""
ROUTES = """
http:
- {name: primary, route: [{destination: {host: web}}]}
- {name: admin, route: [{destination: {host: web-admin}}]}
- {name: api, route: [{destination: {host: web}}]}
"""


@pytest.mark.parametrize(
    ("kind", "options", "route", "problem"),
    [
        ("gatewayApi", "httpRoute: {name: web, rules: [%s]}", manifest("HTTPRoute", RULES), "rules.2: rule api"),
        ("istio", "virtualService: {name: web, routes: [%s]}", manifest("VirtualService", ROUTES), "http route api"),
    ],
)
def test_a_rule_on_the_root_service_must_be_switched_by_some_router(
    kind: str, options: str, route: Any, problem: str
) -> None:
    options = f"{{{options}, rootService: web}}"
    (found,) = lint(rollout_with(kind, options % "primary"), route)
    assert problem in found
    assert lint(rollout_with(kind, options % "primary", options % "api"), route) == []
    assert lint(rollout_with(kind, options % ""), route) == []


def test_backends_with_different_filters_are_not_merged() -> None:
    route = manifest("HTTPRoute", "rules: [{backendRefs: [{name: web}, {name: web, filters: [{type: ExtensionRef}]}]}]")
    (found,) = lint(rollout_with("gatewayApi", "{httpRoute: {name: web}, rootService: web}"), route)
    assert "the backends have different ports or filters" in found


def test_a_route_without_any_rule_name_points_to_the_version_of_the_crds() -> None:
    rollout = rollout_with("gatewayApi", "{httpRoute: {name: web, rules: [primary]}, rootService: web}")
    (found,) = lint(rollout, manifest("HTTPRoute", "rules: [{backendRefs: [{name: web}]}]"))
    assert "CRDs v1.4 or later" in found


SUBSET_ROUTER = "{virtualService: {name: web, routes: [%s]}, destinationRule: {name: web}}"
LEGACY = """
http:
- {name: legacy, route: [{destination: {host: web, subset: v1}}]}
- {name: primary, route: [{destination: {host: web}}]}
"""


def test_a_route_to_the_users_own_subset_is_neither_guessed_at_nor_rewritten() -> None:
    objects = manifest("VirtualService", LEGACY), manifest("DestinationRule", "host: web")
    (found,) = lint(rollout_with("istio", SUBSET_ROUTER % ""), *objects)
    assert "http.0: this route points to subset v1" in found
    assert lint(rollout_with("istio", SUBSET_ROUTER % "primary"), *objects) == []
    slots = SlotRoutes.of(objects[0], Options("web", "web"), Root("web", "default", subsets=True))
    assert [step["path"] for step in slots.pointed(Slot.ACTIVE, RevisionId("a"))] == [
        "/spec/http/1/route/0/destination"
    ]


def test_a_subsets_traffic_policy_is_not_dropped() -> None:
    rule = manifest("DestinationRule", "{host: web, subsets: [{name: v1, trafficPolicy: {tls: {mode: SIMPLE}}}]}")
    (found,) = lint(rollout_with("istio", SUBSET_ROUTER % "legacy, primary"), manifest("VirtualService", LEGACY), rule)
    assert "would replace subset v1, and lose its trafficPolicy" in found


def test_a_route_whose_weight_was_set_to_zero_can_still_be_rolled_back() -> None:
    route = "[{destination: {host: web, subset: 08cd02b6cb}, weight: 0}, {destination: {host: sorry}, weight: 100}]"
    service = manifest("VirtualService", f"http: [{{route: {route}}}]")
    slots = SlotRoutes.of(service, Options("web", "web"), Root("web", "default", subsets=True))
    assert slots.shown(Slot.ACTIVE) == "08cd02b6cb"


@pytest.mark.parametrize(
    ("kind", "spec", "paths"),
    [
        ("Ingress", "defaultBackend: {service: {name: web}}", ["/spec/defaultBackend/service/name"]),
        (
            "IngressRoute",
            "routes: [{middlewares: [{name: web}], services: "
            "[{name: web, kind: TraefikService}, {name: web, namespace: other}, {name: web}]}]",
            ["/spec/routes/0/services/2/name"],
        ),
        (
            "TraefikService",
            "mirroring: {name: web, mirrors: [{name: web}]}",
            ["/spec/mirroring/name", "/spec/mirroring/mirrors/0/name"],
        ),
        ("VirtualServer", "upstreams: [{name: web}, {service: web}]", ["/spec/upstreams/1/service"]),
        ("Mapping", "service: http://web.default:80", ["/spec/service"]),
        ("Mapping", "service: web.other:80", []),
    ],
)
def test_only_references_to_services_in_the_rollouts_namespace_are_found(
    kind: str, spec: str, paths: list[str]
) -> None:
    assert [field.path for field in service_fields(KINDS[kind][0], manifest(kind, spec), "default")] == paths


def test_a_field_that_another_router_switches_is_left_to_it() -> None:
    options = "{kind: VirtualServer, name: web, rootService: web, path: /spec/upstreams/%d/service}"
    rollout = rollout_with("ingressWeights", options % 0, options % 1)
    layer = RouterContext("edge0", rollout, rollout.policy.routers[0].options)
    server = manifest("VirtualServer", "upstreams: [{service: web}, {service: web}, {service: web}]")
    switched = SlotFields(layer, read(layer), {Slot.ACTIVE: server}).switched(Slot.ACTIVE)
    assert [field.keys[2] for field in switched] == [0, 2]


def test_a_second_field_in_the_previews_object_is_refused() -> None:
    options = "{kind: Mapping, name: web, rootService: web, preview: {kind: VirtualServer, name: beta}}"
    server = manifest("VirtualServer", "upstreams: [{service: web}, {service: web}]", "beta")
    (found,) = lint(rollout_with("ingressWeights", options), server)
    assert "upstreams.1.service: this field routes to Service web" in found
