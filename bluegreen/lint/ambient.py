"""The lint rule for Istio's ambient mode, in which only a waypoint applies a VirtualService to clients in the mesh."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.lint.part import Part
from bluegreen.lint.rule import Hit
from bluegreen.lint.surroundings import Surroundings, name_of


def no_waypoint(context: Surroundings) -> Iterator[Hit]:
    """Find the Services that an `istio` router switches for clients in an ambient mesh, but that use no waypoint."""
    namespaces = [obj for obj in context.of_kind("Namespace") if name_of(obj) == context.rollout.namespace]
    if _label("istio.io/dataplane-mode", context.pod, *namespaces) != "ambient":
        return
    for host, name in mesh_hosts(context):
        services = [service for service in context.beside("Service") if name_of(service) == name]
        if _label("istio.io/use-waypoint", *services, *namespaces) in ("", "none"):
            yield Hit(host, {"object": f"VirtualService {name_of(Part(host.owner))}", "name": name})


def switched_virtual_services(context: Surroundings) -> set[str]:
    """Return the names of the VirtualServices of the rollout's `istio` routers."""
    routers = (Part(router.options) for router in context.rollout.policy.routers if router.kind == "istio")
    return {options.at("virtualService", "name").text for options in routers}


def mesh_hosts(context: Surroundings) -> Iterator[tuple[Part, str]]:
    """Yield each host that is switched for clients in the mesh, with its Service. A gateway needs no waypoint."""
    for obj in context.beside("VirtualService"):
        gateways = [gateway.text for gateway in obj.at("spec", "gateways").items()]
        if name_of(obj) in switched_virtual_services(context) and (not gateways or "mesh" in gateways):
            hosts = {context.service(host.text): host for host in obj.at("spec", "hosts").items()}
            yield from ((host, name) for name, host in hosts.items() if name not in ("", "*"))


def _label(key: str, *objects: Part) -> str:
    """Return the label's value on the first of these objects that has it."""
    return next(filter(None, (obj.at("metadata", "labels", key).text for obj in objects)), "")
