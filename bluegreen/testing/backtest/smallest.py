"""Searches for the smallest regression of a metric that its analysis catches in 95% of runs.

The search assumes that a run which catches a regression also catches a larger one. So each trial replays only the runs
that are still undecided. A small sample of runs gives the first guess, which leaves few undecided runs after one pass.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Final

from attrs import frozen

from bluegreen.core.runs import AnalysisPhase
from bluegreen.testing.backtest.counting import MetricReplay
from bluegreen.testing.backtest.injection import Regression, judged_fields
from bluegreen.testing.backtest.judging import Judge, Verdicts
from bluegreen.testing.backtest.recording import Recording

FAILING: Final = (AnalysisPhase.FAILED, AnalysisPhase.ERROR)
"""The verdicts that roll a release back."""
_PER_DECADE: Final = 90
"""The number of sizes with two significant digits in each power of ten. Size number 0 is 1.0, and number 1 is 1.1."""
_SAMPLE_MAX: Final = 300
_REPORT_EVERY: Final = 2000


@frozen
class _Scale:
    """Regressions of one kind, numbered by size from `low` to `high`. `sign` is 1 for an increase, and -1 otherwise."""

    field: str
    sign: int
    is_factor: bool
    low: int
    high: int

    def regression(self, number: int) -> Regression:
        """Return the regression with this number."""
        exponent, digits = divmod(number, _PER_DECADE)
        size = float(f"{10 + digits}e{exponent - 1}")
        if self.is_factor:
            return Regression(self.field, "*", float(f"{1 + self.sign * size:.12g}"))
        return Regression(self.field, "+" if self.sign > 0 else "-", size)


def smallest_regressions(judge: Judge, starts: Sequence[int], alive: Callable[[], None]) -> list[Regression]:
    """Return the smallest caught regression for each field and direction. `starts` are the runs that passed.

    `alive` is called regularly, so that the caller can stop the search.
    """
    recording = judge.recording
    regressions = list[Regression]()
    for field in judged_fields(recording) if starts else ():
        for sign in (1,) if recording.metric.sequential_test else (1, -1):
            for scale in _scales(recording, field, sign):
                if (number := _Search(judge, scale, alive).smallest(starts)) is not None:
                    regressions.append(scale.regression(number))
                    break
    return regressions


def _scales(recording: Recording, field: str, sign: int) -> list[_Scale]:
    """Return the kinds of regression to try in turn. A factor suits only values that are mostly above 0."""
    if recording.metric.sequential_test is not None:
        return [_Scale(field, sign, False, -9 * _PER_DECADE, 0)]
    series = [recording.series[index].values for index in recording.fields[field]]
    finite = [value for values in series for value in values[:: len(values) // 2000 + 1] if math.isfinite(value)]
    decade = math.ceil(math.log10(max(map(abs, finite), default=0) or 1))
    shift = _Scale(field, sign, False, (min(decade, 0) - 9) * _PER_DECADE, (min(max(decade, 6), 290) + 6) * _PER_DECADE)
    if sum(value > 0 for value in finite) < 0.9 * len(finite):
        return [shift]
    factor = _Scale(field, sign, True, -6 * _PER_DECADE, 6 * _PER_DECADE if sign > 0 else 0)
    return [factor, shift] if sign > 0 or min(finite, default=0) <= 0 else [factor]


class _Search:
    """The search on one scale."""

    def __init__(self, judge: Judge, scale: _Scale, alive: Callable[[], None]) -> None:
        self._judge = judge
        self._scale = scale
        self._alive = alive

    def smallest(self, starts: Sequence[int]) -> int | None:
        """Return the number of the smallest regression that fails 95% of these runs, or None if none does."""
        scale = self._scale
        size = min(max(len(starts) // (40 * self._judge.recording.metric.wanted), 3), _SAMPLE_MAX)
        sample = starts[len(starts) // size // 2 :: len(starts) // size + 1]
        guess = self._narrow(sample, len(sample) // 10, scale.high, scale.high - scale.low)
        return self._narrow(starts, len(starts) // 20, scale.high if guess is None else max(guess - 1, scale.low), 2)

    def _narrow(self, starts: Sequence[int], allowed: int, trial: int, stride: int) -> int | None:
        """Return the smallest number at which at most `allowed` runs miss, trying `trial` first.

        The trials move away from the first by a growing `stride`, until they enclose the answer.
        """
        missed_at = self._scale.low - 1
        caught_at = self._scale.high + 1
        while caught_at - missed_at > 1:
            missed, caught = self._trial(starts, trial, allowed)
            if len(missed) > allowed:
                missed_at = trial
                starts = missed
                trial = min(trial + stride, (missed_at + caught_at + 1) // 2)
            else:
                caught_at = trial
                starts = caught
                allowed -= len(missed)
                trial = max(trial - stride, (missed_at + caught_at) // 2)
            stride *= 2
        return caught_at if caught_at <= self._scale.high else None

    def _trial(self, starts: Sequence[int], number: int, allowed: int) -> tuple[list[int], list[int]]:
        """Split the runs into those that miss a regression and those that catch it.

        Once it is certain that too many miss it, and few catch it, the remaining runs count as missing it.
        """
        replay = MetricReplay(Verdicts(self._judge, self._scale.regression(number)))
        missed = list[int]()
        caught = list[int]()
        for index, start in enumerate(starts):
            if len(missed) > max(allowed, len(caught)):
                return [*missed, *starts[index:]], caught
            if not index % _REPORT_EVERY:
                self._alive()
            (caught if replay.run(start)[0] in FAILING else missed).append(start)
        return missed, caught
