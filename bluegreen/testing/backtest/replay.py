"""Replays one analysis: chooses the runs, and combines the verdicts of its metrics. Times are in microseconds."""

from __future__ import annotations

import statistics
from array import array
from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from attrs import frozen

from bluegreen.core.analysis.verdict import WORST_FIRST
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import JSON, Metric
from bluegreen.core.units import duration_text
from bluegreen.reports.backtest.content import AnalysisBacktest, FailedPeriod, InjectionBacktest, MetricBacktest
from bluegreen.testing.backtest.counting import MetricReplay
from bluegreen.testing.backtest.injection import Regression, error_rate, judged_fields
from bluegreen.testing.backtest.judging import Judge, Verdicts
from bluegreen.testing.backtest.periods import Period, as_datetime, invalid, time_text
from bluegreen.testing.backtest.progress import ProgressReporter
from bluegreen.testing.backtest.recording import SECOND, Recording, microseconds
from bluegreen.testing.backtest.signatures import thresholds
from bluegreen.testing.backtest.smallest import FAILING, smallest_regressions
from bluegreen.testing.backtest.warnings import metric_warnings
from bluegreen.testing.history.series import TimeSeries

RUNS_MAX: Final = 2_000_000
"""Maximum number of runs of one analysis."""
_SEVERITY: Final = {phase: rank for rank, phase in enumerate(WORST_FIRST)}
"""Among metrics that end at the same time, the lowest number gives the run's verdict."""
_REPORT_EVERY: Final = 2000


@frozen
class Endings:
    """The verdict of each run, and the time at which a run that was not successful ended."""

    phases: Sequence[AnalysisPhase]
    times: Sequence[int]


