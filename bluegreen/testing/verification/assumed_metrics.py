"""Decides what each metric measures in `bluegreen verify`, for a good and for a bad revision.

The user can give those values. Otherwise they are derived from the metric's own conditions.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.analysis.counts import counts_of
from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.verdict import add_measurement
from bluegreen.core.json_values import brief
from bluegreen.core.runs import AnalysisPhase, MetricResult
from bluegreen.core.spec import JSON, Metric, Rollout
from bluegreen.manifests.analysis.provider_fields import provider_fields
from bluegreen.testing.simulator import SampleResults, Silence
from bluegreen.testing.simulator.result_shapes import as_result, fields_of
from bluegreen.testing.simulator.sample_results import sample_results_of
from bluegreen.testing.simulator.sample_search import FAILED_JOB, SampleSearch, outcome_with
from bluegreen.testing.verification.assumptions import Assumptions
from bluegreen.testing.verification.declaration import LOAD, DeclaredMetric, declared_metrics, load_of
from bluegreen.testing.verification.result_fields import flattened, with_field

WEB: Final = "web"
"""The provider for which an error response is a sign of a bad revision, whatever the conditions are."""
_ALWAYS_HAVE_DATA: Final = (JOB, "command", LOAD)
"""The providers that run something and report how it ended. Their results are never empty or NaN."""
_RATE: Final = "rate"
_MEASUREMENTS_MAX: Final = 10_000
"""A metric that has not failed after this many identical measurements counts as passed."""


@frozen
class MetricValues:
    """The values that `verify` simulated for one metric, with a `good` and with a `bad` revision.

    `analysis` is `prePromotionAnalysis` or `postPromotionAnalysis`. A value is a number, string, boolean or list, or a
    map of those by field. It is None if no value passes, or fails, the metric's conditions. `good_given` and
    `bad_given` are False for a value that was derived from the conditions, and so says nothing about the threshold.
    """

    metric: str
    analysis: str
    good: JSON
    bad: JSON
    good_given: bool = False
    bad_given: bool = False


@frozen
class AssumedMetric:
    """A metric with the complete results that it returns for a good and for a bad revision, or None for either."""

    declared: DeclaredMetric
    good: JSON
    bad: JSON
    good_given: bool
    bad_given: bool

    @property
    def metric(self) -> Metric:
        """The metric as the rollout declares it."""
        return self.declared.metric

    @property
    def fails_only_by_error(self) -> bool:
        """Whether the metric is a web check that accepts every response, and so fails only if the request does."""
        return self.bad is None and self.metric.provider == WEB

    @property
    def samples(self) -> SampleResults:
        """The results for the simulator."""
        return SampleResults(self.good, Silence.ERROR if self.fails_only_by_error else self.bad)

    @property
    def values(self) -> MetricValues:
        """The values in the form in which a user gives them."""
        good = _shown(self.metric, self.good)
        bad = _shown(self.metric, self.bad)
        return MetricValues(self.metric.name, self.declared.where, good, bad, self.good_given, self.bad_given)

    def can_have(self, silence: Silence) -> bool:
        """Return True if the metric's provider can answer in this way, and a good revision does not."""
        if silence is Silence.ERROR:
            return True
        if self.metric.provider in _ALWAYS_HAVE_DATA:
            return False
        if silence is Silence.NO_DATA:
            return bool(self.good != [])
        return _has_number(self.bad if self.good is None else self.good)

    def verdict(self, result: JSON) -> MetricResult:
        """Return how the metric ends if every measurement has this result."""
        judged = MetricResult(self.metric.name)
        while not judged.phase.is_terminal and judged.taken < _MEASUREMENTS_MAX:
            judged = add_measurement(self.metric, judged, outcome_with(result))
        return judged if judged.phase.is_terminal else evolve(judged, phase=AnalysisPhase.SUCCESSFUL)


