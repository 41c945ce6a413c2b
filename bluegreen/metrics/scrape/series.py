"""Computes rates, increases, gauges and quantiles from two scrapes of each replica."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from attrs import frozen
from prometheus_client.parser import text_string_to_metric_families

from bluegreen.errors import PermanentBackendError
from bluegreen.metrics.scrape.selectors import Selector

type Labels = frozenset[tuple[str, str]]


@frozen
class Sample:
    """One sample from a metrics page. For a counter, `names` has the name both with and without `_total`."""

    names: tuple[str, ...]
    labels: Labels
    value: float


@frozen
class Pair:
    """Two scrapes of one replica, taken `seconds` apart."""

    before: Sequence[Sample]
    after: Sequence[Sample]
    seconds: float


@frozen
class Rate:
    """The per-second increase of a counter, summed over its series and replicas."""

    of: Selector

    def value(self, pairs: Sequence[Pair]) -> float | None:
        """Return the counter's increase per second, summed over all replicas.

        `pairs` holds two consecutive scrapes of each replica. Return None if no scraped sample matches the metric
        selector `self.of`.
        """
        increases = [(increase, pair) for pair in pairs for _, increase in _increases(pair, self.of)]
        return sum(increase / pair.seconds for increase, pair in increases) if increases else None


@frozen
class Increase:
    """The increase of a counter between two scrapes, summed over its series and replicas."""

    of: Selector

    def value(self, pairs: Sequence[Pair]) -> float | None:
        """Return the counter's increase, or None if no scraped sample matches the metric selector `self.of`."""
        increases = [increase for pair in pairs for _, increase in _increases(pair, self.of)]
        return sum(increases) if increases else None


@frozen
class Gauge:
    """The sum of a gauge over all of its series and all replicas, taken from each replica's latest scrape."""

    of: Selector

    def value(self, pairs: Sequence[Pair]) -> float | None:
        """Return the gauge's latest value, summed over all replicas.

        `pairs` holds two consecutive scrapes of each replica, and only the later one is used. Return None if no sample
        in those scrapes matches the metric selector `self.of`.
        """
        values = [sample.value for pair in pairs for sample in _matching(pair.after, self.of)]
        return sum(values) if values else None


@frozen
class Quantile:
    """A quantile of what a histogram observed between two scrapes, combined over all of its series and replicas."""

    quantile: float
    of: Selector

    def value(self, pairs: Sequence[Pair]) -> float | None:
        """Return the quantile of the values that the histogram observed between two scrapes, over all replicas.

        `pairs` holds the two scrapes of each replica. Return None if no scraped sample matches the metric selector
        `self.of`, or if the histogram had no new observations.

        Raises `PermanentBackendError` for a native histogram, for which the text format has a count but no buckets.
        """
        buckets: Counter[float] = Counter()
        for pair in pairs:
            for labels, increase in _increases(pair, self.of):
                bound = dict(labels).get("le")
                if bound is not None:
                    buckets[float(bound)] += increase / pair.seconds  # type: ignore[assignment]
        if set(buckets) == {math.inf}:
            message = f"{self.of.name} has no buckets except +Inf; the scrape provider cannot read native histograms"
            remedy = "make the application expose classic histogram buckets too, or use the prometheus provider"
            raise PermanentBackendError(message, remedy=remedy)
        result = histogram_quantile(self.quantile, buckets)
        return None if math.isnan(result) else result


Series = Rate | Increase | Gauge | Quantile


def samples(text: str) -> list[Sample]:
    """Parse a page in the Prometheus text format into samples. Raises `ValueError` if the page is invalid."""
    parsed: list[Sample] = []
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            plain = sample.name.removesuffix("_total") if family.type == "counter" else sample.name
            parsed.append(Sample((sample.name, plain), frozenset(sample.labels.items()), float(sample.value)))
    return parsed


def histogram_quantile(quantile: float, buckets: Mapping[float, float]) -> float:
    """Estimate a quantile from histogram buckets, like Prometheus's `histogram_quantile`.

    The value is interpolated linearly within its bucket. If it falls in the `+Inf` bucket, the result is the highest
    finite upper bound.

    `buckets` maps upper bounds to cumulative counts or rates. The result is NaN if they hold too little data.
    """
    bounds = sorted(buckets)
    if len(bounds) < 2 or bounds[-1] != math.inf:
        return math.nan
    counts = list[float]()
    highest = 0.0
    for bound in bounds:
        highest = max(highest, buckets[bound])  # replicas are scraped at different times, so force monotonicity
        counts.append(highest)
    if not counts[-1]:
        return math.nan
    rank = quantile * counts[-1]
    index = next((position for position, count in enumerate(counts[:-1]) if count >= rank), len(counts) - 1)
    if index == len(counts) - 1:
        return bounds[-2]
    if index == 0 and bounds[0] <= 0:
        return bounds[0]
    begin, below = (bounds[index - 1], counts[index - 1]) if index else (0.0, 0.0)
    inside = counts[index] - below
    return begin + (bounds[index] - begin) * ((rank - below) / inside) if inside else math.nan


def _matching(candidates: Iterable[Sample], of: Selector) -> Iterator[Sample]:
    return (sample for sample in candidates if of.matches(sample.names, dict(sample.labels)))


def _increases(pair: Pair, of: Selector) -> Iterator[tuple[Labels, float]]:
    """Yield `(labels, increase)` for each counter that the selector `of` matches, comparing the two scrapes in `pair`.

    A counter that is new, or that decreased because it was reset, is taken to have started from 0.
    """
    before = {sample.labels: sample.value for sample in _matching(pair.before, of)}
    for sample in _matching(pair.after, of):
        previous = before.get(sample.labels, 0.0)
        yield sample.labels, sample.value - previous if sample.value >= previous else sample.value
