"""Calls on connections that are kept open, before servers that do what those in front of an API server may do."""

import asyncio
from pathlib import Path

import pytest
from aiohttp import web

from bluegreen.backends.kubernetes.client import connection_pool, transport
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.errors import BackendError
from tests.backends.kubernetes.client.test_api import answered
from tests.backends.kubernetes.fault_proxy import changed_access

pytestmark = pytest.mark.real


async def peer(request: web.Request, _number: int) -> web.StreamResponse:
    """Says on which connection it was asked, and for what."""
    assert request.transport
    name = request.path.rpartition("/")[2]
    if name == "slow":
        await asyncio.sleep(0.3)
    if name == "moved":
        raise web.HTTPTemporaryRedirect(request.path.replace("moved", "here"))
    said = {"port": request.transport.get_extra_info("peername")[1], "name": name, "sent": await request.text()}
    reply = web.json_response(said)
    if name == "packed":
        reply.enable_chunked_encoding()
        reply.enable_compression(web.ContentCoding.gzip)
    if name == "last":
        reply.force_close()
    return reply


async def test_a_connection_is_used_again_until_it_is_closed_or_idle_for_long(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with answered(tmp_path, peer) as (api, _):
        ports = [(await api.get(SERVICE, "shop", name))["port"] for name in ("a", "last", "b", "c")]
    assert [ports.index(one) for one in ports] == [0, 0, 2, 2]
    monkeypatch.setattr(connection_pool, "IDLE_S", 0.01)
    async with answered(tmp_path, peer) as (api, _):
        first = await api.get(SERVICE, "shop", "a")
        await asyncio.sleep(0.05)
        assert (await api.get(SERVICE, "shop", "a"))["port"] != first["port"]


async def test_answers_may_be_compressed_or_elsewhere_and_text_stays_whole(tmp_path: Path) -> None:
    async with answered(tmp_path, peer) as (api, _):
        assert (await api.get(SERVICE, "shop", "packed"))["name"] == "packed"
        found = await api.update(SERVICE, "shop", "moved", {"note": "größer\r\n"})
    assert (found["name"], found["sent"]) == ("here", '{"apiVersion":"v1","kind":"Service","note":"größer\\r\\n"}')


async def test_nobody_gets_the_answer_to_a_call_that_was_given_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with answered(tmp_path, peer) as (api, _):
        with monkeypatch.context() as patched:
            patched.setattr(transport, "TIMEOUT_S", 0.05)
            with pytest.raises(BackendError, match="did not answer in time"):
                await api.get(SERVICE, "shop", "slow")
        assert (await api.get(SERVICE, "shop", "next"))["name"] == "next"


async def test_a_read_is_sent_again_when_a_kept_connection_breaks_and_a_write_never(tmp_path: Path) -> None:
    names = list[str]()

    async def breaks_once(request: web.Request, number: int) -> web.StreamResponse:
        names.append(name := request.path.rpartition("/")[2])
        if name != "fine" and names.count(name) == 1:
            assert request.transport
            request.transport.abort()
        return web.json_response({})

    async with answered(tmp_path, breaks_once) as (api, _):
        for name in ("fine", "read", "fine"):
            await api.get(SERVICE, "shop", name)
        with pytest.raises(BackendError, match="broke off"):
            await api.patch(SERVICE, "shop", "write", {})
    assert names == ["fine", "read", "read", "fine", "write"]


async def test_a_token_cannot_add_a_header_and_is_not_shown(tmp_path: Path) -> None:
    async with answered(tmp_path, peer) as (api, server):
        with changed_access(api, headers={"Authorization": "Bearer s3cret\r\nImpersonate-User: admin"}):
            with pytest.raises(BackendError) as refused:
                await api.get(SERVICE, "shop", "a")
            assert (server.asked, "s3cret" in str(refused.value)) == ([], False)
        assert (await api.get(SERVICE, "shop", "a"))["name"] == "a"
