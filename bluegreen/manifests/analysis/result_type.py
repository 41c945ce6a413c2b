"""Check that a metric's conditions match the result type of its provider."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.conditions import compiled
from bluegreen.core.spec import Metric
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.substitution import CONDITIONS


def check_result_types(metrics: Iterable[tuple[ResolvedMetric, Metric]]) -> bool:
    """Report metric conditions that treat `result` as a single value although the query returns a list.

    Such a condition can never be evaluated, so it is an error. For a dry-run metric it is only a warning. Return True
    if no error was reported.

    Each item of `metrics` is a pair: the metric as read from the manifest, and the same metric after the `dryRun` rules
    were applied.
    """
    list_metrics = [
        (resolved, metric) for resolved, metric in metrics if resolved.valid and resolved.gives_list and not metric.both
    ]
    results = [_check_metric(resolved, metric) for resolved, metric in list_metrics]  # a list, to report every error
    return all(results)


def _check_metric(resolved: ResolvedMetric, metric: Metric) -> bool:
    sources = (metric.success_condition, metric.failure_condition)
    wrong = [key for key, source in zip(CONDITIONS, sources, strict=True) if source and compiled(source).list_fault]
    for key in wrong:
        condition = resolved.at.child(key)
        remedy = "write result[0] instead of result"
        if metric.dry_run:
            condition.warn(_MESSAGE, remedy, rule="list-for-value")
        else:
            condition.error(_MESSAGE, remedy)
    return metric.dry_run or not wrong


_MESSAGE = "the query returns a list, but the condition expects a single value"
