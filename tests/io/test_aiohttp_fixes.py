"""No client hides a broken response, with either of aiohttp's parsers."""

import asyncio
import ssl
import struct
from contextlib import aclosing, suppress
from socket import SO_LINGER, SOL_SOCKET, create_server

import pytest
from aiohttp import client_proto, http_parser, web
from kubernetes_asyncio.client import ApiClient, Configuration
from yarl import URL

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.errors import BackendError
from bluegreen.io.http_client import HttpClient
from tests.backends.kubernetes.client.test_api import answered
from tests.hooks.server import serving
from tests.metrics.servers.measuring import Measuring
from tests.metrics.test_load import send
from tests.metrics.test_load_tls import certificate

pytestmark = pytest.mark.real
SECRET = "hunter2"


@pytest.fixture(autouse=True, params=["HttpResponseParserC", "HttpResponseParserPy"])
def parser(request, monkeypatch):
    monkeypatch.setattr(client_proto, "HttpResponseParser", getattr(http_parser, request.param))


@pytest.fixture(
    params=[("", SECRET), ("", "2\r\n{" + SECRET), ("1\r\n{", "\r\n" + SECRET)],
    ids=["no size", "a size that is too small", "together with the end of a valid chunk"],
)
def invalid_chunk(request):
    """A handler that sends the start of a body with the headers, and the invalid rest later."""
    start, rest = request.param

    async def answer(asked, _number):
        response = web.StreamResponse()
        await response.prepare(asked)
        asked.transport.write(start.encode())
        await asyncio.sleep(0.05)  # aiohttp does report a chunk that arrives with the headers
        asked.transport.write(f"{rest}\r\n".encode())
        return response

    return answer


def reset_on_close(socket):
    socket.setsockopt(SOL_SOCKET, SO_LINGER, struct.pack("ii", 1, 0))


async def first_event(api):
    async with asyncio.timeout(30), aclosing(api.watch(SERVICE, "shop", "1")) as events:
        return await anext(events)


async def test_a_metric_reports_it_and_is_measured_again(invalid_chunk):
    async with serving(invalid_chunk) as server, Measuring({}) as providers:
        outcome = await providers.outcome("web", {"url": server.url})
    assert "not valid HTTP" in outcome.error
    assert (outcome.retry, SECRET in outcome.error) == (True, False)


async def test_a_kubernetes_request_reports_it(tmp_path, invalid_chunk):
    async with answered(tmp_path, invalid_chunk) as (api, _):
        with pytest.raises(BackendError, match="not valid HTTP") as raised:
            await api.patch(SERVICE, "shop", "web", {})
        assert await api.is_starting() is True  # the answer is unclear
    assert SECRET not in str(raised.value)


async def test_a_watch_fails(tmp_path, invalid_chunk):
    async with answered(tmp_path, invalid_chunk) as (api, _):
        with pytest.raises(BackendError):
            await first_event(api)


async def test_a_watch_on_the_callers_own_client_fails(invalid_chunk):
    async with serving(invalid_chunk) as server, ApiClient(Configuration(host=server.url)) as client:
        with pytest.raises(BackendError):
            await first_event(Api(client))


@pytest.mark.parametrize("is_reset", [False, True], ids=["closed", "reset"])
async def test_a_body_without_a_length_is_complete_only_if_its_connection_is_closed_properly(is_reset):
    async def answer(asked, _number):
        asked.transport.write(b"HTTP/1.1 200 OK\r\n\r\n12")
        await asyncio.sleep(0.2)
        if is_reset:
            reset_on_close(asked.transport.get_extra_info("socket"))
        asked.transport.close()
        return web.Response()

    async with serving(answer) as server, Measuring({}) as providers:
        outcome = await providers.outcome("web", {"url": server.url})
        load = await send(server.url, {"rate": 10, "duration": "100ms"})
    assert (outcome.value, bool(outcome.error)) == ((None, True) if is_reset else (12, False))
    assert (load["success"], load["errors"]) == ((0, {"reset": 1}) if is_reset else (1, {}))


async def test_a_reset_after_the_end_of_tls_does_not_fail_a_complete_body(tmp_path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate(tmp_path))

    def accept(listener):
        connection = context.wrap_socket(listener.accept()[0], server_side=True)
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 200 OK\r\n\r\n12")
        return connection

    with create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(30)
        query = {"url": f"https://127.0.0.1:{listener.getsockname()[1]}", "insecure": True}
        async with Measuring({}) as providers:
            outcome = asyncio.create_task(providers.outcome("web", query))
            with await asyncio.to_thread(accept, listener) as connection:
                await asyncio.sleep(0.1)
                connection.setblocking(False)
                with suppress(ssl.SSLWantReadError):  # this sends close_notify, and does not wait for the client's
                    connection.unwrap()
                reset_on_close(connection)
            assert (await outcome).value == 12


async def test_garbage_after_a_complete_tls_response_does_not_break_closing(tmp_path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate(tmp_path))

    async def answer(asked, _number):
        response = web.StreamResponse(headers={"Content-Length": "2"})
        await response.prepare(asked)
        await asyncio.sleep(0.05)
        asked.transport.write(b"12garbage\r\n\r\n")
        return response

    client = HttpClient()
    async with serving(answer, context) as server:
        response = await client.send("GET", URL(server.url).with_scheme("https"), place="a", body_max=100, ssl=False)
        await client.close()
    assert response.body == b"12"


async def disconnect(asked, _number):
    asked.transport.close()
    return web.Response()


@pytest.mark.parametrize(("method", "times"), [("GET", 2), ("POST", 1), ("PUT", 1)])
async def test_a_metric_repeats_only_a_read_and_only_once(method, times):
    body = {} if method == "GET" else {"body": "{}"}
    async with serving(disconnect) as server, Measuring({}) as providers:
        outcome = await providers.outcome("web", {"url": server.url, "method": method, **body})
    assert (bool(outcome.error), len(server.asked)) == (True, times)


async def test_a_metric_is_measured_although_several_idle_connections_are_dead():
    used = []
    all_connected = asyncio.Barrier(3)

    async def answer(asked, number):
        if asked.transport in used:
            return await disconnect(asked, number)
        used.append(asked.transport)
        if number <= 3:
            await all_connected.wait()
        return web.json_response(12)

    async with serving(answer) as server, Measuring({}) as providers:
        await asyncio.gather(*(providers.outcome("web", {"url": server.url}) for _ in range(3)))
        outcome = await providers.outcome("web", {"url": server.url})
    assert (outcome.value, len(server.asked)) == (12, 5)
