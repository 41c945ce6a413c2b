"""`load` against real servers: what it counts, when it sends, and where it never goes."""

import asyncio
import socket
import struct
import time
from collections import Counter
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any

import pytest
from aiohttp import web

from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics import Context
from bluegreen.metrics.load import Load
from bluegreen.metrics.load.__main__ import main
from bluegreen.testing.conformance import metrics
from tests.metrics.servers.running import free_port
from tests.metrics.weather import served
from tests.support.waiting import WITHIN_S, until

pytestmark = pytest.mark.real


def load_on(base: str) -> Load:
    """One whose rollout has its preview there."""
    return Load(Context("shop", active="shop", preview="shop-preview", services={"shop-preview": base}))


async def send(base: str, query: Mapping[str, Any]) -> dict[str, Any]:
    """What one load comes to."""
    found: dict[str, Any] = await load_on(base).measure({"rate": 200, "duration": "500ms", "timeout": "30s", **query})
    return found


@asynccontextmanager
async def raw(answer: Any) -> AsyncGenerator[str]:
    """A server below HTTP: what answers each connection, which is closed afterwards."""
    writers: list[asyncio.StreamWriter] = []

    async def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writers.append(writer)
        with suppress(OSError, asyncio.IncompleteReadError):
            await answer(reader, writer)
        writer.close()

    server = await asyncio.start_server(accept, "127.0.0.1", 0)
    try:
        yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    finally:
        server.close()
        for writer in writers:
            writer.close()
            with suppress(OSError):
                await writer.wait_closed()


async def fine(_request: web.Request) -> web.Response:
    return web.Response(text="fine")


async def test_every_request_is_counted_with_its_status() -> None:
    numbers = iter(range(1000))

    async def handler(_request: web.Request) -> web.Response:
        return web.Response(status=500 if next(numbers) % 4 == 0 else 200)

    async with served(handler) as base:
        seen = await send(base, {})
    assert (seen["count"], seen["statuses"], seen["errors"]) == (100, {"200": 75, "500": 25}, {})
    assert seen["success"] == 0.75
    assert seen["rps"] == pytest.approx(200, rel=0.5)
    assert 0 < seen["p50"] <= seen["p90"] <= seen["p99"] <= seen["p999"] <= seen["max"] < 5000


async def test_one_slow_response_in_a_hundred_shows_in_the_maximum_but_not_in_p99() -> None:
    numbers = iter(range(1, 101))

    async def handler(_request: web.Request) -> web.Response:
        await asyncio.sleep(60 if next(numbers) == 100 else 0)
        return web.Response()

    async with served(handler) as base:
        seen = await send(base, {"timeout": "2s"})
    assert seen["errors"] == {"timeout": 1}
    assert seen["p99"] < 2000 <= seen["p999"] == seen["max"]


async def test_what_was_expected_is_a_success_and_nothing_else() -> None:
    async def handler(request: web.Request) -> web.Response:
        return web.Response(status=int(request.path[1:]))

    async with served(handler) as base:
        seen = await send(base, {"paths": [{"path": "/404", "expect": [404, 410]}, {"path": "/302"}], "seed": 1})
        assert seen["success"] == 1
        assert (await send(base, {"path": "/200", "expect": [201]}))["success"] == 0


@pytest.mark.search
async def test_each_path_is_sent_as_it_was_written_and_as_often_as_it_weighs() -> None:
    seen: Counter[tuple[str, str, str, str]] = Counter()

    async def handler(request: web.Request) -> web.Response:
        seen[request.method, request.raw_path, request.headers.get("X-Test", ""), await request.text()] += 1
        return web.Response()

    query = {
        "rate": 400,
        "duration": "1s",
        "seed": 3,
        "headers": {"X-Test": "a"},
        "paths": [
            {"path": "/list?page=2", "weight": 9},
            {"path": "/cart", "method": "POST", "body": {"item": 1}, "headers": {"X-Test": "b"}},
        ],
    }
    async with served(handler) as base:
        first = await send(base, query)
        again = seen.copy()
        await send(base, query)
    assert first["success"] == 1
    assert set(again) == {("GET", "/list?page=2", "a", ""), ("POST", "/cart", "b", '{"item": 1}')}
    assert 20 <= again["POST", "/cart", "b", '{"item": 1}'] <= 60
    assert seen == Counter({key: 2 * number for key, number in again.items()}), "the same seed sends the same"


