"""Computes the verdict of a metric from its measurements, and the verdict of a run from its metrics."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import timedelta

from attrs import evolve

from bluegreen.core.analysis.comparison import SAMPLES_MAX, compare
from bluegreen.core.analysis.measurement import Judged, judge, numbers
from bluegreen.core.analysis.sequential import MEASUREMENTS_TO_FAIL, Cusum
from bluegreen.core.json_values import printable, truncated
from bluegreen.core.record import elapsed
from bluegreen.core.runs import AnalysisPhase, Measurement, MetricResult, ResultKind, SequentialScore
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Metric, SequentialTest
from bluegreen.core.spec.analysis import ignores_revision
from bluegreen.core.units import plural

WORST_FIRST = (AnalysisPhase.FAILED, AnalysisPhase.ERROR, AnalysisPhase.INCONCLUSIVE)
"""The phases that are worse than Successful, worst first. Argo uses this order to combine the metrics of a run."""
SAME_QUERY = "the comparison gets the same data for both revisions; select the revision in the query with {{revision}}"


def add_measurement(metric: Metric, result: MetricResult, outcome: Outcome) -> MetricResult:
    """Evaluate a new measurement (`outcome`), and return the metric's accumulated `result` with it added.

    If further measurements cannot change the metric's verdict, the verdict is set too.
    """
    judged = judge(metric, outcome)
    unmet_condition = judged.phase is AnalysisPhase.FAILED and judged.came is ResultKind.VALUE  # starts with a verb
    result = _with_samples(metric, result, outcome, judged)
    result, judged = _with_score(metric, result, judged)
    why = printable(judged.why).strip()  # text from an external service ends up on terminals
    phase = judged.phase
    error = judged.phase is AnalysisPhase.ERROR
    skipped = judged.skipped
    succeeded = phase is AnalysisPhase.SUCCESSFUL
    measurement = Measurement(
        result.taken,
        phase,
        judged.came,
        why,
        outcome.started_at,
        outcome.finished_at,
        truncated(outcome.value),
        truncated(outcome.labels),
        skipped,
    )
    result = evolve(
        result,
        phase=AnalysisPhase.RUNNING,
        message=f"metric {metric.name}{'' if unmet_condition else ':'} {why}",
        dry_run=metric.dry_run,
        taken=result.taken + 1,
        count=result.count + (not error and not judged.awaited),
        successful=result.successful + succeeded,
        failed=result.failed + (phase is AnalysisPhase.FAILED),
        inconclusive=result.inconclusive + (phase is AnalysisPhase.INCONCLUSIVE and not skipped and not judged.awaited),
        consecutive_no_data=result.consecutive_no_data + judged.awaited if error or judged.awaited else 0,
        error=result.error + error,
        consecutive_error=result.consecutive_error + 1 if error else 0,
        consecutive_success=result.consecutive_success
        if error or skipped or judged.awaited
        else (result.consecutive_success + 1) * succeeded,
        samples=result.samples + judged.sample,
        passed=result.passed + (judged.sample and succeeded),
        error_since=(result.error_since or outcome.finished_at) if error else None,
        last_finished_at=outcome.finished_at,
        measurements=(*result.measurements, measurement)[-max(metric.retention, 1) :],
        half=(),
    )
    return settled(metric, result)


def _with_samples(metric: Metric, result: MetricResult, outcome: Outcome, judged: Judged) -> MetricResult:
    """Add a measurement's preview and active values to those collected for the metric's statistical comparison.

    Only the newest `SAMPLES_MAX` values of each revision are kept.
    """
    if metric.comparison is None or judged.came is not ResultKind.VALUE:
        return result
    preview = numbers(outcome.value["preview"])
    active = numbers(outcome.value["active"])
    if preview is None or active is None:
        return result
    return evolve(
        result,
        preview=(*result.preview, *preview)[-SAMPLES_MAX:],
        active=(*result.active, *active)[-SAMPLES_MAX:],
    )


def _with_score(metric: Metric, result: MetricResult, judged: Judged) -> tuple[MetricResult, Judged]:
    """Add a measurement's counts to the metric's sequential test. The measurement that reaches the limit has failed."""
    if metric.sequential_test is None or judged.counts is None:
        return result, judged
    cusum = Cusum.of(metric.sequential_test, metric.wanted)
    score = cusum.added(result.sequential, judged.counts)
    phase = AnalysisPhase.FAILED if cusum.fails(score) else judged.phase
    why = f"{judged.why} (score {score.score:.1f}, limit {cusum.limit:.1f})"
    return evolve(result, sequential=score), evolve(judged, phase=phase, why=why)


def settled(metric: Metric, result: MetricResult) -> MetricResult:
    """Return the metric's `result` with its final verdict set, or unchanged if more measurements are needed.

    The metric ends early if it exceeds its error limit, its inconclusive limit or its failure limit. The limits are
    checked in that order, as in Argo. The metric also ends early once it has enough consecutive successes. A
    sequential test fails the metric whatever the failure limit is, and never passes it early.

    Unless the metric sets `on_no_data`, an empty result is retried. The metric is inconclusive once it has had more
    empty results in a row than its consecutive error limit allows.

    If the metric does not end early, it ends after `count` measurements. It is then inconclusive if too few of them
    returned data. It is successful only if a measurement that returned data succeeded.
    """
    why = result.message
    test = metric.sequential_test
    if test and result.sequential and Cusum.of(test, metric.wanted).fails(result.sequential):
        finding = f"the sequential test finds an error rate above the acceptable {_percent(test.acceptable_rate)}"
        return _finished(result, AnalysisPhase.FAILED, f"{why}: {finding}")
    if result.consecutive_error > metric.consecutive_error_limit:
        return _finished(result, AnalysisPhase.ERROR, f"{why} ({_ordinal(result.consecutive_error)} error in a row)")
    if result.error_since and result.last_finished_at and result.consecutive_error > 1:
        lasted = elapsed(result.error_since, result.last_finished_at)
        if lasted >= timedelta(seconds=metric.error_total_seconds):
            return _finished(
                result,
                AnalysisPhase.ERROR,
                f"{why} (every measurement has ended in an error for {lasted.total_seconds():.0f} s)",
            )
    if result.consecutive_no_data > metric.consecutive_error_limit:
        times = _ordinal(result.consecutive_no_data)
        return _inconclusive(result, f"metric {metric.name}: no data ({times} time in a row)", lacks_data=True)
    if result.inconclusive > metric.inconclusive_limit:
        tally = f"{_ordinal(result.inconclusive)} inconclusive measurement, limit {metric.inconclusive_limit}"
        return _inconclusive(result, f"{why} ({tally})", lacks_data=_has_gap(result, last=1))
    if 0 <= metric.failure_limit < result.failed:
        failures = f"{plural(result.failed, 'failure')}, limit {metric.failure_limit}"
        return _finished(result, AnalysisPhase.FAILED, f"{why} ({failures})")
    streak = 0 if metric.comparison or test else metric.consecutive_success_limit
    if 0 < streak <= result.consecutive_success and _has_enough_evidence(metric, result):
        return _finished(result, AnalysisPhase.SUCCESSFUL, f"{why}, {_ordinal(streak)} success in a row")
    return _final_verdict(metric, result) if result.count >= metric.wanted else result


def _final_verdict(metric: Metric, result: MetricResult) -> MetricResult:
    """Return the verdict of a metric that has taken all `count` measurements without exceeding any limit."""
    name = f"metric {metric.name}"
    total = f"of {plural(result.count, 'measurement')}"
    if result.samples < metric.samples_wanted:
        samples = f"too few measurements returned data for a verdict ({result.samples} of {metric.samples_wanted})"
        return _inconclusive(result, f"{result.message}; {samples}", lacks_data=True)
    if not result.successful:
        why = f"{result.message}; none {total} succeeded"
        if result.failed:
            return _finished(result, AnalysisPhase.FAILED, why)
        return _inconclusive(result, why, lacks_data=not result.samples or _has_gap(result, last=1))
    if not _has_enough_evidence(metric, result):
        why = f"{result.message}; the only measurements that succeeded had no usable data"
        return _inconclusive(result, why, lacks_data=True)
    if (streak := metric.consecutive_success_limit) > result.consecutive_success:
        why = f"{result.message}; needed {streak} successes in a row, got {result.consecutive_success}"
        if metric.failure_limit < 0:
            return _finished(result, AnalysisPhase.FAILED, why)
        # The counters also cover the measurements that are no longer stored.
        return _inconclusive(result, why, lacks_data=result.passed == result.samples or _has_gap(result, last=streak))
    if ignores_revision(metric):  # only now, so that the metric's conditions can still fail it
        return _inconclusive(result, f"{name}: {SAME_QUERY}", lacks_data=False)
    if metric.comparison is not None:
        compared = compare(result.preview, result.active, metric.comparison)
        if compared.phase is AnalysisPhase.INCONCLUSIVE:
            return _inconclusive(result, f"{name}: {compared.why}", lacks_data=True)
        return _finished(result, compared.phase, f"{name}: {compared.why}")
    if metric.sequential_test is not None:
        return _sequential_verdict(metric, metric.sequential_test, result)
    return _finished(result, AnalysisPhase.SUCCESSFUL, f"{name}: {result.successful} {total} successful")


def _sequential_verdict(metric: Metric, test: SequentialTest, result: MetricResult) -> MetricResult:
    """Return the verdict of a sequential test that never reached its limit. It passes only with enough evidence."""
    cusum = Cusum.of(test, metric.wanted)
    score = result.sequential or SequentialScore()
    totals = f"metric {metric.name}: {score.errors:.6g} errors in {score.requests:.10g} requests"
    if cusum.passes(score):
        return _finished(result, AnalysisPhase.SUCCESSFUL, f"{totals} pass the sequential test")
    each = cusum.requests_needed(metric.wanted)
    needed = f"{each} requests in each of its {metric.wanted}" if each else f"more than {MEASUREMENTS_TO_FAIL}"
    why = (
        f"{totals} are too few to rule out an error rate of {_percent(test.unacceptable_rate)}: "
        f"the sequential test needs {needed} measurements"
    )
    return _inconclusive(result, why, lacks_data=True)


def _percent(rate: float) -> str:
    return f"{rate * 100:.4g}%"


def _has_enough_evidence(metric: Metric, result: MetricResult) -> bool:
    """Return True if enough measurements returned data (`min_samples`), and at least one of those succeeded.

    Always True if the metric requires no samples.
    """
    return result.samples >= metric.samples_wanted and (result.passed > 0 or metric.samples_wanted == 0)


def _finished(result: MetricResult, phase: AnalysisPhase, message: str) -> MetricResult:
    return evolve(result, phase=phase, message=message)


def _inconclusive(result: MetricResult, message: str, *, lacks_data: bool) -> MetricResult:
    """End the metric without a verdict. It `lacks_data` if it had none, too little, or NaN or infinity."""
    return evolve(result, phase=AnalysisPhase.INCONCLUSIVE, message=message, lacks_data=lacks_data)


def _has_gap(result: MetricResult, *, last: int) -> bool:
    """Return True if one of the `last` measurements had no data, or NaN or infinity."""
    return any(entry.came in (ResultKind.NO_DATA, ResultKind.NOT_FINITE) for entry in result.measurements[-last:])


def verdict(results: Iterable[MetricResult]) -> AnalysisPhase:
    """Return the overall status of an analysis run, given the `results` of its metrics.

    The run takes the worst status among its finished metrics, but is Successful only once all metrics have finished.
    Dry-run metrics must finish too, but their verdicts are ignored.
    """
    all_results = list(results)
    phases = {result.phase for result in all_results if not result.dry_run}
    for phase in WORST_FIRST:
        if phase in phases:
            return phase
    return (
        AnalysisPhase.SUCCESSFUL if all(result.phase.is_terminal for result in all_results) else AnalysisPhase.RUNNING
    )


def _ordinal(number: int) -> str:
    if 10 <= number % 100 <= 20:
        return f"{number}th"
    return f"{number}{ {1: 'st', 2: 'nd', 3: 'rd'}.get(number % 10, 'th') }"
