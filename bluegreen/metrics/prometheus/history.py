"""Reads the past results of a Prometheus query with range queries."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import BackendError
from bluegreen.io.http_client import HttpFailure, HttpFailureKind
from bluegreen.metrics.context import Context
from bluegreen.metrics.fields import parse_query
from bluegreen.metrics.http import Reply, list_of, parsing
from bluegreen.metrics.prometheus import Prometheus
from bluegreen.metrics.prometheus.replies import check_not_histogram, data_of, error_text

RANGE_POINTS_MAX: Final = 11_000
"""The number of points of each series that Prometheus accepts in one range query."""
_TOO_MUCH: Final = re.compile(
    r"too many (?:samples|points)|exceeded maximum resolution|time range exceeds|max(?:Samples|Points)Per|"
    r"max(?:imum)?[- ](?:number of )?(?:samples|chunks|series)|(?:samples|chunks|series|bytes|size) limit|"
    r"matching (?:unique )?timeseries exceeds|memory (?:for processing|consumed by)",
    re.IGNORECASE,
)
"""Matches the errors of Prometheus and compatible servers that a shorter range avoids.

A limit on series is one of them, because a long range includes the series of pods that no longer exist.
"""
_TIMED_OUT: Final = re.compile(r"query timed out|timeout exceeded|HTTP 504")
_SLOW_POINTS_MIN: Final = 500
"""A range with more points is split after a timeout. So a server that hangs causes at most three timeouts."""
_GROW_AFTER: Final = 8
"""After this many successful requests in a row, a range that was reduced is doubled again."""


@frozen
class RangePart:
    """The result of one range query.

    `steps` is the number of times at which the query was evaluated. `series` has the labels and the (time, value)
    points of each series.
    """

    steps: int
    series: list[tuple[dict[str, str], list[tuple[float, float]]]]


class PrometheusHistory(Prometheus):
    """A client for the past results of one metric, with the same settings and errors as the `prometheus` provider.

    `query` is the metric's configuration, without placeholders. Raises `PermanentBackendError` if it is invalid.
    """

    def __init__(self, context: Context, query: Mapping[str, JSON]) -> None:
        self.settings = parse_query("prometheus", query, self.read_query)
        super().__init__(context)

    async def result_type(self, expression: str, time_ms: int) -> str:
        """Return the type of the expression's result in an instant query: scalar, vector, matrix or string.

        A range query does not show it, because it always returns a matrix.
        """
        reply = await self._reply("query", {"query": expression, "time": f"{time_ms / 1000:.3f}"})
        data = data_of(reply)
        with parsing(reply, "Prometheus"):
            return str(data["resultType"])

    async def parts(self, expression: str, times_ms: range) -> AsyncIterator[RangePart]:
        """Evaluate the expression at each of these epoch times, and yield the results in order.

        A range that is too large for the server or for the HTTP client, or that times out, is split until it fits.
        """
        size = RANGE_POINTS_MAX
        successes = 0
        while times_ms:
            part = times_ms[:size]
            reply = None
            try:
                reply = await self._reply("query_range", _range_form(expression, part))
                series = _matrix(reply)
            except BackendError as error:
                size = _smaller_size(error, reply, len(part))
                if not size:
                    raise
                successes = 0
                continue
            yield RangePart(len(part), series)
            times_ms = times_ms[len(part) :]
            successes += 1
            if successes % _GROW_AFTER == 0:
                size = min(2 * size, RANGE_POINTS_MAX)

    async def _reply(self, path: str, form: dict[str, str]) -> Reply:
        # Without `nocache`, VictoriaMetrics moves the times to multiples of the step.
        return await self._request(self.settings, path, form, nocache="1")


def _range_form(expression: str, times_ms: range) -> dict[str, str]:
    return {
        "query": expression,
        "start": f"{times_ms[0] / 1000:.3f}",
        "end": f"{times_ms[-1] / 1000:.3f}",
        "step": f"{times_ms.step}ms" if times_ms.step % 1000 else str(times_ms.step // 1000),
    }


def _smaller_size(error: BackendError, reply: Reply | None, size: int) -> int:
    """Return the number of points to request after a range of `size` points failed, or 0 if fewer would not help."""
    cause = error.__context__  # the HTTP client translates its errors, and keeps the original only here
    # The error has only the start of the server's message, and the limit is often named at its end.
    text = f"{error} {error_text(reply) if reply is not None and not reply.ok else ''}"
    if (isinstance(cause, HttpFailure) and cause.kind is HttpFailureKind.TOO_LARGE) or _TOO_MUCH.search(text):
        return size // 2
    is_timeout = isinstance(cause, TimeoutError) or _TIMED_OUT.search(text)
    return size // 8 if is_timeout and size > _SLOW_POINTS_MIN else 0


def _matrix(reply: Reply) -> list[tuple[dict[str, str], list[tuple[float, float]]]]:
    data = data_of(reply)
    with parsing(reply, "Prometheus"):
        if data["resultType"] != "matrix" or not isinstance(data["result"], list | None):
            raise BackendError(f"{reply.place} did not return a matrix for a range query")
        for series in list_of(data["result"]):
            check_not_histogram(series)
        return [
            (
                {name: str(value) for name, value in (series["metric"] or {}).items()},
                [(float(time), float(value)) for time, value in list_of(series["values"])],
            )
            for series in list_of(data["result"])
        ]
