"""The router `ingressWeights` keeps every rule, with Traefik's own objects, and writes those of others as they are."""

import json
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any
from uuid import uuid4

import pytest

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.routers.ingress_weights import (
    KINDS,
    IngressWeightsRouter,
    SlotFields,
    problems,
    read,
)
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Slot, Target
from bluegreen.core.spec import RevisionId, RolloutPolicy
from bluegreen.errors import Conflict, SpecError
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.gateway_routes import PREVIEW, RoutedShop, followed
from tests.backends.kubernetes.load import load
from tests.backends.kubernetes.sample_requests import OTHER_RULES
from tests.cluster.cluster import Cluster
from tests.cluster.traefik import Traefik, definition
from tests.support.router_rules import cases
from tests.support.waiting import until

A, B, C = (RevisionId(letter * 10) for letter in "abc")
TRAEFIK = {
    "kind": "TraefikService",
    "name": "shop",
    "rootService": "shop-all",
    "preview": {"kind": "IngressRoute", "name": "shop-preview"},
    "settleSeconds": 0,
}


def a_layer(namespace: str, options: Any = TRAEFIK) -> RouterContext:
    """The layer with these options."""
    return RouterContext("edge", shop.rollout(namespace, policy=RolloutPolicy(settle_seconds=0)), options)


async def open_shop(front: RoutedShop) -> None:
    """A route for live requests, by a TraefikService, and one for the preview, which names a Service itself."""
    await front.expose("shop-all")
    to = {"name": "shop-all", "port": 80}
    path, header = f"PathPrefix(`/{front.namespace}`)", " && ".join(f"Header(`{k}`, `{v}`)" for k, v in PREVIEW.items())
    live = {"match": path, "kind": "Rule", "services": [{"name": "shop", "kind": "TraefikService"}]}
    made = {
        ("TraefikService", "shop"): {"weighted": {"services": [{**to, "weight": 1}]}},
        ("IngressRoute", "shop"): {"routes": [live]},
        ("IngressRoute", "shop-preview"): {
            "routes": [{"match": f"{path} && {header}", "kind": "Rule", "services": [to]}]
        },
    }
    for (kind, name), spec in made.items():
        await front.api.create(KINDS[kind][0], front.namespace, {"metadata": {"name": name}, "spec": spec})


@asynccontextmanager
async def a_case(front: RoutedShop, caches: Informers) -> AsyncGenerator[router.RouterCase]:
    """Traefik's own objects before a pod of each revision."""
    objects = {Slot.ACTIVE: ("TraefikService", "shop"), Slot.PREVIEW: ("IngressRoute", "shop-preview")}

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        await open_shop(front)

        async def elsewhere(slot: Slot, revision: RevisionId) -> None:
            kind, name = objects[slot]
            values = {"/metadata/labels": {"edit": uuid4().hex}, KINDS[kind][1]: f"shop-all-{revision}"}
            steps = [
                {"op": "add" if "meta" in at else "replace", "path": at, "value": one} for at, one in values.items()
            ]
            await front.api.patch(KINDS[kind][0], front.namespace, name, steps)

        async def answers(slot: Slot) -> RevisionId | None:
            state = await another.observe()
            return await front.answers(slot, state.active if slot is Slot.ACTIVE else state.preview)

        async with Informers(front.api) as others:
            trial = IngressWeightsRouter(front.api, caches, a_layer(front.namespace))
            another = IngressWeightsRouter(front.api, others, a_layer(front.namespace))
            yield router.RouterStage(trial, another, elsewhere, answers, front.cut)

    async with shop.answering(front.api, front.namespace, A, B, C):
        targets = Target(A, ("10.244.0.1:80",)), Target(B), Target(C)
        yield router.RouterCase(make, targets, shop.WITHIN_S, unknown_version="1")


@pytest.mark.nightly
@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.parametrize("rule", cases(OTHER_RULES))
async def test_it_keeps_the_rule(rule: str, api: Api, namespace: str, traefik: Traefik, caches: Informers) -> None:
    async with a_case(RoutedShop(api, namespace, traefik), caches) as case:
        await router.check(rule, case)


@pytest.mark.real
@pytest.mark.cluster
async def test_no_request_fails_over_twenty_switches(
    api: Api, namespace: str, traefik: Traefik, caches: Informers
) -> None:
    front = RoutedShop(api, namespace, traefik)
    await open_shop(front)
    layer = IngressWeightsRouter(api, caches, a_layer(namespace))
    async with shop.answering(api, namespace, A, B):
        await layer.prepare([Target(A), Target(B)])
        await shop.with_addresses(api, namespace, f"shop-all-{A}", f"shop-all-{B}")  # in the place of settleSeconds
        await layer.point(Slot.ACTIVE, A, if_version=(await layer.observe()).version)
        assert await front.answers(Slot.ACTIVE, A) == A
        async with load(front.url, per_s=50) as traffic:
            for revision in (B, A) * 10:
                await layer.point(Slot.ACTIVE, revision, if_version=(await layer.observe()).version)
                await until(partial(followed, traffic, revision))
    answered = len(traffic.kept.answers), len(traffic.new.answers)
    print(f"kept and new connections: {answered} requests, {len(traffic.failed)} failed")  # noqa: T201
    assert traffic.failed == []


