"""The rules by which the outcome of a Job or a command takes precedence over a metric's conditions.

Argo Rollouts ignores the conditions of a Job metric, so templates written for it have conditions that nothing ever
evaluated. bluegreen evaluates conditions, because a Job can print a result. These rules keep such templates correct:

- A condition that treats the Job's `result` as a scalar is ignored.
- A failed Job fails, unless a condition reads `result.succeeded` or `result.failed` as a boolean.
- A Job that could not start never passes.
- A missing field never passes, unless a condition tests whether the field exists.

A command that exits with a code other than 0 fails, unless a condition uses a field of its result.

The rules are applied to each measurement and not when a manifest is loaded. They therefore also hold for a metric that
was built in Python or stored by an earlier version. For a metric that measures both revisions, they apply to the
result of the new revision, `result.preview`.
"""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.core.conditions.result_fields import FieldPath, FieldUse, field_use
from bluegreen.core.json_values import brief
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import JSON, Metric

JOB: Final = "job"
"""The name of the provider that runs Kubernetes Jobs."""
_COMMAND: Final = "command"
_OUTCOME_FIELDS: Final = ("succeeded", "failed")
_JOB_DEFAULTS: Final = ("result.succeeded", "result.failed")
"""The success and failure conditions that a Job metric without conditions gets when its manifest is loaded."""
_WHY_MAX: Final = 300
"""Maximum number of characters of the reason why a Job did not succeed, in a message."""
type _Verdict = tuple[AnalysisPhase, str]


def without_ignored_conditions(metric: Metric, outcome: Outcome) -> Metric:
    """Return the metric with only those conditions that apply to this measurement of a Job.

    The default conditions are removed too, because they only repeat the rules. Other metrics are returned unchanged.
    """
    if _job_result(metric, outcome) is None:
        return metric
    if (metric.success_condition, metric.failure_condition) == _JOB_DEFAULTS:
        return evolve(metric, success_condition="", failure_condition="")
    success, failure = _uses(metric)
    return evolve(metric, success_condition=success.for_map, failure_condition=failure.for_map)


def overriding_verdict(metric: Metric, outcome: Outcome, phase: AnalysisPhase) -> _Verdict | None:
    """Return the verdict and its explanation if a rule overrides `phase`, the verdict of the conditions, or None.

    `metric` is the result of `without_ignored_conditions`.
    """
    if metric.provider == _COMMAND:
        return _command_verdict(metric, outcome)
    job = _job_result(metric, outcome)
    if job is None:
        return None
    conditions_decide = _reads_outcome(metric) and phase is not AnalysisPhase.ERROR
    why = brief(job.get("why") or "no reason is known", _WHY_MAX)
    if job["failed"] and not conditions_decide:
        return AnalysisPhase.FAILED, f"ran {_label(job)}, which failed: {why}"
    if not (job["failed"] or job["succeeded"] or (conditions_decide and phase is AnalysisPhase.FAILED)):
        return AnalysisPhase.INCONCLUSIVE, f"{_label(job)} could not run: {why}"
    return _passed_job_verdict(metric, job) if phase is AnalysisPhase.SUCCESSFUL else None


def _reads_outcome(metric: Metric) -> bool:
    """Return True if the conditions read `succeeded` or `failed`, and only as booleans.

    In a Job's own status these fields are numbers of pods, but here `result.failed == 1` is false for every Job.
    """
    outcome = {(*_prefix(metric), name) for name in _OUTCOME_FIELDS}
    uses = _uses(metric)
    return any(outcome & use.read for use in uses) and not any(outcome & use.not_boolean for use in uses)


def _passed_job_verdict(metric: Metric, job: dict[str, JSON]) -> _Verdict | None:
    """Return an error if the conditions passed although a field is missing, as `default(result.typo, 0) == 0` does."""
    prefix = _prefix(metric)
    defaulted = {path[-1] for use in _uses(metric) for path in use.defaulted if path[:-1] == prefix}
    if missing := sorted(defaulted - job.keys()):
        why = f"the result of {_label(job)} has no field {brief(missing[0])}"
        return AnalysisPhase.ERROR, f"{why}. Print the field as JSON on the last line of the log, or test it with has()"
    if metric.success_condition or metric.failure_condition or metric.sequential_test:
        return None
    return AnalysisPhase.SUCCESSFUL, f"{_label(job)} completed"


def _command_verdict(metric: Metric, outcome: Outcome) -> _Verdict | None:
    code = _fields(metric, outcome).get("exitCode")
    if type(code) is not int or code == 0 or any(use.has_fields for use in _uses(metric)):
        return None
    return AnalysisPhase.FAILED, f"ran a command, which failed: exit code {code}"


def _job_result(metric: Metric, outcome: Outcome) -> dict[str, JSON] | None:
    """Return the result of the metric's Job, or None if the measurement has none.

    A simulation, or a program's own provider with the name `job`, may return values of any other form.
    """
    fields = _fields(metric, outcome) if metric.provider == JOB else {}
    return fields if all(isinstance(fields.get(name), bool) for name in _OUTCOME_FIELDS) else None


def _fields(metric: Metric, outcome: Outcome) -> dict[str, JSON]:
    """Return the fields of the result for the new revision. They are empty if that result is not a map."""
    value = outcome.value
    for key in _prefix(metric):
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def _prefix(metric: Metric) -> FieldPath:
    return ("preview",) if metric.both else ()


def _uses(metric: Metric) -> tuple[FieldUse, FieldUse]:
    return field_use(metric.success_condition), field_use(metric.failure_condition)


def _label(job: dict[str, JSON]) -> str:
    return f"Job {brief(job['job'])}" if job.get("job") else "a Job"
