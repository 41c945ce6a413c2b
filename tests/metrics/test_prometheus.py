"""The Prometheus provider beside real servers: Prometheus and VictoriaMetrics."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from bluegreen.core.analysis.measurement import judge
from bluegreen.core.json_values import decoded
from bluegreen.core.runs import AnalysisPhase, ResultKind
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Metric
from tests.metrics.servers.measuring import Measuring
from tests.metrics.servers.prometheus import prometheus, prometheus_server, victoria_metrics
from tests.metrics.servers.shop import shop
from tests.metrics.test_escaped_arguments import AWKWARD, loaded
from tests.support.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.asyncio(loop_scope="module")]
STARTERS = {"prometheus": prometheus_server, "victoria-metrics": victoria_metrics}


@pytest_asyncio.fixture(scope="module", loop_scope="module", params=list(STARTERS))
async def server(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> AsyncGenerator[str]:
    """The address of a server that has scraped the shop."""
    folder = tmp_path_factory.mktemp(request.param)
    async with shop() as target, STARTERS[request.param](folder, target) as (address, _), Measuring() as measuring:

        async def scraped() -> bool:
            found = await measuring.outcome("prometheus", {"address": f"http://{address}", "query": "shop_zero"})
            return not found.error and not found.no_data

        await until(scraped)
        yield f"http://{address}"


@pytest_asyncio.fixture(loop_scope="module")
async def measuring() -> AsyncGenerator[Measuring]:
    """Providers of the test's own."""
    async with Measuring() as found:
        yield found


async def asked(measuring: Measuring, server: str, query: str, **more: Any) -> Outcome:
    """What becomes of one query."""
    return await measuring.outcome("prometheus", {"address": server, "query": query, **more})


async def test_a_vector_becomes_a_list_of_numbers_with_labels_beside_it(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, "sort_desc(shop_success)")
    assert outcome.value == [0.99, 0.97]
    assert [one["path"] for one in outcome.labels] == ["/", "/buy"]
    assert {one["job"] for one in outcome.labels} == {"shop"}


async def test_one_series_is_a_list_of_one(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, "shop_one")
    assert (outcome.value, outcome.labels[0]["revision"]) == ([1.0], "v1")


async def test_zero_is_a_value(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, "shop_zero")
    assert (outcome.value, outcome.no_data) == ([0.0], False)


async def test_no_series_is_no_data_and_not_zero(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, 'shop_success{path="/nowhere"}')
    assert (outcome.no_data, outcome.value, outcome.error) == (True, [], "")


async def test_infinity_is_itself(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, "shop_infinite")
    assert outcome.value == [{"$float": "+Inf"}]


async def test_a_range_becomes_one_flat_list(server: str, measuring: Measuring) -> None:
    times = {"start": 'now() - duration("2s")', "end": "now()", "step": "1s"}
    outcome = await asked(measuring, server, "vector(0.5)", rangeQuery=times)
    assert outcome.value == [0.5, 0.5, 0.5]
    assert len(outcome.labels) == 3


async def test_a_range_of_several_series_keeps_the_labels_of_each_value(server: str, measuring: Measuring) -> None:
    times = {"start": "now - 1s", "end": "now", "step": "1s"}
    query = 'label_replace(vector(1), "a", "x", "", "") or label_replace(vector(2), "a", "y", "", "")'
    outcome = await asked(measuring, server, query, rangeQuery=times)
    pairs = sorted((label["a"], value) for label, value in zip(outcome.labels, outcome.value, strict=True))
    assert pairs == [("x", 1), ("x", 1), ("y", 2), ("y", 2)]


async def test_an_empty_range_is_no_data(server: str, measuring: Measuring) -> None:
    times = {"start": "now - 5s", "end": "now", "step": "1s"}
    outcome = await asked(measuring, server, "shop_nothing", rangeQuery=times)
    assert (outcome.no_data, outcome.value) == (True, [])


async def test_a_bad_query_says_what_the_server_says_about_it(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, server, "sum(shop_success")
    assert "returned HTTP 4" in outcome.error
    assert "pars" in outcome.error
    assert outcome.value is None


async def test_a_path_in_front_of_the_interface_is_kept(server: str, measuring: Measuring) -> None:
    outcome = await asked(measuring, f"{server}/nowhere/", "vector(1)")
    assert "returned HTTP" in outcome.error
    assert outcome.value is None
    outcome = await asked(measuring, f"{server}/", "vector(1)")
    assert outcome.value == [1.0]


async def test_a_passing_measurement_passes_and_the_article_s_guard_is_no_sample(
    server: str, measuring: Measuring
) -> None:
    metric = Metric("success-rate", "prometheus", success_condition="len(result) == 0 || result[0] >= 0.95")
    good = judge(metric, await asked(measuring, server, 'shop_success{path="/buy"}'))
    none = judge(metric, await asked(measuring, server, 'shop_success{path="/nowhere"}'))
    assert (good.phase, good.sample, good.came) == (AnalysisPhase.SUCCESSFUL, True, ResultKind.VALUE)
    assert (none.phase, none.sample, none.came) == (AnalysisPhase.SUCCESSFUL, False, ResultKind.NO_DATA)


