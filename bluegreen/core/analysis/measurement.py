"""Evaluates one measurement as successful, failed, inconclusive or an error, and explains why."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import assert_never

from attrs import evolve, frozen

from bluegreen.core.analysis.counts import Counts, counts_of
from bluegreen.core.analysis.hidden_failures import has_unjudged_load_errors, with_other_series_first
from bluegreen.core.analysis.job_results import overriding_verdict, without_ignored_conditions
from bluegreen.core.conditions import ConditionError, Fault, compiled
from bluegreen.core.conditions.ports import Program
from bluegreen.core.json_values import brief, decoded, not_finite
from bluegreen.core.runs import AnalysisPhase, ResultKind
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import JSON, Metric, OnNoData

_SIDES = ("preview", "active")
SERIES_MAX = 100
"""Maximum number of series that a condition on the first series is evaluated for. More are inconclusive."""
_COMPARISON = re.compile(r"(\S+) (?:[<>]=?|[=!]=) (\S+)")
"""Matches a single comparison, such as the condition `result >= 0.99` or its explanation `0 < 0.99`."""


@frozen
class Judged:
    """The verdict on one measurement.

    - `skipped`: it counts as neither a success nor a failure.
    - `sample`: the query returned data, so it counts towards the metric's minimum number of samples.
    - `awaited`: there was no data yet. Like an error, it is not counted and is retried.
    - `counts`: the errors and requests to add to the metric's sequential test, if it has one.
    """

    phase: AnalysisPhase
    came: ResultKind
    why: str
    skipped: bool = False
    sample: bool = False
    awaited: bool = False
    counts: Counts | None = None


def judge(metric: Metric, outcome: Outcome) -> Judged:
    """Evaluate one measurement's result (`outcome`) against the metric's success and failure conditions.

    If the metric measures both the preview and the active revision, combine the two results with `join_outcomes` first.

    - Success condition only: the measurement succeeds if it is true, and otherwise fails.
    - Failure condition only: the measurement fails if it is true, and otherwise succeeds.
    - Both: the failure condition takes precedence. If neither is true, the measurement is inconclusive.
    - Neither: any value succeeds.

    A condition that cannot be evaluated gives an error. NaN or infinity succeeds only if a condition tests for it
    explicitly. If the query returns several time series but the conditions read only `result[0]`, each series is
    evaluated, and all must give the same verdict.

    For a metric with a sequential test, a measurement without requests has no data. The test itself depends on earlier
    measurements, so it is not part of this verdict.

    The outcome of a Job or a command can override the conditions. The module `job_results` has those rules.
    """
    metric = without_ignored_conditions(metric, outcome)
    judged = _judge_with_counts(metric, outcome)
    if override := overriding_verdict(metric, outcome, judged.phase):
        phase, why = override
        counts = None if phase is AnalysisPhase.ERROR else judged.counts
        came = ResultKind.NO_DATA if phase is AnalysisPhase.INCONCLUSIVE else ResultKind.VALUE  # the Job could not run
        return evolve(_judged_value(phase, came, why), counts=counts)
    return judged


def _judge_with_counts(metric: Metric, outcome: Outcome) -> Judged:
    if metric.sequential_test is None or outcome.error or outcome.no_data or _is_empty(outcome.value):
        return _judge_value(metric, outcome)
    try:
        counts = counts_of(outcome.value)
    except ValueError as error:
        return Judged(AnalysisPhase.ERROR, ResultKind.ERROR, str(error))
    if not counts.requests:
        return _judge_value(metric, evolve(outcome, no_data=True))
    summary = f"{counts.errors:.6g} errors in {counts.requests:.10g} requests"
    if not (metric.success_condition or metric.failure_condition):
        return Judged(AnalysisPhase.SUCCESSFUL, ResultKind.VALUE, summary, sample=True, counts=counts)
    judged = _judge_value(metric, outcome)
    if judged.phase is AnalysisPhase.ERROR:
        return judged
    return evolve(judged, why=f"{judged.why}; {summary}", counts=counts)


def _judge_value(metric: Metric, outcome: Outcome) -> Judged:
    if outcome.error:
        return Judged(AnalysisPhase.ERROR, ResultKind.ERROR, outcome.error)
    try:
        success = compiled(metric.success_condition) if metric.success_condition else None
        failure = compiled(metric.failure_condition) if metric.failure_condition else None
    except ConditionError as error:
        return Judged(AnalysisPhase.ERROR, ResultKind.ERROR, f"invalid condition: {error.message}")
    if outcome.no_data or _is_empty(outcome.value):
        return _judge_no_data(metric, outcome, success, failure)
    programs = [program for program in (success, failure) if program]
    inspected = _inspected_part(outcome.value, programs)
    if non_finite := not_finite(inspected):
        return _judge_not_finite(outcome, non_finite, success, failure)
    if _has_several_series(outcome.value, programs):
        return _judge_each_series(outcome, success, failure)
    phase, why = _by_conditions(success, failure, outcome.value, outcome.labels)
    if phase is AnalysisPhase.SUCCESSFUL and (hidden := _judge_overlooked(metric, outcome, success, failure)):
        return hidden
    return _judged_value(phase, ResultKind.VALUE, why)


def _judge_overlooked(
    metric: Metric, outcome: Outcome, success: Program | None, failure: Program | None
) -> Judged | None:
    """Return another verdict for a measurement that passed only because its conditions read too little, or None."""
    if has_unjudged_load_errors(metric, outcome.value):
        why = "most requests failed. If that is intended, list their status in `expect`, or test result.success"
        return _judged_value(AnalysisPhase.FAILED, ResultKind.VALUE, why)
    for count, value in enumerate(with_other_series_first(metric, outcome.value), 2):
        phase, why = _by_conditions(success, failure, value, outcome.labels)
        if phase is not AnalysisPhase.SUCCESSFUL or count > SERIES_MAX:
            problem = f"there are more than {SERIES_MAX}" if count > SERIES_MAX else f"another does not pass: {why}"
            why = f"the condition reads only the first series, but {problem}. Aggregate the series in the query"
            return _judged_value(AnalysisPhase.INCONCLUSIVE, ResultKind.SEVERAL, why)
    return None


def _judged_value(phase: AnalysisPhase, came: ResultKind, why: str) -> Judged:
    """Build the verdict for a measurement that returned data, from its status (`phase`) and the explanation `why`.

    The measurement counts towards the metric's minimum number of samples. The exception is the status Error, which
    means that the metric's conditions could not be evaluated.
    """
    if phase is AnalysisPhase.ERROR:
        return Judged(phase, ResultKind.ERROR, why)
    return Judged(phase, came, why, sample=True)


def _is_empty(value: JSON) -> bool:
    """Return True if a query result holds no data, even in nested form, such as `[]` or `[[]]`.

    A result that is just an empty string counts as data.
    """
    if isinstance(value, list | dict):
        return all(item == "" or _is_empty(item) for item in (value.values() if isinstance(value, dict) else value))
    return value is None


def _inspected_part(value: JSON, programs: list[Program]) -> JSON:
    if isinstance(value, list) and programs and all(program.first_only for program in programs):
        return value[:1] if not _has_several_series(value, programs) else value
    return value


def _has_several_series(value: JSON, programs: list[Program]) -> bool:
    """Return True if a query returned several time series, but the conditions (`programs`) read only `result[0]`."""
    plain = isinstance(value, list) and len(value) > 1 and all(_is_plain(item) for item in value)
    return plain and bool(programs) and all(program.first_only for program in programs)


def _is_plain(value: JSON) -> bool:
    """Return True if an item of a query's result list is a scalar (one time series), not a nested list or map."""
    return not isinstance(value, list | dict) or isinstance(decoded(value), float)


