"""A server that speaks Google's Compute Engine API, as far as a router needs it.

Each request and each answer is held to Google's own description of the API, `compute.v1` (revision 20261130 in
google-api-python-client 2.204.1). What that says in words is done here: a fingerprint is a hash of the contents, a
write with an old one fails with 412, an operation is done later than it is begun, and until then the change is not
there.
"""

from __future__ import annotations

import base64
import hashlib
import itertools
import json
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from functools import cache
from typing import Any

from aiohttp import web
from attrs import define, field
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from bluegreen.backends.gateways.google_cloud import GoogleCloud
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from tests.support.api_server import ApiServer
from tests.support.discovery import discovery

SHOP = Rollout(name="shop", strategy=BlueGreen("shop", preview_service="shop-preview"))
SERVICES = ("shop-1", "shop-2", "shop-3")
MAP = "projects/acme/global/urlMaps/edge"
TOKEN = "ya29.fake"
METHODS = (
    "compute.urlMaps.get",
    "compute.urlMaps.patch",
    "compute.backendServices.get",
    "compute.backendServices.getHealth",
    "compute.globalOperations.wait",
    "compute.zoneOperations.wait",
    "compute.networkEndpointGroups.listNetworkEndpoints",
    "compute.networkEndpointGroups.attachNetworkEndpoints",
    "compute.networkEndpointGroups.detachNetworkEndpoints",
)


class Refused(Exception):
    """An error: its status and reason."""


def url(name: str) -> str:
    """How Google names a backend service."""
    return f"https://www.googleapis.com/compute/v1/projects/acme/global/backendServices/{name}"


def url_map() -> dict[str, Any]:
    """One that leads everybody to a service of before."""
    return {
        "name": "edge",
        "defaultService": url("other"),
        "hostRules": [{"hosts": ["shop.example"], "pathMatcher": "shop"}],
        "pathMatchers": [
            {"name": "shop", "defaultService": url("legacy"), "description": "Shop, for everybody"},
            {"name": "shop-preview", "defaultService": url("legacy")},
            {"name": "other", "defaultService": url("other"), "pathRules": [{"paths": ["/a"], "service": url("a")}]},
        ],
    }


@define
class ComputeServer:
    """One URL map, and backend services with an endpoint group each."""

    late_s: float = 0
    """So long an operation takes."""
    healthy: bool = True
    affinity: str = "NONE"
    map: dict[str, Any] = field(factory=url_map)
    groups: dict[str, set[str]] = field(factory=lambda: {one: set() for one in SERVICES})
    refuse: dict[str, tuple[int, str]] = field(factory=dict)
    calls: list[str] = field(factory=list)
    _running: dict[str, tuple[float, Any]] = field(factory=dict)
    _number: Any = field(factory=itertools.count)

    async def handle(self, request: web.Request) -> web.Response:
        """Answers one request."""
        api = discovery("compute.v1")
        self._finish()
        try:
            name, path = api.method(request.method, request.path, *METHODS)
            self.calls.append(name)
            if request.headers["Authorization"] != f"Bearer {TOKEN}":
                raise Refused(401, "authError")
            if name in self.refuse:
                raise Refused(*self.refuse[name])
            body = json.loads(await request.text() or "null")
            if wrong := api.misfits(name, "request", body, request.query) if body is not None else []:
                raise Refused(400, "invalid", "; ".join(wrong))
            found = getattr(self, name.rpartition(".")[2])(path, body or {})
            assert api.misfits(name, "response", found) == []
            return web.json_response(found)
        except LookupError as error:
            return _error(404, "notFound", str(error))
        except Refused as refused:
            return _error(*refused.args)

    def fingerprint(self) -> str:
        """A hash of what is in the URL map."""
        return base64.urlsafe_b64encode(hashlib.sha256(json.dumps(self.map).encode()).digest()[:8]).decode()

    def get(self, path: dict[str, str], _body: Any) -> dict[str, Any]:
        """The URL map, or a backend service."""
        if "urlMap" in path:
            return {**self.map, "kind": "compute#urlMap", "fingerprint": self.fingerprint()}
        group = f"https://www.googleapis.com/compute/v1/projects/acme/zones/z-b/networkEndpointGroups/{path['backendService']}"
        self.groups[path["backendService"]]
        return {"name": path["backendService"], "sessionAffinity": self.affinity, "backends": [{"group": group}]}

    def patch(self, _path: Any, body: dict[str, Any]) -> dict[str, Any]:
        """By JSON merge patch."""
        if self._running:
            raise Refused(400, "resourceNotReady")
        if body.pop("fingerprint", None) != self.fingerprint():
            raise Refused(412, "conditionNotMet")
        for one in body.get("pathMatchers", ()):
            ways = [one.get("defaultService"), one.get("defaultUrlRedirect")]
            weights = [each["weight"] for each in one.get("defaultRouteAction", {}).get("weightedBackendServices", ())]
            if sum(map(bool, (*ways, weights))) != 1 or (weights and not any(weights)):
                raise Refused(400, "invalid", "only one of defaultService, defaultUrlRedirect and weights")
        return self._begin(lambda: self.map.update(body))

    def getHealth(self, path: dict[str, str], body: dict[str, Any]) -> dict[str, Any]:  # noqa: N802
        """Of the endpoints of a service that the URL map names."""
        name = path["backendService"]
        assert body["group"].endswith(f"/{name}")
        if f"/backendServices/{name}'" not in str(self.map):
            return {"kind": "compute#backendServiceGroupHealth"}
        state = "HEALTHY" if self.healthy else "UNHEALTHY"
        return {"healthStatus": [{**_endpoint(one), "healthState": state} for one in sorted(self.groups[name])]}

    def listNetworkEndpoints(self, path: dict[str, str], _body: Any) -> dict[str, Any]:  # noqa: N802
        """All on one page."""
        return {"items": [{"networkEndpoint": _endpoint(one)} for one in self.groups[path["networkEndpointGroup"]]]}

    def attachNetworkEndpoints(self, path: dict[str, str], body: dict[str, Any]) -> dict[str, Any]:  # noqa: N802
        """Adds them."""
        new = {f"{one['ipAddress']}:{one['port']}" for one in body["networkEndpoints"]}
        return self._begin(lambda: self.groups[path["networkEndpointGroup"]].update(new))

    def detachNetworkEndpoints(self, path: dict[str, str], body: dict[str, Any]) -> dict[str, Any]:  # noqa: N802
        """Takes them out."""
        gone = {f"{one['ipAddress']}:{one['port']}" for one in body["networkEndpoints"]}
        return self._begin(lambda: self.groups[path["networkEndpointGroup"]].difference_update(gone))

    def wait(self, path: dict[str, str], _body: Any) -> dict[str, Any]:
        """Returns before it is done, as Google may when it is busy."""
        name = path["operation"]
        return {"name": name, "status": "RUNNING" if name in self._running else "DONE"}

    def _begin(self, change: Any) -> dict[str, Any]:
        name = f"operation-{next(self._number)}"
        self._running[name] = (time.monotonic() + self.late_s, change)
        return {"kind": "compute#operation", "name": name, "status": "RUNNING"}

    def hurry(self) -> None:
        """All operations are done now."""
        self._finish(early_s=self.late_s)

    def _finish(self, early_s: float = 0) -> None:
        for name, (due, change) in list(self._running.items()):
            if time.monotonic() + early_s >= due:
                change()
                del self._running[name]

    def leads(self, slot: Slot) -> str:
        """To which backend service the load balancer sends a request to the slot; empty: it answers itself."""
        self._finish()
        name = "shop" if slot is Slot.ACTIVE else "shop-preview"
        (matcher,) = [one for one in self.map["pathMatchers"] if one["name"] == name]
        action = matcher.get("defaultRouteAction", {})
        if action.get("faultInjectionPolicy"):
            return ""
        live = [one["backendService"] for one in action.get("weightedBackendServices", ()) if one["weight"]]
        return (live or [matcher["defaultService"]])[0].rpartition("/")[2]


