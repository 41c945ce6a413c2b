"""A metric's history from a real Prometheus with backfilled data."""

from __future__ import annotations

import math
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from aiohttp import ClientSession, web
from aiohttp.test_utils import TestServer

from bluegreen.core.spec import Arg, Metric, SecretKeyRef
from bluegreen.errors import BackendError, SpecError
from bluegreen.metrics.context import Context
from bluegreen.testing.history import prometheus
from bluegreen.testing.history.prometheus import HistoryUnavailable, read_prometheus
from bluegreen.testing.history.series import MetricHistory
from tests.metrics.servers.backfill import backfilled_prometheus
from tests.metrics.servers.faults import Fault, fault_proxy
from tests.metrics.servers.prometheus import victoria_metrics

pytestmark = [pytest.mark.real, pytest.mark.servers, pytest.mark.asyncio(loop_scope="module")]
START = 1_700_000_007
STEPS = 22_001
TIMES = [START + 30 * step for step in range(STEPS)]
SERIES = {
    'latency{pod="a"}': [(time, step / 7) for step, time in enumerate(TIMES)],
    **{
        f'load{{pod="{pod}"}}': [(time, (step + shift) % 4 + 1 / 3) for step, time in enumerate(TIMES[:11_000])]
        for shift, pod in enumerate("abcd")
    },
    "gappy": [(TIMES[0], 1.0), (TIMES[100], math.nan), (TIMES[101], math.inf)],
    'late{pod="b"}': [(TIMES[0], 1.0)],
    'late{pod="a"}': [(TIMES[-1], 2.0)],
    'tenant{token="s3cret-token"}': [(TIMES[0], 1.0)],
}
SECRET_ARG = Arg("token", secret=SecretKeyRef("prometheus", "token"))


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def server(tmp_path_factory: pytest.TempPathFactory) -> AsyncGenerator[str]:
    async with backfilled_prometheus(tmp_path_factory.mktemp("history"), SERIES, "--query.max-samples=60000") as url:
        yield url


async def read(server: str, query: str | dict[str, Any], steps: int = 3, **options: Any) -> MetricHistory:
    fields = {"address": server, **({"query": query} if isinstance(query, str) else query)}
    metric = Metric("m", "prometheus", fields)
    return await read_prometheus(metric, START, TIMES[steps - 1], **{"step_s": 30, **options})


@asynccontextmanager
async def gateway(server: str, change: Callable[[dict[str, str], Any], Any]) -> AsyncGenerator[str]:
    """Yield the URL of a proxy that passes each range query's form and reply through `change`."""

    async def forward(request: web.Request) -> web.Response:
        form = dict(await request.post())
        async with ClientSession() as session, session.post(server + request.path, data=form) as response:
            document = await response.json()
        reply = change(form, document) if "step" in form else document
        return reply if isinstance(reply, web.Response) else web.json_response(reply)

    app = web.Application()
    app.router.add_post("/{path:.*}", forward)
    async with TestServer(app) as proxy:
        yield str(proxy.make_url(""))


class Secrets:
    async def read(self, name: str, key: str) -> str:
        return {("prometheus", "token"): "s3cret-token"}[name, key]


@pytest.mark.parametrize("steps", [1, 11_000, 11_001, STEPS])
async def test_no_point_is_lost_or_doubled_between_range_queries(server: str, steps: int) -> None:
    progress = list[float]()
    history = await read(server, "latency", steps, on_progress=progress.append)
    [series] = history.series
    assert list(zip(series.times, series.values, strict=True)) == SERIES['latency{pod="a"}'][:steps]
    assert (series.name, series.labels["pod"], history.source) == ('latency{pod="a"}', "a", server)
    assert (history.is_list, history.step_s) == (True, 30)
    assert (len(progress), progress[-1]) == (math.ceil(steps / 11_000), 1)


async def test_a_step_of_milliseconds_does_not_drift(server: str) -> None:
    [series] = (await read(server, "time()", 400, step_s=1.001)).series
    assert [round(time * 1000) for time in series.times] == list(range(START * 1000, TIMES[399] * 1000 + 1, 1001))


@pytest.mark.parametrize(
    ("query", "count"),
    [("load", 4), ("sum(max_over_time(load[2m:5s])) or vector(0)", 1)],
    ids=["over 1 MiB", "too many samples"],
)
async def test_a_range_that_is_too_large_is_split(server: str, query: str, count: int) -> None:
    progress = list[float]()
    history = await read(server, query, 11_000, on_progress=progress.append)
    assert [list(series.times) for series in history.series] == [TIMES[:11_000]] * count
    assert len(progress) > 1


