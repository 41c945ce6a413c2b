"""Turns a build's values into the results of measurements, and rejects values that do not fit the rollout's metrics.

Values are checked before a simulation starts. The engine treats an exception in a measurement as a provider's error
and rolls back, so a test of a bad build would otherwise pass because of a mistake in the test.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from random import Random
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.analysis.job_results import JOB
from bluegreen.core.analysis.measurement import Judged, judge, numbers
from bluegreen.core.json_values import encoded
from bluegreen.core.python_values import builtin_scalar
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import JSON, Direction, Metric, Rollout
from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.core.units import UnitError, duration_s
from bluegreen.manifests.analysis.provider_fields import provider_fields
from bluegreen.testing.simulator.metric_series import Series, Silence
from bluegreen.testing.simulator.metric_values import (
    Errors,
    ErrorUnit,
    Noise,
    Recorded,
    StepChange,
    Value,
    drawn_counts,
    recorded_at,
)
from bluegreen.testing.simulator.result_shapes import as_result, fields_of
from bluegreen.testing.simulator.sample_search import outcome_with
from bluegreen.testing.simulator.world_spec import Build, SimulatedWorld

_COUNTS: Final[Mapping[str, ErrorUnit]] = {"errors": "errors", "requests": "requests"}
_LOAD_COUNTS: Final[Mapping[str, ErrorUnit]] = {"success": "success ratio", "count": "requests"}
_LOAD_DURATION: Final = "10s"
"""The default `duration` of the `load` provider."""


class _Missing(Exception):
    """A part of a measurement has no value, so the whole measurement has none."""

    def __init__(self, silence: Silence) -> None:
        self.silence = silence


def measured(metric: Metric, value: Value, age_s: float, seed: str) -> JSON | Silence:
    """Return the result of one measurement, taken `age_s` seconds after `value` took effect.

    `metric` has its real query. The same `seed` gives the same result.
    """
    try:
        return _result_of(metric, _ValueDraw(metric, age_s, seed).result(value))
    except _Missing as missing:
        return missing.silence


def _result_of(metric: Metric, drawn: JSON) -> JSON:
    """Return the provider's result. That of a Job always says how the Job ended, because that overrides conditions."""
    if metric.provider != JOB:
        return drawn if drawn in ([], {}) else as_result(metric, drawn)
    if isinstance(drawn, bool):
        drawn = {"succeeded": drawn}
    if not isinstance(drawn, Mapping):
        if set(fields_of(metric)) <= {"", "succeeded", "failed"}:
            raise ValueError('give True for a Job that completes, False for one that fails, or {"exitCode": 1}')
        drawn = as_result(metric, drawn)
    failed = drawn.get("failed", not drawn.get("succeeded", drawn.get("exitCode", 0) == 0))
    if not isinstance(failed, bool) or not isinstance(drawn.get("succeeded", True), bool):
        raise ValueError("`succeeded` and `failed` must be True or False")
    return as_result(metric, {"succeeded": not failed, "failed": failed, "exitCode": int(failed), **drawn})


