"""The layer: what it shows, its tokens, and what happens when the proxy, a replica or a Service's address goes."""

import asyncio
import socket
from contextlib import closing, suppress
from pathlib import Path

import pytest
from aiohttp import ClientError, ClientSession

from bluegreen.backends import local
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.memory import ProxyMemory
from bluegreen.backends.local.proxy.routes import MARKER_HEADER
from bluegreen.core.snapshot import NOTHING, Foreign, Slot
from bluegreen.core.spec import Rollout
from bluegreen.errors import BackendError, Conflict, DriverBusy, PermanentBackendError, SpecError
from tests.backends.local.support import MakeRollout, active_url, end, point, start
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.usefixtures("each_caddy")]


def preview_url(rollout: Rollout) -> str:
    """Where the preview's requests go."""
    return f"http://{rollout.policy.local.listen['shop-preview']}/"


def proxy_of(state_dir: Path) -> Caddy:
    """The proxy of the test's rollout."""
    return Caddy(local.place(state_dir, "shop").folder / "proxy")


async def test_a_slot_that_shows_nothing_answers_503(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await backend.routers[0].observe()
        assert (state.active, state.preview, state.prepared) == (NOTHING, NOTHING, None)
        async with http.get(active_url(rollout)) as reply:
            assert (reply.status, await reply.text()) == (503, "active: no replica is available\n")
            assert MARKER_HEADER not in reply.headers
        live = await start(backend, rollout)
        await point(backend, live.id)
        await point(backend, live.id, Slot.PREVIEW)
        await point(backend, NOTHING, Slot.PREVIEW)
        state = await backend.routers[0].observe()
        assert (state.active, state.preview) == (live.id, NOTHING)
        async with http.get(preview_url(rollout)) as reply:
            assert reply.status == 503
        async with http.get(active_url(rollout)) as reply:
            assert reply.status == 200


async def test_each_slot_is_led_to_its_own_revision_and_says_which(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    first, second = make_rollout("v1"), make_rollout("v2")
    async with local.connect(first, state_dir=state_dir) as backend:
        old, new = await start(backend, first), await start(backend, second)
        await point(backend, old.id)
        await point(backend, new.id, Slot.PREVIEW)
        async with http.get(active_url(first)) as reply:
            assert (await reply.text(), reply.headers[MARKER_HEADER]) == ("v1", old.id)
        async with http.get(preview_url(first)) as reply:
            assert (await reply.text(), reply.headers[MARKER_HEADER]) == ("v2", new.id)
        async with http.get(active_url(first, "/headers"), headers={"Host": "shop.example"}) as reply:
            assert "Host: shop.example" in (await reply.text()).splitlines()


async def test_every_write_changes_the_token_and_a_stale_one_changes_nothing(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    """Also once the slot shows again what it showed then: a driver that stalled may have looked at any time."""
    first, second = make_rollout("v1"), make_rollout("v2")
    async with local.connect(first, state_dir=state_dir) as backend:
        old, new = await start(backend, first), await start(backend, second)
        router, tokens = backend.routers[0], list[str]()
        for one in (old, new, old, old):
            tokens.append((await router.observe()).version)
            await router.point(Slot.ACTIVE, one.id, if_version=tokens[-1])
        tokens.append((await router.observe()).version)
        assert len(set(tokens)) == 5
        for stale in tokens[:-1]:
            with pytest.raises(Conflict):
                await router.point(Slot.ACTIVE, new.id, if_version=stale)
        state = await router.observe()
        assert (state.version, state.active) == (tokens[-1], old.id)


async def test_of_two_writers_with_the_same_token_one_wins(state_dir: Path, make_rollout: MakeRollout) -> None:
    first, second = make_rollout("v1"), make_rollout("v2")
    async with local.connect(first, state_dir=state_dir) as backend:
        both = [(await start(backend, one)).id for one in (first, second)]
        router = backend.routers[0]
        version = (await router.observe()).version
        writes = [router.point(Slot.ACTIVE, one, if_version=version) for one in both]
        results = await asyncio.gather(*writes, return_exceptions=True)
        assert sorted(type(one).__name__ for one in results) == ["Conflict", "NoneType"]
        assert (await router.observe()).active == both[results.index(None)]


@pytest.mark.parametrize("text", ["", "by hand", "{}\n"])
async def test_a_route_edited_by_hand_shows_something_foreign_and_can_be_taken_back(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession, text: str
) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await point(backend, state.id)
        before = (await backend.routers[0].observe()).version
        memory = ProxyMemory(proxy_of(state_dir).must_run().pid)
        memory.set_route("active", text or memory.route("active") + " 127.0.0.1:1")
        with pytest.raises(Conflict):
            await backend.routers[0].point(Slot.ACTIVE, state.id, if_version=before)
        seen = await backend.routers[0].observe()
        assert isinstance(seen.active, Foreign)
        assert "manually edited" in seen.note
        await point(backend, state.id)
        assert (await backend.routers[0].observe()).active == state.id
        async with http.get(active_url(rollout)) as reply:
            assert await reply.text() == "v1"


async def test_a_killed_proxy_is_started_again_as_it_was(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await point(backend, state.id)
        before = await backend.routers[0].observe()
        caddy = proxy_of(state_dir)
        await end(caddy.running())
        await until(lambda: _answers(http, rollout, "v1"))
        after = await backend.routers[0].observe()
        assert (after.active, after.version) == (before.active, before.version)
        await caddy.close()


async def _answers(http: ClientSession, rollout: Rollout, body: str) -> bool:
    try:
        async with http.get(active_url(rollout)) as reply:
            return await reply.text() == body
    except ClientError:
        return False


async def test_a_proxy_killed_while_nobody_drives_is_said_to_be_down_and_comes_back_with_the_next_driver(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await point(backend, state.id)
    caddy = proxy_of(state_dir)
    await end(caddy.running())
    async with local.connect(rollout, state_dir=state_dir, drive=False) as backend:
        with pytest.raises(BackendError, match=r"the proxy in .* is not running"):
            await backend.routers[0].observe()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        assert (await backend.routers[0].observe()).active == state.id
        async with http.get(active_url(rollout)) as reply:
            assert await reply.text() == "v1"
    await caddy.close()


async def test_a_slot_leads_to_no_port_whose_process_is_gone(
    state_dir: Path, make_rollout: MakeRollout, http: ClientSession
) -> None:
    """The port may be a stranger's by then, whose answers would be given as the revision's."""
    rollout = make_rollout(replicas=2)
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout, 2)
        await point(backend, state.id)
        file = proxy_of(state_dir).folder / "active"
        before = set(file.read_text().split()[3:])
        async with http.post(active_url(rollout, "/exit/1")) as reply:  # a GET would be tried at the other one, too
            assert reply.status == 502
        await until(lambda: not before <= set(file.read_text().split()[3:]))
        for _ in range(4):
            async with http.post(active_url(rollout)) as reply:
                assert reply.status == 200


async def test_who_does_not_drive_looks_and_changes_nothing(state_dir: Path, make_rollout: MakeRollout) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as driver:
        state = await start(driver, rollout)
        await point(driver, state.id)
        async with local.connect(rollout, state_dir=state_dir, drive=False) as reader:
            seen = await reader.routers[0].observe()
            assert seen.active == state.id
            with pytest.raises(BackendError, match="only the process that runs the rollout"):
                await reader.routers[0].point(Slot.ACTIVE, state.id, if_version=seen.version)
        with pytest.raises(DriverBusy, match="already managed by process"):
            async with local.connect(rollout, state_dir=state_dir):
                pass


async def test_an_address_that_is_taken_is_said_before_anything_starts(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    rollout = make_rollout()
    host, port = rollout.policy.local.listen["shop"].split(":")
    refused = pytest.raises(PermanentBackendError, match=r"cannot listen on .* in use .*spec\.local\.listen")
    with socket.create_server((host, int(port))), refused:
        async with local.connect(rollout, state_dir=state_dir):
            pass
    assert proxy_of(state_dir).running() is None


async def test_more_replicas_than_the_proxy_leads_to_are_refused_before_anything_starts(
    state_dir: Path, make_rollout: MakeRollout
) -> None:
    assert local.check(make_rollout(replicas=60))[0] == []
    with pytest.raises(SpecError, match=r"spec\.replicas.* at most 60 replicas, got 61"):
        async with local.connect(make_rollout(replicas=61), state_dir=state_dir):
            pass
    assert not state_dir.exists()


@pytest.mark.search
async def test_a_layer_tells_of_a_change_within_a_second(state_dir: Path, make_rollout: MakeRollout) -> None:
    rollout = make_rollout()
    async with local.connect(rollout, state_dir=state_dir) as backend:
        state = await start(backend, rollout)
        await backend.routers[0].observe()
        waiting = asyncio.create_task(backend.routers[0].changed())  # type: ignore[attr-defined]
        await asyncio.sleep(1.3)
        assert not waiting.done(), "nothing has changed yet"
        await point(backend, state.id)
        await asyncio.wait_for(waiting, 30)


async def test_a_folder_with_a_very_long_name_is_no_obstacle(tmp_path: Path, make_rollout: MakeRollout) -> None:
    """A unix socket's address has 108 letters."""
    deep = tmp_path / ("d" * 100) / ("e" * 100)
    rollout = make_rollout()
    try:
        async with local.connect(rollout, state_dir=deep) as backend:
            assert (await backend.routers[0].observe()).active == NOTHING
    finally:
        await local.delete(deep, "shop")


@pytest.mark.parametrize("answer", ["Content-Length: 9\r\n\r\n[]", '\r\n\r\n[{"address": "127.0.', ""])
async def test_an_answer_that_breaks_off_is_an_error_in_words(tmp_path: Path, answer: str) -> None:
    async def break_off(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(asyncio.IncompleteReadError):  # some connections send no request
            await reader.readuntil(b"\r\n\r\n")
            writer.write(f"HTTP/1.0 200 OK\r\n{answer}".encode() if answer else b"")

    caddy = Caddy(tmp_path)
    async with await asyncio.start_unix_server(break_off, tmp_path / "admin.sock"):
        with pytest.raises(BackendError, match="incomplete response"):
            await caddy.in_flight()
    await caddy.close()
