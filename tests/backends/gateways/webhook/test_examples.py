"""The servers of `examples/webhook/`: Caddy for real, and Apigee by Google's description of its API."""

import asyncio
import os
import shutil
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from functools import partial
from itertools import pairwise
from pathlib import Path
from typing import ClassVar

import pytest
from aiohttp import ClientError, ClientSession, TCPConnector, web

from bluegreen.backends.gateways.webhook import Webhook
from bluegreen.backends.local.proxy import executable
from bluegreen.core.snapshot import Foreign, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.testing.conformance import router
from examples.webhook import apigee, caddy, edge
from tests.backends.gateways.alb.load_balancer import replicas
from tests.backends.gateways.haproxy.sample_requests import STATUSES, echo_servers, sample, statuses
from tests.backends.gateways.webhook.server import SECRET, served, webhook
from tests.metrics.servers.running import Server, free_port
from tests.support.discovery import discovery
from tests.support.load import load
from tests.support.manual import DOCS, router_section
from tests.support.waiting import until

pytestmark = pytest.mark.real
OLD = Target(RevisionId("old"), ("10.0.0.1:8080",))
NEW = Target(RevisionId("new"), ("10.0.0.2:8080",))


def test_the_manual_names_the_server_and_its_methods() -> None:
    section = router_section("webhook")
    assert f"`{Path(edge.__file__).relative_to(DOCS.parent)}`" in section
    for method in (edge.Edge.fill, edge.Edge.move, edge.Edge.obstacle):
        assert f"`{method.__name__}`" in section


@asynccontextmanager
async def running_caddy(folder: Path, port: int, rules: str = "") -> AsyncGenerator[dict[Slot, int]]:
    """Run Caddy with the example's Caddyfile, for replicas at this port. Yield the port of each route."""
    ports = {slot: free_port() for slot in Slot}
    text = (caddy.__doc__ or "").split("Caddyfile:\n")[1].split("\nCaddy reads")[0]
    for old, new in (
        ("preview.shop.example {", f"http://127.0.0.1:{ports[Slot.PREVIEW]} {{\n\tbind 127.0.0.1"),
        ("\nshop.example {", f"\nhttp://:{ports[Slot.ACTIVE]} {{\n\tbind 127.0.0.1"),
        ("bind 127.0.0.1", f"bind 127.0.0.1{rules}"),
        ("/run/shop", str(folder / "shop")),
        (":8080", f":{port}"),
    ):
        assert old in text
        text = text.replace(old, new)
    (folder / "Caddyfile").write_text("{\n\tadmin off\n\tauto_https off\n}\n" + text + ":0 {\n\tbind 127.0.0.1\n}\n")
    ready = free_port()
    (folder / "Caddyfile").write_text(
        (folder / "Caddyfile").read_text().replace(":0 {", f"http://127.0.0.1:{ready} {{")
    )
    command = [str(executable.choose()), "run", "--config", str(folder / "Caddyfile")]
    async with Server(command, f"http://127.0.0.1:{ready}", folder, env={"HOME": str(folder)}):
        for route_port in ports.values():  # Caddy starts its servers one at a time, in random order
            await until(partial(accepts_connections, route_port))
        yield ports


async def accepts_connections(port: int) -> bool:
    """Return True if a server listens on this port."""
    try:
        _, writer = await asyncio.open_connection("127.0.0.1", port)
    except ConnectionRefusedError:
        return False
    writer.close()
    return True


async def answers(ports: dict[Slot, int], slot: Slot) -> RevisionId | None:
    """Who answers a new connection; None when nobody does."""
    async with ClientSession(connector=TCPConnector(force_close=True)) as http:
        try:
            async with http.get(f"http://127.0.0.1:{ports[slot]}/") as reply:
                return RevisionId(reply.headers["X-Revision"]) if "X-Revision" in reply.headers else None
        except ClientError:
            return None


@asynccontextmanager
async def behind(there: edge.Edge) -> AsyncGenerator[Webhook]:
    """An adapter for a server of the example."""
    async with served(there.app()) as port:
        made = webhook(port)
        yield made
        await made.close()


async def switch(router: Webhook, to: Target, *others: Target) -> None:
    """The slot for live traffic shows the target's revision."""
    await router.prepare([to, *others])
    await router.point(Slot.ACTIVE, to.revision, if_version=(await router.observe()).version)


