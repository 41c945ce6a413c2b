"""The proxy that the environment names stands between a provider and its server, and learns no more than it has to."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from aiohttp import web

from bluegreen.errors import BackendError
from bluegreen.metrics import Context
from bluegreen.metrics.http import basic_of
from bluegreen.metrics.web import Web
from bluegreen.ports import Reading
from tests.metrics.servers.running import free_port
from tests.metrics.servers.shop import serving

pytestmark = pytest.mark.real
SERVER = "http://metrics.example.invalid:9090/up?x=1"


@asynccontextmanager
async def proxy(asked: list[web.Request], status: int = 200) -> AsyncGenerator[str]:
    """`host:port` of an HTTP proxy that answers itself."""

    async def answer(request: web.Request) -> web.Response:
        asked.append(request)
        return web.json_response("through", status=status)

    async with serving(web.get("/{path:.*}", answer)) as address:
        yield address


async def measured(url: str) -> object:
    """What comes of one measurement."""
    provider = Web(Context("shop"))
    try:
        return await provider.measure({"url": url})
    finally:
        await provider.close()


async def test_a_server_elsewhere_is_asked_through_the_proxy_and_no_password_goes_out_that_nobody_gave(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (tmp_path / ".netrc").write_text("default login ann password of-netrc\n")
    (tmp_path / ".netrc").chmod(0o600)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("NETRC", str(tmp_path / ".netrc"))
    asked = list[web.Request]()
    async with proxy(asked) as address:
        monkeypatch.setenv("HTTP_PROXY", f"http://bob:of-the-proxy@{address}")
        assert await measured(SERVER) == Reading("through")
    assert asked[0].headers["Host"] == "metrics.example.invalid:9090"
    assert asked[0].headers["Proxy-Authorization"] == basic_of("bob", "of-the-proxy")
    assert "Authorization" not in asked[0].headers


async def test_this_machine_and_what_no_proxy_names_are_asked_directly(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, direct = list[web.Request](), list[web.Request]()
    async with proxy(asked) as address, proxy(direct) as server:
        monkeypatch.setenv("HTTP_PROXY", f"http://{address}")
        await measured(f"http://{server}/")
        monkeypatch.setenv("NO_PROXY", ".invalid")
        with pytest.raises(BackendError, match=r"DNS lookup of metrics\.example\.invalid failed"):
            await measured(SERVER)
    assert (len(asked), len(direct)) == (0, 1)


async def test_an_error_names_the_proxy_and_not_its_password(monkeypatch: pytest.MonkeyPatch) -> None:
    nobody = f"127.0.0.1:{free_port()}"
    monkeypatch.setenv("HTTP_PROXY", f"http://bob:s3cret@{nobody}")
    with pytest.raises(BackendError, match=f"9090 cannot be reached: no connection to the proxy {nobody}") as caught:
        await measured(SERVER)
    assert "s3cret" not in str(caught.value)
    async with proxy([], status=407) as address:
        monkeypatch.setenv("HTTP_PROXY", f"http://{address}")
        with pytest.raises(BackendError, match="password to the proxy's URL in http_proxy"):
            await measured(SERVER)
        monkeypatch.setenv("HTTPS_PROXY", f"http://{address}")
        with pytest.raises(BackendError, match=r"the proxy for metrics\.example\.invalid:443 returned HTTP 40"):
            await measured("https://metrics.example.invalid/")
