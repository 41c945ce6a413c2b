"""Prometheus, and what speaks as it does: VictoriaMetrics, Thanos, Mimir. Instant and range queries."""

from __future__ import annotations

import logging
import re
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
from bluegreen.metrics.http import Access, HttpProvider, HttpRequest, Reply, parsing
from bluegreen.metrics.prometheus.times import duration, moment
from bluegreen.ports import NoData, Reading

__all__ = ["Prometheus", "duration", "moment"]

log = logging.getLogger(__name__)
TIMEOUT_S: Final = 30.0
"""Argo's default."""
ADDRESS_VARIABLE: Final = "ARGO_ROLLOUTS_PROMETHEUS_ADDRESS"
"""Argo's variable for the address of all queries that name none."""
_REMARK: Final = re.compile(r"PromQL (?:warning|info)\b|[0-9]+ more (?:warning|info) annotations")
"""Remarks on the query. Any other warning is of a source that did not answer."""
_WHOLE: Final = {"partial_response": "false", "deny_partial_response": "1"}
"""Thanos and VictoriaMetrics leave out what a store that is down would have said, unless they are told not to."""


@frozen
class _Range:
    """As it is written: `now` is known when it is sent."""

    start: JSON
    end: JSON
    step: JSON


@frozen
class _PrometheusQuery:
    address: URL
    query: str
    range: _Range | None
    timeout_s: float
    access: Access


class Prometheus(HttpProvider):
    """`provider.prometheus`, with Argo's fields.

    A vector becomes a list of numbers, a range's matrix one flat list, a scalar a number; labels go beside them.
    """

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._strict = set[URL]()  # these refuse parameters that they do not know

    async def measure(self, query: Mapping[str, JSON]) -> JSON | NoData | Reading:
        """One query. No series: `NoData([])`.

        Raises `BackendError`, also where only some of the stores answered, and `PermanentBackendError`.
        """
        asked = parse_query("prometheus", query, self.read_query)
        form = {"query": asked.query}
        path = "query"
        if asked.range is not None:
            form |= _range_params(asked.range, time.time())
            path = "query_range"
        url = asked.address / "api/v1" / path
        whole = {} if url in self._strict else _WHOLE
        reply = await self._ask(asked, url, form | whole)
        if whole and _refuses_parameters(reply):
            reply = await self._ask(asked, url, form)
            if reply.ok:
                self._strict.add(url)
        if not reply.ok:
            raise reply.refused()
        return _parse_answer(reply)

    async def _ask(self, asked: _PrometheusQuery, url: URL, form: Mapping[str, str]) -> Reply:
        reply = await self._http.request(HttpRequest(url, "POST", form=form, timeout_s=asked.timeout_s), asked.access)
        if reply.status in (405, 501):  # a gateway that lets GET pass only
            reply = await self._http.request(HttpRequest(url, params=form, timeout_s=asked.timeout_s), asked.access)
        return reply

    @staticmethod
    def gives_list(query: Mapping[str, JSON]) -> bool:
        """Whether the result is surely a list: of a range it is, and of whatever is no scalar."""
        return bool(query.get("rangeQuery")) or promql.gives_list(str(query.get("query") or ""))

    @staticmethod
    def read_query(fields: Fields) -> _PrometheusQuery:
        """The query, and how to ask it."""
        inside = fields.mapping("rangeQuery")
        asked = _PrometheusQuery(
            fields.address("address", variable=ADDRESS_VARIABLE),
            fields.any_text("query", wanted=True),
            None if inside is None else _range(inside),
            fields.limit_s("timeout", TIMEOUT_S),
            Access.of(fields),
        )
        fields.refuse_unknown()
        return asked


def _range(fields: Fields) -> _Range:
    for key in ("start", "end"):
        remedy = 'write now() - duration("1h"), date("2026-01-31"), or an RFC 3339 time'
        _check_time(fields, key, lambda said: moment(said, 0.0), "that is no point in time", remedy)
    _check_time(fields, "step", duration, "that is no duration", "write 1m, for instance")
    fields.refuse_unknown()
    return _Range(fields.json("start"), fields.json("end"), fields.json("step"))


def _check_time(fields: Fields, key: str, read: Callable[[JSON], object], message: str, remedy: str) -> None:
    said = fields.json(key, wanted=True)
    if said is not None and not fields.has_placeholder(key):
        try:
            read(said)
        except (ValueError, OverflowError):
            fields.wrong(message, remedy, key)


def _refuses_parameters(reply: Reply) -> bool:
    """Google's managed Prometheus takes none that it does not know, and says so in a form of its own."""
    return reply.status == 400 and ('"errorType"' not in reply.text or any(name in reply.text for name in _WHOLE))


def _parse_answer(reply: Reply) -> NoData | Reading:
    """What a good answer says. Raises for one that is not whole, or of another kind."""
    answer = reply.json()
    if not isinstance(answer, dict) or answer.get("status") != "success":
        raise reply.refused()
    _check_whole(answer, reply)
    with parsing(reply, "Prometheus"):
        data = answer["data"]
        return _parse_result(data["resultType"], data["result"], reply)


def _check_whole(answer: Mapping[str, Any], reply: Reply) -> None:
    """Raises `BackendError` when some of the sources did not answer: what they have may be what is looked for."""
    if answer.get("isPartial"):
        raise BackendError(f"{reply.place} gave a part of the answer only: some of its stores are down")
    warnings = answer.get("warnings") or []
    warnings = [str(one) for one in (warnings if isinstance(warnings, list) else [warnings])]
    for one in warnings:
        if not _REMARK.match(one):
            raise BackendError(f"{reply.place} gave a part of the answer only: {reply.excerpt(one)}")
    if warnings:  # which may repeat a part of the query, and with it a secret
        log.warning("%s gave an answer with %d warnings: ask it there to read them", reply.place, len(warnings))


def _parse_result(kind: Any, result: Any, reply: Reply) -> NoData | Reading:
    if not isinstance(kind, str):
        raise TypeError("a word is due")
    if kind == "scalar":
        return Reading(float(result[1]))
    if kind not in ("vector", "matrix"):
        said = reply.excerpt(kind)
        raise PermanentBackendError(f"the query gives {reply.place}'s type {said}", remedy="ask for numbers")
    if not isinstance(result, list):
        raise TypeError("a list of series is due")
    values = list[float]()
    labels = list[JSON]()
    for series in result:
        if "histogram" in series or "histograms" in series:
            raise PermanentBackendError(
                "the query gives native histograms", remedy="ask for a number: histogram_quantile(0.99, ...)"
            )
        for _, value in [series["value"]] if kind == "vector" else series["values"]:
            values.append(float(value))
            labels.append(dict(series["metric"]))
    return Reading([*values], labels) if values else NoData([])


def _range_params(asked: _Range, now: float) -> dict[str, str]:
    start = moment(asked.start, now)
    end = moment(asked.end, now)
    if start > end:
        raise PermanentBackendError("the range of the query ends before it starts", remedy="exchange start and end")
    return {"start": f"{start:.3f}", "end": f"{end:.3f}", "step": f"{duration(asked.step):.3f}"}
