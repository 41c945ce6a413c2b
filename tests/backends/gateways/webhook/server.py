"""The example server that the manual names, on loopback."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from typing import Any

from aiohttp import web

from bluegreen.backends.gateways.webhook import Webhook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.spec import BlueGreen, Rollout
from examples.webhook.edge import Edge

SECRET = "sesame-opens-the-mountain"
SHOP = Rollout(name="shop", strategy=BlueGreen("shop", preview_service="shop-preview"))


class Secrets:
    """Has one, of the Secret `edge`."""

    async def read(self, name: str, key: str) -> str:
        """It."""
        assert (name, key) == ("edge", "signature")
        return SECRET


def edge() -> Any:
    """Return a new example server."""
    return Edge(SECRET)


def webhook(port: int, **options: object) -> Webhook:
    """An adapter for the server at this port."""
    ref = {"valueFrom": {"secretKeyRef": {"name": "edge", "key": "signature"}}}
    return Webhook(
        RouterContext("edge", SHOP, {"url": f"http://127.0.0.1:{port}/shop", "secret": ref, **options}, Secrets())
    )


@asynccontextmanager
async def served(app: web.Application, port: int = 0) -> AsyncGenerator[int]:
    """The port at which it is served."""
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        await web.TCPSite(runner, "127.0.0.1", port).start()
        yield int(runner.addresses[0][1])
    finally:
        await runner.cleanup()
