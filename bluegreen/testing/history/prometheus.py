"""Reads the history of a metric from its own Prometheus."""

from __future__ import annotations

import heapq
import json
import math
import re
from array import array
from collections.abc import Callable, Mapping, Sequence
from itertools import accumulate, groupby
from operator import itemgetter
from typing import Final

from bluegreen.core.placeholders import filled, unfilled
from bluegreen.core.spec import Arg, Metric
from bluegreen.errors import BackendError, PermanentBackendError, Problem, SpecError
from bluegreen.manifests.analysis.query_text import STRING_OR_COMMENT
from bluegreen.metrics.context import Context
from bluegreen.metrics.prometheus.history import PrometheusHistory, RangePart
from bluegreen.ports.masking import redacted
from bluegreen.testing.history.series import POINTS_MAX, SERIES_MAX, MetricHistory, TimeSeries

_RANGE_BOUND: Final = re.compile(r"@\s*(?:start|end)\s*\(", re.IGNORECASE)
_ORDERING: Final = re.compile(r"\b(?:sort\w*\s*\(|topk\b|bottomk\b)", re.IGNORECASE)
_OUTER_ORDERING: Final = re.compile(r"\s*(sort|sort_desc|topk|bottomk)\s*\((.*)\)\s*", re.IGNORECASE | re.DOTALL)


class HistoryUnavailable(SpecError):
    """Range queries cannot reproduce this metric's measurements. `reason` says why, with a remedy."""

    def __init__(self, metric: str, message: str, remedy: str) -> None:
        super().__init__([Problem((f"metric {metric}",), message, remedy)])
        self.reason = f"{message} ({remedy})"


async def read_prometheus(
    metric: Metric,
    start: float,
    end: float,
    *,
    step_s: float,
    values: Mapping[str, str] | None = None,
    context: Context | None = None,
    args: Sequence[Arg] = (),
    on_progress: Callable[[float], None] | None = None,
) -> MetricHistory:
    """Return what the metric's query would have returned at `start`, `start + step_s`, and so on, up to `end`.

    - `start` and `end` are epoch seconds. Times are rounded to milliseconds.
    - `values` fills the query's placeholders. Its keys are `args.NAME` and `revision`.
    - `args` are the analysis' arguments. Those that come from a secret are masked in errors and labels. They are read
      from `context.secrets`, unless `values` has them.
    - `context` also supplies the policy's `hosts`.
    - `on_progress` is called after each request with the share that is done, from 0 to 1.

    The series are in the order of a measurement's result. If the query sorts by value, each series is one position in
    that order, without labels. There are no series if the query had no data in the whole period. A series has no sample
    at a time at which an instant query would not have returned it: see `MetricHistory.step_s`.

    Raises `HistoryUnavailable` if the metric cannot be replayed: it has another provider, or each measurement reads a
    range. Raises `SpecError` for a placeholder without a value, a bad period or too much data, and `BackendError` if a
    request fails.
    """
    if metric.provider != "prometheus":
        message = f"the provider {metric.provider} has no history that can be read"
        raise HistoryUnavailable(metric.name, message, _use_file(metric))
    times_ms = _times_ms(metric, start, end, step_s)
    context = context or Context(rollout="")
    known = dict(values or {})
    secrets = dict[str, str]()
    try:
        for arg in args:
            name = f"args.{arg.name}"
            if arg.secret and name not in known and filled(metric.query, {name: ""}) != filled(metric.query, {}):
                known[name] = await context.secrets.read(arg.secret.name, arg.secret.key)
            if arg.secret and name in known:
                secrets[name] = known[name]
        client = _client(metric, known, context)
        try:
            return await _read(client, metric, times_ms, secrets, on_progress or (lambda _: None))
        finally:
            await client.close()
    except BackendError as error:
        error.args = (redacted(f"metric {metric.name}: {error}", secrets),)
        raise error from None


def _use_file(metric: Metric) -> str:
    return f"pass its values as --data {metric.name}=FILE.csv"


def _too_much(metric: Metric, what: str, remedy: str) -> SpecError:
    return SpecError([Problem((f"metric {metric.name}",), f"its history has more than {what}", remedy)])


def _times_ms(metric: Metric, start: float, end: float, step_s: float) -> range:
    if not (0 <= start <= end < 1e11 and 0.001 <= step_s < 1e11):
        remedy = "the period must start after 1970 and before its end, and the step must be at least 1 ms"
        raise SpecError([Problem((f"metric {metric.name}",), "invalid period or step", remedy)])
    times_ms = range(round(start * 1000), round(end * 1000) + 1, round(step_s * 1000))
    if len(times_ms) > POINTS_MAX:
        raise _too_much(metric, f"{POINTS_MAX:,} samples", "use a shorter period")
    return times_ms


def _client(metric: Metric, known: Mapping[str, str], context: Context) -> PrometheusHistory:
    # Empty values keep braces inside a real value from being taken for a placeholder.
    if missing := unfilled(filled(metric.query, dict.fromkeys(known, ""))):
        remedy = f"pass --arg {missing.removeprefix('args.')}=VALUE"
        raise SpecError([Problem((f"metric {metric.name}",), f"{{{{{missing}}}}} has no value", remedy)])
    query = filled(metric.query, known, metric.provider)
    assert isinstance(query, Mapping)
    client = PrometheusHistory(context, query)
    if client.settings.range is not None:
        message = "each measurement of a rangeQuery reads many samples, which a backtest cannot replay"
        raise HistoryUnavailable(metric.name, message, "use an instant query, such as max_over_time(QUERY[5m:1m])")
    return client