class AnalysisReplay:
    """The runs of one analysis over the recordings of its metrics, within `period` if that is given.

    Raises `SpecError` if no run fits.
    """

    def __init__(
        self,
        name: str,
        recordings: Sequence[Recording],
        period: Period | None,
        step: int | None,
        excluded: Sequence[Period],
    ) -> None:
        self.name = name
        self.judges = {recording.metric.name: Judge(recording) for recording in recordings}
        self._recordings = recordings
        metrics = [recording.metric for recording in recordings]
        intervals = [microseconds(metric.interval_seconds) for metric in metrics if metric.interval_seconds]
        data_steps = [recording.step for recording in recordings if recording.step]
        self._step = max(1, step or min(intervals or data_steps, default=SECOND))
        self._duration = max(map(_duration, metrics))
        self._first = max(recording.first for recording in recordings)
        self._last = min(recording.last for recording in recordings)
        if period is not None:
            self._first = max(self._first, period[0])
            self._last = min(self._last, period[1])
        self._fitting = range(self._first, self._last - self._duration + 1, self._step)
        self._check_fit(period)
        self.idle_exclusions = list[Period]()
        """The excluded periods that no run overlaps."""
        self.warnings = list[str]()
        """The reasons to distrust the figures. `result` adds those that concern a metric."""
        self.starts = self._without(excluded)

    def _check_fit(self, period: Period | None) -> None:
        if 0 < len(self._fitting) <= RUNS_MAX:
            return
        spans = [(f"metric {entry.metric.name} has data", entry.first, entry.last) for entry in self._recordings]
        spans += [("--last and --end select the time", *period)] if period else []
        covered = "; ".join(f"{what} from {time_text(max(start, 0))} to {time_text(end)}" for what, start, end in spans)
        if self._fitting:
            message = f"{len(self._fitting):,} runs are more than the limit of {RUNS_MAX:,}: {covered}"
            raise invalid(self.name, message, "pass a longer --step, or a shorter --last")
        if self._last < self._first:
            raise invalid(self.name, f"the periods do not overlap: {covered}", "pass data for one common period")
        available = duration_text((self._last - self._first) / SECOND)
        lengths = f"takes {duration_text(self._duration / SECOND)}, but the data covers {available}"
        raise invalid(self.name, f"one run {lengths}: {covered}", "pass a longer history")

    def _without(self, excluded: Sequence[Period]) -> Sequence[int]:
        kept = bytearray([1]) * len(self._fitting)
        for start, end in excluded:
            low = bisect_left(self._fitting, start - self._duration)
            high = bisect_right(self._fitting, end)
            kept[low:high] = bytes(high - low)
            if low == high:
                self.idle_exclusions.append((start, end))
        if not any(kept):
            raise invalid(self.name, "every run overlaps an excluded period", "exclude less, or pass a longer history")
        return array("q", [start for start, is_kept in zip(self._fitting, kept, strict=True) if is_kept])

    def endings(self, metric: str, regression: Regression | None, progress: ProgressReporter) -> Endings:
        """Replay one metric in all runs, with a regression or as recorded."""
        replay = MetricReplay(Verdicts(self.judges[metric], regression))
        phases = list[AnalysisPhase]()
        times = array("q")
        for index, start in enumerate(self.starts):
            if not index % _REPORT_EVERY:
                progress.report(index / len(self.starts))
            phase, time = replay.run(start)
            phases.append(phase)
            times.append(time)
        return Endings(phases, times)

    def combined(self, by_metric: Mapping[str, Endings]) -> Endings:
        """Return how each run ends: with the first metric that is not successful, unless that is a dry run."""
        phases = [AnalysisPhase.SUCCESSFUL] * len(self.starts)
        times = array("q", [2**63 - 1]) * len(self.starts)
        for name, endings in by_metric.items():
            if self.judges[name].recording.metric.dry_run:
                continue
            for index, (phase, time) in enumerate(zip(endings.phases, endings.times, strict=True)):
                if phase is AnalysisPhase.SUCCESSFUL or time > times[index]:
                    continue
                if time < times[index] or _SEVERITY[phase] < _SEVERITY[phases[index]]:
                    phases[index] = phase
                    times[index] = time
        return Endings(phases, times)

    def result(
        self, injections: Sequence[tuple[str, tuple[str, Regression] | None]], progress: ProgressReporter
    ) -> AnalysisBacktest:
        """Replay the analysis. Each injection has its text and, if it applies here, its metric and regression."""
        by_metric = dict[str, Endings]()
        for name in self.judges:
            progress.begin(f"Replaying {name}")
            by_metric[name] = self.endings(name, None, progress)
            self.warnings += metric_warnings(self.judges[name], self.starts, by_metric[name].phases)
        runs = self.combined(by_metric)
        injected = list[InjectionBacktest]()
        for text, target in injections:
            progress.begin(f"Injecting {text}")
            changed = self.combined({**by_metric, target[0]: self.endings(*target, progress)}) if target else None
            injected.append(self._injection_result(text, runs, changed))
        counts = Counter(runs.phases)
        return AnalysisBacktest(
            name=self.name,
            start=as_datetime(self._first),
            end=as_datetime(self._last),
            step_seconds=self._step / SECOND,
            duration_seconds=self._duration / SECOND,
            runs=len(self.starts),
            successful=counts[AnalysisPhase.SUCCESSFUL],
            failed=sum(counts[phase] for phase in FAILING),
            inconclusive=counts[AnalysisPhase.INCONCLUSIVE],
            errors=counts[AnalysisPhase.ERROR],
            excluded_runs=len(self._fitting) - len(self.starts),
            disjoint_runs=self._disjoint_runs(),
            failed_periods=tuple(self._failed_periods(runs, by_metric)),
            injected=tuple(injected),
            metrics=tuple(self._metric_result(name, runs, endings, progress) for name, endings in by_metric.items()),
            gap_runs=self._gap_runs(runs),
        )

    def _gap_runs(self, runs: Endings) -> int:
        """Count the runs that ended as inconclusive at a time for which a metric has no data."""
        deciding = [entry for entry in self._recordings if not entry.metric.dry_run]
        return sum(
            phase is AnalysisPhase.INCONCLUSIVE and not all(entry.has_data(entry.row(time)) for entry in deciding)
            for phase, time in zip(runs.phases, runs.times, strict=True)
        )

    def _injection_result(self, text: str, recorded: Endings, changed: Endings | None) -> InjectionBacktest:
        runs = changed or recorded
        counts = Counter(runs.phases)
        delays = [
            (time - start) / SECOND
            for start, before, after, time in zip(self.starts, recorded.phases, runs.phases, runs.times, strict=True)
            if before is AnalysisPhase.SUCCESSFUL and after in FAILING
        ]
        return InjectionBacktest(
            injection=text,
            applies=changed is not None,
            runs=len(self.starts),
            successful=counts[AnalysisPhase.SUCCESSFUL],
            failed=sum(counts[phase] for phase in FAILING),
            inconclusive=counts[AnalysisPhase.INCONCLUSIVE],
            passed_as_recorded=recorded.phases.count(AnalysisPhase.SUCCESSFUL),
            detected=len(delays),
            median_detection_seconds=statistics.median(delays) if delays else None,
            worst_detection_seconds=max(delays, default=None),
        )

    def _disjoint_runs(self) -> int:
        """Count the runs that follow each other without sharing a measurement's interval or a sample."""
        span = max(
            _duration(entry.metric) + max(microseconds(entry.metric.interval_seconds), entry.step, 1)
            for entry in self._recordings
        )
        count = 0
        index = 0
        while index < len(self.starts):
            count += 1
            index = bisect_left(self.starts, self.starts[index] + span, index + 1)
        return count

    def _failed_periods(self, runs: Endings, by_metric: Mapping[str, Endings]) -> Iterator[FailedPeriod]:
        groups = list[list[int]]()
        reach = 0
        for index, phase in enumerate(runs.phases):
            if phase in FAILING:
                if not groups or self.starts[index] > reach:
                    groups.append([])
                groups[-1].append(index)
                reach = max(reach, runs.times[index], self.starts[index] + self._step)
        deciding = {name: entry for name, entry in by_metric.items() if not self.judges[name].recording.metric.dry_run}
        for group in groups:
            names = [name for name, entry in deciding.items() if any(_failed_by(entry, runs, run) for run in group)]
            end = max(runs.times[run] for run in group)
            yield FailedPeriod(as_datetime(self.starts[group[0]]), as_datetime(end), len(group), tuple(names))

    def _metric_result(self, name: str, runs: Endings, own: Endings, progress: ProgressReporter) -> MetricBacktest:
        progress.begin(f"Searching for the smallest regression of {name}")
        recording = self.judges[name].recording
        smallest = list[Regression]()
        if recording.metric.dry_run:
            failed = sum(phase in FAILING for phase in own.phases)
        else:
            failed = sum(_failed_by(own, runs, run) for run, phase in enumerate(runs.phases) if phase in FAILING)
            pairs = zip(self.starts, runs.phases, strict=True)
            passed = [start for start, phase in pairs if phase is AnalysisPhase.SUCCESSFUL]
            smallest = smallest_regressions(self.judges[name], passed, lambda: progress.report(0.0))
        plotted = list(_plotted(recording))
        return MetricBacktest(
            name=name,
            source=recording.source,
            dry_run=recording.metric.dry_run,
            series=tuple(series for series, _ in plotted),
            series_thresholds=tuple(limits for _, limits in plotted),
            failed=failed,
            smallest_regressions=tuple(regression.text(name) for regression in smallest),
        )


