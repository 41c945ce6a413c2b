"""How requests reach a Service: by itself, by an Ingress, or by a route of the Gateway API, Istio, Traefik, Contour or
OpenShift."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from attrs import evolve, frozen

from bluegreen.lint.part import Part
from bluegreen.lint.surroundings import Surroundings, name_of

_GUARD: Final = re.compile(
    r"auth|oidc|iap\b|(white|allow)-?list|source-range|cidrs|middlewares|plugins|internal|private", re.IGNORECASE
)
"""In the name or the value of an annotation, or in the name of a class: it asks who somebody is, or keeps most away."""
_PRIVATE: Final = re.compile(r"internal|private", re.IGNORECASE)
_OFF: Final = ("", "none", "false", "internet-facing")
_OF_AWS: Final = ("external", "nlb-ip")
_HEADER: Final = re.compile(r"\bHeaders?(Regexp)?\(")
_READS: Final = ("GET", "HEAD", "OPTIONS")
_SWITCHED: Final = {
    "VirtualService": ("virtualService", "previewRoutes"),
    "HTTPRoute": ("httpRoute", "previewRules"),
    "GRPCRoute": ("grpcRoute", "previewRules"),
}
"""Where a layer's options name an object of this kind, and what of it is the preview's."""
_WEIGHTLESS: Final = 0


@frozen(eq=False)
class IngressPath:
    """A place where an object leads requests to a Service of the rollout's namespace.

    `outside`: requests from outside the cluster take it. `guarded`: the object asks who somebody is, or lets few in.
    `header`: only requests with a certain header take it. `copies`: it gets copies of requests that others answer;
    `reads`: only of those that change nothing.
    """

    at: Part
    service: str
    outside: bool = True
    guarded: bool = False
    header: bool = False
    copies: bool = False
    reads: bool = False


def paths_to(around: Surroundings, *services: str) -> list[IngressPath]:
    """All ways to these Services among the objects."""
    wanted = set(filter(None, services))
    found = (way for kind, read in _READERS.items() for one in around.of_kind(kind) for way in read(one, around))
    return [way for way in found if way.service in wanted]


def is_guarded(one: Part) -> bool:
    """Whether an object's annotations or its class say that not everybody gets in."""
    annotations = {key: value.text for key, value in one.at("metadata", "annotations").fields()}
    classes = one.at("spec", "ingressClassName").text, annotations.get("kubernetes.io/ingress.class", "")
    guards = (value for key, value in annotations.items() if _GUARD.search(key) or value.lower() == "internal")
    guarded = any(map(_GUARD.search, classes)) or any(value.lower() not in _OFF for value in guards)
    return guarded or (_is_of_aws(one, annotations, classes) and "internet-facing" not in annotations.values())


def _is_of_aws(one: Part, annotations: Mapping[str, str], classes: Iterable[str]) -> bool:
    """Whether the AWS Load Balancer Controller makes it: that one is internal unless it says otherwise."""
    kind = annotations.get("service.beta.kubernetes.io/aws-load-balancer-type")
    return "alb" in classes or kind in _OF_AWS or one.at("spec", "loadBalancerClass").text == "service.k8s.aws/nlb"