def _by_conditions(
    success: Program | None, failure: Program | None, value: JSON, labels: JSON
) -> tuple[AnalysisPhase, str]:
    variables: Mapping[str, JSON] = {"result": decoded(value), "labels": labels}
    for program, phase in ((failure, AnalysisPhase.FAILED), (success, AnalysisPhase.SUCCESSFUL)):
        if program is None:
            continue
        mismatch = program.mismatch(variables["result"])
        holds = Fault(mismatch) if mismatch else program.evaluate(variables)
        if isinstance(holds, Fault):
            why = f"{program.source} cannot be evaluated on {brief(value)}: {holds.message}"
            return AnalysisPhase.ERROR, why + _remedy(program, variables["result"])
        if holds:
            return phase, _describe(program, variables, passed=phase is AnalysisPhase.SUCCESSFUL, expected=False)
    if success and failure:
        why = f"got {brief(value)}, which meets neither `{success.source}` nor `{failure.source}`"
        return AnalysisPhase.INCONCLUSIVE, why
    if success:
        return AnalysisPhase.FAILED, _describe(success, variables, passed=False, expected=True)
    if failure:
        return AnalysisPhase.SUCCESSFUL, _describe(failure, variables, passed=True, expected=False)
    return AnalysisPhase.SUCCESSFUL, brief(value)


