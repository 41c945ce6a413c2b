"""Warnings about thresholds and statistical tests that would give wrong verdicts."""

from __future__ import annotations

from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.query_text import is_cumulative, is_per_second, longest_range
from bluegreen.manifests.analysis.ratios import ratio_threshold_above_one
from bluegreen.manifests.analysis.substitution import CONDITIONS


def warn_of_statistics(entry: ResolvedMetric) -> None:
    """Report the warnings about one valid metric's thresholds, comparison and sequential test."""
    _warn_ratio(entry)
    if entry.metric.comparison is not None:
        _warn_comparison(entry)
    if entry.metric.sequential_test is not None and entry.metric.provider == "prometheus":
        for name in ("errors", "requests"):
            _warn_counts(entry, name)
    if entry.metric.sequential_test is not None and entry.metric.provider == "scrape":
        for name in ("errors", "requests"):
            series = entry.query.child("series").child(name)
            if series.child("increase").value is None:
                message = "only the form increase gives the number of requests that the sequential test needs"
                series.warn(message, "write {increase: SELECTOR}", key=True, rule="rate-for-count")


def _warn_ratio(entry: ResolvedMetric) -> None:
    metric = entry.metric
    for key, source in zip(CONDITIONS, (metric.success_condition, metric.failure_condition), strict=True):
        if source and (threshold := ratio_threshold_above_one(metric, source)):
            message = f"the measured value is a ratio from 0 to 1, but the condition compares it with {threshold:g}"
            remedy = f"write {threshold / 100:g} for {threshold:g}%" if threshold <= 100 else "use a number from 0 to 1"
            entry.at.child(key).warn(message, remedy, rule="ratio-above-one")


def _warn_comparison(entry: ResolvedMetric) -> None:
    metric = entry.metric
    at = entry.settings["comparison"].at
    if ignores_revision(metric):
        message = (
            f"the query of {metric.name} has no {{{{revision}}}}, so both revisions get the same data and the "
            "comparison is always Inconclusive"
        )
        at.warn(message, "select the revision in the query with {{revision}}", key=True, rule="same-data")
    if not (metric.success_condition or metric.failure_condition):
        message = (
            f"{metric.name} compares only medians, so a build that fails badly in a minority of the measurements passes"
        )
        remedy = "add a condition with an absolute limit on result.preview, or use a sequentialTest for errors"
        at.warn(message, remedy, key=True, rule="median-only")


def _warn_counts(entry: ResolvedMetric, name: str) -> None:
    """Warn if the Prometheus query `name` does not give the number of requests since the previous measurement."""
    query = str(entry.metric.query["queries"][name])
    at = entry.query.child("queries").child(name)
    interval_s = entry.metric.interval_seconds
    remedy = f"use sum(increase(COUNTER[{interval_s:.0f}s]))"
    if is_per_second(query):
        message = "the query gives a rate per second, but the sequential test needs a number of requests"
        at.warn(message, remedy, rule="rate-for-count")
    if is_cumulative(query):
        message = "the query gives a counter's total, so the sequential test counts each request in every measurement"
        at.warn(message, remedy, rule="overlapping-windows")
    elif (longest := longest_range(query)) and longest[0] > interval_s:
        message = (
            f"the range {longest[1]} is longer than the interval of {interval_s:g}s, so the sequential test counts "
            "requests more than once and rolls back more good builds"
        )
        at.warn(message, f"set interval: {longest[1]}, or shorten the range", rule="overlapping-windows")
