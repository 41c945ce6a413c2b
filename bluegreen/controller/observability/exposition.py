"""Writes per-object metrics in the Prometheus text exposition format.

`prometheus_client` writes all other metrics. It would take seconds for ten thousand rollouts, and it cannot name a
counter without `_total`, as Argo does.
"""

from __future__ import annotations

import asyncio
from bisect import bisect_left
from collections.abc import Iterable
from functools import cache
from io import BytesIO
from itertools import accumulate
from time import monotonic
from typing import Final

from attrs import define, field

SLICE_S: Final = 0.005
"""The maximum time that writing a page blocks other tasks, in seconds."""
RECONCILE_S: Final = (0.01, 0.15, 0.25, 0.5, 1.0)
"""The bucket bounds of Argo's `..._reconcile` histograms, in seconds."""
_ESCAPES: Final = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})


def format_labels(**values: str) -> str:
    """Format labels without the braces, for example `namespace="default",name="shop"`."""
    return ",".join(f'{name}="{value.translate(_ESCAPES)}"' for name, value in values.items())


class MetricsPage:
    """Builds the response body of `/metrics` piece by piece, without blocking the event loop.

    Other tasks run during each `await`, so the data that is being exported may change in between.
    """

    def __init__(self) -> None:
        self._text = BytesIO()
        self._since_s = monotonic()

    async def pause(self) -> None:
        """Yield to other asyncio tasks if building the `/metrics` page has held the event loop for `SLICE_S` seconds.

        Call this once for each exported object, so that a large page does not block the event loop.
        """
        if monotonic() - self._since_s > SLICE_S:
            await asyncio.sleep(0)
            self._since_s = monotonic()

    async def write(self, name: str, kind: str, help_text: str, samples: Iterable[str]) -> None:
        """Write one Prometheus metric: its HELP and TYPE lines, then its samples. Write nothing if it has no samples.

        Each sample is given without the metric name, as in `{namespace="default"} 1`.
        """
        empty = True
        for sample in filter(None, samples):
            if empty:
                self._text.write(f"# HELP {name} {help_text}\n# TYPE {name} {kind}\n".encode())
                empty = False
            self._text.write(f"{name}{sample}\n".encode())
            await self.pause()

    def finish(self, rest: bytes) -> bytes:
        """Return the complete `/metrics` response: the metrics written so far, then the preformatted text `rest`."""
        self._text.write(rest)
        return self._text.getvalue()


def join_samples(name: str, samples: Iterable[str]) -> str:
    """Join several samples of the Prometheus metric `name` into one string, with one sample on each line.

    Each sample is given without the metric name, as in `_count{app="shop"} 3`. This function puts `name` in front of
    all samples but the first, because `MetricsPage.write` later puts it in front of the whole string.
    """
    return f"\n{name}".join(samples)


@define
class ReconcileHistogram:
    """A histogram of reconcile durations. It is kept small because every rollout has one."""

    counts: list[int] = field(factory=lambda: [0] * (len(RECONCILE_S) + 1))
    sum_s: float = 0.0

    def observe(self, seconds: float) -> None:
        """Record one reconcile of this duration."""
        self.counts[bisect_left(RECONCILE_S, seconds)] += 1
        self.sum_s += seconds

    def samples(self, name: str, labels: str) -> str:
        """Return the histogram's bucket, sum and count lines for the Prometheus metric `name`.

        `labels` is already formatted, as in `namespace="default",name="shop"`.
        """
        totals = tuple(accumulate(self.counts))
        values = [part for total in totals for part in (labels, total)]
        return _histogram(name) % (*values, labels, self.sum_s, labels, totals[-1])


@cache
def _histogram(name: str) -> str:
    buckets = [f'_bucket{{%s,le="{bound}"}} %d' for bound in (*RECONCILE_S, "+Inf")]
    return join_samples(name, (*buckets, "_sum{%s} %r", "_count{%s} %d"))
