"""Warns about conditions of Job metrics that are ignored."""

from __future__ import annotations

from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.conditions.result_fields import field_use
from bluegreen.manifests.analysis.metric import ResolvedMetric
from bluegreen.manifests.analysis.substitution import CONDITIONS

_REMEDY = "remove it, or use a field such as result.succeeded or result.exitCode"


def warn_of_job_conditions(entry: ResolvedMetric) -> None:
    """Warn about each condition of a Job metric that treats `result` as a single value, entirely or in part."""
    metric = entry.metric
    if metric.provider != JOB:
        return
    for key, source in zip(CONDITIONS, (metric.success_condition, metric.failure_condition), strict=True):
        applied = field_use(source).for_map
        if applied != source:
            ignored = "the part of the condition that uses no field of it" if applied else "the condition"
            message = f"a Job's result is a map, not a single value, so {ignored} is ignored"
            entry.at.child(key).warn(message, _REMEDY, rule="ignored-condition")
