"""Formats the figures of a backtest, and compares them with the user's limits."""

from __future__ import annotations

import math
from datetime import UTC, datetime

from attrs import frozen

from bluegreen.core.units import plural
from bluegreen.reports.backtest.content import (
    AnalysisBacktest,
    BacktestContent,
    FailedPeriod,
    InjectionBacktest,
    MetricBacktest,
)
from bluegreen.views.text import format_duration


@frozen
class LimitCheck:
    """The comparison of one rate with a limit."""

    passed: bool
    message: str


def checks_of(
    result: BacktestContent, max_false_rollbacks: float | None, min_detection: float | None
) -> list[LimitCheck]:
    """Compare each analysis with the limits that are not None. A rate that could not be measured never passes."""
    checks = list[LimitCheck]()
    if max_false_rollbacks is not None:
        if all(metric.dry_run for analysis in result.analyses for metric in analysis.metrics):
            checks.append(LimitCheck(False, "there is no false rollback rate, because only dry runs were replayed"))
        else:
            checks += (_check_rollbacks(analysis, max_false_rollbacks) for analysis in result.analyses)
    if min_detection is not None:
        for entries in zip(*(analysis.injected for analysis in result.analyses), strict=True):
            pairs = zip(result.analyses, entries, strict=True)
            applied = [_check_detection(analysis, entry, min_detection) for analysis, entry in pairs if entry.applies]
            checks += applied or [LimitCheck(False, f"no analysis replays the metric of {entries[0].injection}")]
    return checks


def _check_rollbacks(analysis: AnalysisBacktest, limit: float) -> LimitCheck:
    if analysis.inconclusive > analysis.runs / 2:
        reason = f"{percent(analysis.inconclusive / analysis.runs)} of its runs were inconclusive"
        return LimitCheck(False, f"{analysis.name} has no reliable false rollback rate, because {reason}")
    rate = analysis.failed / (analysis.runs - analysis.gap_runs)
    message = f"{analysis.name} rolls back {_beside(rate, limit)} of good builds"
    if analysis.gap_runs:
        message += f", not counting {plural(analysis.gap_runs, 'run', ',')} without data"
    return LimitCheck(rate <= limit, f"{message}; the maximum is {100 * limit:.10g}%")


def _check_detection(analysis: AnalysisBacktest, injected: InjectionBacktest, limit: float) -> LimitCheck:
    rate = injected.detection_rate
    if rate is None:
        message = f"{analysis.name} has no detection rate for {injected.injection}, because no run passed as recorded"
        return LimitCheck(False, message)
    message = f"{analysis.name} detects {injected.injection} in {_beside(rate, limit)} of runs"
    return LimitCheck(rate >= limit, f"{message}; the minimum is {100 * limit:.10g}%")


def _beside(rate: float, limit: float) -> str:
    """Format a rate with enough digits to show on which side of the limit it is."""
    for text in (percent(rate), *(f"{100 * rate:.{digits}g}%" for digits in range(3, 7))):
        if (float(text.removesuffix("%")) - round(100 * limit, 10)) * (rate - limit) > 0:
            return text
    return f"{100 * rate:.7g}%"


def percent(rate: float) -> str:
    """Format a fraction as a percentage. Only 0 and 1 are shown as `0%` and `100%`."""
    if rate in (0, 1):
        return f"{rate:.0%}"
    distance = 100 * min(rate, 1 - rate)
    return f"{rate:.{max(1, -math.floor(math.log10(distance)))}%}"


def covered(analysis: AnalysisBacktest) -> str:
    """Return the period of an analysis's data, such as `2026-03-02 00:00 to 2026-03-16 00:00 UTC`."""
    return f"{analysis.start.astimezone(UTC):%Y-%m-%d %H:%M} to {analysis.end.astimezone(UTC):%Y-%m-%d %H:%M} UTC"


def confidence(analysis: AnalysisBacktest) -> str:
    """Return the confidence interval of the false rollback rate, and the number of runs that it is based on."""
    low, high = analysis.false_rollback_interval
    return f"95% interval {percent(low)} to {percent(high)}, from {plural(analysis.disjoint_runs, 'disjoint run', ',')}"


def period_text(start: datetime, end: datetime) -> str:
    """Return a period in the form that `--exclude` accepts, rounded outwards to at least one whole second."""
    first = math.floor(start.timestamp())
    last = max(math.ceil(end.timestamp()), first + 1)
    return "/".join(f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%SZ}" for seconds in (first, last))


def largest_periods(analysis: AnalysisBacktest, limit: int) -> list[FailedPeriod]:
    """Return the `limit` periods in which the most runs failed, largest first."""
    return sorted(analysis.failed_periods, key=lambda period: -period.runs)[:limit]


def periods_heading(analysis: AnalysisBacktest, limit: int) -> str:
    """Return the number of failed runs and of their periods, and say so if only `limit` periods are listed."""
    count = len(analysis.failed_periods)
    errors = f" ({analysis.errors:,} with an Error)" if analysis.errors else ""
    listed = f"; the {limit} largest" if count > limit else ""
    return f"{plural(analysis.failed, 'run', ',')}{errors} in {plural(count, 'period', ',')}{listed}"


def schedule(analysis: AnalysisBacktest) -> str:
    """Return the spacing and the length of the runs."""
    length = f", each {seconds_text(analysis.duration_seconds)} long" if analysis.duration_seconds else ""
    excluded = f"; {analysis.excluded_runs:,} more excluded" if analysis.excluded_runs else ""
    return f"one every {seconds_text(analysis.step_seconds)}{length}{excluded}"


def inconclusive(analysis: AnalysisBacktest) -> str:
    """Return the share and the number of the runs that were inconclusive as recorded."""
    return f"{percent(analysis.inconclusive / analysis.runs)} ({plural(analysis.inconclusive, 'run', ',')})"


def detection(injected: InjectionBacktest) -> str:
    """Return the detection rate of an injection, with the number of runs that it refers to."""
    if injected.detection_rate is None:
        return "unknown, because no run passed as recorded"
    runs = plural(injected.passed_as_recorded, "run", ",")
    return f"{percent(injected.detection_rate)} of {runs} that passed as recorded"


def detection_time(injected: InjectionBacktest) -> str:
    """Return the median and the worst time to detection, or an empty string if nothing was detected."""
    median = injected.median_detection_seconds
    worst = injected.worst_detection_seconds
    return "" if median is None or worst is None else f"median {seconds_text(median)}, worst {seconds_text(worst)}"


def smallest_regressions(analysis: AnalysisBacktest, metric: MetricBacktest) -> str:
    """Return the smallest regressions that a metric catches, in the form that `--inject` accepts."""
    if not analysis.successful:
        return f"unknown for {metric.name}, because no run passed as recorded"
    return ", ".join(metric.smallest_regressions) or f"none for {metric.name}"


def seconds_text(seconds: float) -> str:
    """Format a duration: `0.5s`, `4m 30s`."""
    return f"{seconds:.3g}s" if seconds < 59.5 else format_duration(round(seconds))
