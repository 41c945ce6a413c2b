"""Running totals over consecutive measurements, which many overlapping runs share.

Positions lie between measurements: the range `begin` to `end` has `end - begin` of them. A method that searches returns
the first position at which something has happened, or a position beyond `size` if it does not happen.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from functools import cached_property
from itertools import accumulate
from typing import Final

from bluegreen.core.analysis.counts import Counts
from bluegreen.core.analysis.sequential import Cusum
from bluegreen.core.spec import JSON, Metric
from bluegreen.testing.backtest import judging

_TABLES: Final = [bytes(byte >> bit & 1 for byte in range(256)) for bit in range(8)]
_ROUNDING: Final = 1e-7
"""The relative error that a score computed from running totals may have."""


class Streaks:
    """The lengths of the streaks of measurements with a `hit` bit, which only a `reset` bit ends.

    A streak of `length` can end the metric. Each method takes the streak that the run had `before` position `begin`.
    """

    def __init__(self, bits: bytes, hit: int, reset: int, length: int) -> None:
        self._length = length
        self._hits = [0, *accumulate(bool(byte & hit) for byte in bits)]
        self._resets = [0, *accumulate(bool(byte & reset) for byte in bits)]
        self._lengths = list(
            accumulate(bits, lambda run, byte: 0 if byte & reset else run + bool(byte & hit), initial=0)
        )
        self._long = [*(position for position, run in enumerate(self._lengths) if run >= length), len(bits) + 1]

    def at(self, begin: int, end: int, before: int) -> int:
        """Return the run's streak at `end`."""
        if self._resets[end] > self._resets[begin]:
            return self._lengths[end]
        return before + self._hits[end] - self._hits[begin]

    def reached(self, begin: int, before: int, earliest: int) -> int:
        """Return the first position, from `earliest` on, at which the run's streak is long enough."""
        end = max(earliest, bisect_left(self._hits, self._hits[begin] + self._length - before, begin + 1))
        if end >= len(self._hits) or self._resets[end] == self._resets[begin]:
            return end
        return self._long[bisect_left(self._long, end)]


class Scores:
    """The score of a sequential test, for a run that starts at any position.

    The score at a position is the largest sum of steps that ends there, and begins within the run.
    """

    def __init__(self, cusum: Cusum, counts: Sequence[Counts | None]) -> None:
        self._limit = cusum.limit * (1 - _ROUNDING)
        self._steps = list[float]()
        self._sums = [0.0]
        self.errors = [0.0]
        self.requests = [0.0]
        self.weighted_requests = [0.0]
        self.squared_weights = [0.0]
        for entry in counts:
            requests = entry.requests if entry else 0.0
            weight, step = cusum.weigh(entry) if entry else (1.0, 0.0)
            self._steps.append(step)
            self._sums.append(self._sums[-1] + step)
            self.errors.append(self.errors[-1] + (entry.errors if entry else 0.0))
            self.requests.append(self.requests[-1] + requests)
            self.weighted_requests.append(self.weighted_requests[-1] + weight * requests)
            self.squared_weights.append(self.squared_weights[-1] + weight * weight * requests)
        self._failures = self._first_failures()

    def _first_failures(self) -> list[int]:
        first = len(self._sums)
        failures = [first] * first
        records: list[int] = []  # the later positions whose sum exceeds all sums before it, farthest first
        negated: list[float] = []
        for position in reversed(range(first)):
            total = self._sums[position]
            if reaching := bisect_right(negated, -(total + self._limit)):
                first = min(first, records[reaching - 1])
            failures[position] = first
            while negated and negated[-1] >= -total:
                negated.pop()
                records.pop()
            negated.append(-total)
            records.append(position)
        return failures

    def failure(self, begin: int, before: float) -> int:
        """Return the first position at which a run may fail that had the score `before` at `begin`."""
        end = self._failures[begin]
        if before:
            base = self._sums[begin] - before
            for position in range(begin + 1, end):
                if (score := self._sums[position] - base) >= self._limit:
                    return position
                if score <= 0:
                    break
        return end

    def at(self, begin: int, end: int, before: float) -> float:
        """Return the run's score at `end`, rounded as in the engine unless it is clearly above the limit.

        Rounding matters, because three busy measurements at exactly the unacceptable rate add up to the limit.
        """
        lowest = min(self._sums[begin : end + 1])
        estimate = self._sums[end] - min(self._sums[begin] - before, lowest)
        if estimate > self._limit * (1 + 2 * _ROUNDING):
            return estimate
        score = before
        for step in self._steps[begin:end]:
            score = max(0.0, score + step)
        return score


class Stretch:
    """Measurements of one metric at regular intervals. Each list has the total of one counter at each position."""

    def __init__(self, metric: Metric, bits: bytes, details: Sequence[JSON]) -> None:
        self.size = len(bits)
        self._metric = metric
        self._bits = bits
        self._details = details
        totals = [list(accumulate(bits.translate(table), initial=0)) for table in _TABLES]
        self.counted, self.successful, self.failed, self.inconclusive, self.samples, self.passed = totals[:6]
        self.awaited, self.errors = totals[6:]

    @cached_property
    def successes(self) -> Streaks:
        """The streaks of successful measurements."""
        reset = judging.FAILED | judging.INCONCLUSIVE
        return Streaks(self._bits, judging.SUCCESSFUL, reset, self._metric.consecutive_success_limit)

    @cached_property
    def gaps(self) -> Streaks:
        """The streaks of measurements that wait for data."""
        return Streaks(self._bits, judging.AWAITED, judging.COUNTED, self._metric.consecutive_error_limit + 1)

    @cached_property
    def scores(self) -> Scores:
        """The scores of the metric's sequential test."""
        assert self._metric.sequential_test is not None
        return Scores(Cusum.of(self._metric.sequential_test, self._metric.wanted), self._details)

    @cached_property
    def _compared(self) -> tuple[list[int], list[float], list[float]]:
        sides = [pair or ((), ()) for pair in self._details]
        offsets = list(accumulate((len(preview) for preview, _ in sides), initial=0))
        return offsets, [value for pair in sides for value in pair[0]], [value for pair in sides for value in pair[1]]

    def compared(self, begin: int, end: int, newest: int) -> tuple[list[float], list[float]]:
        """Return the `newest` values of the preview and the active revision in a range, for a comparison."""
        offsets, preview, active = self._compared
        span = slice(max(offsets[begin], offsets[end] - newest), offsets[end])
        return preview[span], active[span]
