"""Computes how one metric ends in each run, in a time that does not depend on the metric's `count`.

The engine adds one measurement at a time, and calls `settled` after each. Here a run skips ahead to the next
measurement at which `settled` can end it, and reads its counters from running totals. The verdict still comes from
`settled`. A measurement error interrupts the skipping, because its backoff shifts all later measurements.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Hashable, Sequence
from datetime import timedelta
from typing import Final

from attrs import define

from bluegreen.core.analysis.comparison import SAMPLES_MAX, critical_distance, median
from bluegreen.core.analysis.run import error_backoff_s
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.analysis.verdict import settled
from bluegreen.core.runs import AnalysisPhase, MetricResult, SequentialScore
from bluegreen.core.spec import Comparison, Direction
from bluegreen.testing.backtest.judging import EPOCH, Verdicts
from bluegreen.testing.backtest.recording import microseconds
from bluegreen.testing.backtest.stretch import Stretch

_BLOCK_MIN: Final = 12
"""Minimum number of measurements between the starts of two stretches."""
_CACHE_MAX: Final = 20_000


@define
class _Tally:
    """The part of a `MetricResult` that its verdict depends on. `errors_lasted` is in microseconds."""

    count: int = 0
    successful: int = 0
    failed: int = 0
    inconclusive: int = 0
    samples: int = 0
    passed: int = 0
    consecutive_success: int = 0
    consecutive_no_data: int = 0
    consecutive_error: int = 0
    errors_lasted: int = 0
    score: float = 0.0
    failed_requests: float = 0.0
    requests: float = 0.0
    weighted_requests: float = 0.0
    squared_weights: float = 0.0
    preview: Sequence[float] = ()
    active: Sequence[float] = ()


class MetricReplay:
    """Replays one metric over the verdicts on its samples. Times are in microseconds."""

    def __init__(self, verdicts: Verdicts) -> None:
        metric = verdicts.recording.metric
        self._verdicts = verdicts
        self._metric = metric
        self._wanted = metric.wanted
        self._delay = microseconds(metric.initial_delay_seconds)
        self._spacing = max(1, microseconds(metric.interval_seconds or metric.error_backoff_seconds))
        self._block = max(metric.wanted, _BLOCK_MIN)
        self._cusum = Cusum.of(metric.sequential_test, metric.wanted) if metric.sequential_test else None
        self._ends_on_streak = metric.consecutive_success_limit > 0 and not (metric.comparison or self._cusum)
        self._stretches: dict[int, dict[int, Stretch]] = {}
        self._phases: dict[Hashable, AnalysisPhase] = {}

    def run(self, start: int) -> tuple[AnalysisPhase, int]:
        """Return the metric's verdict in a run that begins at `start`, and its time. Fastest for increasing times."""
        time = start + self._delay
        spacing = self._spacing
        current = time // spacing // self._block
        if current not in self._stretches:
            self._stretches = {block: entry for block, entry in self._stretches.items() if block > current}
        tally = _Tally()
        wait = 0
        while True:
            stretch, begin = self._stretch_at(time)
            end = self._next_stop(stretch, begin, tally)
            self._add(stretch, begin, end, tally)
            tally.errors_lasted = tally.errors_lasted + wait if tally.consecutive_error > 1 else 0
            time += (end - begin - 1) * spacing
            phase = self._phase(tally)
            if phase is not AnalysisPhase.RUNNING:
                return phase, time
            errors = tally.consecutive_error
            wait = microseconds(error_backoff_s(self._metric, errors)) if errors else spacing
            time += wait

    def _stretch_at(self, time: int) -> tuple[Stretch, int]:
        """Return a stretch with a measurement at `time` and at least `count` more, and that measurement's position."""
        slot, offset = divmod(time, self._spacing)
        block, begin = divmod(slot, self._block)
        by_offset = self._stretches.setdefault(block, {})
        stretch = by_offset.get(offset)
        if stretch is None:
            first = time - begin * self._spacing
            times = range(first, first + (self._block + self._wanted) * self._spacing, self._spacing)
            stretch = by_offset[offset] = Stretch(self._metric, *self._verdicts.at(times))
        return stretch, begin

    def _next_stop(self, stretch: Stretch, begin: int, tally: _Tally) -> int:
        """Return the first position after `begin` at which the metric may end, or at which a measurement fails."""
        metric = self._metric
        end = min(stretch.size, _after(stretch.counted, begin, self._wanted - tally.count))
        if stretch.errors[end] > stretch.errors[begin]:
            end = _after(stretch.errors, begin, 1)
        if stretch.failed[end] > stretch.failed[begin] and metric.failure_limit >= 0:
            end = min(end, _after(stretch.failed, begin, metric.failure_limit + 1 - tally.failed))
        if stretch.inconclusive[end] > stretch.inconclusive[begin]:
            end = min(end, _after(stretch.inconclusive, begin, metric.inconclusive_limit + 1 - tally.inconclusive))
        if stretch.awaited[end] > stretch.awaited[begin]:
            end = min(end, stretch.gaps.reached(begin, tally.consecutive_no_data, begin + 1))
        if self._ends_on_streak:
            samples = _after(stretch.samples, begin, metric.samples_wanted - tally.samples)
            passed = _after(stretch.passed, begin, bool(metric.samples_wanted) - tally.passed)
            end = min(end, stretch.successes.reached(begin, tally.consecutive_success, max(samples, passed)))
        if self._cusum is not None:
            end = min(end, stretch.scores.failure(begin, tally.score))
        return end

    def _add(self, stretch: Stretch, begin: int, end: int, tally: _Tally) -> None:
        """Add the measurements in a range to the tally. Only the last of them can be an error."""
        tally.count += stretch.counted[end] - stretch.counted[begin]
        tally.successful += stretch.successful[end] - stretch.successful[begin]
        tally.failed += stretch.failed[end] - stretch.failed[begin]
        tally.inconclusive += stretch.inconclusive[end] - stretch.inconclusive[begin]
        tally.samples += stretch.samples[end] - stretch.samples[begin]
        tally.passed += stretch.passed[end] - stretch.passed[begin]
        if self._metric.consecutive_success_limit:
            tally.consecutive_success = stretch.successes.at(begin, end, tally.consecutive_success)
        if tally.consecutive_no_data or stretch.awaited[end] > stretch.awaited[begin]:
            tally.consecutive_no_data = stretch.gaps.at(begin, end, tally.consecutive_no_data)
        if stretch.errors[end] == stretch.errors[begin]:
            tally.consecutive_error = 0
        else:
            tally.consecutive_error = tally.consecutive_error + 1 if end == begin + 1 else 1
        if self._cusum is not None:
            scores = stretch.scores
            if tally.count < self._wanted or scores.failure(begin, tally.score) == end:
                tally.score = scores.at(begin, end, tally.score)
            tally.failed_requests += scores.errors[end] - scores.errors[begin]
            tally.requests += scores.requests[end] - scores.requests[begin]
            tally.weighted_requests += scores.weighted_requests[end] - scores.weighted_requests[begin]
            tally.squared_weights += scores.squared_weights[end] - scores.squared_weights[begin]
        if self._metric.comparison is not None:
            preview, active = stretch.compared(begin, end, SAMPLES_MAX)
            tally.preview = [*tally.preview, *preview][-SAMPLES_MAX:]
            tally.active = [*tally.active, *active][-SAMPLES_MAX:]

    def _phase(self, tally: _Tally) -> AnalysisPhase:
        """Return the verdict of `settled`, which is cached for tallies that it cannot tell apart."""
        metric = self._metric
        score = None
        statistics: Hashable = None
        if self._cusum is not None:
            score = SequentialScore(
                tally.score, tally.failed_requests, tally.requests, tally.weighted_requests, tally.squared_weights
            )
            statistics = (self._cusum.fails(score), self._cusum.passes(score))
        elif metric.comparison is not None and tally.count >= self._wanted:
            statistics = _comparison_key(tally.preview, tally.active, metric.comparison)
        counters = (tally.count, tally.successful, tally.failed, tally.inconclusive, tally.samples, tally.passed)
        streaks = (tally.consecutive_success, tally.consecutive_no_data, tally.consecutive_error)
        key = (counters, streaks, tally.errors_lasted, statistics)
        phase = self._phases.get(key)
        if phase is None:
            if len(self._phases) >= _CACHE_MAX:
                self._phases.clear()
            phase = self._phases[key] = settled(metric, _as_result(metric.name, tally, score)).phase
        return phase