def _service(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    spec = one.at("spec")
    name = name_of(one)
    opened = spec.at("type").text in ("LoadBalancer", "NodePort") or bool(spec.at("externalIPs").value)
    if opened and around.namespace_of(one) == around.rollout.namespace:
        yield IngressPath(
            spec.at("type"), name, guarded=is_guarded(one) or bool(spec.at("loadBalancerSourceRanges").value)
        )


def _ingress(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    if around.namespace_of(one) != around.rollout.namespace:
        return
    spec = one.at("spec")
    annotations = dict(one.at("metadata", "annotations").fields())
    header = any(key.endswith("/canary-by-header") for key in annotations)
    backends = [spec.at("defaultBackend"), spec.at("backend")]  # the second, and serviceName: before version v1
    for rule in spec.at("rules").items():
        backends += [path.at("backend") for path in rule.at("http", "paths").items()]
    for backend in backends:
        for at in (backend.at("service", "name"), backend.at("serviceName")):
            if at.text:
                yield IngressPath(at, at.text, guarded=is_guarded(one), header=header)
    for key, value in annotations.items():
        if key.endswith("/mirror-target"):
            host = value.text.partition("://")[2].partition("/")[0].partition(":")[0]
            yield IngressPath(value, around.service(host), copies=True)


def _gateway_route(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    """A route of the Gateway API. One whose parents are Services is for the requests within a mesh."""
    spec = one.at("spec")
    namespace = around.namespace_of(one)
    parents = [each.at("name").text for each in spec.at("parentRefs").items() if each.at("kind").text != "Service"]
    outside = bool(parents)
    kept = is_guarded(one) or all(map(_PRIVATE.search, parents))
    previews = _preview_routes(one, around)
    for rule in spec.at("rules").items():
        filters = list(rule.at("filters").items())
        matches = list(rule.at("matches").items())
        header = bool(matches) and all(match.at("headers").value for match in matches)
        reads = bool(matches) and all(match.at("method").text in _READS for match in matches)
        guarded = kept or any(each.at("type").text == "ExternalAuth" for each in filters)
        way = IngressPath(rule, "", outside, guarded, header)
        for backend in rule.at("backendRefs").items():
            if backend.at("weight").number != _WEIGHTLESS:
                service = _referred(backend, around, namespace)
                service = around.rollout.strategy.preview_service if rule.at("name").text in previews else service
                yield evolve(way, at=backend, service=service)
            filters += backend.at("filters").items()
        for each in filters:
            if target := _referred(each.at("requestMirror", "backendRef"), around, namespace):
                yield IngressPath(each, target, outside, copies=True, reads=reads)


def _referred(reference: Part, around: Surroundings, namespace: str) -> str:
    """The Service that a reference names."""
    there = reference.at("namespace").text or namespace
    plain = reference.at("kind").text in ("", "Service") and there == around.rollout.namespace
    return reference.at("name").text if plain else ""


def _virtual_service(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    """Istio's. Without gateways, or with `mesh` alone, it is for the requests within the mesh. A route that the policy
    names as a preview's leads to the preview, whatever its host is."""
    spec = one.at("spec")
    namespace = around.namespace_of(one)
    gateways = [each.text for each in spec.at("gateways").items() if each.text != "mesh"]
    guarded = is_guarded(one) or all(map(_PRIVATE.search, gateways))
    previews = _preview_routes(one, around)
    for kind in ("http", "tls", "tcp"):
        for route in spec.at(kind).items():
            matches = list(route.at("match").items())
            header = bool(matches) and all(match.at("headers").value for match in matches)
            reads = bool(matches) and all(match.at("method", "exact").text in _READS for match in matches)
            for to in route.at("route").items():
                if to.at("weight").number != _WEIGHTLESS:
                    service = around.service(to.at("destination", "host").text, namespace)
                    service = around.rollout.strategy.preview_service if route.at("name").text in previews else service
                    yield IngressPath(to, service, bool(gateways), guarded, header)
            mirrors = (route.at("mirror"), *(each.at("destination") for each in route.at("mirrors").items()))
            for at in mirrors:
                yield IngressPath(
                    at, around.service(at.at("host").text, namespace), bool(gateways), copies=True, reads=reads
                )


def _preview_routes(one: Part, around: Surroundings) -> set[str]:
    """The routes of a VirtualService, or the rules of a route of the Gateway API, that a layer of the rollout switches
    for its preview."""
    found = set[str]()
    (key, names) = _SWITCHED.get(one.at("kind").text, ("", ""))
    for router in around.rollout.policy.routers:
        layer = Part(router.options).at(key)
        if router.kind in ("istio", "gatewayApi") and layer.at("name").text == name_of(one):
            found |= {each.text for each in layer.at(names).items()}
    return found - {""}


def _traefik(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    namespace = around.namespace_of(one)
    for route in one.at("spec", "routes").items():
        guarded = bool(route.at("middlewares").value)
        header = bool(_HEADER.search(route.at("match").text))
        for at in route.at("services").items():
            yield IngressPath(at, _referred(at, around, namespace), guarded=guarded, header=header)


def _contour(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    spec = one.at("spec")
    namespace = around.namespace_of(one)
    host = spec.at("virtualhost")
    guarded = any(host.at(*key).value for key in (("authorization",), ("jwtProviders",), ("tls", "clientValidation")))
    for route in spec.at("routes").items():
        header = any(each.at("header").value for each in route.at("conditions").items())
        for at in route.at("services").items():
            if at.at("weight").number != _WEIGHTLESS or at.at("mirror").value is True:
                copies = at.at("mirror").value is True
                yield IngressPath(at, _referred(at, around, namespace), guarded=guarded, header=header, copies=copies)


def _openshift(one: Part, around: Surroundings) -> Iterator[IngressPath]:
    spec = one.at("spec")
    namespace = around.namespace_of(one)
    backends: Iterable[Part] = (spec.at("to"), *spec.at("alternateBackends").items())
    for at in backends:
        if at.at("weight").number != _WEIGHTLESS:
            yield IngressPath(at, _referred(at, around, namespace), guarded=is_guarded(one))


_READERS: Final[Mapping[str, Callable[[Part, Surroundings], Iterator[IngressPath]]]] = {
    "Service": _service,
    "Ingress": _ingress,
    **dict.fromkeys(("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"), _gateway_route),
    "VirtualService": _virtual_service,
    "IngressRoute": _traefik,
    "HTTPProxy": _contour,
    "Route": _openshift,
}
KINDS: Final = tuple(_READERS)
"""The kinds of objects that lead requests to Services."""
