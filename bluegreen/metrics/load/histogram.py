"""A compact latency histogram with three significant digits, in the style of HdrHistogram."""

from __future__ import annotations

import math
from collections import Counter

_DIGITS_BITS = 11
"""Number of leading bits kept of each value. The largest relative error is 1/1024."""


class Histogram:
    """A histogram of latencies. It takes microseconds and reports milliseconds."""

    def __init__(self) -> None:
        self._counts: Counter[int] = Counter()
        self._max_us = 0
        self.count = 0

    def add(self, microseconds: float) -> None:
        """Record a latency. A negative value counts as 0."""
        value = max(int(microseconds), 0)
        shift = max(value.bit_length() - _DIGITS_BITS, 0)
        self._counts[value >> shift << shift] += 1
        self._max_us = max(self._max_us, value)
        self.count += 1

    @property
    def max_ms(self) -> float | None:
        """The exact maximum latency in milliseconds, or None if the histogram is empty."""
        return self._max_us / 1000 if self.count else None

    def quantile_ms(self, share: float) -> float | None:
        """Return the latency in milliseconds at the quantile `share` (0 to 1), or None if the histogram is empty.

        The result is rounded up by at most 0.1%.
        """
        rank = max(math.ceil(round(share * self.count, 6)), 1)
        for value in sorted(self._counts):
            rank -= self._counts[value]
            if rank <= 0:
                shift = max(value.bit_length() - _DIGITS_BITS, 0)
                return min(value + (1 << shift) - 1, self._max_us) / 1000
        return None
