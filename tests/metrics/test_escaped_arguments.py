"""An argument reaches the server as the user wrote it, whenever it is substituted."""

import html
import json
from collections.abc import Mapping
from typing import Any

import pytest
from aiohttp import web
from attrs import evolve

from bluegreen.core.analysis.run import RunContext, advance
from bluegreen.core.spec import Analysis, Arg, Metric
from bluegreen.manifests import read_run
from bluegreen.ports.masking import redacted
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.shop import serving
from tests.support.measuring import begun
from tests.support.worlds import START, V1, V2

AWKWARD = ("ab+cd==", "build#7", "o'brien & co", 'say "100%"', "C:\\temp\\", "é  ü;/?")


def loaded(provider: str, query: Mapping[str, Any], value: str, *, plugin: bool = False) -> Mapping[str, Any]:
    """Return the query of a manifest whose argument `v` has the value."""
    written = {"plugin": {f"bluegreen/{provider}": query}} if plugin else {provider: query}
    spec = {"args": [{"name": "v", "value": value}], "metrics": [{"name": "a", "provider": written}]}
    run = read_run(
        {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisRun", "metadata": {"name": "a"}, "spec": spec}
    )
    return run.metrics[0].query


def measured(provider: str, query: Mapping[str, Any], value: str) -> Mapping[str, Any]:
    """Return the query of a measurement whose argument `v` comes from a field of the pod template."""
    analysis = Analysis((Metric("a", provider, query=query),), (Arg("v", field="metadata.labels.v"),))
    about = evolve(RunContext(V2, V1), template={"metadata": {"labels": {"v": value}}})
    (task,) = advance(analysis, begun(analysis), (), about, START).tasks
    return task.query


@pytest.mark.parametrize("value", AWKWARD)
async def test_a_web_server_receives_the_value_in_the_query_string_and_in_the_json_body(value: str) -> None:
    received = []

    async def handler(request: web.Request) -> web.Response:
        received.append((dict(request.query), await request.json()))
        return web.json_response(True)

    async with serving(web.post("/", handler)) as address, Measuring({"v": value}) as measuring:
        query = {"url": f"http://{address}/?k={{{{args.v}}}}&end=1", "method": "POST", "body": '{"k": "{{args.v}}"}'}
        manifests = [loaded("web", query, value, plugin=plugin) for plugin in (False, True)]
        for sent in (*manifests, measured("web", query, value), query):
            assert await measuring.value("web", sent) is True
    assert received == [({"k": value, "end": "1"}, {"k": value})] * 4


@pytest.mark.parametrize("secret", [f"s3cret{value}s3cret" for value in (*AWKWARD, "%2B", "+ é[")])
@pytest.mark.parametrize("url", ["/?k={{args.v}}", "/{{args.v}}/status"])
async def test_a_secret_is_masked_in_a_request_that_the_server_quotes(secret: str, url: str) -> None:
    async def handler(request: web.Request) -> web.Response:
        return web.Response(status=400, text=f"cannot serve {request.raw_path}")

    async with serving(web.get("/{path:.*}", handler)) as address, Measuring({"v": secret}) as measuring:
        outcome = await measuring.outcome("web", {"url": f"http://{address}{url}"})
    assert "cannot serve /" in outcome.error
    assert "s3cret" not in outcome.error


def test_a_secret_is_masked_in_a_string_literal_that_an_error_quotes() -> None:
    secret = "s3cret's/\\d\x01"
    for provider, literal in (
        ("influxdb", "'{{args.v}}'"),
        ("influxdb", "=~ /{{args.v}}/"),
        ("datadog", "'{{args.v}}'"),
    ):
        sent = measured(provider, {"query": literal}, secret)["query"]
        assert "s3cret" not in redacted(f"{sent} {json.dumps(sent)}", {"args.v": secret})


@pytest.mark.parametrize("middle", ["<a>", "\t", "  ", "\n", "&", "'&\"", "\\\\", '\\"'])
@pytest.mark.parametrize("form", ["JSON", "HTML", "HTML without quotes"])
async def test_a_secret_is_masked_after_the_server_has_decoded_it(middle: str, form: str) -> None:
    async def handler(request: web.Request) -> web.Response:
        message = f"unknown key {(await request.json())['key']}"
        text = json.dumps({"error": message}) if form == "JSON" else html.escape(message, quote=form == "HTML")
        return web.Response(status=400, text=text)

    async with serving(web.post("/", handler)) as address, Measuring({"v": f"s3cret{middle}s3cret"}) as measuring:
        query = {"url": f"http://{address}", "method": "POST", "body": '{"key": "{{args.v}}"}'}
        outcome = await measuring.outcome("web", query)
    assert "unknown key ***" in outcome.error
    assert "s3cret" not in outcome.error


def test_a_condition_is_not_escaped() -> None:
    metric = {"name": "a", "successCondition": "{{args.v}}", "provider": {"web": {"url": "http://h/?k={{args.v}}"}}}
    spec = {"args": [{"name": "v", "value": "result + 1 > 2"}], "metrics": [metric]}
    run = read_run(
        {"apiVersion": "argoproj.io/v1alpha1", "kind": "AnalysisRun", "metadata": {"name": "a"}, "spec": spec}
    )
    assert run.metrics[0].success_condition == "result + 1 > 2"
