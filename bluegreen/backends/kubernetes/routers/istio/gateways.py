"""Finds the gateways that would get a route to a subset, but not the DestinationRule that defines the subset.

Such a gateway answers with HTTP 503, and Istio reports nothing. Istio uses the namespace of the gateway's pods,
which is often not that of the Gateway object.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ISTIO_GATEWAY, POD, Object, labels_of
from bluegreen.backends.kubernetes.routers.istio.routes import Route, SlotRoutes, routes_of
from bluegreen.errors import BackendError, Problem

_ELSEWHERE: Final = "the namespace of the gateway's pods"
LOOKUP_S: Final = 10.0
"""Seconds after which a gateway's pods count as unknown."""


async def gateway_problems(
    api: Api, rule: Object, slots: SlotRoutes, others: Collection[Object], *, is_new: bool
) -> list[Problem]:
    """Return a problem for each gateway of the switched routes that the DestinationRule `rule` does not reach.

    `others` are the VirtualServices that may delegate to the switched one. Finding a gateway's pods is slow in a large
    cluster, and a rollback waits for each observation. So they are looked up only for a revision that `is_new`.
    """
    if "*" in _exported(rule):
        return []
    problems = list[Problem]()
    for gateway, virtual_service in sorted(_gateways(slots, others).items()):
        if namespaces := ", ".join(sorted(await _unreached(api, rule, gateway, virtual_service, is_new=is_new))):
            field = "workloadSelector" if "workloadSelector" in rule["spec"] else "exportTo"
            message = (
                f"the {field} of DestinationRule {rule['metadata']['name']} hides its subsets from {namespaces}: "
                f"any pod of gateway {gateway} there answers with HTTP 503"
            )
            change = f"add {namespaces} to exportTo" if field == "exportTo" else "remove workloadSelector"
            remedy = f"{change} in the DestinationRule, or set the router's `rootService` option instead"
            problems.append(Problem((), message, remedy))
    return problems


def _gateways(slots: SlotRoutes, others: Collection[Object]) -> dict[str, Object]:
    """Return the gateways of the switched routes, each with the VirtualService that names it, which may be a parent."""
    name = slots.virtual_service["metadata"]["name"]
    names = (name, f"{slots.root.namespace}/{name}")
    bound = [(other, [route for route in routes_of(other) if route.delegate in names]) for other in others]
    bound.append((slots.virtual_service, [*slots.active, *slots.preview]))
    return {gateway: body for body, routes in bound for gateway in _serving(body, routes) if gateway != "mesh"}


def _serving(virtual_service: Object, routes: Iterable[Route]) -> Iterator[str]:
    """Yield the VirtualService's gateways, except those that the matches of all these routes exclude."""
    namespace = virtual_service["metadata"]["namespace"]
    bound = {_qualified(name, namespace) for name in (virtual_service.get("spec") or {}).get("gateways") or ()}
    for route in routes:
        for match in route.body.get("match") or [{}]:
            yield from bound.intersection(_qualified(name, namespace) for name in match.get("gateways") or bound)


def _qualified(gateway: str, namespace: str) -> str:
    """Return `NAMESPACE/NAME` for any form of a gateway's name, including the older `NAME.NAMESPACE.svc...`."""
    if gateway == "mesh" or "/" in gateway:
        return gateway.replace("./", f"{namespace}/")
    name, _, domain = gateway.partition(".")
    return f"{domain.partition('.')[0] or namespace}/{name}"


async def _unreached(api: Api, rule: Object, gateway: str, virtual_service: Object, *, is_new: bool) -> set[str]:
    """Return the namespaces in which the gateway has pods that get the VirtualService, but not the rule."""
    own = rule["metadata"]["namespace"]
    namespace, _, name = gateway.partition("/")
    # A shared Gateway is usually beside its pods. One beside the application says nothing about where they run.
    assumed = {namespace} - {own, *_exported(rule)}
    is_private = _exported(rule) == {own}
    without_lookup = assumed if is_private else set()
    if not is_new:
        return without_lookup
    pods = await _pods(api, namespace, name, within="")
    if pods is None and is_private and not assumed:  # a Role can still show that the pods are not beside the rule
        pods = await _pods(api, namespace, name, within=own)
        assumed = {_ELSEWHERE} if pods == [] else assumed
    if not pods:
        return assumed
    found = {pod["metadata"]["namespace"] for pod in pods if _gets(pod, virtual_service) and not _gets(pod, rule)}
    return found or without_lookup  # refuse now what would hold up the promotion


async def _pods(api: Api, namespace: str, name: str, *, within: str) -> list[Object] | None:
    """Return the pods that a Gateway selects `within` a namespace, or in all for "". None means unknown."""
    with suppress(BackendError, TimeoutError):
        async with asyncio.timeout(LOOKUP_S):
            gateway = await api.get(ISTIO_GATEWAY, namespace, name)
            if selector := (gateway.get("spec") or {}).get("selector"):
                labels = ",".join(f"{key}={value}" for key, value in selector.items())
                return (await api.list(POD, within, labels=labels))[0]
    return None


def _gets(pod: Object, body: Object) -> bool:
    """Return True if Istio sends this DestinationRule or VirtualService to the pod's proxy."""
    selector = (body["spec"].get("workloadSelector") or {}).get("matchLabels") or {}
    return bool(_exported(body) & {"*", pod["metadata"]["namespace"]}) and selector.items() <= labels_of(pod).items()


def _exported(body: Object) -> set[str]:
    """Return the namespaces to which Istio exports an object. `*` stands for all."""
    names = ["."] if "workloadSelector" in body["spec"] else body["spec"].get("exportTo") or ["*"]
    return {body["metadata"]["namespace"] if name == "." else name for name in names}