def _duration(metric: Metric) -> int:
    return microseconds(metric.initial_delay_seconds) + (metric.wanted - 1) * microseconds(metric.interval_seconds)


def _failed_by(metric: Endings, runs: Endings, run: int) -> bool:
    return metric.phases[run] in FAILING and metric.times[run] == runs.times[run]


def _plotted(recording: Recording) -> Iterator[tuple[TimeSeries, tuple[float, ...]]]:
    """Yield each series that the metric's verdict depends on, with its thresholds."""
    if test := recording.metric.sequential_test:
        times = array("d")
        rates = array("d")
        for time in recording.sample_times():
            if (rate := error_rate(recording, recording.row(time))) is not None:
                times.append(time / SECOND)
                rates.append(rate)
        yield TimeSeries("error rate", times, rates), (test.acceptable_rate, test.unacceptable_rate)
        return
    for name in judged_fields(recording):
        indexes = recording.fields[name]

        def result_of(value: float, other: float, indexes: Sequence[int] = indexes) -> JSON:
            result = recording.result([value if index in indexes else other for index in range(len(recording.series))])
            if recording.both:
                return {"preview": result, "active": recording.result([other] * len(recording.series))}
            return result

        limits = thresholds(recording.metric, result_of)
        yield from ((recording.series[index], limits) for index in indexes)