async def test_requests_are_sent_when_they_are_due() -> None:
    came: list[float] = []

    async def handler(_request: web.Request) -> web.Response:
        came.append(time.monotonic())
        return web.Response()

    async with served(handler) as base:
        await send(base, {"rate": 100, "duration": "1s"})
    late = [moment - came[0] - number / 100 for number, moment in enumerate(came)]
    assert len(came) == 100
    assert sorted(map(abs, late))[80] < 0.3, "sent at once, they would be up to a second early"


async def test_a_server_that_stalls_cannot_hide_it_by_keeping_us_waiting() -> None:
    """One connection, one stall of half a second: in a closed loop one request of all would be slow."""
    stalled: list[int] = []

    async def handler(_request: web.Request) -> web.Response:
        if not stalled:
            stalled.append(1)
            await asyncio.sleep(0.5)
        return web.Response()

    async with served(handler) as base:
        seen = await send(base, {"rate": 100, "duration": "1s", "connections": 1})
    assert seen["statuses"] == {"200": 100}
    assert 490 < seen["max"] < 3000
    assert seen["p90"] > 300


async def test_that_nobody_listens_is_a_value_with_no_latency() -> None:
    seen = await send(f"http://127.0.0.1:{free_port()}", {})
    assert (seen["success"], seen["errors"], seen["statuses"], seen["rps"]) == (0, {"refused": 100}, {}, 0)
    assert [seen[key] for key in ("p50", "p90", "p99", "p999", "max")] == [None] * 5


async def test_what_takes_too_long_counts_with_the_time_it_was_waited_for() -> None:
    async def handler(_request: web.Request) -> web.Response:
        await asyncio.sleep(60)
        return web.Response()

    began = time.monotonic()
    async with served(handler) as base:
        seen = await send(base, {"rate": 50, "timeout": "300ms", "connections": 3})
    assert seen["success"] == 0
    assert 3 <= seen["errors"]["timeout"] <= 9
    assert seen["errors"]["timeout"] + seen["errors"]["unsent"] == seen["count"] == 25
    assert 299 < seen["p50"] <= seen["max"] < 3000
    assert time.monotonic() - began < 30


