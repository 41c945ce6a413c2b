"""Reads a route's status to find out whether every gateway has accepted its latest generation."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.backends.kubernetes.client.kinds import GATEWAY, Object


def acceptance_problem(route: Object, *, needs_references: bool = True) -> str:
    """Return why the route's current generation is not accepted, or "" if every parent has accepted it.

    Even after a route is accepted, the gateway may need several seconds to apply it. No status field reports when.
    Without `needs_references`, a backend or filter that a gateway cannot resolve is not a problem.
    """
    types = ("Accepted", "ResolvedRefs") if needs_references else ("Accepted",)
    return "; ".join(
        problem for parent in route["spec"].get("parentRefs") or () for problem in _problems(route, parent, types)
    )


def _problems(route: Object, parent: Object, types: tuple[str, ...]) -> Iterator[str]:
    prefix = f"{parent['namespace']}/" if parent.get("namespace") else ""
    name = f"{parent.get('kind', 'Gateway')} {prefix}{parent['name']}"
    own_reports = _reports(route, parent)
    if not own_reports:
        yield f"no controller has accepted the route for {name} yet"
    generation = route["metadata"]["generation"]
    for report in own_reports:
        conditions = {condition["type"]: condition for condition in report.get("conditions") or ()}
        if "Accepted" not in conditions:
            yield f"{name} has not accepted the route yet"
        for condition in (conditions[key] for key in types if key in conditions):
            # Some controllers omit the generation.
            if condition.get("observedGeneration", generation) < generation:
                yield f"{name} has not accepted the latest version of the route yet"
                break
            if condition["status"] != "True":
                details = f"{condition.get('reason', '')}: {condition.get('message', '')}"
                yield f"{name} reports {condition['type']}={condition['status']}, {details}"


def _reports(route: Object, parent: Object) -> list[Object]:
    """Return the entries of the route's status for this parent, even from a controller that names it inexactly."""
    wanted = _identity(route, parent)
    declared = [_identity(route, other) for other in route["spec"]["parentRefs"]]
    exact = list[Object]()
    inexact = list[Object]()
    for report in (route.get("status") or {}).get("parents") or ():
        reported = _identity(route, report["parentRef"])
        if reported == wanted:
            exact.append(report)
        elif reported not in declared:
            if "namespace" not in parent and reported["namespace"] == "default":  # Envoy Gateway before 1.2
                del reported["namespace"]
            if all(wanted[key] == reported[key] for key in wanted.keys() & reported):  # Kong and NGINX omit the port
                inexact.append(report)
    return exact or inexact


def _identity(route: Object, parent: Object) -> dict[str, object]:
    """Return a parent reference with its defaults, which a controller's report may spell out."""
    fields = {"group": GATEWAY.group, "kind": GATEWAY.name, "namespace": route["metadata"]["namespace"], **parent}
    if fields["group"] == "core":  # Linkerd's name for the empty group
        fields["group"] = ""
    return fields
