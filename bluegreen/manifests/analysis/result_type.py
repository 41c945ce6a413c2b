"""Checks whether conditions fit what their provider gives."""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.core.conditions import compiled
from bluegreen.core.spec import Metric
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.substitution import CONDITIONS


def check_result_types(found: Iterable[tuple[ResolvedMetric, Metric]]) -> bool:
    """Whether no condition wants a single value where the provider gives a list: that can never be evaluated.

    `found`: each metric as it was read, and as it will be measured. Of a dry run it is only a warning.
    """
    judged = [(one, metric) for one, metric in found if one.fine and one.gives_list and not metric.both]
    fits = [_fits(one, metric) for one, metric in judged]  # all of them, so that each is reported
    return all(fits)


def _fits(one: ResolvedMetric, metric: Metric) -> bool:
    sources = (metric.success_condition, metric.failure_condition)
    wrong = [key for key, source in zip(CONDITIONS, sources, strict=True) if source and compiled(source).list_fault]
    for key in wrong:
        here = one.at.child(key)
        remedy = "write result[0] instead of result"
        if metric.dry_run:
            here.warn(_MESSAGE, remedy, rule="list-for-value")
        else:
            here.error(_MESSAGE, remedy)
    return metric.dry_run or not wrong


_MESSAGE = "the query gives a list, and this condition wants a single value"