@pytest.mark.parametrize("cancelled", [False, True])
async def test_what_is_given_up_leaves_no_connection(cancelled: bool) -> None:
    there: set[asyncio.StreamWriter] = set()
    came = asyncio.Event()  # a connection may come and go between two looks

    async def silent(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        there.add(writer)
        came.set()
        while await reader.read(1000):
            pass
        there.discard(writer)

    async with raw(silent) as base:
        measuring = asyncio.create_task(send(base, {"rate": 20, "timeout": "5s" if cancelled else "200ms"}))
        async with asyncio.timeout(30):
            await came.wait()
        if cancelled:
            measuring.cancel()
        await asyncio.wait([measuring])
        await until(lambda: not there, within_s=30)


async def test_a_server_slower_than_the_rate_is_still_measured() -> None:
    """What could not be sent in time is an error, and what was sent keeps its chance."""

    async def handler(_request: web.Request) -> web.Response:
        await asyncio.sleep(0.1)
        return web.Response()

    async with served(handler) as base:
        seen = await send(base, {"rate": 50, "duration": "1s", "connections": 1, "timeout": "300ms"})
    assert 5 <= seen["statuses"]["200"] <= 14
    assert seen["statuses"]["200"] + seen["errors"]["unsent"] == seen["count"] == 50
    assert 300 < seen["p99"] < 2000


async def test_an_answer_that_breaks_off_is_no_answer_and_is_not_asked_for_again() -> None:
    asked: list[bytes] = []

    async def broken(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answers the first request of a connection well, and breaks off in the next one's answer, or before it."""
        for length in (2, 9):
            head = await reader.readuntil(b"\r\n\r\n")
            asked.append(head)
            if len(asked) % 4 == 0:
                break
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\nok" % length)

    async with raw(broken) as base:
        seen = await send(base, {"rate": 100})
    assert len(asked) == seen["count"] == 50
    assert seen["statuses"] == {"200": 50 - seen["errors"]["reset"]}
    assert seen["errors"]["reset"] >= 20


@pytest.mark.parametrize("method", ["GET", "PUT", "POST"])
@pytest.mark.parametrize("reset", [False, True])
async def test_a_request_on_a_kept_connection_that_is_dropped_fails_and_is_sent_once(method: str, reset: bool) -> None:
    requests: list[bytes] = []

    async def drop_the_second(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        requests.append(await reader.readuntil(b"\r\n\r\n"))
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", reset, 0))

    async with raw(drop_the_second) as base:
        seen = await send(base, {"rate": 100, "duration": "100ms", "connections": 1, "method": method})
    assert (seen["statuses"], seen["errors"], seen["success"]) == ({"204": 5}, {"reset": 5}, 0.5)
    assert len(requests) == 10


@pytest.mark.parametrize("no_extensions", ["", "1"], ids=["C parser", "Python parser"])
@pytest.mark.parametrize("delay_s", [0, 0.1], ids=["with the headers", "after the headers"])
async def test_an_invalid_chunk_is_invalid_and_frees_its_connection(monkeypatch, no_extensions, delay_s) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n")
        await asyncio.sleep(delay_s)
        writer.write(b"no chunk\r\n")

    monkeypatch.setenv("AIOHTTP_NO_EXTENSIONS", no_extensions)
    async with raw(answer) as base:
        seen = await send(base, {"rate": 20, "duration": "200ms", "connections": 1, "timeout": "10s"})
    assert (seen["success"], seen["errors"]) == (0, {"invalid": 4})


async def test_a_request_has_only_the_declared_and_the_default_headers() -> None:
    requests: list[list[tuple[str, str]]] = []

    async def handler(request: web.Request) -> web.Response:
        requests.append(sorted((name.lower(), value) for name, value in request.headers.items()))
        return web.Response(headers={"Set-Cookie": "session=1"})

    query = {
        "rate": 20,
        "duration": "100ms",
        "connections": 1,
        "headers": {"Host": "shop.test", "Authorization": "default", "Expect": "100-continue"},
        "paths": [{"method": "POST", "body": "text", "headers": {"authorization": "own"}}],
    }
    async with served(handler) as base:
        await send(base.replace("127.0.0.1", "user:password@localhost"), query)  # aiohttp keeps no cookie of an IP
    expected = [
        ("accept", "*/*"),
        ("authorization", "own"),
        ("content-length", "4"),
        ("host", "shop.test"),
        ("user-agent", "bluegreen-load"),
    ]
    assert requests == [expected, expected]


@pytest.mark.parametrize(
    ("response", "statuses", "errors"),
    [
        (b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\nnot gzip", {"200": 1}, {}),
        (b"HTTP/1.1 200 OK\r\nX: " + b"x" * 60_000 + b"\r\n" + b"Y: y\r\n" * 200 + b"\r\n", {"200": 1}, {}),
        (b"SSH-2.0-OpenSSH_9\r\n\r\n", {}, {"invalid": 1}),
    ],
    ids=["the body is not decoded", "large headers", "not HTTP"],
)
async def test_unusual_responses(response: bytes, statuses: dict[str, int], errors: dict[str, int]) -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(response)

    async with raw(answer) as base:
        seen = await send(base, {"rate": 1})
    assert (seen["statuses"], seen["errors"]) == (statuses, errors)


async def test_an_endless_body_is_a_timeout() -> None:
    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        while True:
            writer.write(b"x" * 65536)
            await writer.drain()
            await asyncio.sleep(0.001)

    async with raw(answer) as base:
        seen = await send(base, {"rate": 1, "timeout": "200ms"})
    assert (seen["statuses"], seen["errors"]) == ({}, {"timeout": 1})


async def test_idle_connections_to_other_replicas_count_towards_the_limit() -> None:
    """With one connection for two replicas, each request must close the connection of the request before it."""
    used: list[asyncio.StreamWriter] = []

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while await reader.readuntil(b"\r\n\r\n"):
            used.append(writer)
            writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")

    async with raw(answer) as first, raw(answer) as second:

        async def addresses(_revision: RevisionId) -> tuple[str, ...]:
            return first.removeprefix("http://"), second.removeprefix("http://")

        query = {"revision": "abc", "rate": 50, "duration": "200ms", "connections": 1, "timeout": "30s"}
        await Load(Context("shop", addresses=addresses)).measure(query)
    assert (len(used), len(set(used))) == (10, 10)


def test_the_command_rejects_a_url_without_a_scheme(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="2"):
        main([f"127.0.0.1:{free_port()}"])
    assert "http://" in capsys.readouterr().err


async def test_it_follows_no_redirect_and_no_proxy_of_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    strayed: list[str] = []

    async def elsewhere(request: web.Request) -> web.Response:
        strayed.append(request.path)
        return web.Response()

    async with served(elsewhere) as other:

        async def handler(_request: web.Request) -> web.Response:
            return web.Response(status=302, headers={"Location": f"{other}/strayed", "Set-Cookie": "a=b"})

        monkeypatch.setenv("http_proxy", other)
        monkeypatch.setenv("HTTP_PROXY", other)
        async with served(handler) as base:
            seen = await send(base, {})
    assert (seen["statuses"], strayed) == ({"302": 100}, [])


@pytest.mark.parametrize(
    ("query", "words"),
    [
        ({"service": "billing"}, "must be one of the rollout's own Services"),
        ({"service": "shop"}, "must be one of the rollout's own Services"),  # it has no address here
        ({"path": "//elsewhere/"}, "path"),
        ({"rate": "{{args.rate}}"}, "placeholder"),
    ],
)
async def test_what_is_not_the_rollouts_own_is_never_aimed_at(query: Mapping[str, Any], words: str) -> None:
    async def handler(_request: web.Request) -> web.Response:
        raise AssertionError("nothing should have been sent")

    async with served(handler) as base:
        with pytest.raises(PermanentBackendError, match=words) as refused:
            await send(base, query)
    assert "billing" not in str(refused.value)


async def test_without_a_preview_service_something_has_to_be_named() -> None:
    with pytest.raises(PermanentBackendError, match="no preview Service"):
        await Load(Context("shop", active="shop", services={"shop": "http://127.0.0.1:1"})).measure({})


async def test_the_replicas_of_a_revision_take_turns() -> None:
    seen: Counter[str] = Counter()

    async def handler(request: web.Request) -> web.Response:
        seen[request.host] += 1
        return web.Response()

    async with served(handler) as one, served(handler) as two:
        here = (one.removeprefix("http://"), two.removeprefix("http://"))

        async def addresses(revision: RevisionId) -> tuple[str, ...]:
            return here if revision == "abc" else ()

        load = Load(Context("shop", addresses=addresses))
        await load.measure({"revision": "abc", "rate": 100, "duration": "200ms"})
        assert seen == dict.fromkeys(here, 10)
        with pytest.raises(BackendError, match="no available replicas"):
            await load.measure({"revision": "gone"})


@pytest.mark.search
@pytest.mark.parametrize("rule", metrics.RULES)
async def test_it_keeps_the_rules_for_metric_providers(rule: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # Each generator has its own session, and Linux shares the processors by session. Fifty would stall all other tests.
    monkeypatch.setattr(metrics, "CONCURRENCY", 6)

    async def handler(request: web.Request) -> web.Response:
        return web.Response(status=int(request.query.get("status", "200")))

    def query(status: int) -> dict[str, Any]:
        path = {"path": f"/?status={status}", "headers": {"X-Token": "s3cret"}, "expect": [status], "weight": 2}
        common = {"service": "shop-preview", "rate": 20, "duration": "250ms", "connections": 2, "timeout": "60s"}
        return {**common, "seed": 1, "paths": [path]}

    async with served(handler) as base:
        await metrics.check(
            rule,
            metrics.MetricsCase(
                make=lambda: load_on(base),
                query=query(200),
                numbered=lambda number: query(200 + number),
                tells=lambda number, answer: answer["statuses"] == {str(200 + number): 5},
                failing={
                    "not the rollout's own": {**query(200), "service": "s3cret"},
                    "a header needs a name without spaces": {
                        **query(200),
                        "headers": {"X": "s3cret\n"},
                        "rate": "s3cret",
                    },
                },
                permanent={"not the rollout's own", "a header needs a name without spaces"},
                secret="s3cret",
                limit_s=WITHIN_S,  # one rule starts several interpreters at once
            ),
        )
