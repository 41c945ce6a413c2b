"""Checks in the GatewayClasses whether a route's gateways support request mirroring."""

from __future__ import annotations

from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GATEWAY, GATEWAY_CLASS, Object
from bluegreen.errors import BackendError, PermanentBackendError

MIRRORS: Final = frozenset({"istio.io/gateway-controller"})
"""Controllers that support mirroring but do not list their features."""


async def check_mirror(api: Api, route: Object) -> None:
    """Raise `BackendError` unless every parent of the route is known to support mirroring.

    This must be checked in advance. Traefik cannot mirror, but accepts such a rule and answers its requests with 500.
    """
    feature = f"{route['kind']}RequestMirror"
    remedy = "remove mirror"
    for parent in route["spec"].get("parentRefs") or ():
        if parent.get("kind", "Gateway") != "Gateway":
            raise PermanentBackendError(f"cannot check whether the service mesh supports {feature}", remedy=remedy)
        namespace = parent.get("namespace", route["metadata"]["namespace"])
        try:
            gateway = await api.get(GATEWAY, namespace, parent["name"])
            gateway_class = await api.get(GATEWAY_CLASS, "", gateway["spec"]["gatewayClassName"])
        except PermanentBackendError as error:
            what = f"cannot check whether Gateway {parent['name']} supports mirroring: {error}"
            raise PermanentBackendError(what, remedy=f"grant access with a ClusterRole, or {remedy}") from error
        if gateway_class["spec"]["controllerName"] in MIRRORS:
            continue
        supported = (gateway_class.get("status") or {}).get("supportedFeatures") or ()
        if feature not in (entry["name"] if isinstance(entry, dict) else entry for entry in supported):
            name = gateway_class["metadata"]["name"]
            what = f"GatewayClass {name} does not list the feature {feature}, so mirroring may fail all requests"
            raise PermanentBackendError(what, remedy=remedy)


async def can_mirror(api: Api, route: Object) -> bool:
    """Return True if every parent of the route is known to support mirroring."""
    try:
        await check_mirror(api, route)
    except BackendError:
        return False
    return True
