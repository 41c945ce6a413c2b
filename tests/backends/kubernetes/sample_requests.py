"""The sample of requests with which the conformance suite checks that a release preserves a gateway's configuration.

Every gateway under test has two hosts for the shop, a login on `/account`, a rewrite from `/old` to `/new` that also
sets a header, a preview by header, and a rule that routes `/admin` to another application.
"""

from __future__ import annotations

import asyncio
import base64
import hashlib
from collections.abc import AsyncGenerator, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Final

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector, encode_basic_auth
from attrs import field, frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import POD, SECRET, Kind, Object
from bluegreen.core.snapshot import EVERYTHING, RouterState
from bluegreen.ports import Router
from bluegreen.testing.conformance import router
from tests.backends.kubernetes import server, shop

PRESERVATION_RULES: Final = [name for name, rule in router.RULES.items() if rule.__module__.endswith(".preservation")]
OTHER_RULES: Final = [name for name in router.RULES if name not in PRESERVATION_RULES]
"""The rules that need no sample of requests. `routers/test_preservation.py` runs the remaining ones."""
LOGIN: Final = encode_basic_auth("ann", "secret")
ADMIN: Final = "shop-all-admin"
"""The other application's Service. Its name starts with that of the root Service."""
MIDDLEWARE: Final = Kind("traefik.io/v1alpha1", "Middleware", "middlewares")
REPEATS: Final = 4
"""How often each request is sent, so that a route to all three revisions shows more than one of them."""

Response = tuple[str | None, object]


@frozen
class SampleRequest:
    """A request, and the status and `X-Received` header that the gateway's own configuration gives it."""

    url: str
    headers: Mapping[str, str] = field(factory=dict)
    status: int = 200
    received: str = "/"

    async def send(self, http: ClientSession) -> Response:
        """Return the revision that answered, if any, and how the request was handled."""
        try:
            async with http.get(self.url, headers=self.headers) as reply:
                name = reply.headers.get("X-Revision")
                return None if name == ADMIN else name, (
                    reply.status,
                    reply.headers.get("X-Received", ""),
                    name == ADMIN,
                )
        except ClientError, TimeoutError:
            return None, "no response"

    def revision_in(self, state: RouterState) -> object:
        """Return where the router says that this request goes."""
        return state.preview if "X-Preview" in self.headers else state.active


def hosts_of(namespace: str) -> tuple[str, str]:
    """Return the shop's two host names."""
    return f"{namespace}.example", f"www.{namespace}.example"


def gateway_requests(url: str, namespace: str) -> dict[str, SampleRequest]:
    """Return the sample for the gateway at `url`."""
    first, second = ({"Host": host} for host in hosts_of(namespace))
    url = url.rstrip("/")
    return {
        "first host": SampleRequest(f"{url}/", first),
        "second host": SampleRequest(f"{url}/", second),
        "account without login": SampleRequest(f"{url}/account", first, 401, ""),
        "account with login": SampleRequest(f"{url}/account", {**first, "Authorization": LOGIN}, received="/account"),
        "rewrite": SampleRequest(f"{url}/old/page", first, received="/new/page blue"),
        "preview": SampleRequest(f"{url}/", {**first, "X-Preview": "yes"}),
        "other application": SampleRequest(f"{url}/admin", first, received="/admin"),
    }


async def responses(sample: Mapping[str, SampleRequest], observer: Router) -> dict[str, Response]:
    """Send the sample once the gateway has applied the router's last write, or once a busy machine has had its time."""
    state = await observer.observe()
    deadline = asyncio.get_running_loop().time() + shop.WITHIN_S / 2
    async with ClientSession(connector=TCPConnector(force_close=True), timeout=ClientTimeout(total=5)) as http:
        in_a_row = 0
        while True:
            results = {name: [await request.send(http) for _ in range(REPEATS)] for name, request in sample.items()}
            is_applied = all(_is_expected(sample[name], state, result) for name, result in results.items())
            in_a_row = in_a_row + 1 if is_applied else 0
            if in_a_row == 2 or asyncio.get_running_loop().time() > deadline:
                break
            await asyncio.sleep(0.05)
    for name, result in results.items():
        assert _handling(sample[name], result), f"the request {name!r} got {result}"
    return {name: _summary(results[name], request.revision_in(state)) for name, request in sample.items()}


def _summary(result: Sequence[Response], wanted: object) -> Response:
    """Return a response from the wrong revision if there is one. Before the takeover, any revision may answer."""
    revision, handling = max(result, key=lambda response: response[0] != wanted)
    return "any revision" if revision and wanted == EVERYTHING else revision, handling


def _handling(request: SampleRequest, result: Sequence[Response]) -> bool:
    expected = (request.status, request.received, request.url.endswith("/admin"))
    return all(handling == expected for _, handling in result)


def _is_expected(request: SampleRequest, state: RouterState, result: Sequence[Response]) -> bool:
    wanted = request.revision_in(state)
    is_switched = not isinstance(wanted, str) or all(revision in (None, wanted) for revision, _ in result)
    return is_switched and _handling(request, result)


@asynccontextmanager
async def other_application(api: Api, namespace: str) -> AsyncGenerator[None]:
    """Run a pod that does not belong to the rollout, behind the Service `ADMIN`."""
    labels = {"app": "admin"}
    spec = {"containers": [{"name": "admin", "image": "admin:v1"}]}
    await api.create(POD, namespace, {"metadata": {"name": "admin", "labels": labels}, "spec": spec})
    await shop.expose(api, namespace, ADMIN, selector=labels)
    await shop.with_addresses(api, namespace, ADMIN)
    address = (await api.get(POD, namespace, "admin"))["status"]["podIP"]
    listening = await asyncio.start_server(server.Server(ADMIN).serve, address, server.PORT)
    try:
        yield
    finally:
        listening.close()


async def create_middlewares(api: Api, namespace: str) -> None:
    """Create Traefik's middlewares `login`, `rewrite` and `tenant`."""
    digest = base64.b64encode(hashlib.sha1(b"secret", usedforsecurity=False).digest()).decode()
    await api.create(
        SECRET, namespace, {"metadata": {"name": "users"}, "stringData": {"users": f"ann:{{SHA}}{digest}"}}
    )
    specs = {
        "login": {"basicAuth": {"secret": "users"}},
        "rewrite": {"replacePathRegex": {"regex": "^/old(.*)", "replacement": "/new$1"}},
        "tenant": {"headers": {"customRequestHeaders": {"X-Tenant": "blue"}}},
    }
    for name, spec in specs.items():
        await api.create(MIDDLEWARE, namespace, {"metadata": {"name": name}, "spec": spec})


@asynccontextmanager
async def existing(api: Api, kind: Kind, namespace: str, name: str, spec: Object) -> AsyncGenerator[str]:
    """Create an object for the duration of the block. Yield its kind and name, as a refusal names it."""
    await api.create(kind, namespace, {"metadata": {"name": name}, "spec": spec})
    try:
        yield f"{kind.name} {name}"
    finally:
        await api.delete(kind, namespace, name)
