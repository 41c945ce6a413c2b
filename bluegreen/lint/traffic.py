"""Rules about the Services, and about the objects that lead requests to them."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.lint.ingress_paths import IngressPath, paths_to
from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of

_GUARDS: Final = {
    "Service": "write loadBalancerSourceRanges, or type: ClusterIP",
    "Ingress": "write its controller's annotation for authentication, such as nginx.ingress.kubernetes.io/auth-url",
    "IngressRoute": "write a middleware that authenticates",
    "HTTPProxy": "write virtualhost.authorization",
}


def headless(around: Surroundings) -> Iterator[Hit]:
    """A Service without an address of its own."""
    for one in _slots(around):
        if one.at("spec", "clusterIP").text == "None":
            yield _hit(one.at("spec", "clusterIP"))


def local_policy(around: Surroundings) -> Iterator[Hit]:
    """A Service that leads each node's requests to that node's pods."""
    for one in _slots(around):
        for key in ("externalTrafficPolicy", "internalTrafficPolicy"):
            if one.at("spec", key).text == "Local":
                yield _hit(one.at("spec", key))
                break


def not_ready_addresses(around: Surroundings) -> Iterator[Hit]:
    """A Service that leads to pods before they are ready."""
    for one in _slots(around):
        if one.at("spec", "publishNotReadyAddresses").value is True:
            yield _hit(one.at("spec", "publishNotReadyAddresses"))


def preview_open(around: Surroundings) -> Iterator[Hit]:
    """A way from outside to the preview that asks nobody who they are. The port of each node may be for the load
    balancer of an Ingress, so that is a way of its own only where there is none."""
    ways = _ways_to_preview(around)
    behind = not around.complete or any(_kind(way.at) != "Service" for way in ways)
    for way in ways:
        if way.outside and not way.guarded and not way.header and not way.copies:
            if behind and way.at.text == "NodePort":
                continue
            guard = _GUARDS.get(_kind(way.at), "have its gateway authenticate requests")
            yield _hit(way.at, guard=guard)


def preview_by_header(around: Surroundings) -> Iterator[Hit]:
    """A way from outside to the preview for whoever sends a header."""
    for way in _ways_to_preview(around):
        if way.outside and way.header and not way.guarded and not way.copies:
            yield _hit(way.at)


def mirrored_writes(around: Surroundings) -> Iterator[Hit]:
    """Copies of live requests that are sent to the preview, those that write included."""
    for way in _ways_to_preview(around):
        if way.copies and not way.reads:
            yield _hit(way.at)
    for index, router in enumerate(around.rollout.policy.routers):
        mirror = Part(router.options, ("spec", "policy", "routers", index, router.kind)).at("mirror")
        if router.kind in ("istio", "gatewayApi") and mirror.at("percentage").number:
            yield Hit(mirror, {"who": "the layer"})


def sticky(around: Surroundings) -> Iterator[Hit]:
    """Sessions that are kept on one pod."""
    active = around.rollout.strategy.active_service
    for one in around.beside("Service"):
        if name_of(one) == active:
            if one.at("spec", "sessionAffinity").text == "ClientIP":
                yield _hit(one.at("spec", "sessionAffinity"))
            yield from map(_hit, _sticky_annotations(one))
    leading = {id(way.at.owner): way for way in paths_to(around, active) if not way.copies}
    for way in leading.values():
        one = Part(way.at.owner, (), way.at.owner)
        if _kind(one) != "Service":
            yield from map(_hit, (*_sticky_annotations(one), *_sticky_fields(one)))
    for one in around.of_kind("DestinationRule"):
        hashed = one.at("spec", "trafficPolicy", "loadBalancer", "consistentHash")
        if hashed.value and _leads_to_pods(one, around):
            yield _hit(hashed)


def not_merged(around: Surroundings) -> Iterator[Hit]:
    """DestinationRules of one host that are exported to different namespaces."""
    rules = [one for one in around.beside("DestinationRule") if not one.at("spec", "workloadSelector").value]
    own = {Part(one.options).at("destinationRule", "name").text for one in around.rollout.policy.routers}
    for rule in (one for one in rules if name_of(one) in own - {""}):
        host = around.service(rule.at("spec", "host").text)
        for one in rules:
            same = host and around.service(one.at("spec", "host").text) == host
            if same and _texts(one.at("spec", "exportTo")) != _texts(rule.at("spec", "exportTo")):
                yield _hit(one.at("spec"), other=name_of(rule))


def _texts(at: Part) -> set[str]:
    return {one.text for one in at.items()}


def _slots(around: Surroundings) -> Iterator[Part]:
    """The Services that are switched."""
    strategy = around.rollout.strategy
    names = {strategy.active_service, strategy.preview_service} - {""}
    return (one for one in around.beside("Service") if name_of(one) in names)


def _ways_to_preview(around: Surroundings) -> list[IngressPath]:
    """One for each object and kind of way: a person changes the object, and not each of its paths."""
    found = dict[object, IngressPath]()
    for way in paths_to(around, around.rollout.strategy.preview_service):
        found.setdefault((id(way.at.owner), way.header, way.copies, way.guarded), way)
    return list(found.values())


def _sticky_annotations(one: Part) -> Iterator[Part]:
    for key, value in one.at("metadata", "annotations").fields():
        _, _, name = key.partition("/")
        cookie = name in ("affinity", "service.sticky.cookie") and "ingress" in key and value.text not in ("", "false")
        if cookie or (name == "target-group-attributes" and "stickiness.enabled=true" in value.text):
            yield value


def _sticky_fields(one: Part) -> Iterator[Part]:
    """Those of routes of the Gateway API, of Traefik and of Contour."""
    for route in (*one.at("spec", "rules").items(), *one.at("spec", "routes").items()):
        services = (each.at("sticky") for each in route.at("services").items())
        for at in (route.at("sessionPersistence"), *services):
            if at.value:
                yield at
        if route.at("loadBalancerPolicy", "strategy").text in ("Cookie", "RequestHash"):
            yield route.at("loadBalancerPolicy")


def _leads_to_pods(destination_rule: Part, around: Surroundings) -> bool:
    """Whether the rollout's pods get live requests by this DestinationRule."""
    host = around.service(destination_rule.at("spec", "host").text, around.namespace_of(destination_rule))
    layers = [Part(router.options) for router in around.rollout.policy.routers if router.kind == "istio"]
    hosts = {around.rollout.strategy.active_service, *(one.at("rootService").text for one in layers)} - {""}
    names = {one.at("destinationRule", "name").text for one in layers} - {""}
    return host in hosts or name_of(destination_rule) in names


def _kind(one: Part) -> str:
    return Part(one.owner).at("kind").text


def _hit(at: Part, **words: object) -> Hit:
    """A hit in an object, which the message calls by its kind and name."""
    return Hit(at, {"who": f"{_kind(at)} {name_of(Part(at.owner))}", **words})
