"""Real proxies with the configuration of the manual, on loopback, in a folder of the test."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import Any, ClassVar

from aiohttp import ClientError, ClientSession, TCPConnector, web

from bluegreen.backends.gateways.common.file_router import FileRouter
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from tests.metrics.servers.running import Server, free_port
from tests.support.manual import router_blocks
from tests.support.waiting import until

SHOP = Rollout(name="shop", strategy=BlueGreen("shop", preview_service="shop-preview"))
LOGIN = "Basic YW5uOnRlc3Q="
"""The user `ann` with the password `test`."""


@asynccontextmanager
async def application(revision: str, count: int = 1) -> AsyncGenerator[Target]:
    """Run replicas that answer with their revision, and with the host and path that they received."""

    async def answer(request: web.Request) -> web.Response:
        await request.read()
        return web.Response(text=revision, headers={"X-Revision": revision, "X-Received": request.host + request.path})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        for _ in range(count):
            await web.TCPSite(runner, "127.0.0.1", 0).start()
        yield Target(RevisionId(revision), tuple(sorted(f"127.0.0.1:{address[1]}" for address in runner.addresses)))
    finally:
        await runner.cleanup()


def takeover_file(kind: str, language: str) -> str:
    """Return the initial file for a takeover from a router's section of the manual."""
    return next(text for text in router_blocks(kind, language) if "legacy" in text)


async def converge(router: FileRouter) -> None:
    """Wait until the proxy uses the routes in the router's file."""
    await until(router.observe, within_s=20, holds=lambda state: state.converged)


async def switch(router: FileRouter, target: Target, slot: Slot = Slot.ACTIVE) -> None:
    """Point a route at a prepared revision, and wait until the proxy follows."""
    await router.point(slot, target.revision, if_version=(await router.observe()).version)
    await converge(router)


class Proxy(ABC):
    """One proxy. `file` is what its rollout writes."""

    kind: type[FileRouter]
    file: Path
    busy: Callable[[], AbstractAsyncContextManager[None]] | None = None
    """While it lasts, a request is in flight to whom the active slot shows. Where the proxy tells."""
    preview: ClassVar[dict[str, str]] = {}
    """The header by which the preview is reached, if it has no port of its own."""

    def __init__(self, folder: Path, legacy: Target | None = None) -> None:
        """With `legacy`, the proxy starts with an existing application, which the user's own configuration defines."""
        self.folder = folder
        self.legacy = legacy
        self.ports = {slot: free_port() for slot in Slot}
        self.admin = free_port()
        self.server: Server
        self._routers: list[FileRouter] = []

    @abstractmethod
    def options(self) -> dict[str, Any]:
        """Those of a router."""

    @abstractmethod
    def configure(self) -> Server:
        """Writes its files, and says how it is started."""

    @abstractmethod
    def edited(self, text: str, slot: Slot, pool: str) -> str:
        """The file, with this slot elsewhere."""

    @abstractmethod
    def add_existing_application(self, address: str) -> None:
        """Configure the application `legacy` at this address, as the manual's section on a takeover describes.

        The proxy also gets a login for `/admin`, a block for `/internal`, and a rewrite from `/old/` to `/`.
        """

    @abstractmethod
    def with_other_application(self, text: str, address: str | None) -> str:
        """Return the router's file with the user's upstream `shop-api` at this address, or without it for None."""

    @abstractmethod
    async def route_directly(self, pool: str) -> None:
        """Add a rule that sends `/direct` to this upstream to the user's own configuration, and load it."""

    def replace_file(self, text: str) -> None:
        """Replace the router's file as an editor does, and load it."""
        self.file.with_suffix(".new").write_text(text)
        self.file.with_suffix(".new").rename(self.file)
        self.told()

    @asynccontextmanager
    async def unsupported(self) -> AsyncGenerator[str]:
        """Keep an upstream of the user in the router's file until the block ends."""
        self.replace_file(self.with_other_application(self.file.read_text(), "127.0.0.1:9"))
        yield "shop-api"
        self.replace_file(self.with_other_application(self.file.read_text(), None))

    async def get(self, path: str, **headers: str) -> tuple[str | None, object]:
        """Return the revision that answers on the active route, with the status and the request that it received."""
        url = f"http://127.0.0.1:{self.ports[Slot.ACTIVE]}{path}"
        async with ClientSession() as http, http.get(url, headers={"Host": "shop.example", **headers}) as response:
            return response.headers.get("X-Revision"), (response.status, response.headers.get("X-Received"))

    async def requests(self) -> dict[str, tuple[str | None, object]]:
        """Send a request to each of the existing application's rules."""
        responses = {path: await self.get(path) for path in ("/", "/admin", "/internal", "/old/cart")}
        return responses | {"/admin with a login": await self.get("/admin", Authorization=LOGIN)}

    def told(self) -> None:  # noqa: B027
        """What a person does after an edit."""

    def here(self, text: str, **places: object) -> str:
        """What the manual says, with the places that it has here."""
        for old, new in places.items():
            assert old in text, f"the manual no longer has {old!r}"
            text = text.replace(old, str(new))
        return text

    def router(self, **changes: object) -> FileRouter:
        """An adapter for it."""
        self._routers.append(self.kind(RouterContext("edge", SHOP, {**self.options(), **changes})))
        return self._routers[-1]

    async def edit(self, slot: Slot, revision: RevisionId) -> None:
        """A person leads one slot elsewhere."""
        self.replace_file(self.edited(self.file.read_text(), slot, f"shop-{revision}"))

    async def answers(self, slot: Slot) -> RevisionId | None:
        """Who answers a new connection; None when nobody does."""
        headers = self.preview if slot is Slot.PREVIEW else {}
        url = f"http://127.0.0.1:{self.ports[Slot.ACTIVE if self.preview else slot]}/"
        async with ClientSession(connector=TCPConnector(force_close=True)) as http:
            try:
                async with http.get(url, headers=headers) as reply:
                    return RevisionId(reply.headers["X-Revision"]) if "X-Revision" in reply.headers else None
            except ClientError:
                return None

    @asynccontextmanager
    async def cut(self) -> AsyncGenerator[None]:
        """Nobody reaches it."""
        await self.server.stop()
        yield
        await self.server.start()

    @asynccontextmanager
    async def running(self) -> AsyncGenerator[Proxy]:
        """It runs, until the block ends."""
        self.folder.mkdir(exist_ok=True)
        self.server = self.configure()
        if self.legacy is not None:
            self.add_existing_application(self.legacy.addresses[0])
        try:
            async with self.server:
                yield self
        finally:
            for one in self._routers:
                await one.close()
