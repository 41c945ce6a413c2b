"""Tests statistically whether the new revision's metric values are worse than the active revision's.

It uses the Mann-Whitney test and the Hodges-Lehmann shift, an estimate of the difference between two samples.

As in Spinnaker's canary analysis (Kayenta), the verdict depends on the shift's confidence interval, not on the p value.
Sources: H. B. Mann and D. R. Whitney, "On a test of whether one of two random variables is stochastically larger than
the other" (1947); J. L. Hodges and E. L. Lehmann, "Estimates of location based on rank tests" (1963); M. Hollander and
D. A. Wolfe, "Nonparametric statistical methods", section 4.3 (the interval).
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from statistics import NormalDist
from typing import Final, NamedTuple

from attrs import frozen

from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.spec import Comparison, Direction

SAMPLES_MAX: Final = 200
"""Maximum number of values compared per revision. The newest are used, because the cost is quadratic."""


@frozen
class Compared:
    """The result of a comparison: Successful, Failed or Inconclusive, with an explanation."""

    phase: AnalysisPhase
    why: str


class Shift(NamedTuple):
    """An estimate of how much higher one set of measured values is than another, with its confidence interval.

    If there are too few values for the requested confidence, the interval is -inf to inf.
    """

    low: float
    estimate: float
    high: float


def compare(preview: Sequence[float], active: Sequence[float], comparison: Comparison) -> Compared:
    """Test whether the new revision's metric values (`preview`) are significantly worse than the active revision's.

    The test estimates the difference between the two samples, with a confidence interval. The allowed difference is
    `comparison.tolerance * abs(median(active))`. The result is Failed if the whole interval is worse than that, in
    `comparison.direction`. So if the active median is 0, any significant worsening fails. In all other cases the result
    is Successful, even if the samples merely cannot be distinguished.

    Three special cases are checked first. If either sample is empty, or too small to ever reach the confidence, the
    result is Inconclusive. Two samples with the same values are Successful. Two constant samples are compared directly,
    because their interval is a single point.

    Pass the values oldest first. Non-finite values are dropped, and the newest `SAMPLES_MAX` are used. Never raises.
    """
    new_values = _newest(preview)
    old_values = _newest(active)
    if not new_values or not old_values:
        if new_values:
            message = "nothing to compare: active has no values"
        elif old_values:
            message = "nothing to compare: preview has no values"
        else:
            message = "nothing to compare: preview and active have no values"
        return Compared(AnalysisPhase.INCONCLUSIVE, message)
    if not _reachable(len(new_values), len(old_values), comparison.confidence):
        return Compared(AnalysisPhase.INCONCLUSIVE, _too_few(len(new_values), len(old_values), comparison.confidence))
    if sorted(new_values) == sorted(old_values):
        return Compared(AnalysisPhase.SUCCESSFUL, f"preview and active have the same {len(new_values)} values")
    baseline = median(old_values)
    allowed = comparison.tolerance * abs(baseline)
    measured_shift = shift(new_values, old_values, comparison.confidence)
    higher = comparison.direction is not Direction.LOWER and measured_shift.low > allowed
    lower = comparison.direction is not Direction.HIGHER and measured_shift.high < -allowed
    phase = AnalysisPhase.FAILED if higher or lower else AnalysisPhase.SUCCESSFUL
    return Compared(phase, _describe_shift(measured_shift, baseline, comparison))


def needed(confidence: float) -> int:
    """Return how many measured values each revision needs before a comparison can reach this `confidence`."""
    size = 1
    while not _reachable(size, size, confidence):
        size += 1
    return size


def shift(x: Sequence[float], y: Sequence[float], confidence: float) -> Shift:
    """Estimate how much higher the values in `x` are than those in `y`, with a two-sided confidence interval.

    The estimate is the Hodges-Lehmann shift: the median of all differences `x[i] - y[j]`. The interval contains every
    shift that the Mann-Whitney test (normal approximation, corrected for ties and continuity) would not reject.

    Each bound of the interval is one of those differences, so it is picked exactly from their sorted list. (Kayenta
    and R's wilcox.test approximate the bounds with Brent's root finder.) The reason is that the test statistic is the
    number of differences that exceed the candidate shift, so it changes only at a difference. For any other shift, no
    shifted `x` value equals a `y` value, so the correction for ties counts only equal values within each sample.
    """
    differences = sorted(x_value - y_value for x_value in x for y_value in y)
    pairs = len(differences)
    ties = [*Counter(x).values(), *Counter(y).values()]
    reach = critical_distance(len(x), len(y), confidence, ties)
    first = max(math.ceil(pairs / 2 - reach), 0)
    low, high = (differences[first - 1], differences[pairs - first]) if first else (-math.inf, math.inf)
    return Shift(low, median(differences), high)


def median(values: Sequence[float]) -> float:
    """Return the median of `values`, averaging the two middle values in a way that cannot overflow to infinity."""
    ordered = sorted(values)
    below = ordered[(len(ordered) - 1) // 2]
    above = ordered[len(ordered) // 2]
    return below if below == above else below / 2 + above / 2


def _newest(values: Sequence[float]) -> list[float]:
    return [value for value in values if math.isfinite(value)][-SAMPLES_MAX:]


def critical_distance(n: int, m: int, confidence: float, ties: Iterable[int] = ()) -> float:
    """Return how far the Mann-Whitney U statistic must be from its mean to show a difference with this confidence.

    `n` and `m` are the sizes of the samples, and `ties` are the sizes of the groups of equal values. The result
    includes the continuity correction.
    """
    total = n + m
    tied = sum(size**3 - size for size in ties)
    sigma = math.sqrt(n * m / 12 * (total + 1 - tied / (total * (total - 1))))
    return -NormalDist().inv_cdf((1 - confidence) / 2) * sigma + 0.5


def _reachable(n: int, m: int, confidence: float) -> bool:
    """Return True if samples of sizes `n` and `m` are large enough to show a difference with this confidence.

    This assumes the best case, in which every value of one sample is higher than every value of the other.
    """
    return n * m / 2 > critical_distance(n, m, confidence)


def _too_few(n: int, m: int, confidence: float) -> str:
    return (
        f"too few values for {confidence * 100:g}% confidence: preview has {n} and active has {m}, "
        f"but each needs {needed(confidence)}"
    )


def _describe_shift(measured_shift: Shift, baseline: float, comparison: Comparison) -> str:
    """Describe, for a status message, how the preview's values differ from the active revision's median (`baseline`).

    Example: `preview 12% higher than active (median shift +24, 98% sure of at least +11; 10% allowed)`.
    """
    share = f"{abs(measured_shift.estimate / baseline) * 100:.3g}% " if baseline else ""
    direction = "higher than" if measured_shift.estimate > 0 else "lower than"
    summary = f"preview {share}{direction} active" if measured_shift.estimate else "preview no different from active"
    if measured_shift.low > 0:
        bounds = f"at least {measured_shift.low:+.4g}"
    elif measured_shift.high < 0:
        bounds = f"at least {measured_shift.high:+.4g}"
    else:
        bounds = f"{measured_shift.low:+.4g} to {measured_shift.high:+.4g}"
    allowed = f"{comparison.tolerance * 100:g}% allowed" if baseline else "no tolerance, as the active median is 0"
    confidence = f"{comparison.confidence * 100:g}% sure of {bounds}"
    return f"{summary} (median shift {measured_shift.estimate:+.4g}, {confidence}; {allowed})"
