"""Find the ways in which requests can reach a Service, for the lint rules that check how it is exposed.

Requests can arrive directly, through an Ingress, or through a route of the Gateway API, Istio, Traefik, Contour or
OpenShift. Each such way is called an ingress path.
"""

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
"""Matches annotations and ingress class names that indicate authentication or restricted access."""
_PRIVATE: Final = re.compile(r"internal|private", re.IGNORECASE)
_OFF: Final = ("", "none", "false", "internet-facing")
_AWS_LOAD_BALANCER_TYPES: Final = ("external", "nlb-ip")
_HEADER: Final = re.compile(r"\bHeaders?(Regexp)?\(")
_READ_METHODS: Final = ("GET", "HEAD", "OPTIONS")
_ROUTER_OPTIONS: Final = {
    "VirtualService": ("virtualService", "previewRoutes"),
    "HTTPRoute": ("httpRoute", "previewRules"),
    "GRPCRoute": ("grpcRoute", "previewRules"),
}
"""For each route kind, the router option that names the object and the option that lists its preview routes."""
_ZERO_WEIGHT: Final = 0


@frozen(eq=False)
class IngressPath:
    """One way in which requests reach a Service of the rollout's namespace, such as one backend of an Ingress.

    - `outside`: the path is reachable from outside the cluster.
    - `guarded`: the Ingress, route or Service on this path requires authentication or restricts access.
    - `header`: the path matches only requests with a specific header.
    - `copies`: the Service receives mirrored requests.
    - `reads`: only read-only requests are mirrored.
    """

    at: Part
    service: str
    outside: bool = True
    guarded: bool = False
    header: bool = False
    copies: bool = False
    reads: bool = False


def paths_to(context: Surroundings, *services: str) -> list[IngressPath]:
    """Return every way in which requests reach these Services, such as through an Ingress or an HTTPRoute.

    Only the objects in `context` are searched.
    """
    names = set(filter(None, services))
    paths = (path for kind, read in _READERS.items() for obj in context.of_kind(kind) for path in read(obj, context))
    return [path for path in paths if path.service in names]


def is_guarded(obj: Part) -> bool:
    """Return True if an object's annotations or class indicate authentication or restricted access."""
    annotations = {key: value.text for key, value in obj.at("metadata", "annotations").fields()}
    classes = obj.at("spec", "ingressClassName").text, annotations.get("kubernetes.io/ingress.class", "")
    guards = (value for key, value in annotations.items() if _GUARD.search(key) or value.lower() == "internal")
    guarded = any(map(_GUARD.search, classes)) or any(value.lower() not in _OFF for value in guards)
    return guarded or (
        _is_aws_load_balancer(obj, annotations, classes) and "internet-facing" not in annotations.values()
    )


def _is_aws_load_balancer(obj: Part, annotations: Mapping[str, str], classes: Iterable[str]) -> bool:
    """Return True if the AWS Load Balancer Controller manages the Service or Ingress `obj`.

    This matters because that controller creates internal load balancers by default, not internet-facing ones.
    """
    kind = annotations.get("service.beta.kubernetes.io/aws-load-balancer-type")
    return (
        "alb" in classes
        or kind in _AWS_LOAD_BALANCER_TYPES
        or obj.at("spec", "loadBalancerClass").text == "service.k8s.aws/nlb"
    )


