"""Finds the reasons why the `istio` router cannot use a VirtualService to switch traffic between revisions.

For example, a route is missing, is delegated, or points to a Service that another router switches.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.istio.destinations import Root
from bluegreen.backends.kubernetes.routers.istio.options import Options, read
from bluegreen.backends.kubernetes.routers.istio.routes import (
    Route,
    active_routes,
    has_foreign_mirror,
    is_named,
    missing_routes,
    preview_routes,
    routes_of,
    uses_only_foreign_subsets,
)
from bluegreen.backends.kubernetes.routers.release_guard import options_of_all
from bluegreen.backends.kubernetes.routers.revision_services import switched_services
from bluegreen.backends.kubernetes.workloads.live_services import service_of
from bluegreen.core.snapshot import EVERYTHING, Foreign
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
    if not errors and root is not None:
        errors += _subset_problems(active, preview_routes(virtual_service, options), options, root)
        remedy = "list the route in the router's virtualService option, or route it to another Service"
        errors += [
            Problem(("spec", route.kind, route.index), message, remedy)
            for route, message in _unswitched_routes(virtual_service, rollout, options, root)
        ]
    return errors


def other_service_problems(others: Collection[Object], rollout: Rollout, options: Options, root: Root) -> list[Problem]:
    """Return a problem for each route of another VirtualService that reaches the rollout, but that nothing switches.

    A route to a revision that this router does not have belongs to another rollout behind the same Service.
    """
    remedy = "add an `istio` router for that VirtualService, or route it to another Service, such as the active Service"
    return [
        Problem((), f"in VirtualService {other['metadata']['name']}, {message}", remedy)
        for other in others
        if other["metadata"]["name"] != options.virtual_service
        for route, message in _unswitched_routes(other, rollout, options, root)
        if any(root.shown(destination) in (EVERYTHING, *root.revisions) for destination in route.live)
    ]


def _unswitched_routes(
    virtual_service: Object, rollout: Rollout, options: Options, root: Root
) -> Iterator[tuple[Route, str]]:
    """Yield each route that sends traffic to one or all revisions but that no router switches, with a message."""
    name = virtual_service["metadata"]["name"]
    routers = [other for other in (options, *options_of_all(rollout, "istio", read)) if other.virtual_service == name]
    for route in routes_of(virtual_service):
        if any(not it.names_routes or is_named(route, it) or route.name in it.preview_routes for it in routers):
            continue
        for destination in route.live:
            if not isinstance(root.shown(destination), Foreign | None):
                label = f"{route.kind} route {route.name or route.index}"
                yield route, f"{label} points to {destination['host']}, but no router switches that route"
                break


def _subset_problems(
    active: Collection[Route], preview: Collection[Route], options: Options, root: Root
) -> Iterator[Problem]:
    """Report the routes to the user's own subsets that may be another application's, or that would lose a policy."""
    foreign = [route for route in active if uses_only_foreign_subsets(route, root)]
    is_ambiguous = not options.names_routes and len(foreign) < len(active)
    for route in (*active, *preview):
        path = ("spec", route.kind, route.index)
        subsets = {to.get("subset") for to in route.destinations if isinstance(root.shown(to), Foreign)}
        if is_ambiguous and route in foreign:
            message = f"this route points to subset {min(map(str, subsets))}, which may or may not be the rollout's"
            yield Problem(path, message, "list the routes to switch in the router's virtualService option")
        elif lost := sorted(root.with_policy & subsets):
            message = f"a switch would replace subset {lost[0]}, and lose its trafficPolicy"
            yield Problem(path, message, "move the trafficPolicy to the top level of the DestinationRule")


def _missing_route_problems(virtual_service: Object, options: Options) -> Iterator[Problem]:
    names = [route.name for route in routes_of(virtual_service) if route.name]
    previews = (("http", name) for name in options.preview_routes if name not in names)
    for kind, match in (*missing_routes(virtual_service, options), *previews):
        if isinstance(match, str):
            yield Problem(("spec", kind), f"no route is named {match}", f"available: {', '.join(names) or 'none'}")
            continue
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
    if not has_foreign_mirror(route, root):
        return []
    message = f"this route already mirrors to {route.body['mirror']['host']}, and `mirror` allows only one destination"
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
