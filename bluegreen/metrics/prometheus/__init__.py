"""The `prometheus` provider, for instant and range queries. It also works with VictoriaMetrics, Thanos and Mimir."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from attrs import frozen
from yarl import URL

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.metrics import promql
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import Fields, parse_query
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, list_of, parsing
from bluegreen.metrics.prometheus.replies import NO_PARTIAL_RESPONSE, check_not_histogram, data_of, refuses_parameters
from bluegreen.metrics.prometheus.times import duration, moment
from bluegreen.ports import NoData, Reading
from bluegreen.ports.options import MISSING

TIMEOUT_S: Final = 30.0
"""Default request timeout, in seconds. It is the same as Argo's."""
ADDRESS_VARIABLE: Final = "ARGO_ROLLOUTS_PROMETHEUS_ADDRESS"
"""The environment variable with the default server address. Argo uses the same one."""
QUERIES_MAX: Final = 20
"""Maximum number of named queries in one metric."""


@frozen
class _Range:
    """The start, end and step of a range query, kept unevaluated so that `now()` means the time when it is sent."""

    start: JSON
    end: JSON
    step: JSON


@frozen
class _PrometheusQuery:
    """A metric's parsed fields. Either `query` or `queries`, which maps names to PromQL, is empty."""

    address: URL
    query: str
    queries: Mapping[str, str]
    range: _Range | None
    timeout_s: float
    access: Access


class Prometheus(HttpProvider):
    """The `prometheus` metric provider. It accepts Argo Rollouts' fields, except `sigv4` and `google` authentication.

    An instant vector is returned as a list of numbers, a range vector (matrix) as one flat list of all its samples,
    and a scalar as a number. The labels of each series are returned together with the values. With
    `queries`, the result and the labels are maps from each query's name to these.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._strict = set[URL]()  # endpoints that reject unknown parameters

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """Run the query, or all named queries for the same instant. Return `NoData` if no series matches.

        Raises `BackendError` or `PermanentBackendError` if a query fails. A partial response is a `BackendError`.
        """
        parsed = parse_query("prometheus", query, self.read_query)
        times = {} if parsed.range is None else _range_params(parsed.range, time.time())
        if not parsed.queries:
            return await self._run(parsed, {"query": parsed.query, **times})
        times = times or {"time": f"{await self._server_time(parsed):.3f}"}
        runs = (self._run(parsed, {"query": text, **times}) for text in parsed.queries.values())
        return _combined(dict(zip(parsed.queries, await asyncio.gather(*runs, return_exceptions=True), strict=True)))

    async def _server_time(self, parsed: _PrometheusQuery) -> float:
        """Return the Unix time at which the server evaluates an instant query now.

        The local clock may differ from the server's. VictoriaMetrics also moves each query for a recent time back to
        its own latest complete instant, which changes from one request to the next.
        """
        match (await self._run(parsed, {"query": "time()"})).result:
            case float(seconds) | [float(seconds)]:
                return seconds
            case _:
                raise BackendError("the server did not return its time for the query time()")

    async def _run(self, parsed: _PrometheusQuery, form: dict[str, str]) -> NoData | Reading:
        return _parse_reply(await self._request(parsed, "query" if parsed.range is None else "query_range", form))

    async def _request(self, parsed: _PrometheusQuery, path: str, form: dict[str, str], **optional: str) -> Reply:
        """Send a query that refuses partial responses, with `optional` parameters unless the server rejects them."""
        url = parsed.address / "api/v1" / path
        if url not in self._strict:
            reply = await self._send(parsed, url, form | NO_PARTIAL_RESPONSE | optional)
            if not refuses_parameters(reply):
                return reply
        reply = await self._send(parsed, url, form)
        if reply.ok:
            self._strict.add(url)
        return reply

    async def _send(self, parsed: _PrometheusQuery, url: URL, form: Mapping[str, str]) -> Reply:
        reply = await self._http.request(HttpRequest(url, "POST", form=form, timeout_s=parsed.timeout_s), parsed.access)
        if reply.status in (405, 501):  # a gateway that allows only GET
            reply = await self._http.request(HttpRequest(url, params=form, timeout_s=parsed.timeout_s), parsed.access)
        return reply

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Return True if the query is certain to return a list of values, and not a single number.

        That is the case for a range query, and for a PromQL expression that cannot evaluate to a scalar. Named queries
        return a map.
        """
        if query.get("queries"):
            return False
        return bool(query.get("rangeQuery")) or promql.gives_list(str(query.get("query") or ""))

    @staticmethod
    def read_query(fields: Fields) -> _PrometheusQuery:
        """Parse a query, including the server's address, the timeout, and the authentication and TLS settings."""
        range_fields = fields.mapping("rangeQuery")
        parsed = _PrometheusQuery(
            fields.address("address", variable=ADDRESS_VARIABLE),
            *_expressions(fields),
            None if range_fields is None else _range(range_fields),
            fields.limit_s("timeout", TIMEOUT_S),
            Access.of(fields),
        )
        fields.refuse_unknown()
        return parsed


