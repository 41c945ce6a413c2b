"""A body that turns out not to be HTTP is an error at once, in every client and with both of aiohttp's parsers."""

import asyncio
from contextlib import aclosing

import pytest
from aiohttp import client_proto, http_parser, web
from kubernetes_asyncio.client import ApiClient, Configuration

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import SERVICE
from bluegreen.errors import BackendError
from tests.backends.kubernetes.client.test_api import answered
from tests.hooks.server import serving
from tests.metrics.servers.measuring import Measuring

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
