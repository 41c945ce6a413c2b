"""Servers written in Go may send an empty list as null."""

from contextlib import AsyncExitStack
from typing import Any

import pytest
from aiohttp import web

from bluegreen.metrics import Context
from bluegreen.plugins import METRICS, find
from bluegreen.ports import NoData
from tests.metrics.servers.shop import serving

pytestmark = pytest.mark.real


def prometheus(kind: str, result: object) -> dict[str, Any]:
    return {"status": "success", "data": {"resultType": kind, "result": result}}


@pytest.mark.parametrize(
    ("name", "fields", "document"),
    [
        ("prometheus", {}, prometheus("vector", None)),
        ("prometheus", {}, prometheus("matrix", None)),
        ("prometheus", {}, prometheus("matrix", [{"metric": None, "values": None}])),
        ("graphite", {}, [{"target": "errors", "datapoints": None}]),
        ("influxdb", {"database": "shop"}, {"results": [{"series": None}]}),
        ("influxdb", {"database": "shop"}, {"results": [{"series": [{"columns": [], "tags": None, "values": None}]}]}),
        ("datadog", {}, {"status": "ok", "series": None}),
        ("datadog", {}, {"status": "ok", "series": [{"pointlist": None}]}),
        ("datadog", {"apiVersion": "v2"}, {"data": {"attributes": {"columns": None}}}),
        ("datadog", {"apiVersion": "v2"}, {"data": {"attributes": {"columns": [{"values": None}]}}}),
    ],
)
async def test_null_in_place_of_a_list_is_no_data(
    name: str, fields: dict[str, str], document: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def answer(_request: web.Request) -> web.Response:
        return web.json_response(document)

    async with serving(web.route("*", "/{path:.*}", answer)) as address, AsyncExitStack() as stack:
        for variable, value in {"DD_ADDRESS": f"http://{address}", "DD_API_KEY": "api", "DD_APP_KEY": "app"}.items():
            monkeypatch.setenv(variable, value)
        provider = find(METRICS, name)(Context("shop"))
        stack.push_async_callback(provider.close)
        server = {} if name == "datadog" else {"address": f"http://{address}"}
        result = await provider.measure({"query": "errors", **server, **fields})
    assert result == NoData(None if name == "datadog" else [])
