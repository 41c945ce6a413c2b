"""A real HAProxy with the configuration of the manual, before replicas that say which revision they are."""

from __future__ import annotations

import asyncio
import re
import secrets
import shutil
from collections.abc import AsyncGenerator, Collection
from contextlib import asynccontextmanager
from pathlib import Path

from aiohttp import ClientError, ClientSession, TCPConnector, web
from attrs import define, field

from bluegreen.backends.gateways.haproxy import HAProxy
from bluegreen.backends.gateways.haproxy.runtime import Runtime
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot, Target
from bluegreen.core.spec import BlueGreen, RevisionId, Rollout
from bluegreen.errors import BackendError
from tests.metrics.servers.running import free_port, needed
from tests.support.manual import documented_file
from tests.support.waiting import WITHIN_S, until

BACKENDS = ("shop-1", "shop-2", "shop-3")
SHOP = Rollout(name="shop", strategy=BlueGreen("shop", preview_service="shop-preview"))


@define
class Gateway:
    """One HAProxy, whose files are in `folder`."""

    folder: Path
    change: tuple[tuple[str, str], ...] = ()
    ports: dict[Slot, int] = field(factory=lambda: {slot: free_port() for slot in Slot})
    _process: asyncio.subprocess.Process | None = None

    @property
    def map(self) -> str:
        """The name of the map."""
        return str(self.folder / "shop.map")

    @property
    def socket(self) -> str:
        """The path of the stats socket."""
        return str(self.folder / "admin.sock")

    def here(self, text: str) -> str:
        """What the manual says, with the places that it has here."""
        places = (
            ("/run/haproxy", str(self.folder)),
            ("/etc/haproxy", str(self.folder)),
            ("/var/lib/haproxy", str(self.folder)),
            ("bind :8080", f"bind 127.0.0.1:{self.ports[Slot.PREVIEW]}"),
            ("bind :80", f"bind 127.0.0.1:{self.ports[Slot.ACTIVE]}"),
        )
        for old, new in (*places, *self.change):
            assert old in text or (old, new) in places, f"the manual no longer has {old!r}"
            text = text.replace(old, new)
        return text

    def router(self, **options: object) -> HAProxy:
        """An adapter for it."""
        given = {"socket": self.socket, "map": self.map, "backends": list(BACKENDS), **options}
        return HAProxy(RouterContext("edge", SHOP, given))

    async def start(self, *, instead: bool = False) -> None:
        """Starts it; `instead`: as a reload does, in place of the one that runs, which finishes what it has."""
        old = self._process
        config = self.folder / "haproxy.cfg"
        config.write_text(self.here(documented_file("haproxy", "/etc/haproxy/haproxy.cfg")))
        for name in ("shop.map", "servers"):
            (self.folder / name).touch()
        command = [needed("haproxy", "haproxy"), "-db", "-f", str(config)]
        if dying := shutil.which("setpriv"):
            command = [dying, "--pdeathsig", "KILL", *command]
        if instead and old is not None:
            command += ["-x", self.socket, "-sf", str(old.pid)]
        with (self.folder / "haproxy.log").open("ab") as log:
            self._process = await asyncio.create_subprocess_exec(*command, stdout=log, stderr=log)
        if old is not None:
            await asyncio.wait_for(old.wait(), WITHIN_S)
        await until(lambda: self._process.returncode is not None or self._begun())
        assert self._process.returncode is None, (self.folder / "haproxy.log").read_text()

    async def reload(self, *change: tuple[str, str]) -> None:
        """Save the state, and reload with these replacements in the manual's configuration."""
        await self.save()
        self.change = change
        await self.start(instead=True)

    async def stop(self) -> None:
        """Kills it."""
        process, self._process = self._process, None
        if process is not None:
            process.kill()
            await process.wait()

    async def save(self) -> None:
        """Does what the manual says to do before a reload."""
        needed("socat", "socat")
        script = documented_file("haproxy", "/usr/local/bin/haproxy-save-state")
        process = await asyncio.create_subprocess_exec("sh", "-c", Gateway(self.folder).here(script))
        assert await process.wait() == 0

    async def _begun(self) -> bool:
        """The process that was started last has the socket."""
        assert self._process is not None
        try:
            return f"Pid: {self._process.pid}\n" in await self.say("show info")
        except BackendError:
            return False

    async def say(self, command: str) -> str:
        """What it answers to a command."""
        async with Runtime(self.socket).connected() as haproxy:
            return await haproxy.run(command)

    async def edit(self, slot: Slot, revision: RevisionId) -> None:
        """What another program does that moves one slot, and leaves the other."""
        word = re.findall(r" slots (\S+)", await self.say(f"show map {self.map}"))[0]
        names, pools = word.split("/")[:2], word.split("/", 3)[3]
        names[list(Slot).index(slot)] = dict(one.split("=") for one in pools.split(","))[revision]
        await self.say(f"set map {self.map} slots {'/'.join(names)}/{secrets.token_hex(4)}/{pools}")

    @asynccontextmanager
    async def busy(self) -> AsyncGenerator[None]:
        """A request is in flight to whom the active slot shows now."""
        reader, writer = await asyncio.open_connection("127.0.0.1", self.ports[Slot.ACTIVE])
        writer.write(b"POST / HTTP/1.1\r\nHost: shop\r\nContent-Length: 1\r\nConnection: close\r\n\r\n")
        await until(lambda: self.say("show stat"), holds=re.compile(r"(?m)^shop-\d,BACKEND,(\d*,){2}[1-9]").search)
        yield
        writer.write(b"x")
        assert b" 200 OK" in await reader.readline()
        writer.close()

    async def answers(self, slot: Slot) -> RevisionId | None:
        """Who answers a new connection; None when nobody does."""
        url = f"http://127.0.0.1:{self.ports[slot]}/"
        async with ClientSession(connector=TCPConnector(force_close=True)) as http:
            try:
                async with http.get(url) as reply:
                    return RevisionId(reply.headers["X-Revision"]) if "X-Revision" in reply.headers else None
            except ClientError:
                return None


@asynccontextmanager
async def gateway(folder: Path, *change: tuple[str, str]) -> AsyncGenerator[Gateway]:
    """A HAProxy that runs. `change`: what its configuration has in place of what the manual says."""
    made = Gateway(folder, change)
    folder.mkdir(exist_ok=True)
    try:
        await made.start()
        yield made
    finally:
        await made.stop()


@asynccontextmanager
async def replicas(revision: str, count: int = 1) -> AsyncGenerator[Target]:
    """Servers that answer with their revision's name, once they have the whole request."""

    async def answer(request: web.Request) -> web.Response:
        await request.read()
        return web.Response(text=revision, headers={"X-Revision": revision})

    app = web.Application()
    app.router.add_route("*", "/{path:.*}", answer)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    try:
        for _ in range(count):
            await web.TCPSite(runner, "127.0.0.1", 0).start()
        yield target(revision, [f"127.0.0.1:{address[1]}" for address in runner.addresses])
    finally:
        await runner.cleanup()


def target(revision: str, addresses: Collection[str]) -> Target:
    """A revision at these addresses."""
    return Target(RevisionId(revision), tuple(sorted(addresses)))
