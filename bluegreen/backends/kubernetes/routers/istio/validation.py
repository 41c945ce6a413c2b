"""What keeps a VirtualService from being switched: layers in series, routes that live elsewhere, names that miss."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.istio.destinations import Root, service_of
from bluegreen.backends.kubernetes.routers.istio.options import Options
from bluegreen.backends.kubernetes.routers.istio.routes import Route, active_routes, picks, preview_routes, routes_of
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.core.spec import Rollout
from bluegreen.errors import Problem


def problems(virtual_service: Object, rollout: Rollout, options: Options, root: Root | None = None) -> list[Problem]:
    """Everything that keeps this VirtualService from being a layer of the rollout; empty when it is fine.

    Paths are those of the VirtualService. `root` is what its DestinationRule has (`root_of`); where that is not at
    hand, what only it can tell is left out.
    """
    if options.root_service:
        root = root or Root(options.root_service, rollout.namespace, subsets=False)
    switched = switched_services(rollout)
    found = list(_missing_route_problems(virtual_service, options))
    if root is not None and root.service in switched:
        message = f"the subsets are those of Service {root.service}, whose selector the layer `service` switches"
        found.append(
            Problem((), message, "the host of the DestinationRule has to be a Service that selects all revisions")
        )
        root = None

    def concerns(destination: Object) -> bool:
        if service_of(destination["host"], rollout.namespace) in switched:
            return True
        return root is not None and root.shown(destination) is not None

    active = active_routes(virtual_service, options, concerns)
    for route in (*active, *preview_routes(virtual_service, options)):
        found += _in_series_problems(route, rollout, root) or _no_route_problems(route, root)
    if options.mirror_percentage is not None and root is not None:
        found += [one for route in active for one in _mirror_problems(route, root)]
    if not active and not found:
        found += [
            one for route in routes_of(virtual_service) if route.delegate for one in _no_route_problems(route, root)
        ]
    if not active and not found and root is not None:
        message = f"no route leads to Service {root.service}"
        found.append(Problem(("spec",), message, f"write `host: {root.service}` in the one that is to be switched"))
    return found


def _missing_route_problems(virtual_service: Object, options: Options) -> Iterator[Problem]:
    routes = routes_of(virtual_service)
    there = [one.name for one in routes if one.name]
    for name in (*options.routes, *options.preview_routes):
        if name not in there:
            yield Problem(("spec", "http"), f"no route is named {name}", f"there are: {', '.join(there) or 'none'}")
    for kind, wanted in (("tls", options.tls_routes), ("tcp", options.tcp_routes)):
        for match in wanted:
            if not any(picks(match, one) for one in routes if one.kind == kind):
                asked = f"port {match.port}" if match.port else ", ".join(sorted(match.sni_hosts))
                yield Problem(("spec", kind), f"no route has a match for {asked}", "name one that is there, or none")


def _in_series_problems(route: Route, rollout: Rollout, root: Root | None) -> list[Problem]:
    """A destination whose Service another layer switches: the two would switch twice, or meet an empty pool."""
    switched = switched_services(rollout)
    for destination in route.destinations:
        if (service := service_of(destination["host"], rollout.namespace)) in switched:
            apart = root.service if root else f"{service}-all"
            message = f"it leads to Service {service}, whose selector the layer `service` switches already"
            remedy = (
                "so this VirtualService needs no layer of its own: leave the router `istio` out; or, for Istio to "
                f"switch, write `host: {apart}`, a Service that selects all revisions"
            )
            return [Problem(("spec", route.kind, route.index), message, remedy)]
    return []


def _mirror_problems(route: Route, root: Root) -> list[Problem]:
    """A `mirror` to somewhere else, which the revision's would replace."""
    mirror = route.body.get("mirror")
    if mirror is None or root.shown(mirror) is not None:
        return []
    message = f"its requests are mirrored to {mirror['host']}, and `mirror` is a single destination"
    remedy = "write that one as an item of `mirrors`: the new revision is added there"
    return [Problem(("spec", route.kind, route.index, "mirror"), message, remedy)]


def _no_route_problems(route: Route, root: Root | None) -> list[Problem]:
    path = ("spec", route.kind, route.index)
    if route.delegate:
        return [Problem(path, f"it is delegated to VirtualService {route.delegate}", "name that one as virtualService")]
    if root is None or any(root.shown(one) is not None for one in route.live):
        return []
    return [Problem(path, f"it leads no traffic to Service {root.service}", f"write `host: {root.service}` in it")]
