"""What a manifest says under `gatewayApi`, checked as a whole."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import GRPC_ROUTE, HTTP_ROUTE, Kind
from bluegreen.backends.kubernetes.routers.option_shape import OBJECT_NAME, SECONDS, TEXT, Value, shape_problems
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.spec import JSON
from bluegreen.errors import Problem, SpecError

SETTLE_S: Final = 3.0
"""Traefik, as it comes, sends requests to the old revision for up to 2.4 s after it has accepted a change."""
_ROUTE: Final = {"name": OBJECT_NAME, "rules": [TEXT], "previewRules": [TEXT]}
_PERCENT: Final = Value(
    lambda value: isinstance(value, int) and not isinstance(value, bool) and 1 <= value <= 100,
    "a whole number from 1 to 100 is needed",
)
_SHAPE: Final[JSON] = {
    "httpRoute": _ROUTE,
    "grpcRoute": _ROUTE,
    "rootService": OBJECT_NAME,
    "pools": [OBJECT_NAME],
    "mirror": {"percentage": _PERCENT},
    "settleSeconds": SECONDS,
}


@frozen
class GatewayApiOptions:
    """Which rules of which route are this layer's, and how they reach a revision.

    Exactly one of `root_service` and `pools` is set. Without `rules` every rule that leads to the rollout is active's.
    `mirror_percent` 0: no mirror. `settle_s` is how long gateways may go on as before once they have accepted a change.
    """

    kind: Kind
    route: str
    root_service: str = ""
    pools: tuple[str, ...] = ()
    rules: tuple[str, ...] = ()
    preview_rules: tuple[str, ...] = ()
    mirror_percent: int = 0
    settle_s: float = SETTLE_S

    @property
    def has_preview(self) -> bool:
        """Whether there is anything that the preview slot could be."""
        return bool(self.preview_rules or self.mirror_percent)


def read(layer: RouterContext) -> GatewayApiOptions:
    """The options of a layer. Raises `SpecError` with all that is wrong with them."""
    given = {key: one for key, one in layer.options.items() if one is not None}
    found = list(shape_problems(given, _SHAPE, {"name", "percentage"})) or list(_contradictions(given, layer))
    if found:
        raise SpecError(found)
    key = "httpRoute" if "httpRoute" in given else "grpcRoute"
    settle_s = given.get("settleSeconds", max(SETTLE_S, layer.rollout.policy.settle_seconds))
    return GatewayApiOptions(
        kind=HTTP_ROUTE if key == "httpRoute" else GRPC_ROUTE,
        route=given[key]["name"],
        root_service=given.get("rootService", ""),
        pools=tuple(given.get("pools", ())),
        rules=tuple(given[key].get("rules") or ()),
        preview_rules=tuple(given[key].get("previewRules") or ()),
        mirror_percent=given["mirror"]["percentage"] if "mirror" in given else 0,
        settle_s=float(settle_s),
    )


def _contradictions(given: Mapping[str, JSON], layer: RouterContext) -> Iterator[Problem]:
    routes = [key for key in ("httpRoute", "grpcRoute") if key in given]
    if len(routes) != 1:
        message = "two routes are two layers" if routes else "missing: which route is switched?"
        remedy = "write either httpRoute: {name: ...} or grpcRoute: {name: ...}"
        yield Problem(("grpcRoute" if routes else "httpRoute",), message, remedy)
    pools = given.get("pools")
    if (pools is None) == ("rootService" not in given):
        message = "it is not said how a revision is reached" if pools is None else "a revision is reached in two ways"
        remedy = "write rootService: NAME, a Service that selects all revisions, or pools: [...], which take turns"
        yield Problem(("rootService",), message, remedy)
    if pools is not None and len(set(pools)) < max(2, len(pools)):
        message = "two different Services are needed at least: one has the live traffic, the other the next revision"
        yield Problem(("pools",), message, "three are right for most: one for the way back")
    for key, names in (("rootService", [given.get("rootService")]), ("pools", pools or ())):
        for name in switched_services(layer.rollout) & set(names):
            message = f"the selector of Service {name} is switched by a layer of its own"
            yield Problem((key,), message, "name a Service that no other layer has")
    previews: dict[tuple[str, ...], JSON] = {("mirror",): given.get("mirror")}
    previews |= {(key, "previewRules"): given[key].get("previewRules") for key in routes}
    for path, value in previews.items():
        if value and not layer.rollout.strategy.preview_service:
            message = "this rollout previews nothing, since it has no previewService"
            yield Problem(path, message, "name one under blueGreen, or leave this out")
