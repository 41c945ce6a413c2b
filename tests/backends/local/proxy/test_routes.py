"""The slots' files, before servers that are no replicas: who gets the requests, and whose edit is whose."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from pathlib import Path
from unittest.mock import Mock

import pytest
from aiohttp import ClientSession, web

from bluegreen.backends.local.proxy import proxy as module
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import MARKER_HEADER, REPLICAS_MAX, SlotRoute, read_route
from bluegreen.core.snapshot import Foreign, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError
from tests.metrics.servers.running import free_port
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.usefixtures("each_caddy")]
REVISION = RevisionId("5d8f7c2ab1")
Pools = dict[RevisionId, list[str]]
StartProxy = Callable[..., Awaitable[tuple[Proxy, Mapping[Slot, str]]]]


@pytest.fixture
async def servers() -> AsyncIterator[list[str]]:
    """The addresses of seven servers. Each answers with its own, and with the headers that tell of the client."""

    async def answer(request: web.Request) -> web.Response:
        told = {name: value for name, value in request.headers.items() if name.startswith("X-Forwarded")}
        return web.json_response({"by": f"127.0.0.1:{request.transport.get_extra_info('sockname')[1]}", **told})

    async def echo(request: web.Request) -> web.WebSocketResponse:
        talk = web.WebSocketResponse()
        await talk.prepare(request)
        async for message in talk:
            await talk.send_str(message.data)
        return talk

    app = web.Application()
    app.router.add_route("*", "/", answer)
    app.router.add_get("/echo", echo)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    for _ in range(7):
        await web.TCPSite(runner, "127.0.0.1", 0).start()
    yield [f"127.0.0.1:{port}" for _, port in runner.addresses]
    await runner.cleanup()


@pytest.fixture
async def start(tmp_path: Path) -> AsyncIterator[StartProxy]:
    """Starts a proxy to these pools, whose active slot leads to the revision."""
    started: list[Proxy] = []

    async def begin(pools: Pools, *trusted: str) -> tuple[Proxy, Mapping[Slot, str]]:
        listen = {slot: f"127.0.0.1:{free_port()}" for slot in Slot}
        started.append(Proxy(tmp_path, lambda: pools))
        await started[-1].start(listen, trusted)
        await started[-1].point(Slot.ACTIVE, REVISION, if_version=started[-1].route(Slot.ACTIVE)[1])
        return started[-1], listen

    yield begin
    for one in started:
        await one.stop(grace_s=1)
        await one.close()


async def answers(http: ClientSession, address: str, times: int) -> Counter[str]:
    """How often each server answered a POST, which nobody repeats."""
    found = Counter[str]()
    for _ in range(times):
        async with http.post(f"http://{address}/") as reply:
            assert reply.status == 200
            found[(await reply.json())["by"]] += 1
    return found


async def test_replicas_share_the_requests_evenly_however_many_there_are(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    pools: Pools = {REVISION: servers}
    proxy, listen = await start(pools)
    for count in (7, 5, 2, 1, 3):
        pools[REVISION] = servers[:count]
        await proxy.refresh()
        assert await answers(http, listen[Slot.ACTIVE], 3 * count) == dict.fromkeys(servers[:count], 3)


@pytest.mark.search
async def test_a_request_never_sees_half_of_a_switch(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    """The two routes differ in length, and each has its own servers."""
    other = RevisionId("other")
    pools: Pools = {REVISION: servers[:6], other: servers[6:]}
    proxy, listen = await start(pools)
    switched = asyncio.Event()

    async def ask() -> None:
        while not switched.is_set():
            async with http.post(f"http://{listen[Slot.ACTIVE]}/") as reply:
                assert reply.status == 200
                assert (await reply.json())["by"] in pools[RevisionId(reply.headers[MARKER_HEADER])]

    async with asyncio.TaskGroup() as clients:
        for _ in range(4):
            clients.create_task(ask())
        for revision in (other, REVISION) * 25:
            await proxy.point(Slot.ACTIVE, revision, if_version=proxy.route(Slot.ACTIVE)[1])
            assert (await answers(http, listen[Slot.ACTIVE], 1)).keys() <= set(pools[revision])
        switched.set()


@pytest.mark.search
async def test_an_idle_supervisor_reads_nothing_until_a_refresh_fails(
    start: StartProxy, servers: list[str], http: ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "SAFETY_CHECK_S", 3600)
    monkeypatch.setattr(module, "RETRY_S", 0.01)
    monkeypatch.setattr(module, "PAUSE_S", 0)
    proxy, listen = await start({REVISION: servers[:1]})
    pools = Mock(return_value={REVISION: servers[:1]})
    monkeypatch.setattr(proxy, "_pools", pools)
    supervising = asyncio.create_task(proxy.supervise(listen))
    await answers(http, listen[Slot.ACTIVE], 50)
    assert pools.call_count == 1
    pools.side_effect = BackendError("the disk is full")
    assert not await proxy.refresh()
    pools.configure_mock(side_effect=None, return_value={REVISION: servers[1:2]})

    async def follows() -> bool:
        return servers[1] in await answers(http, listen[Slot.ACTIVE], 1)

    await until(follows)
    supervising.cancel()
    await asyncio.wait([supervising])


async def test_a_replica_that_just_died_is_passed_over(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    gone = f"127.0.0.1:{free_port()}"
    _, listen = await start({REVISION: [gone, *servers[:2]]})
    assert set(await answers(http, listen[Slot.ACTIVE], 9)) == set(servers[:2])


async def test_a_proxy_leads_to_as_many_replicas_as_it_can(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    """More than that are refused before they start; should they come to be, the Service does not go down for it."""
    proxy, listen = await start({REVISION: [*servers, *(f"127.0.0.2:{port}" for port in range(1, 61))]})
    found, _ = proxy.route(Slot.ACTIVE)
    assert isinstance(found, SlotRoute)
    assert len(found.addresses) == REPLICAS_MAX
    assert set(await answers(http, listen[Slot.ACTIVE], 2)) <= set(servers)


async def test_a_websocket_lives_through_switches_and_counts_as_in_flight(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    other = RevisionId("0a1b2c3d4e")
    proxy, listen = await start({REVISION: servers[:1], other: servers[1:2]})
    async with http.ws_connect(f"http://{listen[Slot.ACTIVE]}/echo") as talk:
        for revision in (other, REVISION, other):
            await proxy.point(Slot.ACTIVE, revision, if_version=proxy.route(Slot.ACTIVE)[1])
            await talk.send_str(revision)
            assert await talk.receive_str() == revision
        assert (await proxy.in_flight()).get(servers[0]) == 1
    await until(proxy.in_flight, holds=lambda requests: not requests.get(servers[0]))


async def test_only_trusted_proxies_say_who_the_client_is(
    start: StartProxy, servers: list[str], http: ClientSession
) -> None:
    told = {"X-Forwarded-For": "203.0.113.9", "X-Forwarded-Proto": "https", "X-Forwarded-Host": "shop.example"}
    heard = {}
    proxy, listen = await start({REVISION: servers})
    for trusted in ((), ("10.0.0.0/8",), ("10.0.0.0/8", "127.0.0.1")):
        await proxy.start(listen, trusted)
        async with http.get(f"http://{listen[Slot.ACTIVE]}/", headers=told) as reply:
            heard[trusted] = await reply.json()
    for forged in ((), ("10.0.0.0/8",)):
        assert heard[forged]["X-Forwarded-For"] == "127.0.0.1"
        assert heard[forged]["X-Forwarded-Proto"] == "http"
        assert heard[forged]["X-Forwarded-Host"] == listen[Slot.ACTIVE]
    passed = heard["10.0.0.0/8", "127.0.0.1"]
    assert passed == {**passed, **told, "X-Forwarded-For": "203.0.113.9, 127.0.0.1"}


async def test_a_new_configuration_is_in_effect_even_if_caddy_answers_before_it_closes_its_old_sockets(
    start: StartProxy, servers: list[str], http: ClientSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The real gap is too short to hit reliably, so this test answers first and passes the request on later."""
    proxy, listen = await start({REVISION: servers})
    request = proxy.caddy._request

    async def reload_later(body: str) -> None:
        await asyncio.sleep(0.2)
        await request("POST", "/config/", body=body)

    async def answer_early(method: str, path: str, *, body: str = "") -> str:
        if method == "GET":
            return await request(method, path)
        reloading.create_task(reload_later(body))
        return ""

    monkeypatch.setattr(proxy.caddy, "_request", answer_early)
    async with asyncio.TaskGroup() as reloading:
        await proxy.start(listen, ["127.0.0.1"])
        async with http.get(f"http://{listen[Slot.ACTIVE]}/", headers={"X-Forwarded-Proto": "https"}) as reply:
            assert (await reply.json())["X-Forwarded-Proto"] == "https"


