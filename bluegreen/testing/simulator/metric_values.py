"""Describes what a simulated build's metrics measure, in each metric's own units."""

from __future__ import annotations

import logging
import math
from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from itertools import pairwise
from os import PathLike
from random import Random
from statistics import median
from typing import Final, Literal, get_args

from attrs import field, frozen

from bluegreen.core.python_values import builtin_scalar
from bluegreen.testing.simulator.metric_series import Silence

type Value = float | str | Sequence[Value] | Mapping[str, Value] | Noise | Errors | StepChange | Recorded
"""The values of one metric. A number, boolean or string is a constant, and a `Silence` is a missing value.

A list has one value for each time series, and a map has one for each field of the result.
"""

ErrorUnit = Literal["error ratio", "error percent", "success ratio", "success percent", "errors", "requests"]

log = logging.getLogger("bluegreen.testing")

STALE_S: Final = 300.0
"""Seconds for which a recorded sample stays valid, as in Prometheus, unless the recording's usual step is longer."""


@frozen
class Noise:
    """A normally distributed random value. Each measurement gets a new sample.

    `Noise(200, 15)` is a latency of 200 with a standard deviation of 15. A value outside the range from `at_least` to
    `at_most` is replaced by the nearer bound.
    """

    mean: float = field(converter=builtin_scalar)
    deviation: float = field(converter=builtin_scalar)
    at_least: float = field(default=0.0, converter=builtin_scalar)
    at_most: float = field(default=math.inf, converter=builtin_scalar)

    def __attrs_post_init__(self) -> None:
        _require(self, 0 <= self.deviation < math.inf, "deviation must be a finite number of 0 or more")
        is_within = self.at_least <= self.mean <= self.at_most and math.isfinite(self.mean)
        _require(self, is_within, "mean must be a finite number between at_least and at_most")


@frozen
class Errors:
    """Requests that each fail with the probability `rate`. `Errors(0.05, 3)` is 5% errors at 3 requests per second.

    Each measurement counts the requests of its own window, so its error ratio varies more when there are few requests.
    Requests arrive independently, so their number has a Poisson distribution. Only `load` sends them at a fixed rate.
    A ratio of no requests is NaN.

    - `unit`: the unit of the query's result: `error ratio`, `error percent`, `success ratio`, `success percent`, or
      the number of `errors` or of `requests`. By default, a metric that reads one number gets the error ratio. A
      sequential test, conditions on `errors` and `requests`, and `load` get the counts.
    - `window_s`: the seconds of traffic in one measurement. The default is the metric's interval, or the duration of
      `load`. Windows never overlap.
    - `burstiness`: each measurement's rate is multiplied by a log-normal factor with a mean of 1 and this sigma. With
      0.7, about one measurement in eleven has more than twice the rate.
    """

    rate: float = field(converter=builtin_scalar)
    requests_per_s: float = field(converter=builtin_scalar)
    unit: ErrorUnit | None = None
    window_s: float | None = field(default=None, converter=builtin_scalar)
    burstiness: float = field(default=0.0, converter=builtin_scalar)

    def __attrs_post_init__(self) -> None:
        units = get_args(ErrorUnit)
        _require(self, 0 <= self.rate <= 1, "rate must be a fraction from 0 to 1, such as 0.05 for 5%")
        _require(self, 0 <= self.requests_per_s <= 1e9, "requests_per_s must be from 0 to 1e9")
        _require(self, self.unit in (None, *units), f"unit must be one of: {', '.join(units)}")
        _require(self, self.window_s is None or 0 < self.window_s <= 1e6, "window_s must be above 0 and at most 1e6")
        _require(self, 0 <= self.burstiness <= 10, "burstiness must be from 0 to 10")


@frozen
class StepChange:
    """A value that is `before` until `at_s` seconds, and `after` from then on. Both can be any kind of value."""

    before: Value
    after: Value
    at_s: float = field(converter=builtin_scalar)

    def __attrs_post_init__(self) -> None:
        _require(self, 0 <= self.at_s < math.inf, "at_s must be a finite number of 0 or more")


def _samples_of(samples: Iterable[tuple[float, float]]) -> tuple[tuple[float, float], ...]:
    try:
        return tuple(sorted((float(at_s), float(value)) for at_s, value in samples))
    except (TypeError, ValueError) as error:
        raise ValueError("Recorded needs pairs of seconds and a number, such as [(0, 0.01), (60, 0.02)]") from error


def _brief_samples(samples: Sequence[tuple[float, float]]) -> str:
    return repr(list(samples)) if len(samples) <= 50 else f"<{len(samples)} samples>"


