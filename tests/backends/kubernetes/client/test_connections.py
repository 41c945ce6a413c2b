"""Calls on connections that are kept open, before servers that do what those in front of an API server may do."""

import asyncio
import json
import logging
from contextlib import AsyncExitStack, aclosing
from pathlib import Path

import pytest
from aiohttp import web
from kubernetes_asyncio.client import ApiException, rest

from bluegreen.backends.kubernetes.client import transport
from bluegreen.backends.kubernetes.client.cluster_access import BUFFER_BYTES
from bluegreen.backends.kubernetes.client.errors import Gone, InvalidResponse
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, SERVICE
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from tests.backends.kubernetes.client.test_api import answered
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.support.waiting import until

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


async def test_a_connection_is_used_again_until_it_is_closed(tmp_path: Path) -> None:
    async with answered(tmp_path, peer) as (api, _):
        ports = [(await api.get(SERVICE, "shop", name))["port"] for name in ("a", "last", "b", "c")]
    assert [ports.index(one) for one in ports] == [0, 0, 2, 2]


async def test_answers_may_be_compressed_or_elsewhere_and_text_stays_whole(tmp_path: Path) -> None:
    async with answered(tmp_path, peer) as (api, _):
        assert (await api.get(SERVICE, "shop", "packed"))["name"] == "packed"
        found = await api.update(SERVICE, "shop", "moved", {"note": "größer\r\n"})
    assert found["name"] == "here"
    assert json.loads(found["sent"]) == {"apiVersion": "v1", "kind": "Service", "note": "größer\r\n"}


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
        with pytest.raises(BackendError, match="closed the connection"):
            await api.patch(SERVICE, "shop", "write", {})
        await api.get(SERVICE, "shop", "fine")
        with pytest.raises(BackendError, match="closed the connection"):
            await api.update(SERVICE, "shop", "put", {})
        await api.get(SERVICE, "shop", "fine")
        with pytest.raises(BackendError, match="closed the connection"):
            await api.delete(SERVICE, "shop", "delete")
    assert names == ["fine", "read", "read", "fine", "write", "fine", "put", "fine", "delete"]


async def test_a_token_cannot_add_a_header_and_is_not_shown(tmp_path: Path) -> None:
    async with answered(tmp_path, peer) as (api, server):
        with changed_access(api, headers={"Authorization": "Bearer s3cret\r\nImpersonate-User: admin"}):
            with pytest.raises(BackendError) as refused:
                await api.get(SERVICE, "shop", "a")
            assert (server.asked, "s3cret" in str(refused.value)) == ([], False)
        assert (await api.get(SERVICE, "shop", "a"))["name"] == "a"


async def test_cookies_are_not_sent_back(tmp_path):
    async def sets_a_cookie(_request, _number):
        return web.json_response({}, headers={"Set-Cookie": "session=admin; Path=/"})

    async with answered(tmp_path, sets_a_cookie) as (api, server):
        with changed_access(api, server=server.url.replace("127.0.0.1", "localhost")):  # aiohttp ignores those of IPs
            await api.get(SERVICE, "shop", "a")
            await api.get(SERVICE, "shop", "b")
    assert [asked.headers.get("Cookie") for asked in server.asked] == [None, None]


async def test_the_environment_is_not_read_for_each_request(tmp_path, monkeypatch):
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login other password s3cret")
    async with answered(tmp_path, peer) as (api, server):
        monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
        monkeypatch.setenv("http_proxy", "http://127.0.0.1:1")
        for name in ("no_proxy", "NO_PROXY"):
            monkeypatch.delenv(name, raising=False)
        await api.get(SERVICE, "shop", "a")
    (asked,) = server.asked
    assert (asked.headers.get("Authorization"), asked.headers["User-Agent"]) == (None, "bluegreen")


async def test_connecting_leaves_the_programs_log_levels_alone(tmp_path, caplog):
    caplog.set_level(logging.DEBUG, "urllib3")
    async with answered(tmp_path, peer):
        assert logging.getLogger("urllib3").level == logging.DEBUG


async def test_many_watches_and_a_large_event_do_not_block_requests(tmp_path):
    done = asyncio.Event()

    async def watches(request, _number):
        if "watch" not in request.query:
            return web.json_response({"name": "a"})
        response = web.StreamResponse()
        await response.prepare(request)
        event = {"type": "ADDED", "object": {"data": "x" * int(request.query["resourceVersion"])}}
        await response.write(json.dumps(event).encode() + b"\n")
        await done.wait()
        return response

    async with answered(tmp_path, watches) as (api, _), AsyncExitStack() as stack:
        for size in (1_500_000, *[1] * 110):
            events = await stack.enter_async_context(aclosing(api.watch(SERVICE, "shop", str(size))))
            assert len((await anext(events))[1]["data"]) == size
        assert await api.get(SERVICE, "shop", "a") == {"name": "a"}
        done.set()