async def test_a_range_that_times_out_is_split(server: str) -> None:
    def time_out(form: dict[str, str], document: Any) -> Any:
        return web.Response(status=504) if float(form["end"]) - float(form["start"]) > 9000 else document

    async with gateway(server, time_out) as url:
        assert list((await read(url, "latency", 1000)).series[0].times) == TIMES[:1000]


@pytest.mark.parametrize(
    "message",
    [
        "expanding series: the query hit the aggregated data size limit (limit: 5 bytes)",
        "the query hit the aggregated chunks size limit (limit: 5 bytes)",
        "the query hit the max number of series limit (limit: 5 series)",
        "the query exceeded the maximum allowed estimated amount of memory consumed by a single query",
        f"receive series from {'a store, ' * 50}: exceeded bytes limit: limit 5 violated (got 6)",
        "not enough memory for processing 6 data points across 1 time series",
        "the number of matching timeseries exceeds 5",
        "has requested 6MiB of memory for processing queries on one Monarch node (limit 5MiB)",
        "timeout exceeded during query execution: 30.000 seconds",
    ],
    ids=lambda message: message[-40:],
)
async def test_a_range_that_exceeds_a_limit_of_a_compatible_server_is_split(server: str, message: str) -> None:
    def limit(form: dict[str, str], document: Any) -> Any:
        refusal = web.json_response({"status": "error", "errorType": "execution", "error": message}, status=422)
        return refusal if float(form["end"]) - float(form["start"]) > 9000 else document

    async with gateway(server, limit) as url:
        assert list((await read(url, "latency", 600)).series[0].times) == TIMES[:600]


async def test_victoria_metrics_is_read_in_parts_and_its_errors_show_their_cause(tmp_path: Path) -> None:
    times = [round(datetime.now(UTC).timestamp()) - 30 * step for step in range(700, 100, -1)]
    samples = {"metric": {"__name__": "latency"}, "values": [1] * 600, "timestamps": [1000 * each for each in times]}
    selector = f'latency{{service!="{"shop" * 50}"}}'
    async with victoria_metrics(tmp_path, "", "-search.maxPointsPerTimeseries=250") as (address, _):
        url = f"http://{address}"
        async with ClientSession(raise_for_status=True) as session:
            # A response that is not read can keep its connection, and the warning about it fails a later test.
            await (await session.post(f"{url}/api/v1/import", json=samples)).read()
            while not await (await session.get(f"{url}/api/v1/export", params={"match[]": "latency"})).read():
                await (await session.get(f"{url}/internal/force_flush")).read()

        async def history_of(query: str) -> MetricHistory:
            metric = Metric("m", "prometheus", {"address": url, "query": query})
            return await read_prometheus(metric, times[0], times[-1], step_s=30)

        assert list((await history_of(selector)).series[0].times) == times
        with pytest.raises(BackendError, match='unknown func "typo"'):
            await history_of(f"typo({selector})")


@pytest.mark.parametrize(("status", "text"), [(504, ""), (422, "query processing would load too many samples")])
async def test_splitting_ends_if_it_does_not_help(server: str, status: int, text: str) -> None:
    async with gateway(server, lambda *_: web.Response(status=status, text=text)) as url:
        with pytest.raises(BackendError, match=f"HTTP {status}"):
            await read(url, "latency", 600)


async def test_a_partial_response_is_an_error(server: str) -> None:
    async with gateway(server, lambda _, document: document | {"warnings": ["store 2 is down"]}) as url:
        with pytest.raises(BackendError, match="partial response: store 2 is down"):
            await read(url, "latency")


async def test_a_server_that_rejects_extra_parameters_is_queried_without_them(server: str) -> None:
    async with gateway(server, lambda form, document: document if len(form) == 4 else web.Response(status=400)) as url:
        assert list((await read(url, "latency")).series[0].times) == TIMES[:3]


async def test_a_scalar_is_not_a_list(server: str) -> None:
    history = await read(server, "scalar(latency) * 7")
    assert (history.is_list, list(history.series[0].values)) == (False, [0, 1, 2])


async def test_samples_are_missing_where_a_measurement_would_have_had_no_data(server: str) -> None:
    [series] = (await read(server, "gappy", 102)).series
    # Prometheus 2 still returns a sample that is exactly five minutes old, and Prometheus 3 does not.
    assert [time for time in series.times if time != TIMES[10]] == [*TIMES[:10], *TIMES[100:102]]
    assert [str(value) for value in series.values[-3:]] == ["1.0", "nan", "inf"]
    assert (await read(server, "nothing")).series == ()


async def test_series_are_ordered_by_labels_whenever_they_appear(server: str) -> None:
    assert [series.labels["pod"] for series in (await read(server, "late", STEPS)).series] == ["a", "b"]