async def test_no_write_lands_after_it_was_cancelled(
    start: StartProxy, servers: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    proxy, _ = await start({REVISION: servers})
    begun, write = asyncio.Event(), proxy._write
    loop = asyncio.get_running_loop()

    def slow(*what: object) -> None:
        loop.call_soon_threadsafe(begun.set)
        write(*what)  # type: ignore[arg-type]

    monkeypatch.setattr(proxy, "_write", slow)
    writing = asyncio.create_task(proxy.point(Slot.PREVIEW, REVISION, if_version=proxy.route(Slot.PREVIEW)[1]))
    await begun.wait()
    writing.cancel()
    with pytest.raises(asyncio.CancelledError):
        await writing
    version = proxy.route(Slot.PREVIEW)[1]
    await proxy.point(Slot.PREVIEW, None, if_version=version)


async def test_a_replica_that_goes_while_a_slot_is_pointed_at_it_is_out(
    start: StartProxy, servers: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    pools: Pools = {REVISION: servers[:2]}
    proxy, _ = await start(pools)
    write = proxy._write

    def meanwhile(*what: object) -> None:
        pools[REVISION] = servers[1:2]
        write(*what)  # type: ignore[arg-type]

    monkeypatch.setattr(proxy, "_write", meanwhile)
    await proxy.point(Slot.PREVIEW, REVISION, if_version=proxy.route(Slot.PREVIEW)[1])
    found, _ = proxy.route(Slot.PREVIEW)
    assert isinstance(found, SlotRoute)
    assert found.addresses == (servers[1],)


async def test_a_file_that_cannot_be_written_is_an_error_in_words(start: StartProxy, servers: list[str]) -> None:
    proxy, _ = await start({REVISION: servers})
    (proxy.caddy.folder / "active.new").mkdir()
    with pytest.raises(BackendError, match=r"cannot write .*/active: Is a directory"):
        await proxy.point(Slot.ACTIVE, REVISION, if_version=proxy.route(Slot.ACTIVE)[1])


@pytest.mark.search
async def test_whatever_fails_the_proxy_is_supervised_on(
    start: StartProxy, servers: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    pools: Pools = {REVISION: servers[:1]}
    proxy, listen = await start(pools)
    failures = [RuntimeError("the disk has gone"), BackendError("the disk is full")]

    def failing() -> Pools:
        if failures:
            raise failures.pop()
        return pools

    monkeypatch.setattr(module, "RETRY_S", 0.01)
    monkeypatch.setattr(proxy, "_pools", failing)
    pools[REVISION] = servers[:2]
    supervising = asyncio.create_task(proxy.supervise(listen))

    async def follows() -> bool:
        found, _ = proxy.route(Slot.ACTIVE)
        return isinstance(found, SlotRoute) and set(found.addresses) == set(servers[:2])

    await until(follows)
    supervising.cancel()


def test_a_file_is_ours_only_as_we_would_have_written_it() -> None:
    ours = SlotRoute.new(REVISION, ["127.0.0.1:2", "127.0.0.1:1"])
    for one in (ours, SlotRoute.new(REVISION), SlotRoute.new(None)):
        assert read_route(one.text()) == one
    word = ours.version
    for text in (
        "",
        word,
        f"{word} 2 {REVISION} 127.0.0.1:2 127.0.0.1:1",
        f"{word} 1 {REVISION} 127.0.0.1:1 127.0.0.1:2",
        f"{word} 2 {REVISION} 127.0.0.1:1 127.0.0.1:1",
        f"{word} 1 - 127.0.0.1:1",
        f"{word} 0 {REVISION}\n",
        f"v1 0 {REVISION}",
        f"{word} 61 {REVISION} " + " ".join(f"127.0.0.1:{port}" for port in range(101, 162)),
    ):
        assert isinstance(read_route(text), Foreign), text
