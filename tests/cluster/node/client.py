"""The node's way to the API server: every call is made again until the server has answered it."""

from __future__ import annotations

import asyncio
import base64
import json
import ssl
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Final

import yaml
from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector
from attrs import frozen

type Object = Mapping[str, Any]

JSON: Final = "application/json"
PATCH: Final = "application/strategic-merge-patch+json"
"""Conditions and addresses are merged by their keys, so that those of others stay."""
IN_FLIGHT: Final = 32
PAGE: Final = 500
CALL = ClientTimeout(total=None, sock_connect=5, sock_read=10)
WATCH = ClientTimeout(total=None, sock_connect=5, sock_read=150)
"""The server sends a bookmark every minute: more silence than this is a connection that died."""


class Refusal(Exception):
    """The server will not do this, however often it is asked."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(text)
        self.status = status


@frozen
class Client:
    """One connection, shared by all pods."""

    http: ClientSession

    async def call(self, method: str, path: str, body: Any = None, *, content: str = JSON) -> Object:
        """The server's answer. Raises `Refusal`; waits for a server that is down, slow or too busy."""
        data = None if body is None else json.dumps(body, separators=(",", ":")).encode()
        delay_s = 0.1
        while True:
            try:
                async with self.http.request(
                    method, path, data=data, headers={"Content-Type": content}, timeout=CALL
                ) as reply:
                    text = await reply.text()
                if reply.status < 300:
                    found: Object = json.loads(text)
                    return found
                if reply.status < 500 and reply.status != 429:
                    raise Refusal(reply.status, f"{method} {path}: {text[:500]}")
            except ClientError, OSError, TimeoutError:
                pass
            await asyncio.sleep(delay_s)
            delay_s = min(delay_s * 2, 2)

    async def follow(self, path: str) -> AsyncGenerator[tuple[str, Object]]:
        """All objects of a list as `ADDED`, then what happens to them, for ever: `ADDED`, `MODIFIED` or `DELETED`."""
        known: dict[str, Object] = {}
        while True:
            found, version = await self._list(path)
            for uid in known.keys() - found.keys():
                yield "DELETED", known.pop(uid)
            for uid, one in found.items():
                known[uid] = one
                yield "ADDED", one
            async for what, one in self._watch(path, version):
                if what == "DELETED":
                    known.pop(one["metadata"]["uid"], None)
                else:
                    known[one["metadata"]["uid"]] = one
                yield what, one

    async def _list(self, path: str) -> tuple[dict[str, Object], str]:
        found: dict[str, Object] = {}
        page = await self.call("GET", f"{path}?limit={PAGE}")
        while True:
            found |= {one["metadata"]["uid"]: one for one in page["items"]}
            rest = page["metadata"].get("continue")
            if not rest:
                return found, page["metadata"]["resourceVersion"]
            page = await self.call("GET", f"{path}?limit={PAGE}&continue={rest}")

    async def _watch(self, path: str, version: str) -> AsyncGenerator[tuple[str, Object]]:
        """What changes after this version; ends when the server no longer knows it."""
        while True:
            query = {"watch": "true", "allowWatchBookmarks": "true", "resourceVersion": version}
            try:
                async with self.http.get(path, params=query, timeout=WATCH) as reply:
                    if reply.status == 410:
                        return
                    reply.raise_for_status()
                    async for line in reply.content:
                        event = json.loads(line)
                        if event["type"] == "ERROR":
                            return
                        version = event["object"]["metadata"]["resourceVersion"]
                        if event["type"] != "BOOKMARK":
                            yield event["type"], event["object"]
            except ClientError, OSError, TimeoutError, ValueError:  # ValueError: a line that was cut
                pass
            await asyncio.sleep(0.1)


@asynccontextmanager
async def connect(kubeconfig: Path) -> AsyncGenerator[Client]:
    """The cluster of the current context, whose user has a token. (The official client takes seconds to import.)"""
    config = yaml.safe_load(kubeconfig.read_text())

    def named(kind: str, name: str) -> Mapping[str, Any]:
        return next(one[kind] for one in config[f"{kind}s"] if one["name"] == name)

    context = named("context", config["current-context"])
    cluster, user = named("cluster", context["cluster"]), named("user", context["user"])
    authority = base64.b64decode(cluster.get("certificate-authority-data", "")).decode()
    tls = ssl.create_default_context(cafile=cluster.get("certificate-authority"), cadata=authority or None)
    if cluster.get("insecure-skip-tls-verify"):
        tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    async with ClientSession(
        cluster["server"],
        headers={"Authorization": f"Bearer {user['token']}", "Accept": "application/json"},
        connector=TCPConnector(limit=IN_FLIGHT, ssl=tls),
        read_bufsize=2**21,
    ) as http:
        yield Client(http)
