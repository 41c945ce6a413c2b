"""A sequential test for error counts: Page's CUSUM of the binomial likelihood ratio.

Each measurement gives a number of errors and a number of requests. Its `step` is positive if the unacceptable error
rate explains those numbers better than the acceptable rate, and negative otherwise. The score is the sum of the steps,
and never falls below 0. The metric fails when the score reaches `limit`.

Real errors come in bursts, so the requests of one measurement are not independent evidence. A measurement with many
requests is therefore scaled down, until about `MEASUREMENTS_TO_FAIL` measurements at the unacceptable rate are needed.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from typing import Final

from attrs import frozen

from bluegreen.core.analysis.counts import Counts
from bluegreen.core.runs import SequentialScore
from bluegreen.core.spec import SequentialTest

MEASUREMENTS_TO_FAIL: Final = 3
_Z_95: Final = 1.645
"""The 95th percentile of the standard normal distribution."""


@frozen
class Cusum:
    """The constants of one sequential test. Create it with `Cusum.of`.

    - `limit`: the score at which the metric fails.
    - `per_error`, `per_success`: the log-likelihood ratio of a failed and of a successful request.
    - `mean`, `variance`: of one request's log-likelihood ratio, at the unacceptable rate.
    - `cap`: the greatest number of requests that one measurement counts as.
    """

    limit: float
    per_error: float
    per_success: float
    mean: float
    variance: float
    cap: float

    @staticmethod
    def of(test: SequentialTest, count: int) -> Cusum:
        """Return the constants for a metric that takes `count` measurements."""
        bad = test.unacceptable_rate
        limit = math.log(count) - math.log(test.false_alarm_rate)
        per_error = math.log(bad) - math.log(test.acceptable_rate)
        per_success = math.log1p(-bad) - math.log1p(-test.acceptable_rate)
        mean = max(bad * per_error + (1 - bad) * per_success, 1e-300)  # rounding can reach 0 for nearly equal rates
        variance = bad * (1 - bad) * (per_error - per_success) ** 2
        return Cusum(limit, per_error, per_success, mean, variance, limit / (MEASUREMENTS_TO_FAIL * mean))

    def weigh(self, counts: Counts) -> tuple[float, float]:
        """Return the weight and the step of a measurement that has at least one request."""
        weight = min(1.0, self.cap / counts.requests)
        return weight, weight * self._log_ratio(counts.errors, counts.requests)

    def added(self, before: SequentialScore | None, counts: Counts) -> SequentialScore:
        """Return the score after one more measurement, which must have at least one request."""
        before = before or SequentialScore()
        weight, step = self.weigh(counts)
        return SequentialScore(
            score=max(0.0, before.score + step),
            errors=before.errors + counts.errors,
            requests=before.requests + counts.requests,
            weighted_requests=before.weighted_requests + weight * counts.requests,
            squared_weights=before.squared_weights + weight * weight * counts.requests,
        )

    def fails(self, score: SequentialScore) -> bool:
        """Return True if the score is high enough to fail the metric."""
        return score.score >= self.limit

    def passes(self, score: SequentialScore) -> bool:
        """Return True if a metric that has not failed by its last measurement rules out the unacceptable rate.

        Fewer requests suffice if few of them failed. A build with the unacceptable rate and independent errors reaches
        such totals with a probability of at most `exp(-limit)`.
        """
        return self.has_enough_requests(score) or self._log_ratio(score.errors, score.requests) <= -self.limit

    def has_enough_requests(self, score: SequentialScore) -> bool:
        """Return True if the requests so far would have revealed the unacceptable rate with a probability of 95%."""
        return self._detects(score.weighted_requests, score.squared_weights)

    def requests_needed(self, measurements: int) -> int | None:
        """Return how many requests each of `measurements` measurements needs for `has_enough_requests`.

        Returns None if no number is enough, because there are too few measurements.
        """
        if measurements <= MEASUREMENTS_TO_FAIL:
            return None

        def is_enough(requests: int) -> bool:
            weight = min(1.0, self.cap / requests)
            return self._detects(measurements * weight * requests, measurements * weight * weight * requests)

        return 1 + bisect_left(range(1, 2**62), True, key=is_enough)

    def _log_ratio(self, errors: float, requests: float) -> float:
        return errors * self.per_error + (requests - errors) * self.per_success

    def _detects(self, weighted_requests: float, squared_weights: float) -> bool:
        return weighted_requests * self.mean - _Z_95 * math.sqrt(squared_weights * self.variance) >= self.limit
