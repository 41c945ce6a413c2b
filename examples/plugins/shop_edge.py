"""A router for one host name. The class `Gateway` stands in for your gateway's API client."""

import asyncio
from collections.abc import Collection
from typing import Any

from bluegreen.backends.router_context import RouterContext
from bluegreen.errors import BackendError, Problem, SpecError
from bluegreen.ports import NOTHING, Conflict, Nothing, RevisionId, RouterState, Slot, Target


class Gateway:
    def __init__(self) -> None:
        self.routes: dict[str, dict[str, Any]] = {}  # By host name.
        self.reachable = True

    async def get(self, host: str) -> dict[str, Any]:
        await asyncio.sleep(0)
        if not self.reachable:
            raise ConnectionError("connection refused")
        return dict(self.routes.get(host, {"revision": NOTHING, "version": 0}))

    async def put(self, host: str, route: dict[str, Any], if_version: int) -> bool:
        """Compare the version and replace the route in one atomic request. Return False if the version differs."""
        if (await self.get(host))["version"] != if_version:
            return False
        self.routes[host] = {**route, "version": if_version + 1}
        return True


GATEWAY = Gateway()


class Edge:
    """Routes one host name to one revision. It has no preview route."""

    def __init__(self, name: str, host: str) -> None:
        self.name = name
        self.host = host

    async def observe(self) -> RouterState:
        try:
            route = await GATEWAY.get(self.host)
        except OSError as error:
            raise BackendError(f"cannot read the route for {self.host}: {error}") from error
        return RouterState(active=route["revision"], version=str(route["version"]))

    async def prepare(self, targets: Collection[Target]) -> None:
        """Do nothing, because this gateway finds the replicas of a revision by itself."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        try:
            route = await GATEWAY.get(self.host)  # The write must keep the route's other settings.
            accepted = await GATEWAY.put(self.host, {**route, "revision": revision}, int(if_version))
        except OSError as error:
            raise BackendError(f"cannot switch the route for {self.host}: {error}") from error
        if not accepted:
            raise Conflict(f"the route for {self.host} changed after it was read")


def make(context: RouterContext) -> Edge:
    """Create the router from its options in a manifest."""
    host = context.options.get("host")
    if not isinstance(host, str):
        raise SpecError([Problem(("host",), "a host name is required", "write host: shop.example.com")])
    return Edge(context.name, host)
