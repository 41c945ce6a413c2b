"""Finds the gateways that would get a route to a subset, but not the DestinationRule that defines the subset.

Such a gateway answers with HTTP 503, and Istio reports nothing. What counts is the namespace of the gateway's pods,
which is often not that of the Gateway object.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress

from bluegreen.backends.kubernetes.cache.informer import CacheMiss
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import ISTIO_GATEWAY, POD, Object, labels_of
from bluegreen.backends.kubernetes.routers.istio.routes import Route, SlotRoutes, routes_of
from bluegreen.errors import PermanentBackendError, Problem


async def gateway_problems(
    api: Api, rule: Object, slots: SlotRoutes, others: Collection[Object], *, is_new: bool
) -> list[Problem]:
    """Return a problem for each gateway of the switched routes that the DestinationRule `rule` does not reach.

    `others` are the VirtualServices that may delegate to the switched one. Finding a gateway's pods is slow in a large
    cluster, and a rollback waits for each observation. So unless a revision `is_new`, that only confirms a suspicion.
    """
    if _reaches(rule, "*"):
        return []
    problems = list[Problem]()
    for gateway in sorted(set(_gateways(slots, others)) - {"mesh"}):
        if namespaces := ", ".join(sorted(await _unreached(api, rule, gateway, is_new=is_new))):
            field = "workloadSelector" if "workloadSelector" in rule["spec"] else "exportTo"
            message = (
                f"gateway {gateway} would answer with HTTP 503: the {field} of DestinationRule "
                f"{rule['metadata']['name']} hides its subsets from the gateway's pods in namespace {namespaces}"
            )
            change = f"add {namespaces} to exportTo" if field == "exportTo" else "remove workloadSelector"
            remedy = f"{change} in the DestinationRule, or set the router's `rootService` option instead"
            problems.append(Problem((), message, remedy))
    return problems


def _gateways(slots: SlotRoutes, others: Collection[Object]) -> Iterator[str]:
    """Yield the gateways that serve the switched routes. A delegate has those of the routes that delegate to it."""
    yield from _serving(slots.virtual_service, (*slots.active, *slots.preview))
    name = slots.virtual_service["metadata"]["name"]
    names = (name, f"{slots.root.namespace}/{name}")
    for other in others:
        yield from _serving(other, (route for route in routes_of(other) if route.delegate in names))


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


async def _unreached(api: Api, rule: Object, gateway: str, *, is_new: bool) -> set[str]:
    """Return the namespaces in which the gateway has pods that do not get the rule."""
    namespace, _, name = gateway.partition("/")
    # A shared Gateway is usually beside its pods. One beside the application says nothing about where they run.
    suspected = set() if namespace == rule["metadata"]["namespace"] or _reaches(rule, namespace) else {namespace}
    pods = await _pods(api, namespace, name) if is_new or suspected else []
    if not pods:
        return suspected
    selector = (rule["spec"].get("workloadSelector") or {}).get("matchLabels") or {}
    return {
        pod["metadata"]["namespace"]
        for pod in pods
        if not (_reaches(rule, pod["metadata"]["namespace"]) and selector.items() <= labels_of(pod).items())
    }


async def _pods(api: Api, namespace: str, name: str) -> list[Object]:
    """Return the pods that a Gateway selects in any namespace, or none if the account may not find them."""
    if not api.live:
        raise CacheMiss("the cache has no gateways")
    with suppress(PermanentBackendError, NotFound):
        gateway = await api.get(ISTIO_GATEWAY, namespace, name)
        if selector := (gateway.get("spec") or {}).get("selector"):
            labels = ",".join(f"{key}={value}" for key, value in selector.items())
            return (await api.list(POD, "", labels=labels))[0]
    return []


def _reaches(rule: Object, namespace: str) -> bool:
    """Return True if Istio exports the DestinationRule to this namespace, or to all of them for `*`."""
    exported = ["."] if "workloadSelector" in rule["spec"] else rule["spec"].get("exportTo") or ["*"]
    return "*" in exported or namespace in exported or ("." in exported and namespace == rule["metadata"]["namespace"])