async def test_nan_never_passes_by_accident(server: str, measuring: Measuring) -> None:
    """Prometheus gives NaN for nothing divided by nothing, VictoriaMetrics no series at all. Neither is a success."""
    for query in ("shop_nan", "vector(0) / vector(0)"):
        outcome = await asked(measuring, server, query)
        assert outcome.no_data or math.isnan(decoded(outcome.value)[0])
        judged = judge(Metric("errors", "prometheus", failure_condition="result[0] > 0.05"), outcome)
        assert judged.phase is not AnalysisPhase.SUCCESSFUL


async def test_half_of_the_answer_is_an_error(tmp_path: Path) -> None:
    """Where a server that it reads from is down, Prometheus answers with what is left, and a warning."""
    config = "remote_read: [{url: 'http://127.0.0.1:9/read', read_recent: true}]"
    async with prometheus(tmp_path, config) as url, Measuring() as measuring:
        outcome = await measuring.outcome("prometheus", {"address": url, "query": "vector(1) or up"})
        assert "a partial response: remote_read: error" in outcome.error
        assert outcome.retry
        assert await measuring.value("prometheus", {"address": url, "query": "vector(1)"}) == [1.0]


async def test_a_scalar_becomes_a_number(tmp_path: Path) -> None:
    """A VictoriaMetrics makes a vector of it."""
    async with prometheus_server(tmp_path, "127.0.0.1:9") as (address, _), Measuring() as measuring:
        url = f"http://{address}"
        assert await measuring.value("prometheus", {"address": url, "query": "scalar(vector(2)) * 3"}) == 6.0
        nan = await measuring.outcome("prometheus", {"address": url, "query": "0 / 0"})
        assert nan.value == {"$float": "NaN"}
        words = await measuring.outcome("prometheus", {"address": url, "query": '"words"'})
        assert "type string" in words.error
        assert not words.retry


async def test_named_queries_give_a_map_of_what_each_query_gives(server: str, measuring: Measuring) -> None:
    queries = {"success": "sort_desc(shop_success)", "zero": "shop_zero", "none": "shop_nothing"}
    outcome = await measuring.outcome("prometheus", {"address": server, "queries": queries})
    assert (outcome.value, outcome.no_data) == ({"success": [0.99, 0.97], "zero": [0.0], "none": []}, False)
    assert [labels["path"] for labels in outcome.labels["success"]] == ["/", "/buy"]
    assert outcome.labels["none"] == []


async def test_named_queries_have_no_data_if_all_are_empty(server: str, measuring: Measuring) -> None:
    outcome = await measuring.outcome("prometheus", {"address": server, "queries": {"a": "nothing", "b": "nothing"}})
    assert (outcome.value, outcome.no_data) == ({"a": [], "b": []}, True)


@pytest.mark.parametrize("fields", [{}, {"rangeQuery": {"start": "now - 2s", "end": "now", "step": "1s"}}])
async def test_named_queries_are_evaluated_at_the_same_instant(
    server: str, measuring: Measuring, fields: dict[str, Any]
) -> None:
    queries = {f"clock{index}": "vector(time())" for index in range(20)}
    value = await measuring.value("prometheus", {"address": server, "queries": queries, **fields})
    assert len(value) == 20
    assert len({tuple(times) for times in value.values()}) == 1


async def test_a_named_query_that_fails_is_an_error_with_its_name(server: str, measuring: Measuring) -> None:
    queries = {"requests": "shop_one", "errors": "sum(shop_success"}
    outcome = await measuring.outcome("prometheus", {"address": server, "queries": queries})
    assert outcome.error.startswith("query errors: 127.0.0.1")
    assert outcome.value is None


@pytest.mark.parametrize("quote", "\"'")
async def test_an_argument_in_a_string_keeps_its_value(server: str, measuring: Measuring, quote: str) -> None:
    literal = quote + "{{args.v}}" + quote
    query = {"address": server, "query": f'label_join(vector(1), "v", {literal}, "empty", "empty")'}
    for value in (*AWKWARD, "a\nb"):
        assert (await measuring.outcome("prometheus", loaded("prometheus", query, value))).labels == [{"v": value}]


@pytest.mark.parametrize("pattern", ["/b..|/none", r"/\w+", r"/\\w+"])
async def test_an_argument_can_be_a_pattern_escaped_or_not(server: str, measuring: Measuring, pattern: str) -> None:
    query = {"address": server, "query": 'shop_success{path=~"{{args.v}}"}'}
    assert await measuring.value("prometheus", loaded("prometheus", query, pattern)) == [0.97]