def _remedy(program: Program, value: JSON) -> str:
    """Return a hint for a condition that treats a single value as a list, or a list as a single value."""
    if isinstance(value, list) and program.list_fault:
        return ". The result is a list: in the condition, write result[0]"
    if isinstance(value, int | float) and "result[" in program.cel:
        return ". The result is a single number: in the condition, write result without an index"
    return ""


def _describe(program: Program, variables: Mapping[str, JSON], *, passed: bool, expected: bool) -> str:
    """Explain why a measurement passed or failed the condition `program`, for a status message.

    If it failed, `expected` is what the condition should have returned: True for a success condition, and False for a
    failure condition.
    """
    explanation = program.explain(variables)
    if passed:
        return f"{explanation} ({program.source})"
    declared = _COMPARISON.fullmatch(program.source)
    evaluated = _COMPARISON.fullmatch(explanation)
    actual = evaluated[1] if declared and evaluated and declared[2] == evaluated[2] else explanation
    return f"expected `{program.source}`{'' if expected else ' to be false'}, got {actual}"


def _judge_no_data(metric: Metric, outcome: Outcome, success: Program | None, failure: Program | None) -> Judged:
    """Evaluate a measurement that returned no data. It does not count towards the minimum number of samples.

    The first of these that applies gives the verdict:

    - The metric's `on_no_data` setting, if it is set.
    - The `success` and `failure` conditions, if they can be evaluated on an empty result.
    - Otherwise the measurement is retried, because a new pod's metrics often appear late. Argo also retries, but counts
      the measurement as an error.
    """
    match metric.on_no_data:
        case OnNoData.PASS:
            return Judged(AnalysisPhase.SUCCESSFUL, ResultKind.NO_DATA, "no data, which onNoData treats as a success")
        case OnNoData.FAIL:
            return Judged(AnalysisPhase.FAILED, ResultKind.NO_DATA, "no data, which onNoData treats as a failure")
        case OnNoData.SKIP:
            why = "no data, so the measurement is skipped, as onNoData specifies"
            return Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.NO_DATA, why, skipped=True)
        case OnNoData.INCONCLUSIVE:
            return Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.NO_DATA, "no data")
        case None:
            return _judge_empty_value(outcome, success, failure)
        case _:
            assert_never(metric.on_no_data)


def _judge_empty_value(outcome: Outcome, success: Program | None, failure: Program | None) -> Judged:
    waiting = Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.NO_DATA, "no data", awaited=True)
    if not (success or failure):
        return waiting
    phase, why = _by_conditions(success, failure, outcome.value, outcome.labels)
    if phase is AnalysisPhase.ERROR:
        return waiting
    return Judged(phase, ResultKind.NO_DATA, f"no data, and {why}")