def _after(totals: list[int], begin: int, more: int) -> int:
    """Return the first position after `begin` at which a counter has grown by `more`."""
    return bisect_left(totals, totals[begin] + more, begin + 1)


def _as_result(name: str, tally: _Tally, score: SequentialScore | None) -> MetricResult:
    return MetricResult(
        name,
        phase=AnalysisPhase.RUNNING,
        count=tally.count,
        successful=tally.successful,
        failed=tally.failed,
        inconclusive=tally.inconclusive,
        consecutive_error=tally.consecutive_error,
        consecutive_success=tally.consecutive_success,
        consecutive_no_data=tally.consecutive_no_data,
        samples=tally.samples,
        passed=tally.passed,
        error_since=EPOCH if tally.consecutive_error else None,
        last_finished_at=EPOCH + timedelta(microseconds=tally.errors_lasted),
        preview=tuple(tally.preview),
        active=tuple(tally.active),
        sequential=score,
    )


def _comparison_key(preview: Sequence[float], active: Sequence[float], comparison: Comparison) -> Hashable:
    """Return a key that is equal for equally long samples to which `compare` gives the same verdict.

    `compare` sorts all pairwise differences. It fails if few enough of them are tolerable, which is cheaper to count.
    """
    size = len(preview)
    if size < 2 or preview == active or (new := sorted(preview)) == (old := sorted(active)):
        return size
    allowed = comparison.tolerance * abs(median(old))
    tolerable = size * size
    if comparison.direction is not Direction.LOWER:
        tolerable = _pairs_within(new, old, allowed)
    if comparison.direction is not Direction.HIGHER:
        tolerable = min(tolerable, _pairs_within(old, new, allowed))
    ties = [count for values in (new, old) if len(set(values)) < size for count in Counter(values).values()]
    reach = critical_distance(size, size, comparison.confidence, ties)
    return size, tolerable < size * size / 2 - reach


def _pairs_within(higher: list[float], lower: list[float], allowed: float) -> int:
    """Count the pairs of values from two sorted lists in which the first exceeds the second by at most `allowed`."""
    size = len(lower)
    pairs = 0
    index = 0
    for value in higher:
        while index < size and value - lower[index] > allowed:
            index += 1
        pairs += size - index
    return pairs
