"""What can be told of a `gatewayApi` layer before anything is asked: its options, and the route they name."""

from typing import Any

import pytest
import yaml
from attrs import evolve

from bluegreen.backends.kubernetes.preflight import in_series
from bluegreen.backends.kubernetes.routers.gateway_api import problems, read
from bluegreen.backends.kubernetes.routers.gateway_api.acceptance import acceptance_problem
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, RouterSpec
from bluegreen.errors import SpecError

ROUTE = "httpRoute: {name: shop}, "
ROOT = ROUTE + "rootService: shop-all"


def a_layer(options: str, *, preview: str = "shop-preview", settle_s: float = 2) -> RouterContext:
    """The layer with these options, beside one that switches the Services."""
    given = yaml.safe_load(f"{{{options}}}")
    routers = (RouterSpec(), RouterSpec("gatewayApi", "edge", given))
    policy = RolloutPolicy(routers=routers, settle_seconds=settle_s)
    return RouterContext("edge", Rollout("shop", BlueGreen("shop", preview), policy=policy), given)


@pytest.mark.parametrize(
    ("options", "said"),
    {
        "nothing": ("", "httpRoute: the route to switch is missing"),
        "two routes": (ROOT + ", grpcRoute: {name: x}", "grpcRoute: a router can switch only one route"),
        "no way to a revision": (ROUTE, "rootService: either rootService or pools is required"),
        "two ways": (ROOT + ", pools: [a, b]", "rootService: rootService and pools are both set"),
        "one pool": (ROUTE + "pools: [a]", "pools: expected at least two Services, all different"),
        "the same pool twice": (ROUTE + "pools: [a, b, a]", "pools: expected at least two Services, all different"),
        "a Service that another layer has": (
            ROUTE + "rootService: shop",
            "rootService: another router already switches the selector of Service shop",
        ),
        "a pool that another layer has": (
            ROUTE + "pools: [a, shop]",
            "pools: another router already switches the selector of Service shop",
        ),
        "a misspelt field": (ROOT + ", miror: {percentage: 1}", "miror: unknown field (did you mean mirror?)"),
        "no copies": (ROOT + ", mirror: {percentage: 0}", "mirror.percentage: expected an integer from 1 to 100"),
        "a time that is none": (ROOT + ", settleSeconds: soon", "settleSeconds: expected a number of seconds"),
        "no name": ("httpRoute: {rules: [a]}, rootService: shop-all", "httpRoute.name: required field is missing"),
    }.values(),
)
def test_options_that_are_wrong_are_told_with_their_place(options: str, said: str) -> None:
    with pytest.raises(SpecError) as caught:
        read(a_layer(options))
    assert said in str(caught.value)


@pytest.mark.parametrize("more", ["mirror: {percentage: 5}", "httpRoute: {name: shop, previewRules: [preview]}"])
def test_without_a_preview_service_there_is_no_preview(more: str) -> None:
    read(a_layer(f"{ROOT}, {more}"))
    with pytest.raises(SpecError, match="needs a preview, but the rollout has no previewService"):
        read(a_layer(f"{ROOT}, {more}", preview=""))


def test_its_settle_time_is_what_was_measured_unless_somebody_says_more() -> None:
    assert [read(a_layer(ROOT, settle_s=policy)).settle_s for policy in (0, 2, 8)] == [3, 3, 8]
    assert read(a_layer(ROOT + ", settleSeconds: 0.5", settle_s=8)).settle_s == 0.5


def a_route(spec: str) -> Any:
    """As the API server gives it."""
    metadata = {"name": "shop", "namespace": "default", "generation": 7}
    return {"kind": "HTTPRoute", "metadata": metadata, "spec": yaml.safe_load(spec)}


@pytest.mark.parametrize(
    ("spec", "said"),
    {
        "in series": (
            "rules: [{backendRefs: [{name: shop, port: 80}]}]",
            "spec.rules.0.backendRefs: this route points to Service shop, whose selector the `service` router "
            "already switches",
        ),
        "elsewhere": (
            "rules: [{backendRefs: [{name: help, port: 80}]}]",
            "spec.rules: no rule routes to Service shop-all",
        ),
        "no rules": ("{}", "spec.rules: no rule routes to Service shop-all"),
        "clients that stay": (
            "rules: [{backendRefs: [{name: shop-all}], sessionPersistence: {sessionName: s}}]",
            "spec.rules.0.sessionPersistence: sessionPersistence keeps each client on its first revision",
        ),
        "clients that stay elsewhere": (
            "rules: [{backendRefs: [{name: shop-all}]}, {backendRefs: [{name: x}], sessionPersistence: {}}]",
            "",
        ),
        "beaten by a ServiceProfile": (
            "{parentRefs: [{kind: Service, name: shop}], rules: [{backendRefs: [{name: shop-all}]}]}",
            "spec.parentRefs.0: Linkerd uses ServiceProfile shop.default.svc.cluster.local",
        ),
        "a ServiceProfile of another Service": (
            "{parentRefs: [{kind: Service, name: sho}], rules: [{backendRefs: [{name: shop-all-6d4f5b8c79}]}]}",
            "",
        ),
    }.values(),
)
def test_a_route_that_cannot_be_switched_is_told_before_a_release(spec: str, said: str) -> None:
    layer = a_layer(ROOT)
    profile = {"kind": "ServiceProfile", "metadata": {"name": "shop.default.svc.cluster.local"}}
    wrong = [str(one) for one in problems(a_route(spec), layer.rollout, read(layer), [profile])]
    assert wrong[0].startswith(said) if said else wrong == []
    linted = in_series(layer.rollout, [a_route(spec), profile])
    assert [one.path[:2] for one in linted] == [("HTTPRoute", "shop")] * len(wrong)


