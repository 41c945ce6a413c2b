"""A `webhook` router server that keeps its state in memory. docs/reference/routers/webhook.md has the protocol."""

import asyncio
import hashlib
import hmac
import json
import os
import secrets
import time
from typing import Any

from aiohttp import web


class Edge:
    """A gateway with two slots. Override `fill` and `move` to configure your own."""

    def __init__(self, secret: str) -> None:
        self.secret = secret.encode()
        self.slots: dict[str, str | None] = {"active": None, "preview": None}
        self.prepared: dict[str, list[str]] = {}
        self.version = secrets.token_hex(8)
        self.writing = asyncio.Lock()  # makes the version check and the write atomic

    async def fill(self, prepared: dict[str, list[str]]) -> None:
        self.prepared = prepared

    async def move(self, slot: str, revision: str | None) -> None:
        self.slots[slot] = revision
        self.version = secrets.token_hex(8)  # changes with every write, even of the same revision

    async def obstacle(self) -> str:
        """Return the setting that a release would lose or bypass, with a remedy. An empty string allows releases."""
        return ""

    async def state(self) -> dict[str, Any]:
        return {**self.slots, "version": self.version, "prepared": self.prepared}

    async def read(self, request: web.Request) -> web.Response:
        await self.signed(request)
        return web.json_response(await self.state())

    async def write(self, request: web.Request) -> web.Response:
        wanted: dict[str, Any] = json.loads(await self.signed(request))
        async with self.writing:
            if "prepare" in wanted:
                shown = {name: where for name, where in self.prepared.items() if name in self.slots.values()}
                known = {name: where for name, where in wanted["prepare"].items() if name in self.prepared}
                refusal = await self.obstacle() if known != wanted["prepare"] else ""
                await self.fill({**shown, **(known if refusal else wanted["prepare"])})
                if refusal:
                    return web.json_response({"error": refusal}, status=422)
            elif wanted["version"] != self.version:
                return web.json_response({"error": "the version has changed"}, status=409)
            elif wanted["revision"] not in (None, *self.prepared):
                return web.json_response({"error": "that revision is not prepared"}, status=404)
            else:
                await self.move(wanted["point"], wanted["revision"])
        return web.Response(status=204)

    async def signed(self, request: web.Request) -> bytes:
        at = request.headers.get("X-Bluegreen-Timestamp", "")
        body = await request.read()
        expected = hmac.new(self.secret, f"{at}.".encode() + body, hashlib.sha256).hexdigest()
        given = request.headers.get("X-Bluegreen-Signature", "")
        if not hmac.compare_digest(expected.encode(), given.encode()) or abs(time.time() - int(at)) > 300:
            raise web.HTTPUnauthorized
        return body

    def app(self) -> web.Application:
        app = web.Application()
        app.add_routes([web.get("/shop", self.read), web.post("/shop", self.write)])
        return app


if __name__ == "__main__":
    web.run_app(Edge(os.environ["EDGE_SECRET"]).app(), port=8088)
