"""A `webhook` router server for Apigee. It points Apigee's target servers at the replicas of the active revision.

Create the target servers `shop-1`, `shop-2` and `shop-3` once. List them in the proxy's TargetEndpoint, with a
LoadBalancer and `<MaxFailures>`. Changing a target server needs no new deployment. Apigee does not report when a change
has propagated, so configure a `probe` on the router.

Apigee has no conditional writes, so run only one instance of this server. The preview has no target servers.
The server changes only the host, port and description of each target server.

    pip install google-auth[requests]
    EDGE_SECRET=... python -m examples.webhook.apigee organizations/acme/environments/prod
"""

import asyncio
import os
import sys
from collections.abc import Callable
from typing import Any

from aiohttp import ClientSession, ClientTimeout, web

from examples.webhook.edge import Edge

API = "https://apigee.googleapis.com"
SERVERS = ("shop-1", "shop-2", "shop-3")


class ApigeeEdge(Edge):
    """Stores the active revision in each target server's description, so that it survives a restart of this server."""

    def __init__(self, secret: str, environment: str, token: Callable[[], str], api: str = API) -> None:
        super().__init__(secret)
        self.slots = {"active": None}
        self.servers = f"{api}/v1/{environment}/targetservers/"
        self.token = token

    async def read(self, request: web.Request) -> web.Response:
        """Report the current state. Read it from Apigee first, because an operator may have changed it."""
        await self.signed(request)
        async with self.writing:
            servers = await asyncio.gather(*(self.call("GET", name) for name in SERVERS))
            revisions = {server.get("description", "") for server in servers}
        active = revisions.pop() if len(revisions) == 1 else "several revisions"
        if active != (self.slots["active"] or ""):
            await super().move("active", active or None)
        return await super().read(request)

    async def fill(self, prepared: dict[str, list[str]]) -> None:
        """Store the replica addresses, and send those of the active revision to Apigee immediately."""
        await super().fill(prepared)
        if self.slots["active"] in prepared:
            await self.route_to(str(self.slots["active"]))

    async def move(self, slot: str, revision: str | None) -> None:
        """Point all target servers at the revision."""
        await self.route_to(str(revision))
        await super().move(slot, revision)

    async def route_to(self, revision: str) -> None:
        """Assign a replica to each target server. If there are fewer replicas than servers, some are used twice."""
        addresses = self.prepared[revision]
        if not addresses:
            raise web.HTTPServiceUnavailable
        writes = []
        for index, name in enumerate(SERVERS):
            host, _, port = addresses[index % len(addresses)].rpartition(":")
            writes.append(self.update(name, {"host": host, "port": int(port), "description": revision}))
        await asyncio.gather(*writes)

    async def update(self, name: str, changes: dict[str, object]) -> None:
        """Change some fields of a target server. Apigee replaces it whole, so this sends its TLS settings back too."""
        await self.call("PUT", name, {**await self.call("GET", name), **changes})

    async def call(self, method: str, name: str, body: object = None) -> Any:
        """Send a request for one target server to Apigee, and return the response body."""
        headers = {"Authorization": f"Bearer {await asyncio.to_thread(self.token)}"}
        async with (
            ClientSession(timeout=ClientTimeout(total=3)) as http,
            http.request(method, self.servers + name, json=body, headers=headers) as reply,
        ):
            if reply.status != 200:
                raise web.HTTPBadGateway
            return await reply.json()


def google_token() -> str:
    """Return an access token from the Google application default credentials."""
    import google.auth
    from google.auth.transport.requests import Request

    credentials: Any = google.auth.default(scopes=["https://www.googleapis.com/auth/cloud-platform"])[0]
    credentials.refresh(Request())
    return str(credentials.token)


if __name__ == "__main__":
    web.run_app(ApigeeEdge(os.environ["EDGE_SECRET"], sys.argv[1], google_token).app(), port=8088)
