"""Hypothesis strategies for metrics and analyses, with queries for real providers and matching conditions."""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, Final

from attrs import frozen
from hypothesis import strategies as st

from bluegreen.core.spec import (
    JSON,
    Analysis,
    Arg,
    Comparison,
    Direction,
    Metric,
    PodTemplateHash,
    SecretKeyRef,
    SequentialTest,
)
from bluegreen.core.spec.sequential_check import COUNT_MIN
from bluegreen.testing import parameter_space as space
from bluegreen.testing.strategies.common import Pins, as_strategy, fields, first, pinned

_PROMETHEUS = "http://prometheus.monitoring:9090"


@frozen
class _Query:
    """A sample query for a metric provider, with (successCondition, failureCondition) pairs that suit its results."""

    provider: str
    query: Mapping[str, JSON]
    conditions: tuple[tuple[str, str], ...]
    args: tuple[Arg, ...] = ()


_ARGS: Final = {
    "hash": Arg("hash", pod_template_hash=PodTemplateHash.LATEST),
    "stable": Arg("stable", pod_template_hash=PodTemplateHash.STABLE),
    "app": Arg("app", field="spec.template.metadata.labels['app']"),
    "token": Arg("token", secret=SecretKeyRef("shop-metrics", "token")),
}
_NUMBER = (
    ("result[0] >= 0.95", ""),
    ("", "result[0] < 0.95"),
    ("result[0] >= 0.95", "result[0] < 0.5"),
    ("len(result) == 0 || result[0] <= 200", ""),
    ("!isNaN(result[0]) && result[0] <= 200.0", ""),
)
_DOCUMENT = (
    ("result.ok == true", ""),
    ("result.errors <= 5", "result.errors > 50"),
    ("default(result.errors, 0) < 5", ""),
)
_BOTH = (
    ("result.preview[0] <= result.active[0] * 1.2", ""),
    ("", "result.preview[0] > result.active[0] * 2.0"),
)
QUERIES: Final = (
    _Query("prometheus", {"address": _PROMETHEUS, "query": "up"}, _NUMBER),
    _Query("web", {"url": "http://shop.test/health", "jsonPath": "{$}"}, _DOCUMENT),
    _Query(
        "prometheus",
        {"address": _PROMETHEUS, "query": 'up{hash="{{args.hash}}",app="{{args.app}}"} / up{hash="{{args.stable}}"}'},
        _NUMBER,
        (_ARGS["hash"], _ARGS["app"], _ARGS["stable"]),
    ),
    _Query(
        "web",
        {"url": "http://shop.test/health", "headers": [{"key": "Authorization", "value": "Bearer {{args.token}}"}]},
        _DOCUMENT,
        (_ARGS["token"],),
    ),
)
COMPARED: Final = _Query("prometheus", {"address": _PROMETHEUS, "query": 'errors{hash="{{revision}}"}'}, _BOTH)
"""The sample query that is measured for both the preview and the active revision."""
_COUNTED = _Query("web", {"url": "http://shop.test/counts", "jsonPath": "{$}"}, (("", ""), ("result.requests > 0", "")))
_SEQUENTIAL_TEST = first(None, SequentialTest(0.01, 0.05), SequentialTest(0.001, 0.1, 0.05))
_ANY_QUERY = first(*QUERIES, COMPARED)
_NAME = first("errors", "latency", "saturation")


def comparisons() -> st.SearchStrategy[Comparison]:
    """Return a Hypothesis strategy for the settings that compare a metric's preview values with its active values."""
    return st.builds(Comparison, first(*Direction), first(0.25, 0.0, 1.0), first(0.98, 0.5, 0.999))


def metrics(**pins: Any) -> st.SearchStrategy[Metric]:
    """Return a Hypothesis strategy for `Metric` objects.

    A keyword argument sets the field of that name to a fixed value or to a strategy.

    @given(metrics(count=5))
    def test_a_repeated_metric_has_an_interval(metric: Metric) -> None:
        assert metric.interval_seconds > 0
    """
    base_pins = {name: pins.pop(name) for name in _BASE_FIELDS if name in pins}
    base = pinned(
        base_pins,
        comparison=st.none() | comparisons(),
        count=first(None, 1, 2, 3, 5, 10),
        consecutive_success_limit=first(0, 1, 3),
    )
    return _complete_metric(st.fixed_dictionaries(base), "consecutive_success_limit" in base_pins, pins)