def _endpoint(address: str) -> dict[str, Any]:
    host, port = address.split(":")
    return {"ipAddress": host, "port": int(port)}


def _error(status: int, reason: str, words: str = "") -> web.Response:
    error = {"code": status, "message": words, "errors": [{"reason": reason, "message": words, "domain": "global"}]}
    return web.json_response({"error": error}, status=status)


@cache
def _private_key() -> str:
    key = rsa.generate_private_key(65537, 2048)
    pem = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    return key.private_bytes(*pem).decode()


@define(eq=False)
class GoogleEdge(ApiServer):
    """The server, at a port of this machine, with whoever switches it."""

    google: ComputeServer
    key: str = ""

    async def read(self, name: str, key: str) -> str:
        """The Secret with the key of a service account, whose tokens are given out here."""
        assert (name, key) == ("google", "key.json")
        token = f"http://127.0.0.1:{self.port}/token"
        account = {"type": "service_account", "client_email": "shop@acme.example", "token_uri": token}
        return self.key or json.dumps({**account, "private_key": _private_key()})

    def router(self, **changes: object) -> GoogleCloud:
        """An adapter for it."""
        given = options(f"http://127.0.0.1:{self.port}", **changes)
        self._routers.append(GoogleCloud(RouterContext("edge", SHOP, given, self)))
        return self._routers[-1]

    def routes(self) -> list[web.RouteDef]:
        async def token(_request: web.Request) -> web.Response:
            return web.json_response({"access_token": TOKEN, "expires_in": 3600, "token_type": "Bearer"})

        return [web.post("/token", token), web.route("*", "/{path:.*}", self.google.handle)]

    async def edit(self, slot: Slot, revision: RevisionId) -> None:
        """What a person does: the path matcher leads to another service alone."""
        words = next(one["description"] for one in self.google.map["pathMatchers"] if one["name"] == "shop")
        (service,) = [one.split("=")[0] for one in words.strip("]").split() if one.endswith(f"={revision}")]
        for one in self.google.map["pathMatchers"]:
            if one["name"] == ("shop" if slot is Slot.ACTIVE else "shop-preview"):
                one.pop("defaultRouteAction", None)
                one["defaultService"] = url(service)


def options(endpoint: str = "http://127.0.0.1:1", **changes: object) -> dict[str, Any]:
    """Those of a router, with an address of this machine; what is None is left out."""
    given = {
        "urlMap": MAP,
        "pathMatcher": "shop",
        "previewPathMatcher": "shop-preview",
        "backendServices": list(SERVICES),
        "credentials": {"valueFrom": {"secretKeyRef": {"name": "google", "key": "key.json"}}},
        "endpoint": endpoint,
        **changes,
    }
    return {key: one for key, one in given.items() if one is not None}


@asynccontextmanager
async def google_edge(**changes: Any) -> AsyncGenerator[GoogleEdge]:
    """One that answers. `changes` are those of its `ComputeServer`."""
    made = GoogleEdge(ComputeServer(**changes))
    await made.start()
    try:
        yield made
    finally:
        await made.close()