def test_rules_that_are_not_there_are_told_with_those_that_are() -> None:
    layer = a_layer("httpRoute: {name: shop, rules: [main]}, rootService: shop-all")
    (wrong,) = problems(a_route("rules: [{name: primary}, {}]"), layer.rollout, read(layer))
    assert str(wrong) == "spec.rules: no rule is named main (available: primary)"


def a_report(name: str = "edge", generation: int | None = 7, **conditions: str) -> Any:
    """What one controller says of the route."""
    seen = {} if generation is None else {"observedGeneration": generation}
    found = [{"type": kind, "status": status, "reason": "Why", **seen} for kind, status in conditions.items()]
    return {"parentRef": {"name": name, "kind": "Gateway"}, "conditions": found}


GOOD = {"Accepted": "True", "ResolvedRefs": "True"}


@pytest.mark.parametrize(
    ("reports", "said"),
    {
        "all is well": ([a_report(**GOOD), a_report("inner", **GOOD)], ""),
        "no generation is told": ([a_report(**GOOD, generation=None), a_report("inner", Accepted="True")], ""),
        "one has not looked": ([a_report(**GOOD)], "no controller has accepted the route for Gateway inner yet"),
        "one is behind": (
            [a_report(**GOOD), a_report("inner", 6, **GOOD)],
            "Gateway inner has not accepted the latest",
        ),
        "one says nothing": ([a_report(**GOOD), a_report("inner")], "Gateway inner has not accepted the route yet"),
        "one refuses": (
            [a_report(**GOOD), a_report("inner", Accepted="True", ResolvedRefs="False")],
            "Gateway inner reports ResolvedRefs=False, Why",
        ),
        "one that is no parent any more": (
            [a_report(**GOOD), a_report("inner", **GOOD), a_report("old")],
            "",
        ),
    }.values(),
)
def test_every_parent_has_to_have_accepted_the_route_as_it_is(reports: Any, said: str) -> None:
    route = a_route("parentRefs: [{name: edge}, {name: inner}]") | {"status": {"parents": reports}}
    found = acceptance_problem(route)
    assert found.startswith(said) if said else found == ""


def test_close_preview_is_refused_for_preview_rules_that_use_pools() -> None:
    def closing(options: str) -> RouterContext:
        layer = a_layer(options)
        policy = evolve(layer.rollout.policy, close_preview=True)
        return evolve(layer, rollout=evolve(layer.rollout, policy=policy))

    rules = "httpRoute: {name: shop, previewRules: [preview]}"
    read(closing(f"{rules}, rootService: shop-all"))
    read(closing(ROUTE + "pools: [a, b], mirror: {percentage: 5}"))
    with pytest.raises(SpecError, match="previewRules: closePreview cannot close these rules"):
        read(closing(f"{rules}, pools: [a, b, c]"))


@pytest.mark.parametrize(
    ("parent", "reported", "is_same"),
    [
        ({"namespace": "internal"}, {"namespace": "public"}, False),
        ({}, {"namespace": "public"}, False),
        ({"group": "networking.istio.io"}, {}, False),
        ({"namespace": "public"}, {"namespace": "public"}, True),
        ({}, {"namespace": "default", "group": "gateway.networking.k8s.io", "kind": "Gateway"}, True),
        ({"group": "", "kind": "Service"}, {"group": "core", "kind": "Service", "namespace": "default"}, True),
    ],
)
def test_a_parent_is_identified_with_its_namespace_and_group(parent: Any, reported: Any, is_same: bool) -> None:
    parents = [{"name": "edge", **fields} for fields in (reported, parent)]
    status = {"parents": [a_report(**GOOD) | {"parentRef": parents[0]}]}
    problem = acceptance_problem(a_route("{}") | {"spec": {"parentRefs": parents}, "status": status})
    assert (problem == "") == is_same
    assert is_same or parent.get("namespace", "edge") in problem


@pytest.mark.parametrize(
    ("parent", "reported", "is_accepted"),
    [
        ({"port": 80}, {}, True),
        ({}, {"sectionName": "http"}, True),
        ({}, {"namespace": "default"}, True),
        ({"namespace": "shop"}, {"namespace": "default"}, False),
        ({"port": 80}, {"port": 443}, False),
    ],
)
def test_a_controller_may_name_its_parent_inexactly(parent: Any, reported: Any, is_accepted: bool) -> None:
    route = {
        "metadata": {"namespace": "shop", "generation": 7},
        "spec": {"parentRefs": [{"name": "edge", **parent}]},
        "status": {"parents": [a_report(**GOOD) | {"parentRef": {"name": "edge", **reported}}]},
    }
    assert (acceptance_problem(route) == "") == is_accepted