_BASE_FIELDS = ("comparison", "count", "consecutive_success_limit")
"""The fields of a metric that are drawn first, because other fields depend on them."""
_RESULT_FIELDS = frozenset({"provider", "query", "success_condition", "failure_condition"})
"""If the caller sets one of these fields, the result may have no counts, so no sequential test is drawn."""


@st.composite
def _complete_metric(
    draw: st.DrawFn, base: st.SearchStrategy[dict[str, Any]], streak_pinned: bool, pins: Pins
) -> Metric:
    """Draw a random valid `Metric` in two steps, because some fields depend on others.

    First, the independent fields, such as `count`, are drawn from the strategy `base`. Then the dependent fields, such
    as the query and its conditions, are drawn to fit them. `pins` holds the values or strategies that the caller chose
    for dependent fields.

    `consecutive_success_limit` is capped at `count`, unless the caller chose that limit (`streak_pinned`).
    """
    base_fields = draw(base)
    count = base_fields["count"] or 1
    if not streak_pinned:
        base_fields["consecutive_success_limit"] = min(base_fields["consecutive_success_limit"], count)
    excludes_test = (
        base_fields["comparison"] or base_fields["consecutive_success_limit"] or pins.keys() & _RESULT_FIELDS
    )
    test = None if count < COUNT_MIN or excludes_test else draw(_SEQUENTIAL_TEST)
    sample = COMPARED if base_fields["comparison"] else _COUNTED if test else draw(_ANY_QUERY)
    success, failure = draw(_one_of((*sample.conditions, ("", "")) if base_fields["comparison"] else sample.conditions))
    others: dict[str, Any] = {
        "name": draw(_NAME),
        "provider": sample.provider,
        "query": sample.query,
        "success_condition": success,
        "failure_condition": failure,
        "sequential_test": test,
        **{name: draw(strategy) for name, strategy in _limits(count, base_fields["consecutive_success_limit"]).items()},
    }
    if unknown := sorted(set(pins) - set(others)):
        raise TypeError(f"metrics() got arguments that are not fields of Metric: {', '.join(unknown)}")
    others |= {name: draw(as_strategy(pin)) for name, pin in pins.items()}
    return Metric(**base_fields, **others)


@lru_cache
def _one_of(conditions: tuple[tuple[str, str], ...]) -> st.SearchStrategy[tuple[str, str]]:
    return st.sampled_from(conditions)


@lru_cache
def _limits(count: int, streak: int) -> Mapping[str, st.SearchStrategy[Any]]:
    return fields(space.metric(count, streak))


def analyses(
    *, measured: st.SearchStrategy[Metric] | None = None, template: str = "checks"
) -> st.SearchStrategy[Analysis]:
    """Return a Hypothesis strategy for analyses with one to three metrics and the `args` that their queries use.

        @given(analyses())
        def test_no_two_metrics_have_one_name(analysis: Analysis) -> None:
            names = [metric.name for metric in analysis.metrics]
            assert len(set(names)) == len(names)

    `measured` is the strategy for the metrics. Some generated analyses are inline, and the others refer to an
    AnalysisTemplate named `template`.
    """
    several = st.lists(metrics() if measured is None else measured, min_size=1, max_size=3, unique_by=_name)
    return st.builds(_analysis, several, first((), (template,)))


def _name(metric: Metric) -> str:
    return metric.name


def _analysis(measured: list[Metric], templates: tuple[str, ...]) -> Analysis:
    used = [name for name in _ARGS if any(f"{{{{args.{name}}}}}" in str(metric.query) for metric in measured)]
    return Analysis(tuple(measured), tuple(_ARGS[name] for name in used), templates)