async def test_a_name_cannot_address_the_parent_object(tmp_path):
    async with answered(tmp_path, peer) as (api, server):
        with pytest.raises(PermanentBackendError, match="a name cannot be"):
            await api.delete(SERVICE, "shop", "..")
    assert server.asked == []


async def test_errors_are_the_same_if_the_library_raises_for_a_status(tmp_path, monkeypatch):
    request = rest.RESTClientObject.request

    async def raising(*args, **kwargs):
        response = await request(*args, **kwargs)
        raise ApiException(http_resp=rest.RESTResponse(response, await response.read()))

    async def refuses(request, _number):
        return web.json_response({"message": "too late"}, status=410 if "watch" in request.query else 409)

    monkeypatch.setattr(rest.RESTClientObject, "request", raising)
    async with answered(tmp_path, refuses) as (api, _):
        with pytest.raises(Conflict, match="too late"):
            await api.patch(SERVICE, "shop", "a", {})
        with pytest.raises(Gone, match="too late"):
            await anext(api.watch(SERVICE, "shop", "1"))


async def test_a_replaced_client_finishes_its_requests_and_is_then_closed(tmp_path):
    async with answered(tmp_path, peer) as (api, server):
        old = api._transport._client.rest_client.pool_manager
        slow = asyncio.create_task(api.get(SERVICE, "shop", "slow"))
        await until(lambda: server.asked)
        with changed_access(api, proxy=server.url):
            assert (await api.get(SERVICE, "shop", "a"))["name"] == "a"
            assert (await slow)["name"] == "slow"
            assert old.closed


async def test_a_response_may_have_large_and_many_headers(tmp_path):
    async def verbose(_request, _number):
        return web.json_response({}, headers=[("Set-Cookie", "a=" + "x" * 9000), *[("Warning", "299 - x")] * 200])

    async with answered(tmp_path, verbose) as (api, _):
        assert await api.patch(SERVICE, "shop", "a", {}) == {}


async def test_a_body_that_is_too_deep_and_a_closed_connection_are_backend_errors(tmp_path):
    deep = {}
    for _ in range(2000):
        deep = {"a": deep}
    async with answered(tmp_path, peer) as (api, _):
        with pytest.raises(PermanentBackendError, match="nested too deeply"):
            await api.patch(SERVICE, "shop", "a", deep)
    with pytest.raises(BackendError, match="is closed"):
        await api.get(SERVICE, "shop", "a")


@pytest.mark.cluster
async def test_server_side_apply_keeps_all_characters(api, namespace):
    data = {"note": "\U0001f680 größer \x7f \x85 \u2028 \\ud83d"}
    body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "notes"}, "data": data}
    assert (await api.apply(CONFIG_MAP, namespace, "notes", body))["data"] == data


async def test_the_impersonated_user_is_sent_to_the_server_and_not_to_the_proxy(tmp_path: Path) -> None:
    impersonation = (("Impersonate-User", "ann"), ("Impersonate-Group", "a"), ("Impersonate-Group", "b"))
    tunnels = list[bytes]()

    async def refuse(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        tunnels.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async def groups(request: web.Request, _number: int) -> web.StreamResponse:
        return web.json_response({"groups": request.headers.getall("Impersonate-Group")})

    async with answered(tmp_path, groups) as (api, server), await asyncio.start_server(refuse, "127.0.0.1") as proxy:
        with changed_access(api, impersonation=impersonation):
            assert await api.get(SERVICE, "shop", "a") == {"groups": ["a", "b"]}
        tunnelled = {
            "server": server.url.replace("http:", "https:"),
            "proxy": f"http://127.0.0.1:{proxy.sockets[0].getsockname()[1]}",
        }
        with changed_access(api, impersonation=impersonation, **tunnelled), pytest.raises(BackendError, match="403"):
            await api.get(SERVICE, "shop", "a")
    (tunnel,) = tunnels
    assert b"Impersonate" not in tunnel


async def test_a_watch_event_that_is_too_long_is_an_invalid_response(tmp_path: Path) -> None:
    async def long_line(_request: web.Request, _number: int) -> web.StreamResponse:
        return web.Response(body=b"x" * 5 * BUFFER_BYTES + b"\n")

    async with answered(tmp_path, long_line) as (api, _), aclosing(api.watch(SERVICE, "shop", "1")) as events:
        with pytest.raises(InvalidResponse):
            await anext(events)
