"""A Kong with a database: its Admin API, and nodes that follow late.

Fields, paths and statuses are those of Kong's description of the Admin API, `admin-oss` 3.9 (github.com/Kong/
developer.konghq.com, Apache 2.0); that a name which is taken is answered 409 stands in Kong's own source.
"""

from __future__ import annotations

import itertools
import re
import time
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import unquote

from aiohttp import web
from attrs import define, field

from bluegreen.backends.gateways.kong import Kong
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from tests.support.api_server import ApiServer

SHOP = Rollout(name="shop", strategy=BlueGreen("shop", preview_service="shop-preview"))
TOKEN = "sesame"
FIELDS: dict[str, dict[str, type]] = {
    "services": {"name": str, "host": str, "enabled": bool, "tags": list, "port": int, "path": str, "protocol": str},
    "upstreams": {"name": str, "tags": list, "algorithm": str, "hash_on": str, "slots": int},
    "targets": {"target": str, "weight": int, "tags": list},
    "key-sets": {"id": str, "name": str, "tags": list},
}
"""What may be written of each kind."""


@define(eq=False)
class KongServer(ApiServer):
    """Objects by kind and name; the targets of an upstream under `targets/UPSTREAM`."""

    database: str = "postgres"
    tables: dict[str, dict[str, dict[str, Any]]] = field(
        factory=lambda: {"services": {}, "upstreams": {}, "key-sets": {}}
    )
    page: int = 100
    _number: Any = field(factory=itertools.count)

    def put(self, table: str, row: str, /, **values: Any) -> dict[str, Any]:
        """Writes an object, new or not."""
        kind, now = table.partition("/")[0], int(time.time())
        for key, value in values.items():
            if not isinstance(value, FIELDS[kind].get(key, ())):
                raise web.HTTPBadRequest(text=f'{{"message": "schema violation ({key}: unknown field)"}}')
        if kind == "targets":
            values.setdefault("target", row)
        rows = self.tables.setdefault(table, {})
        known = rows.get(row, {"id": f"id-{next(self._number)}", "name": row, "created_at": now})
        rows[row] = {**known, **values, "updated_at": now}
        return rows[row]

    async def handle(self, request: web.Request) -> web.Response:
        """Answers one request to the Admin API."""
        if request.headers.get("Kong-Admin-Token") != TOKEN:
            return web.json_response({"message": f"Invalid credentials: {TOKEN}"}, status=401)
        if request.path == "/":
            return web.json_response({"version": "3.9.0", "configuration": {"database": self.database}})
        found = re.fullmatch(r"/(services|upstreams|key-sets)(?:/([^/]+))?(?:/targets(?:/([^/]+))?)?", request.path)
        assert found
        table, name, target = found[1], unquote(found[2] or ""), unquote(found[3] or "")
        if "/targets" in request.path:
            owner = next(key for key, one in self.tables["upstreams"].items() if name in (key, one["id"]))
            table, name = f"targets/{owner}", target
        body = await request.json() if request.can_read_body else {}
        return self._answer(request.method, table, name, body, request.query)

    def _answer(self, method: str, table: str, name: str, body: dict[str, Any], query: Any) -> web.Response:
        rows = self.tables.setdefault(table, {})
        name = next((key for key, one in rows.items() if one["id"] == name), name)
        match method:
            case "GET" if not name:
                every = [one for one in rows.values() if query.get("tags") in (None, *(one.get("tags") or ()))]
                first = int(query.get("offset", 0))
                more = {"offset": str(first + self.page)} if len(every) > first + self.page else {}
                return web.json_response({"data": every[first : first + self.page], **more})
            case "POST" if body["name"] in rows:
                return web.json_response({"message": "UNIQUE violation detected"}, status=409)
            case "POST":
                return web.json_response(self.put(table, body["name"], **body))
            case "DELETE":
                rows.pop(name, None)
                self.tables.pop(f"targets/{name}", None)
                return web.Response(status=204)
            case "GET" | "PATCH" if name not in rows:
                return web.json_response({"message": "Not found"}, status=404)
            case "GET":
                return web.json_response(rows[name])
        return web.json_response(self.put(table, name, **body))

    def router(self, **changes: object) -> Kong:
        """An adapter for it."""
        given = options(f"http://127.0.0.1:{self.port}", **changes)
        self._routers.append(Kong(RouterContext("edge", SHOP, given, self)))
        return self._routers[-1]

    async def read(self, name: str, key: str) -> str:
        """The Secret with the token."""
        assert (name, key) == ("kong", "token")
        return TOKEN

    async def edit(self, slot: Slot, revision: RevisionId) -> None:
        """What `deck sync` does: the whole object is replaced, tags included."""
        name = "shop" if slot is Slot.ACTIVE else "shop-preview"
        self.put("services", name, host=f"bluegreen-default-shop-edge-{revision}", tags=[])

    def leads(self, slot: Slot) -> str | None:
        """Where a node sends a request to the slot that knows all."""
        service = self.tables["services"]["shop" if slot is Slot.ACTIVE else "shop-preview"]
        targets = self.tables.get(f"targets/{service['host']}", {})
        return next((one["target"] for one in targets.values()), None) if service.get("enabled", True) else None

    def routes(self) -> list[web.RouteDef]:
        return [web.route("*", "/{path:.*}", self.handle)]


def options(admin: str = "http://127.0.0.1:1", **changes: object) -> dict[str, Any]:
    """Those of a router, with an address of this machine; what is None is left out."""
    token = {"valueFrom": {"secretKeyRef": {"name": "kong", "key": "token"}}}
    given = {"admin": admin, "service": "shop", "previewService": "shop-preview", "token": token, **changes}
    return {key: one for key, one in given.items() if one is not None}


@asynccontextmanager
async def kong(**changes: Any) -> AsyncGenerator[KongServer]:
    """One with two services, which lead elsewhere."""
    made = KongServer(**changes)
    for name in ("shop", "shop-preview"):
        made.put("services", name, host="legacy.internal", tags=["team-a"])
    await made.start()
    try:
        yield made
    finally:
        await made.close()
