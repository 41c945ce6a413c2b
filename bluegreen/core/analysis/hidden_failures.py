"""Finds the parts of a result that a condition overlooks, and by which a bad build would pass."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from bluegreen.core.conditions.result_fields import field_use, reads_only_first_items
from bluegreen.core.spec import JSON, Metric

_SERIES_PROVIDERS: Final = ("prometheus", "graphite", "influxdb", "datadog")
"""The providers whose lists hold series. In a list from any other source, the first item may have its own meaning."""
_LOAD_OUTCOMES: Final = frozenset({"success", "statuses", "errors"})
_LOAD_SUCCESS_MIN: Final = 0.5
"""Below this fraction of successful requests, the latencies of a load test are mostly those of errors."""


def with_other_series_first(metric: Metric, result: JSON) -> Iterator[JSON]:
    """Yield the result with each other series at index 0, if the conditions read only that index.

    This covers named queries, the results of two revisions, and CloudWatch's series with one `Id`. The lists of a
    result are rotated together, so `result.errors[0] / result.requests[0]` keeps its pairs.
    """
    if not reads_only_first_items(metric.success_condition, metric.failure_condition):
        return
    if metric.provider == "cloudWatch" or (metric.provider in _SERIES_PROVIDERS and isinstance(result, dict)):
        for steps in range(1, _series_count(result)):
            yield _rotated(result, steps)


def _series_count(value: JSON) -> int:
    """Return the highest number of series that compete for index 0 of a list in `value`."""
    if isinstance(value, dict):
        return max(map(_series_count, value.values()), default=0)
    return len(_first_query(value)) if isinstance(value, list) else 0


def _rotated(value: JSON, steps: int) -> JSON:
    if isinstance(value, dict):
        return {key: _rotated(item, steps) for key, item in value.items()}
    if not isinstance(value, list) or not value:
        return value
    indexes = _first_query(value)
    start = indexes[steps % len(indexes)]
    return value[start:] + value[:start]


def _first_query(series: list[JSON]) -> list[int]:
    """Return the indexes of the series that come from the same query as the first. Only CloudWatch mixes queries."""
    ids = [item.get("Id") if isinstance(item, dict) else None for item in series]
    return [index for index, query in enumerate(ids) if query == ids[0]]


def has_unjudged_load_errors(metric: Metric, result: JSON) -> bool:
    """Return True if most requests of a load test failed, and the metric does not judge their outcome."""
    if metric.provider != "load" or metric.sequential_test is not None:
        return False
    if metric.both and isinstance(result, dict):
        result = result.get("preview")
    if not isinstance(result, dict) or _has_only_client_errors(result):
        return False
    success = result.get("success")
    paths = field_use(metric.success_condition).read | field_use(metric.failure_condition).read
    is_judged = any(_LOAD_OUTCOMES.intersection(path) for path in paths)
    return isinstance(success, int | float) and success < _LOAD_SUCCESS_MIN and not is_judged


def _has_only_client_errors(result: dict[str, JSON]) -> bool:
    """Return True if the server answered every request without a fault of its own. A test may time a 401 on purpose."""
    statuses = result.get("statuses")
    if result.get("errors") or not isinstance(statuses, dict):
        return False
    return not any(str(status).startswith(("5", "429")) for status in statuses)
