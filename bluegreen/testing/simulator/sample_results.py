"""Finds example values that make a metric pass or fail, so that the simulator can fake good and bad releases."""

from __future__ import annotations

import itertools
import math
from functools import lru_cache
from typing import Final

from attrs import frozen

from bluegreen.core.analysis.comparison import needed
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import JSON, Comparison, Direction, Metric, SequentialTest
from bluegreen.testing.simulator.metric_series import BAD, GOOD
from bluegreen.testing.simulator.result_shapes import as_result
from bluegreen.testing.simulator.sample_search import SampleSearch, outcome_with

_RANGE_PROVIDERS: Final = ("graphite", "influxdb")
"""The providers that return the points of a time range in one measurement."""


@frozen
class SampleResults:
    """Example provider results for a metric: `good` makes a measurement Successful, and `bad` makes it Failed.

    A field is None if no such result was found. For a metric that measures both revisions, each result has the form
    `{preview: ..., active: ...}`.
    """

    good: JSON = None
    bad: JSON = None

    def at(self, badness: float) -> JSON:
        """Return a metric result between the passing example (`badness` 0) and the failing example (`badness` 1).

        Numbers are interpolated linearly. For other values, the nearer example is used.
        """
        if self.bad is None or badness <= GOOD:
            return self.good
        if self.good is None or badness >= BAD:
            return self.bad
        return _interpolate(self.good, self.bad, badness)


def sample_results_of(metric: Metric) -> SampleResults:
    """Return a passing and a failing result for the metric. The same metric always gets the same results.

    For a metric with a sequential test, they are counts at the acceptable and at the unacceptable error rate, with
    enough requests for a verdict. One such measurement does not fail, but four in a row do.
    """
    if metric.sequential_test is not None:
        return _sample_counts(metric, metric.sequential_test)
    if metric.comparison is not None:
        return _compared_samples(metric, metric.comparison)
    return SampleResults(*_find_samples(metric))


def _sample_counts(metric: Metric, test: SequentialTest) -> SampleResults:
    """Return example counts for a sequential test. Other fields get values that pass the metric's conditions."""
    cusum = Cusum.of(test, metric.wanted)
    enough = max(cusum.requests_needed(metric.wanted) or 1, math.ceil(min(cusum.cap, 1e12)))
    passing = _find_samples(metric)[0]
    others = passing if isinstance(passing, dict) else {}

    def result(rate: float, requests: int) -> JSON:
        counts = {"errors": rate * requests, "requests": requests}
        if others.keys() & {"count", "success"}:
            counts = {"count": requests, "success": 1 - rate}
        return {**others, **as_result(metric, counts)}

    round_number = 10 ** len(str(enough))
    for rate, requests in itertools.product((test.acceptable_rate, 0.0), (round_number, round_number * 1000)):
        if judge(metric, outcome_with(result(rate, requests))).phase is AnalysisPhase.SUCCESSFUL:
            return SampleResults(result(rate, requests), result(test.unacceptable_rate, requests))
    return SampleResults(None, result(test.unacceptable_rate, round_number))


def _compared_samples(metric: Metric, comparison: Comparison) -> SampleResults:
    """Return example results for a comparison. In the failing one, the preview is far worse than the active side."""
    good, bad = _find_samples(metric)
    if metric.success_condition or metric.failure_condition:
        samples = SampleResults(good, bad)
    else:
        worse = 0.0 if comparison.direction is Direction.LOWER else 100.0 * max(1.0, comparison.tolerance)
        samples = SampleResults({"preview": 10.0, "active": 10.0}, {"preview": worse, "active": 10.0})
    if metric.provider not in _RANGE_PROVIDERS and "rangeQuery" not in metric.query:
        return samples
    points = needed(comparison.confidence)
    return SampleResults(_with_points(samples.good, points), _with_points(samples.bad, points))


def _with_points(result: JSON, points: int) -> JSON:
    """Repeat each revision's value, as a query over a time range would."""
    if not isinstance(result, dict):
        return result
    return {side: (value if isinstance(value, list) else [value]) * points for side, value in result.items()}


def _find_samples(metric: Metric) -> tuple[JSON, JSON]:
    return _searched(metric.provider, metric.success_condition, metric.failure_condition, metric.both)


@lru_cache(maxsize=1024)
def _searched(provider: str, success: str, failure: str, both: bool) -> tuple[JSON, JSON]:
    return SampleSearch(provider, success, failure, both).results()


def _interpolate(good: JSON, bad: JSON, share: float) -> JSON:
    if isinstance(good, dict) and isinstance(bad, dict) and good.keys() == bad.keys():
        return {key: _interpolate(good[key], bad[key], share) for key in good}
    if isinstance(good, list) and isinstance(bad, list) and len(good) == len(bad):
        return [_interpolate(good_item, bad_item, share) for good_item, bad_item in zip(good, bad, strict=True)]
    low = _as_number(good)
    high = _as_number(bad)
    if low is not None and high is not None:
        return low + (high - low) * share
    return good if share < 0.5 else bad


def with_numbers(value: JSON, number: float) -> JSON:
    """Return a copy of the JSON data `value` in which every finite number is replaced by `number`, such as NaN."""
    if isinstance(value, dict):
        return {key: with_numbers(item, number) for key, item in value.items()}
    if isinstance(value, list):
        return [with_numbers(item, number) for item in value]
    original = _as_number(value)
    return number if original is not None and math.isfinite(original) else value


def _as_number(value: JSON) -> float | None:
    """Return the value as a float, or None if it is not a number."""
    return float(value) if isinstance(value, int | float) and not isinstance(value, bool) else None
