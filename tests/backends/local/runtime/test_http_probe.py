"""HTTP probes: redirects, unusual responses, and the parsing of startup and liveness probes."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager, closing, suppress

import pytest

from bluegreen.backends.local.runtime.pod import HttpGet, Probe, TcpSocket, read_pod
from bluegreen.backends.local.runtime.probe import perform
from bluegreen.backends.local.runtime.process import Launch


@asynccontextmanager
async def serving(responses: dict[str, str]) -> AsyncGenerator[tuple[int, list[str]]]:
    """Serve a raw response for each path. Yield the port, which replaces `PORT` in responses, and the requests."""
    requests: list[str] = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(asyncio.IncompleteReadError):
            requests.append((await reader.readuntil(b"\r\n\r\n")).decode())
            writer.write(responses[requests[-1].split()[1]].replace("PORT", str(port)).encode())

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        yield port, requests


def response(status: int, location: str = "") -> str:
    return f"HTTP/1.1 {status} X\r\nLocation: {location}\r\nContent-Length: 0\r\n\r\n"


async def probe(action: HttpGet, port: int) -> str:
    return (await perform(action, Launch((), {}, ""), port, 60)).failure


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
@pytest.mark.parametrize("location", ["/healthz/", "healthz/", "http://127.0.0.1:PORT/healthz/"])
async def test_a_redirect_to_a_failing_path_fails_the_probe(status: int, location: str) -> None:
    async with serving({"/healthz": response(status, location), "/healthz/": response(500)}) as (port, _):
        failure = await probe(HttpGet("/healthz"), port)
    url = f"http://127.0.0.1:{port}/healthz"
    assert failure == f"GET {url}: redirected to another path, which returned HTTP 500"


async def test_a_token_in_the_target_of_a_redirect_is_not_shown() -> None:
    async with serving({"/": response(302, "/login/hunter2"), "/login/hunter2": response(500)}) as (port, _):
        failure = await probe(HttpGet(), port)
    assert "HTTP 500" in failure
    assert "hunter2" not in failure


@pytest.mark.parametrize("location", ["http://localhost:PORT/bad", ""])
async def test_a_redirect_to_another_host_or_to_nowhere_passes_without_a_request(location: str) -> None:
    async with serving({"/": response(302, location), "/bad": response(500)}) as (port, requests):
        assert await probe(HttpGet(), port) == ""
    assert len(requests) == 1


async def test_a_redirect_to_https_on_the_same_port_is_named() -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(65536)
        writer.write(response(301, f"https://127.0.0.1:{port}/").encode())
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        port = server.sockets[0].getsockname()[1]
        assert "redirected to HTTPS" in await probe(HttpGet(), port)


async def test_a_redirect_to_another_port_is_not_followed() -> None:
    async with (
        serving({"/": response(500)}) as (other, requests),
        serving({"/": response(302, f"http://127.0.0.1:{other}/")}) as (port, _),
    ):
        assert await probe(HttpGet(), port) == ""
    assert requests == []


async def test_nine_redirects_pass_with_the_declared_headers_and_ten_fail() -> None:
    chain = {f"/{number}": response(302, f"/{number - 1}") for number in range(1, 11)}
    async with serving({**chain, "/0": response(200)}) as (port, requests):
        assert await probe(HttpGet("/9", headers=(("host", "shop.test"),)), port) == ""
        assert [request.lower().count("host: ") for request in requests] == [1] * 10
        assert "host: shop.test\r\n" in requests[-1].lower()
        assert (await probe(HttpGet("/10"), port)).endswith("stopped after 10 redirects")


@pytest.mark.parametrize(
    ("raw", "failure"),
    [
        ("HTTP/1.0 200 OK\n\nbody", ""),
        ("HTTP/1.1 103 Early Hints\r\n\r\n" + response(200), ""),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", ""),
        ("HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: 9\r\n\r\nshort", ""),
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\ntoo long", ""),
        ("HTTP/1.1 200 OK\nContent-Length: 2\n\ntoo long", ""),
        ("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\ntoo long", ""),
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Length: 2\r\n\r\nok", ""),
        ("HTTP/1.1 200 OK\r\nContent-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n", ""),
        ("HTTP/1.1 200 OK\r\nX Y: a\r\nX-Y : a\r\n folded\r\n\r\n", ""),
        ("HTTP/1.1 500 X\r\nX Y: a\r\n\r\n" + response(200), "500"),
        ("garbage\r\n" + response(200), "not valid HTTP"),
        ("HTTP/1.1 103 Early Hints\r\n\r\ngarbage\r\n" + response(200), "not valid HTTP"),
        ("HTTP/1.1 503 Busy\r\nContent-Length: 2\r\n\r\ntoo long", "503"),
        ("HTTP/1.1 204 No Content\r\nContent-Length: 2\r\n\r\nok", ""),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nno chunk", ""),
        pytest.param(response(200, "x" * 60_000), "", id="large"),
        ("", "closed"),
        ("HTTP/1.1 200 OK\r\n", "closed"),
        ("+PONG hunter2\r\n", "not valid HTTP"),
        (response(302, "http://[/"), "redirected to an invalid URL"),
        pytest.param(response(200, "x" * 70_000), "too large", id="long"),
    ],
)
async def test_unusual_responses_pass_or_say_what_is_wrong(raw: str, failure: str) -> None:
    async with serving({"/a%20b?c=%C3%A9": raw}) as (port, requests):
        reported = await probe(HttpGet("/a b?c=é"), port)
    assert failure in reported if failure else reported == ""
    assert "hunter2" not in reported
    assert len(requests) == 1, "a second attempt could hide a failure"


async def test_a_response_that_arrives_in_small_pieces_is_read_whole() -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            is_redirected = b"/next" in await reader.readuntil(b"\r\n\r\n")
            for character in response(500) if is_redirected else response(302, "/next"):
                await asyncio.sleep(0.001)
                writer.write(character.encode())

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as server:
        assert "HTTP 500" in await probe(HttpGet(), server.sockets[0].getsockname()[1])


async def test_a_request_is_sent_as_declared_and_not_through_a_proxy(monkeypatch: pytest.MonkeyPatch) -> None:
    path = "/a/../%7e%2f?b=%2f"
    async with serving({}) as (proxy, _), serving({path: response(200)}) as (port, requests):
        monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{proxy}")
        assert await probe(HttpGet(path, headers=(("X", "1"), ("X", "2"))), port) == ""
    defaults = {f"Host: 127.0.0.1:{port}", "User-Agent: bluegreen-probe", "Accept: */*", "Connection: close"}
    assert set(requests[0].strip().splitlines()) == {f"GET {path} HTTP/1.1", "X: 1", "X: 2", *defaults}


async def test_an_invalid_header_is_neither_sent_nor_shown() -> None:
    async with serving({}) as (port, requests):
        failure = await probe(HttpGet(headers=(("Authorization", "hunter2\n"),)), port)
    assert requests == []
    assert "httpHeaders" in failure
    assert "hunter2" not in failure


def read(**probes: object):
    return read_pod({"spec": {"containers": [{"command": ["x"], **probes}]}}, port=80)


def test_a_liveness_probe_has_its_own_grace_period_and_zero_selects_a_default() -> None:
    pod, findings = read(
        livenessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 0, "terminationGracePeriodSeconds": 3}
    )
    assert pod.liveness == Probe(TcpSocket(), period_s=10, grace_s=3)
    assert findings.warnings == []


@pytest.mark.parametrize("name", ["livenessProbe", "startupProbe"])
@pytest.mark.parametrize(
    "value",
    [{"grpc": {"port": 80}}, {"httpGet": {"port": 81}}, {"tcpSocket": {"port": 80, "host": "db"}}, {"x": 1}, "text"],
)
def test_a_probe_that_cannot_run_here_is_ignored_with_a_warning(name: str, value: object) -> None:
    pod, findings = read(**{name: value})
    assert (pod.startup, pod.liveness, findings.problems) == (None, None, [])
    [warning] = findings.warnings
    assert warning.message.endswith(f"; this {name} is ignored")


def test_a_liveness_probe_is_ignored_together_with_the_startup_probe() -> None:
    pod, findings = read(startupProbe={"grpc": {"port": 80}}, livenessProbe={"tcpSocket": {"port": 80}})
    assert pod.liveness is None
    assert [warning.path[5] for warning in findings.warnings] == ["startupProbe", "livenessProbe"]