def _has_number(value: JSON) -> bool:
    if isinstance(value, list | dict):
        return any(map(_has_number, value.values() if isinstance(value, dict) else value))
    return type(value) in (int, float)


def assumed_metrics(rollout: Rollout, assumptions: Assumptions) -> list[AssumedMetric]:
    """Return the rollout's metrics with their results. Raises `ValueError` if a given value does not fit."""
    check_metric_names([rollout], assumptions)
    names = _metric_names([rollout])
    return [
        _assumed(
            declared,
            _given_fields(assumptions.good, declared.metric.name, names),
            _given_fields(assumptions.bad, declared.metric.name, names),
        )
        for declared in declared_metrics(rollout)
    ]


def check_metric_names(rollouts: Iterable[Rollout], assumptions: Assumptions) -> None:
    """Raise `ValueError` if a good or bad value names a metric that none of the rollouts has."""
    names = _metric_names(rollouts)
    for kind, values in (("good", assumptions.good), ("bad", assumptions.bad)):
        for key in values:
            if not _metric_of(key, names):
                remedy = f"choose from: {', '.join(names)}" if names else "there is no analysis"
                raise ValueError(f"{kind} value for an unknown metric {key!r}; {remedy}")


def concerning(rollout: Rollout, assumptions: Assumptions, rollouts: Iterable[Rollout]) -> Assumptions:
    """Return the assumptions without the good and bad values that are meant for other `rollouts` only."""
    own = _metric_names([rollout])
    names = _metric_names(rollouts)
    good = {key: value for key, value in assumptions.good.items() if _metric_of(key, names) in own}
    bad = {key: value for key, value in assumptions.bad.items() if _metric_of(key, names) in own}
    return evolve(assumptions, good=good, bad=bad)


def _metric_names(rollouts: Iterable[Rollout]) -> list[str]:
    return list(dict.fromkeys(metric.name for rollout in rollouts for metric in rollout.strategy.metrics))


def _metric_of(key: str, names: list[str]) -> str:
    """Return the metric that `METRIC` or `METRIC.FIELD` names, or "". A metric's name may contain dots too."""
    return max((name for name in names if key == name or key.startswith(f"{name}.")), key=len, default="")


def _given_fields(values: Mapping[str, JSON], metric: str, names: list[str]) -> dict[str, JSON]:
    """Return the values given for one metric, by field. The key is "" for a value that names no field."""
    fields = dict[str, JSON]()
    for key, value in values.items():
        if _metric_of(key, names) == metric:
            field = key[len(metric) + 1 :]
            fields |= flattened(value, field) if isinstance(value, dict) else {field: value}
    return fields


def _assumed(declared: DeclaredMetric, good_fields: dict[str, JSON], bad_fields: dict[str, JSON]) -> AssumedMetric:
    metric = declared.metric
    if metric.both and bool(good_fields) != bool(bad_fields):
        raise ValueError(
            f"metric {metric.name} compares two revisions, so it needs a good and a bad value; "
            "the stable revision gets the good one"
        )
    derived = sample_results_of(metric)
    good = derived.good
    bad = derived.bad
    if metric.sequential_test is not None:
        load = load_of(metric)
        traffic = {"requests": load.requests} if load else {}
        template = _with_given(metric, "good", bad if good is None else good, {**traffic, **good_fields})
        good = template if good is not None or good_fields else None
        bad = _with_given(metric, "bad", bad, {"requests": counts_of(template).requests, **bad_fields})
        return AssumedMetric(declared, good, bad, bool(good_fields), bool(bad_fields))
    if good_fields:
        good = _with_given(metric, "good", bad if good is None else good, good_fields)
        _check_related(metric, "good", good_fields)
    if bad_fields:
        bad = _with_given(metric, "bad", bad if good is None else good, bad_fields)
        _check_related(metric, "bad", good_fields | bad_fields)
    return AssumedMetric(declared, good, bad, bool(good_fields), bool(bad_fields))