def _service(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    spec = obj.at("spec")
    name = name_of(obj)
    exposed = spec.at("type").text in ("LoadBalancer", "NodePort") or bool(spec.at("externalIPs").value)
    if exposed and context.namespace_of(obj) == context.rollout.namespace:
        yield IngressPath(
            spec.at("type"), name, guarded=is_guarded(obj) or bool(spec.at("loadBalancerSourceRanges").value)
        )


def _ingress(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    if context.namespace_of(obj) != context.rollout.namespace:
        return
    spec = obj.at("spec")
    annotations = dict(obj.at("metadata", "annotations").fields())
    header = any(key.endswith("/canary-by-header") for key in annotations)
    backends = [spec.at("defaultBackend"), spec.at("backend")]  # `backend` and `serviceName` predate Ingress v1
    for rule in spec.at("rules").items():
        backends += [path.at("backend") for path in rule.at("http", "paths").items()]
    for backend in backends:
        for at in (backend.at("service", "name"), backend.at("serviceName")):
            if at.text:
                yield IngressPath(at, at.text, guarded=is_guarded(obj), header=header)
    for key, value in annotations.items():
        if key.endswith("/mirror-target"):
            host = value.text.partition("://")[2].partition("/")[0].partition(":")[0]
            yield IngressPath(value, context.service(host), copies=True)


def _gateway_route(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    """Yield an `IngressPath` for each backend of a Gateway API route.

    If all of the route's `parentRefs` are Services, it is a mesh route and is not reachable from outside the cluster.
    """
    spec = obj.at("spec")
    namespace = context.namespace_of(obj)
    parents = [
        parent.at("name").text for parent in spec.at("parentRefs").items() if parent.at("kind").text != "Service"
    ]
    outside = bool(parents)
    restricted = is_guarded(obj) or all(map(_PRIVATE.search, parents))
    previews = _preview_routes(obj, context)
    for rule in spec.at("rules").items():
        filters = list(rule.at("filters").items())
        matches = list(rule.at("matches").items())
        header = bool(matches) and all(match.at("headers").value for match in matches)
        reads = bool(matches) and all(match.at("method").text in _READ_METHODS for match in matches)
        guarded = restricted or any(route_filter.at("type").text == "ExternalAuth" for route_filter in filters)
        path = IngressPath(rule, "", outside, guarded, header)
        for backend in rule.at("backendRefs").items():
            if backend.at("weight").number != _ZERO_WEIGHT:
                service = _referenced_service(backend, context, namespace)
                service = context.rollout.strategy.preview_service if rule.at("name").text in previews else service
                yield evolve(path, at=backend, service=service)
            filters += backend.at("filters").items()
        for route_filter in filters:
            if target := _referenced_service(route_filter.at("requestMirror", "backendRef"), context, namespace):
                yield IngressPath(route_filter, target, outside, copies=True, reads=reads)


def _referenced_service(reference: Part, context: Surroundings, namespace: str) -> str:
    """Return the Service name in a backend reference, or "" if it is not a Service in the rollout's namespace."""
    target_namespace = reference.at("namespace").text or namespace
    is_local_service = reference.at("kind").text in ("", "Service") and target_namespace == context.rollout.namespace
    return reference.at("name").text if is_local_service else ""


def _virtual_service(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    """Yield an `IngressPath` for each destination and mirror of an Istio VirtualService.

    If it has no gateway other than `mesh`, it is not reachable from outside the cluster. If the RolloutPolicy lists one
    of its routes as a preview route, that route is taken to reach the preview Service, whatever host it names.
    """
    spec = obj.at("spec")
    namespace = context.namespace_of(obj)
    gateways = [gateway.text for gateway in spec.at("gateways").items() if gateway.text != "mesh"]
    guarded = is_guarded(obj) or all(map(_PRIVATE.search, gateways))
    previews = _preview_routes(obj, context)
    for kind in ("http", "tls", "tcp"):
        for route in spec.at(kind).items():
            matches = list(route.at("match").items())
            header = bool(matches) and all(match.at("headers").value for match in matches)
            reads = bool(matches) and all(match.at("method", "exact").text in _READ_METHODS for match in matches)
            for destination in route.at("route").items():
                if destination.at("weight").number != _ZERO_WEIGHT:
                    service = context.service(destination.at("destination", "host").text, namespace)
                    service = context.rollout.strategy.preview_service if route.at("name").text in previews else service
                    yield IngressPath(destination, service, bool(gateways), guarded, header)
            mirrors = (route.at("mirror"), *(mirror.at("destination") for mirror in route.at("mirrors").items()))
            for at in mirrors:
                yield IngressPath(
                    at, context.service(at.at("host").text, namespace), bool(gateways), copies=True, reads=reads
                )


def _preview_routes(obj: Part, context: Surroundings) -> set[str]:
    """Return the names of the entries in the routing object `obj` that the RolloutPolicy uses for preview traffic.

    The entries are the routes of an Istio VirtualService, or the rules of a Gateway API route such as an HTTPRoute.
    """
    routes = set[str]()
    (key, names) = _ROUTER_OPTIONS.get(obj.at("kind").text, ("", ""))
    for router in context.rollout.policy.routers:
        options = Part(router.options).at(key)
        if router.kind in ("istio", "gatewayApi") and options.at("name").text == name_of(obj):
            routes |= {route.text for route in options.at(names).items()}
    return routes - {""}


def _traefik(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    namespace = context.namespace_of(obj)
    for route in obj.at("spec", "routes").items():
        guarded = bool(route.at("middlewares").value)
        header = bool(_HEADER.search(route.at("match").text))
        for at in route.at("services").items():
            yield IngressPath(at, _referenced_service(at, context, namespace), guarded=guarded, header=header)


def _contour(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    spec = obj.at("spec")
    namespace = context.namespace_of(obj)
    host = spec.at("virtualhost")
    guarded = any(host.at(*key).value for key in (("authorization",), ("jwtProviders",), ("tls", "clientValidation")))
    for route in spec.at("routes").items():
        header = any(condition.at("header").value for condition in route.at("conditions").items())
        for at in route.at("services").items():
            if at.at("weight").number != _ZERO_WEIGHT or at.at("mirror").value is True:
                copies = at.at("mirror").value is True
                yield IngressPath(
                    at, _referenced_service(at, context, namespace), guarded=guarded, header=header, copies=copies
                )


def _openshift(obj: Part, context: Surroundings) -> Iterator[IngressPath]:
    spec = obj.at("spec")
    namespace = context.namespace_of(obj)
    backends: Iterable[Part] = (spec.at("to"), *spec.at("alternateBackends").items())
    for at in backends:
        if at.at("weight").number != _ZERO_WEIGHT:
            yield IngressPath(at, _referenced_service(at, context, namespace), guarded=is_guarded(obj))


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
"""The object kinds that can route requests to a Service."""
