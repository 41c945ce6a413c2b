"""Any response within the size limit is evaluated, and the record stays small."""

import asyncio
import json
from typing import Any

import pytest
from aiohttp import web

from bluegreen import Engine, Healthy
from bluegreen.backends.memory import World, backend_for
from bluegreen.codec import dump_record
from bluegreen.core.analysis.verdict import add_measurement
from bluegreen.core.runs import AnalysisPhase, MetricResult
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, Metric
from bluegreen.engine.events import Saved
from bluegreen.metrics.http.client import BODY_MAX
from bluegreen.metrics.http.failures import excerpt
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.shop import serving
from tests.support.engines import Told, virtual
from tests.support.worlds import V1, V2, rollout


def replies(labels: str, points: int) -> dict[str, tuple[dict[str, Any], Any]]:
    """Return for each provider a query, and a response with one series that has this label and this many points."""
    matrix = {"resultType": "matrix", "result": [{"metric": {"pod": labels}, "values": [[1, "1"]] * points}]}
    table = {"name": "m", "tags": {"pod": labels}, "columns": ["time", "v", "w"], "values": [[1, 1, 1]] * (points // 2)}
    return {
        "prometheus": ({"query": "up[1h]"}, {"status": "success", "data": matrix}),
        "graphite": ({"query": "up"}, [{"target": labels, "datapoints": [[1, 1]] * points}]),
        "influxdb": ({"query": "SELECT v FROM m", "database": "d"}, {"results": [{"series": [table]}]}),
    }


async def outcome_of(provider: str, query: dict[str, Any], body: bytes) -> Outcome:
    """Measure against a server that always responds with `body`. The metric has a secret, which must be masked."""
    assert len(body) <= BODY_MAX

    async def handler(_request: web.Request) -> web.Response:
        return web.Response(body=body)

    async with serving(web.route("*", "/{path:.*}", handler)) as address, Measuring({"key": "s3cret"}) as measuring:
        location = {"url" if provider == "web" else "address": f"http://{address}"}
        return await measuring.outcome(provider, query | location, timeout_s=300)


def assert_passes(condition: str, outcome: Outcome) -> None:
    """Check that the measurement passes the condition, and that little of it is stored."""
    result = add_measurement(Metric("m", "any", success_condition=condition), MetricResult("m"), outcome)
    assert result.phase is AnalysisPhase.SUCCESSFUL, result.message
    assert len(repr(result)) < 20_000


@pytest.mark.parametrize("provider", ["prometheus", "graphite", "influxdb"])
@pytest.mark.parametrize(("length", "points"), [(5000, 2400), pytest.param(800_000, 20_000, marks=pytest.mark.search)])
async def test_labels_are_not_repeated_for_each_point(provider: str, length: int, points: int) -> None:
    query, reply = replies("s3cret".ljust(length, "x"), points)[provider]
    outcome = await outcome_of(provider, query, json.dumps(reply, separators=(",", ":")).encode())
    assert not outcome.error
    assert_passes(f"max(result) == 1 && size(result) == {points} && size(labels) == {points}", outcome)
    assert "s3cret" not in str(outcome.labels[-1])


async def test_a_response_whose_json_form_is_six_times_longer_is_evaluated() -> None:
    assert_passes(f"size(result) == {BODY_MAX}", await outcome_of("web", {}, b"\xff" * BODY_MAX))


async def test_a_result_that_is_nested_too_deeply_is_an_error_without_a_traceback(
    caplog: pytest.LogCaptureFixture,
) -> None:
    outcome = await outcome_of("web", {}, b"[" * 60 + b"]" * 60)
    assert outcome.error.startswith("the result cannot be evaluated: the value is nested deeper than 50 levels (make")
    assert not caplog.records


def test_an_error_page_full_of_unclosed_tags_is_summarized() -> None:
    assert excerpt("<h1>Bad gateway</h1> " + "<" * BODY_MAX) == "Bad gateway…"


class SlowStable:
    """A provider with a large result, which takes longer for the stable revision."""

    async def measure(self, query: Any) -> Any:
        await asyncio.sleep(5 if query["revision"] == V1 else 1)
        return "x" * 500_000


@virtual
async def test_a_large_result_of_one_revision_is_not_stored_while_the_other_is_measured() -> None:
    condition = "size(result.preview) + size(result.active) == 1000000"
    metric = Metric("m", "slow", query={"revision": "{{revision}}"}, success_condition=condition)
    world = World(rollout())
    events = Told()
    async with Engine(rollout(), backend_for(world, metrics={"slow": SlowStable()}), observers=[events]) as engine:
        await engine.wait_for(Healthy, timeout_s=100)
        await engine.apply(rollout("v2", pre_promotion_analysis=Analysis((metric,))))
        await engine.wait_for(Healthy, timeout_s=100)
    assert events.of(Saved)[-1].record.stable == V2
    assert max(len(str(dump_record(event.record))) for event in events.of(Saved)) < 20_000
