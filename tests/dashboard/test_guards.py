"""The checks that every request must pass, over real HTTP, and how the key reaches the browser."""

from __future__ import annotations

import asyncio
import logging
import queue
import socket
import stat
import webbrowser
from collections.abc import AsyncIterator
from pathlib import Path

import aiohttp
import pytest
from yarl import URL

from bluegreen.client.stores.local import LocalRolloutStore
from bluegreen.dashboard.browser import open_browser
from bluegreen.dashboard.local import LocalSource
from bluegreen.dashboard.server import serve
from bluegreen.errors import CommandError

pytestmark = pytest.mark.real
FORM = {"button": "promote", "revision": "abc", "attempt": "1"}


@pytest.fixture
def source(tmp_path: Path) -> LocalSource:
    return LocalSource(LocalRolloutStore(tmp_path, None), tmp_path)


@pytest.fixture
async def url(source: LocalSource) -> AsyncIterator[URL]:
    async with serve(source) as address:
        yield URL(address)


async def request(method: str, url: URL, data: object = None, **headers: str) -> aiohttp.ClientResponse:
    async with aiohttp.ClientSession() as session, session.request(method, url, data=data, headers=headers) as response:
        await response.read()
        assert "default-src 'none'" in response.headers["Content-Security-Policy"]
        assert "frame-ancestors 'none'" in response.headers["Content-Security-Policy"]
        assert "unsafe" not in response.headers["Content-Security-Policy"]
        assert response.headers["Cache-Control"] == "no-store"
        assert response.headers["Referrer-Policy"] == "same-origin"
        assert response.headers["X-Content-Type-Options"] == "nosniff"
        return response


async def test_the_first_response_is_a_complete_page_even_without_rollouts(url: URL) -> None:
    assert url.host == "127.0.0.1"
    response = await request("GET", url, Host=f"localhost:{url.port}")
    assert (response.status, "No rollouts yet" in await response.text()) == (200, True)
    assert (await request("GET", url / "rollouts/default/shop")).status == 404


async def test_another_host_name_is_refused_even_with_the_key(url: URL) -> None:
    for host in (f"rebound.example:{url.port}", "127.0.0.1", "127.0.0.1:1", f"localhost.example:{url.port}"):
        assert (await request("GET", url, Host=host)).status == 421


async def test_no_path_answers_without_the_key(url: URL) -> None:
    key = url.parts[1]
    rollout = "/x/rollouts/default/shop"
    for path in ("/", "/events", f"/{key[:-1]}/", f"/{key}x/events", "/é/", f"/x/{key}/", rollout, f"{rollout}/undo/1"):
        for method in ("GET", "POST"):
            response = await request(method, url.with_path(path), Origin=str(url.origin()))
            assert (response.status, key in await response.text()) == (404, False)


async def test_a_command_needs_the_origin_of_the_page(url: URL) -> None:
    target = url / "rollouts/default/shop"
    assert (await request("POST", target, FORM)).status == 403
    for origin in ("null", "http://127.0.0.1:1", f"https://127.0.0.1:{url.port}", "http://example.com"):
        assert (await request("POST", target, FORM, Origin=origin)).status == 403
        assert (await request("GET", url / "events", Origin=origin)).status == 403
        assert (await request("GET", target / "undo/1", Origin=origin)).status == 403
        assert (await request("POST", target, {**FORM, "button": "undo:abc"}, Origin=origin)).status == 403
    own = str(url.origin())
    assert (await request("POST", target, FORM, Origin=own)).status == 409, "it passes, and finds no such rollout"
    assert (await request("GET", target / "undo/1")).status == 409
    assert (await request("GET", target / "undo" / ("9" * 5000))).status == 404
    assert (await request("POST", target, {**FORM, "attempt": ""}, Origin=own)).status == 400
    assert (await request("POST", target, {"button": "promote"}, Origin=own)).status == 400
    assert (await request("POST", target, {**FORM, "reason": "x" * 20_000}, Origin=own)).status == 413


async def test_the_key_reaches_no_log(url: URL, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    await request("GET", url)
    reader, writer = await asyncio.open_connection(url.host, url.port)
    writer.write(f"GET {url.path} HTTP/nonsense\r\n\r\n".encode())
    assert b" 400 " in await reader.read()
    writer.close()
    await writer.wait_closed()
    assert url.parts[1] not in caplog.text


async def test_a_port_in_use_is_an_error_with_a_remedy(source: LocalSource) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken, pytest.raises(CommandError, match=r"in use; choose another"):
        async with serve(source, port=taken.getsockname()[1]):
            pass


def test_the_browser_gets_a_private_file_instead_of_the_key(monkeypatch: pytest.MonkeyPatch) -> None:
    opened = queue.Queue[str]()
    monkeypatch.setenv("DISPLAY", ":0")
    monkeypatch.setattr(webbrowser, "open", opened.put)
    with open_browser("http://127.0.0.1:1/the-key/"):
        argument = opened.get(timeout=60)
        file = Path(URL(argument).path)
        assert "the-key" not in argument
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert 'content="0;url=http://127.0.0.1:1/the-key/"' in file.read_text(encoding="utf-8")
    assert not file.exists()