@frozen
class _ValueDraw:
    """One measurement. If `checks` is set, it is a trial that raises `ValueError` for values that do not fit."""

    metric: Metric
    age_s: float
    seed: str
    checks: bool = False

    def result(self, value: object, path: str = "") -> JSON:
        """Return plain data for `value`. `path` is the field that it stands for, or "" for the whole result."""
        value = builtin_scalar(value)
        match value:
            case Silence():
                raise _Missing(value)
            case StepChange():
                return self.result(value.after if self.age_s >= value.at_s else value.before, path)
            case Recorded():
                return self.result(value.samples[0][1] if self.checks else recorded_at(value, self.age_s), path)
            case Noise():
                drawn = Random(f"{self.seed}/{path}").gauss(value.mean, value.deviation)
                return min(max(drawn, value.at_least), value.at_most)
            case Errors():
                return self._errors(value, path)
            case Mapping():
                return self._fields(value, path)
            case str() | int() | float() | None:
                return value
            case Sequence():
                return [evolve(self, seed=f"{self.seed}/{n}").result(item, path) for n, item in enumerate(value)]
        hint = "steady, step, ramp, spike and flapping describe levels for `metrics`; " * isinstance(value, Series)
        raise ValueError(f"{hint}use a number, Noise, Errors, StepChange or Recorded instead of {value!r}")

    def _fields(self, values: Mapping[str, Value], path: str) -> JSON:
        result = {name: self.result(value, f"{path}.{name}" if path else name) for name, value in values.items()}
        for name, value in values.items():  # `Errors` for one of two counts supplies the other count too
            counts = _count_fields(self.metric)
            errors = self._current(value)
            if not path and name in counts and isinstance(errors, Errors):
                result = {other: self._errors(evolve(errors, unit=None), other) for other in counts} | result
        return result

    def _current(self, value: Value) -> Value:
        while isinstance(value, StepChange):
            value = value.after if self.age_s >= value.at_s else value.before
        return value

    def _errors(self, value: Errors, path: str) -> JSON:
        counts = _count_fields(self.metric)
        if not path and counts and value.unit is None:
            return {name: self._errors(value, name) for name in counts}
        if self.checks and not path and len(fields := fields_of(self.metric)) > 1 and all(fields):
            raise ValueError(
                f"the conditions read several fields; give a map with a value for each of {', '.join(fields)}, such as "
                'Errors(..., unit="errors") for a number of errors and Errors(..., unit="requests") for a total'
            )
        unit = value.unit or counts.get(path) or self._default_unit()
        if self.checks:
            _check_request_rate(self.metric, value)
        window_s = value.window_s or _window_s(self.metric)
        # A trial gets the mean, so that a window that happens to be empty does not make a valid value look invalid.
        fixed_rate = self.checks or self.metric.provider == "load"
        # The seed leaves out the path, so that the fields of one result describe the same requests.
        errors, requests = drawn_counts(value, window_s, Random(self.seed), fixed_rate=fixed_rate)
        if unit in ("errors", "requests"):
            return errors if unit == "errors" else requests
        if not requests and self.metric.provider == "load":
            raise _Missing(Silence.NO_DATA)  # a sequential test rejects NaN in `success`
        if not requests:
            return math.nan
        share = errors if unit.startswith("error") else requests - errors
        return share * (100 if unit.endswith("percent") else 1) / requests

    def _default_unit(self) -> ErrorUnit:
        if self.checks and not _reads_error_ratio(self.metric):
            raise ValueError(
                "the conditions do not seem to read an error ratio; say what the query returns with "
                'Errors(..., unit="success ratio"), or "success percent", "error ratio", "error percent", "errors" '
                'or "requests"'
            )
        return "error ratio"


def _check_request_rate(metric: Metric, value: Errors) -> None:
    """Reject more requests than a load test sends, because they would hide how noisy its measurements are."""
    rate = metric.query.get("rate") if metric.provider == "load" else None
    if isinstance(rate, int | float) and value.requests_per_s > rate:
        raise ValueError(
            f"the load test sends only {rate:g} requests per second; write Errors({value.rate:g}, {rate:g})"
        )


def _count_fields(metric: Metric) -> Mapping[str, ErrorUnit]:
    """Return the two fields in which the metric reads errors and requests, with their units, or else an empty map."""
    if metric.provider == "load":
        return _LOAD_COUNTS
    return _COUNTS if metric.sequential_test or _COUNTS.keys() <= set(fields_of(metric)) else {}


def _reads_error_ratio(metric: Metric) -> bool:
    """Return True if the metric reads one unnamed number, and if nothing suggests that a higher number is better."""
    if fields_of(metric) != ("",) or (metric.comparison and metric.comparison.direction is Direction.LOWER):
        return False
    low, high = (as_result(metric, number) for number in (0.0, 1.0))
    return _judged(metric, low, active=high).phase is AnalysisPhase.SUCCESSFUL


def _window_s(metric: Metric) -> float:
    try:
        is_load = metric.provider == "load"
        duration = metric.query.get("duration", _LOAD_DURATION) if is_load else metric.interval_seconds
        seconds = duration_s(duration) if isinstance(duration, str) else float(duration)
    except UnitError:
        seconds = 0.0
    if seconds <= 0:
        raise ValueError("the metric has no interval, so give the seconds that it measures: Errors(..., window_s=60)")
    return seconds


def _judged(metric: Metric, result: JSON, active: JSON) -> Judged:
    value = {"preview": result, "active": active} if metric.both else result
    return judge(metric, outcome_with(encoded(value)))