@frozen
class Recorded:
    """A recorded series, replayed from its first sample. `samples` are pairs of a time in seconds and a value.

    A measurement reads the newest sample. In a gap and after the end, it has no data once that sample is older than
    five minutes, or than the series' usual step if that is longer. `skip_s` starts the replay that many seconds later.
    """

    samples: tuple[tuple[float, float], ...] = field(converter=_samples_of, repr=_brief_samples)
    skip_s: float = field(default=0.0, converter=builtin_scalar)
    _valid_s: float = field(init=False, repr=False, eq=False)

    @_valid_s.default
    def _usual_step_s(self) -> float:
        steps = [later[0] - earlier[0] for earlier, later in pairwise(self.samples)]
        return max(STALE_S, median(steps) if steps else 0.0)

    def __attrs_post_init__(self) -> None:
        _require(self, bool(self.samples), "there must be at least one sample")
        _require(self, all(math.isfinite(at_s) for at_s, _ in self.samples), "each time must be a finite number")
        length_s = self.samples[-1][0] - self.samples[0][0]
        _require(self, 0 <= self.skip_s <= length_s, f"skip_s must be within the recording, from 0 to {length_s:g}")

    @staticmethod
    def from_csv(
        path: str | PathLike[str], column: str | None = None, skip_s: float = 0.0, *, timezone: str | None = None
    ) -> Recorded:
        """Read a series from a CSV file, in any form that `bluegreen backtest` accepts.

        `column` is the heading of the series, and `timezone` is the zone of times that have none. Notes on the data,
        such as a conversion from milliseconds to seconds, are logged as warnings.

        Raises `SpecError` if the file is invalid, and `ValueError` unless `column` selects exactly one series.
        """
        from bluegreen.testing.history.csv_file import read_csv  # most simulations read no file

        history = read_csv(path, timezone=timezone, wanted=[column] if column else [])
        for note in history.notes:
            log.warning("%s: %s", path, note)
        matches = [series for series in history.series if column in (None, series.name)]
        if not matches:
            headed = zip(history.series, history.headings, strict=True)
            matches = [series for series, heading in headed if column in (heading, f"{series.name} {heading}")]
        if len(matches) != 1:
            headings = ", ".join(repr(series.name) for series in history.series)
            raise ValueError(
                f"{path}: select one series with `column`; choose from: {headings}. For a result with several fields, "
                "give a map: {NAME: Recorded.from_csv(FILE, column=HEADING), ...}"
            )
        return Recorded(zip(matches[0].times, matches[0].values, strict=True), skip_s)


def recorded_at(recorded: Recorded, age_s: float) -> float | Silence:
    """Return the sample that a measurement reads `age_s` seconds into the replay."""
    now_s = recorded.samples[0][0] + recorded.skip_s + max(age_s, 0.0)
    at_s, value = recorded.samples[bisect_right(recorded.samples, now_s, key=lambda sample: sample[0]) - 1]
    return value if now_s - at_s <= recorded._valid_s else Silence.NO_DATA


def drawn_counts(errors: Errors, window_s: float, random: Random, *, fixed_rate: bool) -> tuple[int, int]:
    """Return the numbers of errors and of requests in one measurement that covers `window_s` seconds."""
    mean = errors.requests_per_s * window_s
    requests = math.floor(round(mean, 6) + random.random()) if fixed_rate else _poisson(mean, random)
    sigma = errors.burstiness
    rate = min(1.0, errors.rate * random.lognormvariate(-sigma * sigma / 2, sigma))
    return _binomial(requests, rate, random), requests


def _poisson(mean: float, random: Random) -> int:
    """Draw from the Poisson distribution, in a few steps for any `mean`.

    The result is the number of arrivals until the time `mean`, at one arrival per unit of time. The time of the n-th
    arrival has a gamma distribution, so one draw skips nearly all of them.
    """
    arrivals = 0
    remaining = mean
    while True:
        batch = max(1, math.floor(remaining - 2 * math.sqrt(remaining)))
        duration = random.gammavariate(batch, 1.0)
        if duration > remaining:  # the batch's other arrivals are spread uniformly over its duration
            return arrivals + _binomial(batch - 1, remaining / duration, random)
        arrivals += batch
        remaining -= duration


def _binomial(trials: int, probability: float, random: Random) -> int:
    """Draw from the binomial distribution, in a time that grows with the logarithm of `trials`.

    The result is the number of uniform values below `probability`. Their median has a beta distribution, and drawing it
    decides half of them at once.
    """
    hits = 0
    while trials > 16 and 0 < probability < 1:
        rank = (trials + 1) // 2
        middle = random.betavariate(rank, trials + 1 - rank)
        if middle < probability:
            hits += rank
            trials -= rank
            probability = (probability - middle) / (1 - middle)
        else:
            trials = rank - 1
            probability /= middle
    if not 0 < probability < 1:
        return hits + (trials if probability >= 1 else 0)
    return hits + sum(random.random() < probability for _ in range(trials))


def _require(value: object, holds: bool, rule: str) -> None:
    if not holds:
        raise ValueError(f"{value!r}: {rule}")