async def test_caddy_is_switched_twenty_times_and_loses_no_request(tmp_path: Path) -> None:
    """POSTs, which nobody sends twice, on kept connections and on one for each request. The server itself starts anew
    in between, and knows what it has done."""
    port, folder = free_port(), tmp_path / "shop"
    async with replicas(range(80, 101), port) as revisions:
        first = caddy.CaddyEdge(SECRET, folder)
        async with behind(first) as router:
            await switch(router, revisions[0])
        async with running_caddy(tmp_path, port) as ports, behind(caddy.CaddyEdge(SECRET, folder)) as router:
            assert (await router.observe()).active == revisions[0].revision
            url = f"http://127.0.0.1:{ports[Slot.ACTIVE]}/"
            async with (
                load(url, per_s=40, connections=2) as kept,
                load(url, per_s=20, connections=1, keep=False) as fresh,
            ):
                for old, new in pairwise(revisions):
                    await switch(router, new, old)
                    assert await answers(ports, Slot.ACTIVE) == new.revision
                    await router.prepare([new])
                for sent in (kept, fresh):
                    await sent.answered(revisions[-1].revision, times=2)
            assert (kept.failed, fresh.failed) == ([], [])


SITE_RULES = """
	basic_auth /admin* {
		ada $2b$04$uBVaLxcj513fMGtsucb7duioAC9Td96NxVyn0zxYZgZvKPL0r0YWa
	}
	@outside {
		path /internal*
		not remote_ip 127.0.0.2
	}
	respond @outside 403
	uri replace /old/ /new/
	request_header X-Tenant acme
	header X-Frame-Options DENY
	@blog host blog.example
	reverse_proxy @blog BLOG
"""
"""A login, an address limit, a rewrite, headers and another application. The password is `secret`."""


@pytest.mark.search
async def test_caddy_keeps_every_rule(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(caddy, "UNUSED_ADDRESS", "127.0.0.99")  # keeps the empty preview's requests on loopback
    folder = tmp_path / "shop"

    async def requests() -> dict[str, tuple[str | None, object]]:
        return await sample(ports[Slot.ACTIVE], ports[Slot.PREVIEW])

    @asynccontextmanager
    async def unsupported() -> AsyncGenerator[str]:
        (folder / "reports").symlink_to((folder / "active").readlink())
        yield "symlink reports"
        (folder / "reports").unlink()

    @asynccontextmanager
    async def make() -> AsyncGenerator[router.RouterStage]:
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "legacy").mkdir(parents=True)
        for name in "123":
            (folder / "legacy" / name).write_text(legacy.addresses[0].partition(":")[0])
        for slot in Slot:
            (folder / slot.value).symlink_to("legacy")
        assert statuses(await requests()) == STATUSES
        server = caddy.CaddyEdge(SECRET, folder)

        async def edit(slot: Slot, revision: RevisionId) -> None:
            (folder / "edited").symlink_to(f"revision-{revision}")
            (folder / "edited").rename(folder / slot.value)

        async with behind(server) as one, behind(server) as another:
            serving = partial(answers, ports)
            yield router.RouterStage(one, another, edit, serving, requests=requests, unsupported=unsupported)

    async with echo_servers("legacy", "blog", "a", "b", "c") as (legacy, blog, a, b, c):
        port = int(a.addresses[0].partition(":")[2])
        async with running_caddy(tmp_path, port, SITE_RULES.replace("BLOG", blog.addresses[0])) as ports:
            for rule in router.RULES:
                case = router.RouterCase(make, (a, b, c), limit_s=30, unknown_version="no-such-version")
                await router.check(rule, case)


async def test_caddys_files_get_the_ownership_of_their_directory_and_keep_their_own(tmp_path: Path) -> None:
    owner = (1234, 5678) if os.geteuid() == 0 else (os.geteuid(), os.getegid())
    os.chown(tmp_path, *owner)
    tmp_path.chmod(0o750)

    def access(name: str) -> tuple[int, ...]:
        status = (tmp_path / name).stat()
        return status.st_uid, status.st_gid, status.st_mode & 0o777

    async with behind(caddy.CaddyEdge(SECRET, tmp_path)) as edge_router:
        await switch(edge_router, OLD)
        assert (access("active"), access("active/1")) == ((*owner, 0o750), (*owner, 0o640))
        (tmp_path / "active/1").chmod(0o440)
        await edge_router.prepare([Target(OLD.revision, NEW.addresses)])
        assert access("active/1") == (*owner, 0o440)


