"""One promotion across two routers: an in-memory Service and a custom gateway with an HTTP API.

`GatewayRouter` shows all that a new router needs: three methods and no base class. The gateway is a small server that
stores two slots and a version, as many gateways do. Run the example with `python -m examples.two_layers`.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import AsyncGenerator, Collection
from contextlib import asynccontextmanager

from aiohttp import ClientError, ClientSession, web
from attrs import frozen

from bluegreen import Backend, Engine, Healthy, Paused, RevisionId, RouterState, Slot, Target, load
from bluegreen.backends import memory
from bluegreen.core.snapshot import NOTHING, Nothing
from bluegreen.errors import BackendError, Conflict


@asynccontextmanager
async def as_backend_error() -> AsyncGenerator[None]:
    """Convert connection errors and timeouts into a readable `BackendError`, which the engine retries."""
    try:
        yield
    except (ClientError, TimeoutError) as error:
        raise BackendError(f"the gateway request failed: {str(error) or type(error).__name__}") from error


@frozen
class GatewayRouter:
    """A router for an HTTP API that rejects a write if its `If-Match` version is stale."""

    name: str
    url: str
    http: ClientSession

    async def observe(self) -> RouterState:
        """Return the revision in each of the gateway's slots, and the version that the next write must send."""
        async with as_backend_error(), self.http.get(self.url) as reply:
            reply.raise_for_status()
            slots = await reply.json()
            active = slots.get(Slot.ACTIVE)
            preview = slots.get(Slot.PREVIEW)
            return RouterState(active or NOTHING, reply.headers["ETag"], preview or NOTHING)

    async def prepare(self, targets: Collection[Target]) -> None:
        """Do nothing, because this gateway addresses every revision by its ID."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        """Route a slot to a revision with one conditional write. `NOTHING` clears the preview, and is sent as null."""
        headers = {"If-Match": if_version}
        update = {slot: None if revision == NOTHING else revision}
        async with as_backend_error(), self.http.patch(self.url, json=update, headers=headers) as reply:
            if reply.status == 412:
                raise Conflict(f"{self.url} changed since it was read")
            reply.raise_for_status()


@asynccontextmanager
async def gateway() -> AsyncGenerator[str]:
    """Start a gateway on a free local port, and yield the URL of its only route."""
    slots: dict[str, str | None] = {}
    versions = itertools.count(1)
    version = f'"{next(versions)}"'

    async def read(_request: web.Request) -> web.Response:
        return web.json_response(slots, headers={"ETag": version})

    async def write(request: web.Request) -> web.Response:
        nonlocal version
        if request.headers.get("If-Match") != version:
            return web.Response(status=412)
        slots.update(await request.json())
        version = f'"{next(versions)}"'  # Every write gets a new version, even if the value is unchanged.
        return web.json_response(slots, headers={"ETag": version})

    app = web.Application()
    app.add_routes([web.get("/route", read), web.patch("/route", write)])
    runner = web.AppRunner(app)
    await runner.setup()
    try:
        site = web.TCPSite(runner, "127.0.0.1", 0)
        await site.start()
        host, port = runner.addresses[0][:2]
        yield f"http://{host}:{port}/route"
    finally:
        await runner.cleanup()


async def main() -> None:
    """Release twice. The second release is promoted manually, and the two routers switch one after the other."""
    rollout = load("examples/minimal.yaml")
    world = memory.World(rollout)
    async with gateway() as url, ClientSession() as http:
        edge = GatewayRouter("edge", url, http)
        service = memory.MemoryRouter(world, "service")
        backend = Backend(memory.MemoryWorkloads(world), (service, edge), memory.MemoryRecords(world))
        async with Engine(rollout, backend) as engine:
            await engine.wait_for(Healthy, timeout_s=60)
            print("first:", world.live()["service"], (await edge.observe()).active)
            revision = await engine.apply(rollout.with_image("shop:v2"))
            await engine.wait_for(Paused, timeout_s=60)
            await engine.promote(revision, by="ann")
            await engine.wait_for(Healthy, timeout_s=60)
            print("then: ", world.live()["service"], (await edge.observe()).active)


if __name__ == "__main__":
    asyncio.run(main())
