"""A new revision becomes ready only if the built-in proxy can reach it, whatever its own probes say."""

import asyncio
import sys
from contextlib import closing

import pytest

from bluegreen import Engine
from bluegreen.backends import local
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.runtime.http_probe import is_https_only
from bluegreen.backends.local.supervision import supervised
from bluegreen.core.record import Degraded, Healthy
from bluegreen.core.spec import revision_name
from tests.backends.kubernetes.authority import Authority
from tests.backends.local.support import active_url, available, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.search]

TLS_SERVER = """
import http.server, os, socket, ssl, sys
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(sys.argv[1])

class Handler(http.server.BaseHTTPRequestHandler):
    def setup(self):
        self.is_tls = self.request.recv(1, socket.MSG_PEEK) == bytes([22])
        if self.is_tls or sys.argv[2] == "None":
            self.request = tls.wrap_socket(self.request, server_side=True)
        super().setup()

    def do_GET(self):
        over_tls = 200 if self.path == "/healthz" else 400  # as nginx answers a client without a certificate
        self.send_response(over_tls if self.is_tls else int(sys.argv[2]))
        self.end_headers()

http.server.ThreadingHTTPServer(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
"""
HTTPS = {"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTPS"}, "timeoutSeconds": 30}
WORKER = {"command": ["sleep", "600"], "readinessProbe": {"exec": {"command": ["true"]}, "timeoutSeconds": 30}}


@pytest.fixture
def tls_rollout(make_rollout, tmp_path):
    """Makes a rollout that serves HTTPS, and answers plain HTTP with a status, if any. Go and nginx answer with 400."""
    Authority().server_context(tmp_path)

    def make(plain_status, probe="readinessProbe", check=HTTPS):
        command = [sys.executable, "-S", "-c", TLS_SERVER, str(tmp_path / "server.pem"), str(plain_status)]
        return make_rollout("v2", container={"command": command, "readinessProbe": None} | {probe: check})

    return make


async def status_mentions(engine, text):
    async def is_mentioned():
        return text in (await engine.status()).message

    await until(is_mentioned)


@pytest.mark.sampled("readinessProbe")
@pytest.mark.parametrize("probe", ["readinessProbe", "startupProbe", "livenessProbe"])
async def test_a_revision_that_serves_only_https_gets_no_traffic(state_dir, make_rollout, tls_rollout, http, probe):
    first = make_rollout()
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(tls_rollout(400, probe))
        await status_mentions(engine, "/healthz: returned HTTP 400")
        await status_mentions(engine, "plain HTTP")
        async with http.get(active_url(first)) as reply:
            assert (reply.status, await reply.text()) == (200, "v1")


@pytest.mark.sampled("None-None")
@pytest.mark.parametrize(
    ("status", "check"), [(None, None), (400, {"tcpSocket": {"port": 8080}}), (None, WORKER["readinessProbe"])]
)
async def test_https_is_noticed_without_an_https_probe(state_dir, make_rollout, tls_rollout, http, status, check):
    first = make_rollout()
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(tls_rollout(status, check=check))
        await status_mentions(engine, "plain HTTP")
        async with http.get(active_url(first)) as reply:
            assert (reply.status, await reply.text()) == (200, "v1")


@pytest.mark.parametrize(
    ("reply", "gets_handshake"),
    [
        (b"HTTP/1.1 404 No\r\n\r\n", False),
        (b"HTTP/1.0 500 No\r\n\r\n", False),
        (b"HTTP/1.1 400 No\r\n\r\n", True),
        pytest.param(b"\0\0\0\4\0\0\0\0\0", True, id="h2c"),
        pytest.param(None, False, id="slow"),
    ],
)
async def test_a_server_without_tls_is_not_taken_for_https(reply, gets_handshake):
    received = []

    async def answer(reader, writer):
        with closing(writer):
            received.append((await reader.read(4096))[:1])
            writer.write(reply or await reader.read())

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        assert not await is_https_only(f"127.0.0.1:{server.sockets[0].getsockname()[1]}")
    assert received == ([b"G", b"\x16"] if gets_handshake else [b"G"])


@pytest.mark.parametrize(("status", "check"), [(200, HTTPS), (404, None)])
async def test_a_revision_that_serves_both_protocols_becomes_ready(state_dir, tls_rollout, status, check):
    rollout = tls_rollout(status, check=check)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        assert (await start(backend, rollout)).ready == 1


@pytest.mark.parametrize("check", [HTTPS, None])
async def test_a_revision_that_has_been_ready_needs_only_its_own_probe(state_dir, tls_rollout, check):
    rollout = tls_rollout(400, check=check)
    revision = revision_name(rollout.template)
    async with local.connect(rollout, state_dir=state_dir, drive=False) as backend:
        await backend.workloads.ensure(rollout, revision, 1)
        backend.workloads.store.mark_ready(revision)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        assert (await available(backend, rollout, 1)).ready == 1


async def test_https_is_enough_without_the_built_in_proxy(state_dir, tls_rollout):
    rollout = tls_rollout(400)
    place = local.place(state_dir, "shop")
    proxy = Proxy(place.folder)
    async with (
        local.connect(rollout, state_dir=state_dir, drive=False) as backend,
        supervised(place, backend.workloads.store, proxy, {}, ()),
    ):
        assert (await start(backend, rollout)).ready == 1
    await proxy.close()


async def test_a_worker_without_a_port_is_explained_while_it_waits_and_at_the_deadline(state_dir, make_rollout, http):
    first = make_rollout()
    async with local.connect(first, state_dir=state_dir) as backend, Engine(first, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(make_rollout("v2", container=WORKER))
        await status_mentions(engine, "PORT")
        await engine.apply(make_rollout("v2", container=WORKER, progress_deadline_seconds=1))
        await engine.wait_for(Degraded, timeout_s=60)
        assert "PORT" in (await backend.records.load()).record.phase.message
        async with http.get(active_url(first)) as reply:
            assert await reply.text() == "v1"
