"""Checks in the GatewayClasses whether a route's gateways support request mirroring."""

from __future__ import annotations

from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GATEWAY, GATEWAY_CLASS, Object
from bluegreen.errors import BackendError, PermanentBackendError

MIRRORS: Final = frozenset({"istio.io/gateway-controller"})
"""Controllers that support mirroring but do not list their features."""


async def check_mirror(api: Api, route: Object) -> None:
    """Raise `BackendError` unless all gateways in the route's `parentRefs` are known to support request mirroring.

    This must be checked before a mirror rule is added. For example, Traefik cannot mirror, but accepts the rule and
    then answers every matching request with HTTP 500.
    """
    feature = f"{route['kind']}RequestMirror"
    remedy = "remove the router's `mirror` option"
    for parent in route["spec"].get("parentRefs") or ():
        if parent.get("kind", "Gateway") != "Gateway":
            what = f"cannot check whether the service mesh supports request mirroring ({feature})"
            raise PermanentBackendError(what, remedy=remedy)
        namespace = parent.get("namespace", route["metadata"]["namespace"])
        try:
            gateway = await api.get(GATEWAY, namespace, parent["name"])
            gateway_class = await api.get(GATEWAY_CLASS, "", gateway["spec"]["gatewayClassName"])
        except PermanentBackendError as error:
            what = f"cannot check whether Gateway {parent['name']} supports mirroring: {error}"
            grant = "grant read access to Gateways and GatewayClasses with a ClusterRole"
            raise PermanentBackendError(what, remedy=f"{grant}, or {remedy}") from error
        if gateway_class["spec"]["controllerName"] in MIRRORS:
            continue
        supported = (gateway_class.get("status") or {}).get("supportedFeatures") or ()
        if feature not in (entry["name"] if isinstance(entry, dict) else entry for entry in supported):
            name = gateway_class["metadata"]["name"]
            what = f"GatewayClass {name} does not list the feature {feature}, so a mirror rule could make requests fail"
            raise PermanentBackendError(what, remedy=remedy)


async def can_mirror(api: Api, route: Object) -> bool:
    """Return True if all gateways in the route's `parentRefs` are known to support request mirroring."""
    try:
        await check_mirror(api, route)
    except BackendError:
        return False
    return True
