"""What a manifest says under `istio`, checked as a whole."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.routers.option_shape import OBJECT_NAME, PERCENTAGE, PORT, TEXT, shape_problems
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.spec import JSON, Rollout
from bluegreen.errors import Problem, SpecError


@frozen
class Match:
    """Picks tls and tcp routes as Argo does: by a port, by the server names of one match, or by both."""

    port: int | None = None
    sni_hosts: frozenset[str] = frozenset()


@frozen
class Options:
    """Which routes are this layer's, and how they reach a revision.

    Exactly one of `destination_rule` (by a subset of it) and `root_service` (by a Service of its own) is set. Without
    `routes`, `tls_routes` and `tcp_routes` every route of the rollout is active's. `mirror_percentage` None: no mirror.
    """

    virtual_service: str
    destination_rule: str = ""
    root_service: str = ""
    routes: tuple[str, ...] = ()
    tls_routes: tuple[Match, ...] = ()
    tcp_routes: tuple[Match, ...] = ()
    preview_routes: tuple[str, ...] = ()
    mirror_percentage: float | None = None

    @property
    def has_preview(self) -> bool:
        """Whether there is anything that the preview slot could be."""
        return bool(self.preview_routes) or self.mirror_percentage is not None


_SHAPE: Final[JSON] = {
    "virtualService": {
        "name": OBJECT_NAME,
        "routes": [TEXT],
        "tlsRoutes": [{"port": PORT, "sniHosts": [TEXT]}],
        "tcpRoutes": [{"port": PORT}],
        "previewRoutes": [TEXT],
    },
    "destinationRule": {"name": OBJECT_NAME},
    "rootService": OBJECT_NAME,
    "mirror": {"percentage": PERCENTAGE},
}
_NEEDED: Final = frozenset({"virtualService", "name", "percentage"})


def read(layer: RouterContext) -> Options:
    """The options of a layer. Raises `SpecError` with all that is wrong with them."""
    found = list(shape_problems(layer.options, _SHAPE, _NEEDED)) or list(_contradictions(layer.options, layer.rollout))
    if found:
        raise SpecError(found)
    virtual_service = layer.options["virtualService"]
    mirror = layer.options.get("mirror")
    return Options(
        virtual_service=virtual_service["name"],
        destination_rule=(layer.options.get("destinationRule") or {}).get("name", ""),
        root_service=layer.options.get("rootService") or "",
        routes=tuple(virtual_service.get("routes") or ()),
        tls_routes=_matches(virtual_service.get("tlsRoutes")),
        tcp_routes=_matches(virtual_service.get("tcpRoutes")),
        preview_routes=tuple(virtual_service.get("previewRoutes") or ()),
        mirror_percentage=float(mirror["percentage"]) if mirror else None,
    )


def _matches(value: JSON) -> tuple[Match, ...]:
    return tuple(Match(one.get("port"), frozenset(one.get("sniHosts") or ())) for one in value or ())


def _contradictions(options: Mapping[str, JSON], rollout: Rollout) -> Iterator[Problem]:
    rule = options.get("destinationRule")
    root = options.get("rootService")
    if (rule is None) == (root is None):
        message = "it is not said how a revision is reached" if rule is None else "a revision is reached in two ways"
        remedy = "write destinationRule: {name: ...} for subsets, or rootService: ... for a Service for each revision"
        yield Problem(("destinationRule",), message, remedy)
    if root in switched_services(rollout):
        message = f"the selector of Service {root} is switched by a layer of its own"
        yield Problem(("rootService",), message, "name a Service that selects all revisions")
    if not rollout.strategy.preview_service:
        for path in (("virtualService", "previewRoutes"), ("mirror",)):
            if options.get(path[0]) and (len(path) == 1 or options[path[0]].get(path[1])):
                message = "this rollout previews nothing, since it has no previewService"
                yield Problem(path, message, "name one under blueGreen, or leave this out")
