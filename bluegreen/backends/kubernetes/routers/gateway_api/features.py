"""What the gateways of a route can do, as their classes say."""

from __future__ import annotations

from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import GATEWAY, GATEWAY_CLASS, Object
from bluegreen.errors import BackendError, PermanentBackendError

MIRRORS: Final = frozenset({"istio.io/gateway-controller"})
"""Controllers that can copy requests, and do not list what they can."""


async def check_mirror(api: Api, route: Object) -> None:
    """Raises a `BackendError` unless every parent of the route is known to copy requests.

    It has to be known before: Traefik, which cannot, accepts such a rule and answers all its requests 500.
    """
    feature = f"{route['kind']}RequestMirror"
    remedy = "leave mirror out"
    for parent in route["spec"].get("parentRefs") or ():
        if parent.get("kind", "Gateway") != "Gateway":
            raise PermanentBackendError(f"a mesh does not say whether it can copy requests ({feature})", remedy=remedy)
        namespace = parent.get("namespace", route["metadata"]["namespace"])
        try:
            gateway = await api.get(GATEWAY, namespace, parent["name"])
            its_class = await api.get(GATEWAY_CLASS, "", gateway["spec"]["gatewayClassName"])
        except PermanentBackendError as error:
            what = f"it cannot be seen whether Gateway {parent['name']} can copy requests: {error}"
            raise PermanentBackendError(what, remedy=f"grant that by a ClusterRole, or {remedy}") from error
        if its_class["spec"]["controllerName"] in MIRRORS:
            continue
        found = (its_class.get("status") or {}).get("supportedFeatures") or ()
        if feature not in (one["name"] if isinstance(one, dict) else one for one in found):
            name = its_class["metadata"]["name"]
            what = f"GatewayClass {name} does not say that it can copy requests ({feature}): it may answer none of them"
            raise PermanentBackendError(what, remedy=remedy)


async def can_mirror(api: Api, route: Object) -> bool:
    """Whether every parent of the route is known to copy requests."""
    try:
        await check_mirror(api, route)
    except BackendError:
        return False
    return True
