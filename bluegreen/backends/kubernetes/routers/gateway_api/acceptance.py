"""What the gateways say of a route, in its status: whether each of them has taken the newest version of it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import Object

_IDENTITY: Final = ("kind", "name", "sectionName", "port")


def acceptance_problem(route: Object) -> str:
    """What keeps the route from being accepted as it is now, in words; empty when every parent has accepted it.

    Accepted is not in force: the requests follow up to some seconds later, and no status says when.
    """
    return "; ".join(
        problem for parent in route["spec"].get("parentRefs") or () for problem in _problems(route, parent)
    )


def _problems(route: Object, parent: Object) -> Iterator[str]:
    name = f"{parent.get('kind', 'Gateway')} {parent['name']}"
    reports = (route.get("status") or {}).get("parents") or ()
    its = [one for one in reports if _identity(one["parentRef"]) == _identity(parent)]
    if not its:
        yield f"no controller has taken the route for {name} yet"
    for report in its:
        conditions = {one["type"]: one for one in report.get("conditions") or ()}
        if "Accepted" not in conditions:
            yield f"{name} has yet to accept the route"
        for one in (conditions[key] for key in ("Accepted", "ResolvedRefs") if key in conditions):
            # Some controllers leave the generation out.
            if one.get("observedGeneration", route["metadata"]["generation"]) < route["metadata"]["generation"]:
                yield f"{name} has yet to take the newest version of the route"
                break
            if one["status"] != "True":
                yield f"{name} says {one['type']}={one['status']}, {one.get('reason', '')}: {one.get('message', '')}"


def _identity(parent: Object) -> tuple[object, ...]:
    return tuple(parent.get(key) or {"kind": "Gateway"}.get(key) for key in _IDENTITY)
