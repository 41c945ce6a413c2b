"""Finds the reasons why the `istio` router cannot use a VirtualService to switch traffic between revisions.

For example, a route is missing, is delegated, or points to a Service that another router switches.
"""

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
    """Return the reasons why the `istio` router cannot switch this VirtualService for this rollout.

    Each problem's field path is relative to the VirtualService. `root` summarizes the DestinationRule (see `root_of`).
    If `root` is None, the checks that need the DestinationRule are skipped.
    """
    if options.root_service:
        root = root or Root(options.root_service, rollout.namespace, subsets=False)
    switched = switched_services(rollout)
    errors = list(_missing_route_problems(virtual_service, options))
    if root is not None and root.service in switched:
        message = (
            f"the subsets belong to Service {root.service}, whose selector the `service` router switches, "
            "so Istio could reach only one revision at a time"
        )
        errors.append(Problem((), message, "set the DestinationRule's host to a Service that selects all revisions"))
        root = None

    def concerns(destination: Object) -> bool:
        if service_of(destination["host"], rollout.namespace) in switched:
            return True
        return root is not None and root.shown(destination) is not None

    active = active_routes(virtual_service, options, concerns)
    for route in (*active, *preview_routes(virtual_service, options)):
        errors += _in_series_problems(route, rollout, root) or _no_route_problems(route, root)
    if options.mirror_percentage is not None and root is not None:
        errors += [problem for route in active for problem in _mirror_problems(route, root)]
    if not active and not errors:
        errors += [
            problem
            for route in routes_of(virtual_service)
            if route.delegate
            for problem in _no_route_problems(route, root)
        ]
    if not active and not errors and root is not None:
        message = f"no route points to Service {root.service}"
        errors.append(Problem(("spec",), message, f"write `host: {root.service}` in the route to be switched"))
    return errors


def _missing_route_problems(virtual_service: Object, options: Options) -> Iterator[Problem]:
    routes = routes_of(virtual_service)
    names = [route.name for route in routes if route.name]
    for name in (*options.routes, *options.preview_routes):
        if name not in names:
            yield Problem(("spec", "http"), f"no route is named {name}", f"available: {', '.join(names) or 'none'}")
    for kind, matches in (("tls", options.tls_routes), ("tcp", options.tcp_routes)):
        for match in matches:
            if not any(picks(match, route) for route in routes if route.kind == kind):
                port_or_hosts = f"port {match.port}" if match.port else ", ".join(sorted(match.sni_hosts))
                yield Problem(
                    ("spec", kind),
                    f"no route has a match for {port_or_hosts}",
                    f"correct or remove that entry in the `istio` router's {kind}Routes option",
                )


def _in_series_problems(route: Route, rollout: Rollout, root: Root | None) -> list[Problem]:
    """Report a route destination whose Service has its selector switched by another router.

    With two routers switching the same traffic, it would move twice, or reach no pods.
    """
    switched = switched_services(rollout)
    for destination in route.destinations:
        if (service := service_of(destination["host"], rollout.namespace)) in switched:
            unswitched = root.service if root else f"{service}-all"
            message = f"this route points to Service {service}, whose selector the `service` router already switches"
            remedy = (
                "only one router may switch this traffic: remove the `istio` router, "
                f"or write `host: {unswitched}`, a Service that selects all revisions"
            )
            return [Problem(("spec", route.kind, route.index), message, remedy)]
    return []


def _mirror_problems(route: Route, root: Root) -> list[Problem]:
    """Report a route whose `mirror` field is already in use, because mirroring to the preview would overwrite it."""
    mirror = route.body.get("mirror")
    if mirror is None or root.shown(mirror) is not None:
        return []
    message = f"this route already mirrors to {mirror['host']}, and `mirror` allows only one destination"
    remedy = "move that destination into the `mirrors` list, where the new revision can be added"
    return [Problem(("spec", route.kind, route.index, "mirror"), message, remedy)]


def _no_route_problems(route: Route, root: Root | None) -> list[Problem]:
    path = ("spec", route.kind, route.index)
    if route.delegate:
        remedy = "set the router's virtualService option to the delegate VirtualService"
        return [Problem(path, f"this route is delegated to VirtualService {route.delegate}", remedy)]
    if root is None or any(root.shown(destination) is not None for destination in route.live):
        return []
    remedy = f"write `host: {root.service}` in the route's destination"
    return [Problem(path, f"this route sends no traffic to Service {root.service}", remedy)]