def _judge_not_finite(
    outcome: Outcome, names: tuple[str, ...], success: Program | None, failure: Program | None
) -> Judged:
    """Evaluate a measurement that contains NaN or infinity. `names` lists which: `NaN`, `+Inf` or `-Inf`.

    The measurement can succeed only if the metric's conditions test for those values with `isNaN` or `isInf`. If the
    conditions pass without such a test, the measurement is inconclusive, because they may have passed by accident.
    """
    phase, why = _by_conditions(success, failure, outcome.value, outcome.labels)
    tested = {name for program in (success, failure) if program for name in program.minds}
    listed = " and ".join(names)
    if phase is AnalysisPhase.SUCCESSFUL and not {name.lstrip("+-") for name in names} <= tested:
        return Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.NOT_FINITE, f"got {listed}, not a finite number: {why}")
    return Judged(phase, ResultKind.NOT_FINITE, f"{listed}: {why}")


def _judge_each_series(outcome: Outcome, success: Program | None, failure: Program | None) -> Judged:
    """Evaluate a query result that has several time series, when the conditions read only `result[0]`.

    The conditions are evaluated once per series, with that series moved to index 0. All series must give the same
    verdict. The other series stay in the list, because a condition may also test its length.
    """
    values = outcome.value
    count = len(outcome.value)
    if len(values) > SERIES_MAX:
        why = (
            f"got {count} series, but the condition reads only the first, and at most {SERIES_MAX} can be checked "
            "separately. Aggregate the series in the query"
        )
        return Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.SEVERAL, why, sample=True)
    orderings = ([series, *values[:index], *values[index + 1 :]] for index, series in enumerate(values))
    verdicts = [_by_conditions(success, failure, ordering, outcome.labels) for ordering in orderings]
    phases = {phase for phase, _ in verdicts}
    if len(phases) == 1:
        summary = _summarize(outcome.value, verdicts)
        return _judged_value(phases.pop(), ResultKind.SEVERAL, f"got {count} series with the same verdict: {summary}")
    tally = ", ".join(f"{sum(other is phase for other, _ in verdicts)} {phase}" for phase in sorted(phases))
    why = (
        f"got {count} series with different verdicts ({tally}), but the condition reads only the first. "
        "Aggregate the series in the query, or test all of them in the condition"
    )
    return Judged(AnalysisPhase.INCONCLUSIVE, ResultKind.SEVERAL, why, sample=True)


def _summarize(values: JSON, verdicts: list[tuple[AnalysisPhase, str]]) -> str:
    return verdicts[0][1] if len({why for _, why in verdicts}) == 1 else f"{verdicts[0][1]} and so on"


def join_outcomes(preview: Outcome, active: Outcome) -> Outcome:
    """Combine the measurements of the preview and the active revision into one: `{preview: ..., active: ...}`.

    If either measurement has an error or no data, so does the combined one.
    """
    first, last = sorted((preview, active), key=lambda outcome: outcome.finished_at)
    errors = [
        f"{name}: {outcome.error}" for name, outcome in zip(_SIDES, (preview, active), strict=True) if outcome.error
    ]
    value = {"preview": preview.value, "active": active.value}
    return Outcome(
        key=preview.key,
        started_at=min(preview.started_at, active.started_at),
        finished_at=last.finished_at,
        value=value,
        no_data=any(outcome.no_data or _is_empty(outcome.value) for outcome in (preview, active)),
        error="; ".join(errors),
        retry=first.retry and last.retry,
        labels={"preview": preview.labels, "active": active.labels},
    )


def numbers(value: JSON) -> tuple[float, ...] | None:
    """Convert a measured number or list of numbers to a tuple of floats. Return None for any other value.

    NaN, infinity and integers too large for a float also give None.
    """
    items = value if isinstance(value, list) else [value]
    if not all(isinstance(item, int | float) and not isinstance(item, bool) for item in items):
        return None
    try:
        return tuple(float(item) for item in items)
    except OverflowError:
        return None