async def test_caddy_does_not_converge_while_a_symlink_leads_to_the_old_revision(tmp_path: Path) -> None:
    async with behind(caddy.CaddyEdge(SECRET, tmp_path)) as edge_router:
        await switch(edge_router, OLD)
        await switch(edge_router, NEW, OLD)
    for target in (OLD, NEW):
        (tmp_path / f"to-{target.revision}").symlink_to(f"revision-{target.revision}")
    async with behind(caddy.CaddyEdge(SECRET, tmp_path)) as edge_router:
        state = await edge_router.observe()
        assert (state.converged, state.note) == (False, "the symlink to-old still leads to revision old")
        await switch(edge_router, OLD, NEW)
        assert (await edge_router.observe()).converged


async def test_caddy_refuses_to_replace_a_directory_or_to_lose_a_file(tmp_path: Path) -> None:
    (tmp_path / "alias").symlink_to("active")
    (tmp_path / "active").mkdir()
    (tmp_path / "active/4").write_text("10.0.0.4")
    async with behind(caddy.CaddyEdge(SECRET, tmp_path)) as edge_router:
        assert isinstance((await edge_router.observe()).active, Foreign)
        with pytest.raises(PermanentBackendError, match=r"active is not a symlink.*change the gateway's configuration"):
            await edge_router.prepare([OLD])
        (tmp_path / "active").rename(tmp_path / "legacy")
        (tmp_path / "active").symlink_to("legacy")
        with pytest.raises(PermanentBackendError, match="would lose the file active/4"):
            await edge_router.prepare([OLD])
    assert not list(tmp_path.glob("revision-*"))


class Apigee:
    """Target servers, by Google's description (`apigee.v1`, revision 20261201 in google-api-python-client 2.204.1)."""

    METHODS = tuple(f"apigee.organizations.environments.targetservers.{one}" for one in ("get", "update"))

    SETTINGS: ClassVar = {"protocol": "HTTP2", "isEnabled": False, "sSLInfo": {"enabled": True, "keyStore": "shop"}}

    def __init__(self) -> None:
        self.servers = {name: {"name": name, "host": "legacy.internal", **self.SETTINGS} for name in apigee.SERVERS}
        self.down = False

    async def handle(self, request: web.Request) -> web.Response:
        """Answers one request."""
        api = discovery("apigee.v1")
        name, path = api.method(request.method, request.path, *self.METHODS)
        assert request.headers["Authorization"] == "Bearer ya29.fake"
        if self.down:
            return web.json_response({"error": {"code": 503}}, status=503)
        server = path["targetserversId"]
        if request.method == "PUT":
            body = await request.json()
            assert api.misfits(name, "request", body) == []
            self.servers[server] = body  # replaced whole
        assert api.misfits(name, "response", self.servers[server]) == []
        return web.json_response(self.servers[server])


async def test_apigee_leads_to_the_replicas_of_the_live_revision() -> None:
    google, environment = Apigee(), "organizations/acme/environments/prod"
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", google.handle)
    a, b = (Target(RevisionId(f"v{one}"), (f"10.0.0.{one}:8080", f"10.0.1.{one}:8080")) for one in (1, 2))

    def hosts() -> list[str]:
        return [one["host"] for one in google.servers.values()]

    async with served(app) as port:

        def server() -> apigee.ApigeeEdge:
            return apigee.ApigeeEdge(SECRET, environment, lambda: "ya29.fake", f"http://127.0.0.1:{port}")

        async with behind(server()) as router:
            await switch(router, a, b)
            assert hosts() == ["10.0.0.1", "10.0.1.1", "10.0.0.1"]
            await switch(router, b, a)
            assert all(Apigee.SETTINGS.items() <= one.items() for one in google.servers.values())
            await router.prepare([Target(b.revision, ("10.0.2.2:8080",))])
            assert hosts() == ["10.0.2.2"] * 3
            google.servers["shop-2"]["description"] = ""
            assert (await router.observe()).active == Foreign("several revisions")
            google.down = True
            with pytest.raises(BackendError, match="returned HTTP 502"):
                await router.observe()
            google.down = False
            await switch(router, b)
        async with behind(server()) as router:  # one that starts anew
            await router.prepare([b])
            assert (await router.observe()).active == b.revision