def _check_related(metric: Metric, kind: str, fields: dict[str, JSON]) -> None:
    """Reject a real value that a condition compares with a made-up one, because the verdict would mean nothing."""
    search = SampleSearch(metric.provider, metric.success_condition, metric.failure_condition, metric.both)
    for group in search.related_fields:
        given = [path for path in group if any(f".{path}".endswith(f".{name}") for name in fields)]
        if given and (missing := [path for path in group if path not in given]):
            raise ValueError(
                f"{kind} value of metric {metric.name}: a condition compares {given[0]} with {missing[0]}, "
                f"so give {metric.name}.{missing[0]}=VALUE too"
            )


def _with_given(metric: Metric, kind: str, template: JSON, fields: dict[str, JSON]) -> JSON:
    """Return the result `template` with the given fields. `kind` is `good` or `bad`."""
    try:
        if metric.sequential_test is not None:
            result = _with_counts(template, fields)
        elif metric.both:
            preview = _with_fields(metric, template and template["preview"], fields)
            result = {"preview": preview, "active": preview if kind == "good" else template["active"]}
        else:
            result = _with_fields(metric, template, fields)
        judged = judge(metric, outcome_with(result))
        if judged.phase is AnalysisPhase.ERROR:
            raise ValueError(judged.why)
    except ValueError as error:
        raise ValueError(f"{kind} value of metric {metric.name}: {error}") from None
    return result


def _with_fields(metric: Metric, template: JSON, fields: dict[str, JSON]) -> JSON:
    if template is None:
        return as_result(metric, fields.get("", fields))
    read = fields_of(metric)
    named = {(name or read[0] if len(read) == 1 else name): value for name, value in fields.items()}
    if metric.provider == JOB and any(name in named and named[name] != template[name] for name in FAILED_JOB):
        template = {**template, **FAILED_JOB}  # one field is enough to say that the Job failed
    for name, value in named.items():
        if name in provider_fields(metric) and not any(name in path.split(".") for path in read):
            template = {name: value, **(template if isinstance(template, dict) else {})}  # no condition reads it
        template = with_field(template, name, value)
    return template


def _with_counts(template: JSON, fields: dict[str, JSON]) -> JSON:
    """Return the result for a sequential test. A value without a field is the error rate."""
    before = counts_of(template)
    others = {name: value for name, value in fields.items() if name not in ("", _RATE, "requests", "count")}
    rate: JSON = fields.get("", fields.get(_RATE, before.errors / before.requests))
    requests: JSON = fields.get("count", fields.get("requests", before.requests))
    if type(rate) not in (int, float) or not 0 <= rate <= 1:
        raise ValueError(f"a sequential test needs an error rate from 0 to 1, such as 0.01 for 1%, not {brief(rate)}")
    if type(requests) not in (int, float) or not 0 < requests <= 1e15:
        raise ValueError(f"requests must be a number above 0 and up to 1e15, not {brief(requests)}")
    counts = {"errors": rate * requests, "requests": requests}
    if "requests" not in template:
        counts = {"count": requests, "success": 1 - rate}
    for name, value in (counts | others).items():
        template = with_field(template, name, value)
    return template


def _shown(metric: Metric, result: JSON) -> JSON:
    if result is None:
        return None
    fields = flattened(result["preview"] if metric.both else result)
    if metric.sequential_test is not None:
        counts = counts_of(result)
        others = {name: fields[name] for name in fields if name not in ("errors", "requests", "count", "success")}
        return {_RATE: float(f"{counts.errors / counts.requests:.10g}"), "requests": counts.requests, **others}
    return fields.get("", fields)


def written_value(value: JSON) -> str:
    """Format the good or bad value of a `MetricValues` for a message, as in `0.05` or `success=0.995 p99=225`."""
    if isinstance(value, dict):
        return " ".join(f"{brief(name)}={written_value(item)}" for name, item in value.items())
    if isinstance(value, float):
        return f"{value:.10g}"
    return brief(json.dumps(value, ensure_ascii=False))
