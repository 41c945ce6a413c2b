"""A private CA that the system trusts needs no key identifiers, as with curl."""

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from yarl import URL

from bluegreen.io.http_client import HttpClient, HttpFailure, HttpFailureKind, single_attempt_session
from bluegreen.io.tls import system_context
from tests.backends.kubernetes.authority import Authority


@pytest.fixture
async def url(tmp_path, monkeypatch):
    async def answer(_request):
        return web.Response(status=204)

    server = RawTestServer(answer)
    await server.start_server(ssl=Authority().server_context(tmp_path))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    system_context.cache_clear()
    async with server:
        yield URL(f"https://localhost:{server.port}")
    system_context.cache_clear()


async def status_of(url):
    client = HttpClient()
    try:
        return (await client.send("GET", url, place="the server", body_max=10)).status
    finally:
        await client.close()


async def test_each_client_trusts_the_systems_private_ca(url):
    async with single_attempt_session("test") as session, session.get(url) as response:
        assert (response.status, await status_of(url)) == (204, 204)


async def test_another_ca_is_refused(url, tmp_path):
    (tmp_path / "ca.crt").write_text(Authority().certificate)
    with pytest.raises(HttpFailure, check=lambda error: error.kind is HttpFailureKind.UNTRUSTED_CERTIFICATE):
        await status_of(url)