def validate_values(rollout: Rollout, world: SimulatedWorld) -> None:
    """Raise `ValueError` if a build has values that the rollout's metrics cannot read, or that would mislead."""
    metrics = rollout.strategy.metrics
    names = list(dict.fromkeys(metric.name for metric in metrics))
    for build in (world.stable, *(release.build for release in world.releases)):
        for name, value in (*build.values.items(), *build.live_values.items()):
            if name not in names:
                raise ValueError(f"build {build.name}: unknown metric {name!r}; {_remedy_for_name(name, names)}")
            try:
                for metric in (metric for metric in metrics if metric.name == name):
                    _check_value(metric, value)
            except ValueError as error:
                raise ValueError(f"build {build.name}, metric {name}: {error}") from None
        _check_levels_apply(build, names)
    for release in world.releases:
        for metric in (metric for metric in metrics if metric.both):
            _check_both_sides(metric, release.build, world.stable, _runs_before_promotion(rollout, metric))


def _remedy_for_name(name: str, names: Sequence[str]) -> str:
    metric, _, field = name.rpartition(".")
    if metric in names:
        return f'give the fields of {metric} as a map, such as {{"{field}": VALUE}}'
    return f"the rollout has: {', '.join(names) or 'no metrics'}"


def _runs_before_promotion(rollout: Rollout, metric: Metric) -> bool:
    analysis = rollout.strategy.pre_promotion_analysis
    return analysis is not None and any(other is metric for other in analysis.metrics)


def _check_both_sides(metric: Metric, build: Build, stable: Build, is_preview: bool) -> None:
    """Reject a comparison of real values with the made-up value of a build that has none."""
    has_new = metric.name in build.values or (not is_preview and metric.name in build.live_values)
    has_stable = metric.name in stable.values or metric.name in stable.live_values
    if has_new != has_stable:
        remedy = "stable=Build(..., values=...) or --stable-value" if has_new else "`values` or --value"
        raise ValueError(
            f"metric {metric.name} compares two revisions, but build {(stable if has_new else build).name} has no "
            f"values for it; give them with {remedy}"
        )


def _check_levels_apply(build: Build, names: Sequence[str]) -> None:
    """Reject a build that counts as faulty because of its levels, although real values replace them everywhere."""
    has_bad_level = build.metrics.bad or (build.live_metrics is not None and build.live_metrics.bad)
    if names and has_bad_level and build.values.keys() >= set(names):
        raise ValueError(
            f"build {build.name} has values for every metric, so its bad level has no effect; "
            "describe the change with StepChange instead"
        )


def _check_value(metric: Metric, value: Value) -> None:
    if ignores_revision(metric):
        raise ValueError("its query has no {{revision}}, so a real comparison gets the same data for both revisions")
    for age_s in {0.0, *_change_times(value)}:
        try:
            drawn = _ValueDraw(metric, age_s, "trial", checks=True).result(value)
        except _Missing:
            continue
        result = _result_of(metric, drawn)
        _check_provider_has(metric, result)
        has_failed = metric.provider == JOB and not result["succeeded"]  # such a Job may have printed nothing
        if isinstance(drawn, Mapping) and result and not has_failed:
            _check_fields(metric, result)
        judged = _judged(metric, result, active=result)
        if judged.phase is AnalysisPhase.ERROR:
            raise ValueError(judged.why)
        if metric.comparison and numbers(result) is None:
            raise ValueError(f"a comparison needs a number or a list of numbers, not {result!r}")


def _check_provider_has(metric: Metric, result: JSON) -> None:
    """Reject a field that the real provider never returns, even if a condition reads it."""
    known = provider_fields(metric)
    for name in result if known and isinstance(result, Mapping) else ():
        if name.partition(".")[0] not in known and name not in known:
            raise ValueError(f"the {metric.provider} provider returns no field `{name}`; it has: {', '.join(known)}")


def _check_fields(metric: Metric, result: JSON) -> None:
    """Reject a map that lacks a field, because `default(result.errors, 0)` would hide a misspelled name."""
    for path in filter(None, fields_of(metric)):
        part = result
        for name in path.split("."):
            while isinstance(part, list) and part:
                part = part[0]
            if isinstance(part, Mapping) and path in part:
                break
            if isinstance(part, Mapping) and name not in part:
                raise ValueError(f"no value for `{path}`; give one for each of: {', '.join(fields_of(metric))}")
            part = part[name] if isinstance(part, Mapping) else None


def _change_times(value: Value) -> Iterator[float]:
    if isinstance(value, StepChange):
        yield value.at_s
        yield from _change_times([value.before, value.after])
    elif isinstance(value, Mapping | Sequence) and not isinstance(value, str):
        for item in value.values() if isinstance(value, Mapping) else value:
            yield from _change_times(item)