async def _read(
    client: PrometheusHistory,
    metric: Metric,
    times_ms: range,
    secrets: Mapping[str, str],
    on_progress: Callable[[float], None],
) -> MetricHistory:
    expressions = client.settings.queries or {"": client.settings.query}
    is_list = {name: await _returns_list(client, metric, text, times_ms[-1]) for name, text in expressions.items()}
    collector = _SeriesCollector(metric)
    series = list[TimeSeries]()
    notes = list[str]()
    done = 0
    for name, expression in expressions.items():
        async for part in client.parts(expression, times_ms):
            collector.add(name, part)
            done += part.steps
            on_progress(done / (len(times_ms) * len(expressions)))
        own_series = collector.series_of(name, secrets)
        bare = STRING_OR_COMMENT.sub(" ", expression)
        if len(own_series) > 1 and (sign := _order_of(bare)):
            own_series = _by_rank(own_series, sign, name or metric.name)
        elif len(own_series) > 1 and _ORDERING.search(bare):
            notes.append("the series are ordered by their labels, but a measurement may order them by value")
        series += own_series
    source = str(redacted(str(client.settings.address.origin()), secrets))
    queries = is_list if client.settings.queries else {}
    step_s = times_ms.step / 1000
    return MetricHistory(tuple(series), source, tuple(notes[:1]), all(is_list.values()), step_s, queries)


async def _returns_list(client: PrometheusHistory, metric: Metric, expression: str, time_ms: int) -> bool:
    """Return True for a vector and False for a scalar. Raises `HistoryUnavailable` for any other expression."""
    if _RANGE_BOUND.search(STRING_OR_COMMENT.sub(" ", expression)):
        message = "@ start() and @ end() mean other times in a range query than in a measurement"
        raise HistoryUnavailable(metric.name, message, f"remove them, or {_use_file(metric)}")
    kind = await client.result_type(expression, time_ms)
    if kind == "matrix":
        message = "the query returns a range vector, which a backtest cannot replay"
        raise HistoryUnavailable(metric.name, message, "reduce it to one value, for example with max_over_time(...)")
    if kind not in ("scalar", "vector"):
        raise PermanentBackendError("the query does not return numbers", remedy="use a query that returns numbers")
    return kind == "vector"


def _order_of(expression: str) -> int:
    """Return 1 if the outermost function sorts in ascending order, -1 if in descending order, and otherwise 0."""
    match = _OUTER_ORDERING.fullmatch(expression)
    if not match or min(accumulate((char == "(") - (char == ")") for char in match[2]), default=0) < 0:
        return 0
    return 1 if match[1].lower() in ("sort", "bottomk") else -1


def _by_rank(series: list[TimeSeries], sign: int, name: str) -> list[TimeSeries]:
    """Return one series for each position in a result that is sorted by value. A range query is never sorted."""
    ranks: list[tuple[array[float], array[float]]] = []
    samples = heapq.merge(*(zip(each.times, each.values, strict=True) for each in series), key=itemgetter(0))
    for time, group in groupby(samples, key=itemgetter(0)):
        values = sorted((value for _, value in group), key=lambda value: (math.isnan(value), sign * value))
        ranks += [(array("d"), array("d")) for _ in values[len(ranks) :]]
        for (rank_times, rank_values), value in zip(ranks, values, strict=False):
            rank_times.append(time)
            rank_values.append(value)
    return [TimeSeries(f"{name}[{rank}]", *arrays, query=series[0].query) for rank, arrays in enumerate(ranks)]


class _SeriesCollector:
    """Joins the parts of each series, and enforces the limits on their size."""

    def __init__(self, metric: Metric) -> None:
        self._metric = metric
        self._samples: dict[tuple[str, tuple[tuple[str, str], ...]], tuple[array[float], array[float]]] = {}
        self._points = 0

    def add(self, query: str, part: RangePart) -> None:
        """Append the points of a range query for the named query `query`."""
        for labels, points in part.series:
            times, values = self._samples.setdefault((query, tuple(sorted(labels.items()))), (array("d"), array("d")))
            for time, value in points:
                # A caching frontend may round a range outwards, and return the point at a seam twice.
                if math.isfinite(time) and (not times or time > times[-1]):
                    times.append(time)
                    values.append(value)
            self._points += len(points)
        remedy = "use a shorter period, or aggregate in the query"
        if len(self._samples) > SERIES_MAX:
            raise _too_much(self._metric, f"{SERIES_MAX:,} series", remedy)
        if self._points > POINTS_MAX:
            raise _too_much(self._metric, f"{POINTS_MAX:,} samples", remedy)

    def series_of(self, query: str, secrets: Mapping[str, str]) -> list[TimeSeries]:
        """Return the series of one query, sorted by their labels, in which the secrets are masked."""
        keys = sorted(key for key, (times, _) in self._samples.items() if key[0] == query and times)
        masked = redacted([[value for _, value in pairs] for _, pairs in keys], secrets)
        series = list[TimeSeries]()
        for key, values in zip(keys, masked, strict=True):
            labels = {name: value for (name, _), value in zip(key[1], values, strict=True)}
            series.append(TimeSeries(_name(labels, query or self._metric.name), *self._samples[key], labels, query))
        return series


def _name(labels: Mapping[str, str], default: str) -> str:
    """Format labels as Prometheus does, as in `up{job="shop"}`. `default` names a series without labels."""
    pairs = [f"{name}={json.dumps(text, ensure_ascii=False)}" for name, text in labels.items() if name != "__name__"]
    return labels.get("__name__", "") + (f"{{{', '.join(pairs)}}}" if pairs else "") or default