@pytest.mark.parametrize("query", ["sort_desc(load)", "sort(load)", "topk(2, load)", "bottomk(3, (load))"])
async def test_a_sorted_result_has_the_order_of_an_instant_query(server: str, query: str) -> None:
    history = await read(server, query, 4)
    async with ClientSession() as session:
        for step, time in enumerate(TIMES[:4]):
            async with session.get(f"{server}/api/v1/query", params={"query": query, "time": time}) as response:
                expected = [float(series["value"][1]) for series in (await response.json())["data"]["result"]]
            assert [series.values[step] for series in history.series] == expected


async def test_an_order_that_cannot_be_reproduced_has_a_note(server: str) -> None:
    assert "ordered by their labels" in (await read(server, "sort(load) * (2)")).notes[0]


async def test_named_queries_mark_their_series(server: str) -> None:
    history = await read(server, {"queries": {"requests": "scalar(latency)", "load": "sum(load)", "errors": "nothing"}})
    assert [series.query for series in history.series] == ["requests", "load"]
    assert history.queries == {"requests": False, "load": True, "errors": True}


async def test_values_fill_the_placeholders(server: str) -> None:
    history = await read(server, '{{args.name}}{pod="{{revision}}"}', values={"args.name": "load", "revision": "c"})
    assert [series.name for series in history.series] == ['load{pod="c"}']


async def test_a_value_is_escaped_as_in_a_measurement(server: str) -> None:
    assert len((await read(server, 'load{pod!="{{args.pod}}"}', values={"args.pod": 'o"brien'})).series) == 4


@pytest.mark.parametrize(("name", "option"), [("args.pod", "pod"), ("revision", "revision")])
async def test_a_placeholder_without_a_value_is_an_error(server: str, name: str, option: str) -> None:
    with pytest.raises(SpecError, match=f"metric m: .*{name}.* has no value .*--arg {option}=VALUE"):
        await read(server, 'load{pod="{{' + name + '}}"}')


@pytest.mark.parametrize(
    ("query", "reason"),
    [
        ({"query": "load", "rangeQuery": {"start": "now() - 5m", "end": "now()", "step": "1m"}}, "rangeQuery"),
        ("load[5m]", "range vector"),
        ("load @ end()", "@ end"),
    ],
)
async def test_a_query_that_cannot_be_replayed_is_refused(server: str, query: Any, reason: str) -> None:
    with pytest.raises(HistoryUnavailable, match=reason):
        await read(server, query)


async def test_an_invalid_query_shows_the_servers_message(server: str) -> None:
    with pytest.raises(BackendError, match=r"metric m: .*HTTP 400.*parse error"):
        await read(server, "sum(load")


async def test_a_secret_is_sent_but_never_shown(server: str) -> None:
    options = {"args": [SECRET_ARG], "context": Context("shop", secrets=Secrets())}
    history = await read(server.replace("//", "//user:passw0rd@"), 'tenant{token="{{args.token}}"}', **options)
    assert (history.series[0].name, history.source) == ('tenant{token="***"}', server)
    with pytest.raises(BackendError, match="parse error") as raised:
        await read(server, 'load "{{args.token}}"', **options)
    assert "s3cret" not in str(raised.value)
    async with fault_proxy(server.removeprefix("http://")) as proxy:
        proxy.fault = Fault.ECHO_401
        query = {"query": "load", "headers": [{"key": "Authorization", "value": "Bearer {{args.token}}"}]}
        with pytest.raises(BackendError, match="HTTP 401") as raised:
            await read(f"http://{proxy.address}", query, **options)
    assert b"Bearer s3cret-token" in proxy.asked[0]
    assert "s3cret" not in str(raised.value)


async def test_a_secret_that_the_query_does_not_use_is_not_read(server: str) -> None:
    assert (await read(server, "latency", args=[SECRET_ARG])).series


@pytest.mark.parametrize(("limit", "allowed", "unit"), [("SERIES_MAX", 4, "series"), ("POINTS_MAX", 12, "samples")])
async def test_a_history_may_reach_each_limit_but_not_exceed_it(
    server: str, monkeypatch: pytest.MonkeyPatch, limit: str, allowed: int, unit: str
) -> None:
    monkeypatch.setattr(prometheus, limit, allowed)
    await read(server, "load")
    monkeypatch.setattr(prometheus, limit, allowed - 1)
    with pytest.raises(SpecError, match=f"more than {allowed - 1} {unit}"):
        await read(server, "load")


@pytest.mark.parametrize("step_s", [0, math.nan, math.inf])
async def test_an_invalid_step_is_an_error(server: str, step_s: float) -> None:
    with pytest.raises(SpecError, match="invalid period or step"):
        await read(server, "load", step_s=step_s)


async def test_a_null_result_has_no_series(server: str) -> None:
    empty = {"status": "success", "data": {"resultType": "matrix", "result": None}}
    async with gateway(server, lambda _form, _document: empty) as url:
        assert (await read(url, "latency")).series == ()