def _expressions(fields: Fields) -> tuple[str, dict[str, str]]:
    """Read the fields `query` and `queries`, exactly one of which must be set."""
    queries = fields.json("queries")
    if queries in (None, {}):
        if fields.json("query") is None:
            remedy = (
                "add query or queries. Argo's CRDs drop queries, unless it is under plugin: {bluegreen/prometheus: ...}"
            )
            fields.wrong(MISSING, remedy, "query")
            return "", {}
        return fields.any_text("query", wanted=True), {}
    if fields.any_text("query"):
        fields.wrong("query and queries are both set", "remove one of them", "queries")
    if not isinstance(queries, Mapping) or len(queries) > QUERIES_MAX:
        remedy = "for example, {errors: PROMQL, requests: PROMQL}"
        fields.wrong(f"expected a mapping of 1 to {QUERIES_MAX} names to PromQL expressions", remedy, "queries")
        return "", {}
    section = fields.section("queries")
    return "", {name: section.any_text(name, wanted=True) for name in queries if section is not None}


def _combined(answers: Mapping[str, NoData | Reading | BaseException]) -> NoData | Reading:
    """Combine the results of named queries into one map. If any failed, raise the first error with the query's name."""
    results = dict[str, JSON]()
    labels = dict[str, JSON]()
    for name, answer in answers.items():
        if isinstance(answer, BaseException):
            if isinstance(answer, BackendError):
                answer.args = (f"query {name}: {answer.args[0]}", *answer.args[1:])
            raise answer
        results[name] = answer.result
        labels[name] = answer.labels if isinstance(answer, Reading) else []
    is_empty = all(isinstance(answer, NoData) for answer in answers.values())
    return NoData(results) if is_empty else Reading(results, labels)


def _range(fields: Fields) -> _Range:
    for key in ("start", "end"):
        remedy = 'use now() - duration("1h"), date("2026-01-31"), or an RFC 3339 time'
        _check_time(fields, key, lambda value: moment(value, 0.0), "expected a point in time", remedy)
    _check_time(fields, "step", duration, "expected a duration", "for example, 1m")
    fields.refuse_unknown()
    return _Range(fields.json("start"), fields.json("end"), fields.json("step"))


def _check_time(fields: Fields, key: str, read: Callable[[JSON], object], message: str, remedy: str) -> None:
    value = fields.json(key, wanted=True)
    if value is not None and not fields.has_placeholder(key):
        try:
            read(value)
        except ValueError, OverflowError:
            fields.wrong(message, remedy, key)


def _parse_reply(reply: Reply) -> NoData | Reading:
    """Parse a response. Raises `BackendError` if it is partial, reports a failure, or has the wrong format."""
    data = data_of(reply)
    with parsing(reply, "Prometheus"):
        return _parse_result(data["resultType"], data["result"], reply)


def _parse_result(kind: Any, result: Any, reply: Reply) -> NoData | Reading:
    if not isinstance(kind, str):
        raise TypeError("expected resultType to be a string")
    if kind == "scalar":
        return Reading(float(result[1]))
    if kind not in ("vector", "matrix"):
        message = f"{reply.place} returned a result of type {reply.excerpt(kind)}, which is not supported"
        raise PermanentBackendError(message, remedy="use a query that returns numbers")
    values = list[float]()
    labels = list[JSON]()
    for series in list_of(result):
        check_not_histogram(series)
        shared = dict(series["metric"] or {})
        for _, value in [series["value"]] if kind == "vector" else list_of(series["values"]):
            values.append(float(value))
            labels.append(shared)
    return Reading([*values], labels) if values else NoData([])


def _range_params(parsed: _Range, now: float) -> dict[str, str]:
    start = moment(parsed.start, now)
    end = moment(parsed.end, now)
    if start > end:
        raise PermanentBackendError("the query's time range ends before it starts", remedy="swap start and end")
    return {"start": f"{start:.3f}", "end": f"{end:.3f}", "step": f"{duration(parsed.step):.3f}"}
