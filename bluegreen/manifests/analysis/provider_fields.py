"""The fields of a metric's result, for the providers whose results always have the same fields."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from bluegreen.core.conditions.result_fields import field_use
from bluegreen.core.spec import Metric
from bluegreen.core.spec.sequential_check import NAMED_VALUES

_FIXED: Final[Mapping[str, tuple[str, ...]]] = {
    "load": ("count", "rps", "success", "statuses", "p50", "p90", "p99", "p999", "max", "late", "errors"),
    "command": ("exitCode", "output", "stderr"),
}


def provider_fields(metric: Metric) -> tuple[str, ...]:
    """Return the top-level fields of the result for one revision. The tuple is empty if they are not known."""
    named = metric.query.get(NAMED_VALUES.get(metric.provider, ""))
    return tuple(named) if isinstance(named, Mapping) else _FIXED.get(metric.provider, ())


def unknown_fields(metric: Metric, condition: str) -> list[str]:
    """Return the top-level fields that a condition of the metric reads, although its provider never returns them."""
    known = provider_fields(metric)
    depth = int(metric.both)  # below `result.preview` and `result.active`
    read = {path[depth] for path in field_use(condition).read if len(path) > depth} if known else set[str]()
    return sorted(read.difference(known))