TEXT = {"type": "string"}
UPSTREAM = {"type": "object", "properties": {"name": TEXT, "service": TEXT, "port": {"type": "integer"}}}
DEFINED = {
    "VirtualServer": definition("k8s.nginx.org", "VirtualServer", "v1", upstreams={"type": "array", "items": UPSTREAM}),
    "Mapping": definition("getambassador.io", "Mapping", "v3alpha1", prefix=TEXT, service=TEXT),
}
"""As F5's controller 5.5 and Emissary 3.10 define these fields. Ingress is Kubernetes' own."""
BACKEND = {"service": {"name": "shop-all", "port": {"number": 80}}}
SPECS = {
    "VirtualServer": {"host": "shop.example", "upstreams": [{"name": "shop", "service": "shop-all", "port": 80}]},
    "Mapping": {"prefix": "/", "service": "http://shop-all.NAMESPACE:80"},
    "Ingress": {"rules": [{"http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]}}]},
}


@pytest.mark.real
@pytest.mark.cluster
@pytest.mark.parametrize("kind", SPECS)
async def test_objects_of_other_gateways_are_led_to_a_revision_and_else_stay_as_they_are(
    kind: str, cluster: Cluster, api: Api, namespace: str, caches: Informers
) -> None:
    cluster.define([DEFINED[kind]] if kind in DEFINED else [])
    await until(lambda: served(api, kind, namespace))
    await shop.record(api, namespace)
    await shop.expose(api, namespace, "shop-all")
    text = json.dumps(SPECS[kind]).replace("NAMESPACE", namespace)
    await api.create(KINDS[kind][0], namespace, {"metadata": {"name": "shop"}, "spec": json.loads(text)})
    layer = IngressWeightsRouter(
        api, caches, a_layer(namespace, {"kind": kind, "name": "shop", "rootService": "shop-all"})
    )
    first = await layer.observe()
    assert (first.active, first.preview, first.prepared) == (EVERYTHING, None, frozenset())
    await layer.prepare([Target(A)])
    await layer.point(Slot.ACTIVE, A, if_version=first.version)
    with pytest.raises(Conflict):
        await layer.point(Slot.ACTIVE, A, if_version=first.version)
    assert (await layer.observe()).active == A
    found = (await api.get(KINDS[kind][0], namespace, "shop"))["spec"]
    assert found == json.loads(text.replace("shop-all", f"shop-all-{A}"))


async def served(api: Api, kind: str, namespace: str) -> bool:
    """Whether the API server knows the kind by now."""
    try:
        await api.list(KINDS[kind][0], namespace)
    except Exception:
        return False
    return True


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"kind": "Route"}, "kind: expected one of TraefikService, IngressRoute, VirtualServer, Mapping, Ingress"),
        ({"kind": ["Mapping"]}, "kind: expected one of TraefikService"),
        ({"path": "spec.service"}, "path: expected a JSON pointer"),
        ({"rootService": None}, "rootService: required field is missing"),
        (
            {"preview": {"kind": "TraefikService", "name": "shop"}},
            "preview: the preview uses the same field as live traffic",
        ),
    ],
)
def test_options_that_are_wrong_are_told_with_their_place(options: Any, said: str) -> None:
    with pytest.raises(SpecError) as caught:
        read(a_layer("default", TRAEFIK | options))
    assert said in str(caught.value)


def test_an_object_that_names_no_service_there_is_told_before_a_release() -> None:
    layer = a_layer("default")
    service = {"kind": "TraefikService", "metadata": {"name": "shop"}, "spec": {"mirroring": {"name": "shop"}}}
    (wrong,) = problems(service, layer)
    assert str(wrong).startswith(
        "spec.weighted.services.0.name: this field does not name a Service (set this field to shop-all"
    )
    assert problems({**service, "metadata": {"name": "other"}}, layer) == []


def test_what_a_field_shows() -> None:
    layer = a_layer("default")
    names = {"shop-all": EVERYTHING, f"shop-all-{A}": A, "shop-all-no-revision": NOTHING, "x": Foreign("Service x")}
    for name, shown in (names | {"shop-all-admin": Foreign("Service shop-all-admin")}).items():
        found = {"metadata": {"name": "shop"}, "spec": {"weighted": {"services": [{"name": name}]}}}
        assert SlotFields(layer, read(layer), {Slot.ACTIVE: found}).shown(Slot.ACTIVE) == shown
