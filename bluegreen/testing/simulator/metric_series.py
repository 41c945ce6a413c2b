"""Describes how the metrics of a simulated application version change over time, including gaps in the data."""

from __future__ import annotations

import math
from enum import StrEnum
from typing import Final

from attrs import field, frozen

from bluegreen.core.python_values import builtin_scalar


class Silence(StrEnum):
    """The ways in which a simulated metric can have no usable value, such as an empty result or a provider outage."""

    NO_DATA = "no data"
    NAN = "NaN"
    INFINITE = "Inf"
    ERROR = "error"


Reading = float | Silence
"""A simulated metric level, from 0 (perfect) to 1 (fails every condition), or a `Silence` if there is no value."""

GOOD: Final = 0.0
BAD: Final = 1.0


@frozen
class Piece:
    """One segment of a simulated metric's time series. It lasts from `from_s` seconds until the next segment.

    The metric is expressed as a level from 0 (good) to 1 (bad). The field `says` is the level at the start of the
    segment, and `per_s` is how much the level rises each second.
    """

    from_s: float
    says: Reading = field(converter=builtin_scalar)
    per_s: float = 0.0


@frozen
class Series:
    """How a simulated application version's metric changes over time, as a level from 0 (good) to 1 (bad).

    The series is a list of segments (`Piece`), and the level is 0 before the first one. If `every_s` is set, the series
    repeats with that period.

    Time is in seconds. Time zero depends on which field of the application version (`Build`) holds the series. For
    `metrics`, it is when the first replica is available. For `live_metrics`, it is when live traffic first arrives.
    """

    pieces: tuple[Piece, ...] = ()
    every_s: float | None = None

    def at(self, seconds: float) -> Reading:
        """Return the metric's level after `seconds`, from 0 (good) to 1 (bad).

        If the metric has no value at that time, return the reason, such as `Silence.NO_DATA`.
        """
        now_s = seconds % self.every_s if self.every_s else seconds
        reading: Reading = GOOD
        for piece in self.pieces:
            if piece.from_s > now_s:
                break
            reading = piece.says
            if not isinstance(reading, Silence) and piece.per_s:
                reading = min(max(reading + piece.per_s * (now_s - piece.from_s), GOOD), BAD)
        return reading

    @property
    def bad_from_s(self) -> float | None:
        """The time in seconds at which the simulated metric first reaches its worst level, or None if it never does."""
        ends = [*(next_piece.from_s for next_piece in self.pieces[1:]), math.inf]
        for piece, end_s in zip(self.pieces, ends, strict=False):
            if isinstance(piece.says, Silence):
                continue
            worse_s = 0.0 if piece.says >= BAD else (BAD - piece.says) / piece.per_s if piece.per_s > 0 else math.inf
            if piece.from_s + worse_s < min(end_s, self.every_s or math.inf):
                return piece.from_s + worse_s
        return None

    @property
    def bad(self) -> bool:
        """Whether the simulated metric ever reaches its worst level, at which it fails every condition."""
        return any(
            piece.per_s > 0 or (not isinstance(piece.says, Silence) and piece.says >= BAD) for piece in self.pieces
        )


def steady(says: Reading = GOOD) -> Series:
    """Return a simulated metric that stays at the level `says`, from 0 (good) to 1 (bad).

    A level is not in the metric's units. `steady(0.05)` is a value 5% of the way from one that passes the metric's own
    conditions to one that fails them. For 5% errors, use `Build(values={"errors": 0.05})`.
    """
    return Series((Piece(0.0, says),))


def step(at_s: float, says: Reading = BAD) -> Series:
    """Return a simulated metric that is good until `at_s` seconds, then jumps to the level `says` (default: bad).

    A level is not in the metric's units. For real values, use `StepChange`.
    """
    return Series((Piece(at_s, says),))


def ramp(from_s: float, for_s: float) -> Series:
    """Return a simulated metric that is good until `from_s`, then worsens linearly to bad over `for_s` seconds."""
    return Series((Piece(from_s, GOOD, 1.0 / for_s),))


def spike(at_s: float, for_s: float, says: Reading = BAD) -> Series:
    """Return a simulated metric that is good, except for an episode of `for_s` seconds that starts at `at_s`.

    `says` is what the metric reports during the episode. It is a level from 0 (good) to 1 (bad), or a `Silence` such as
    `Silence.NO_DATA` to simulate a gap in the data or a provider outage.
    """
    return Series((Piece(at_s, says), Piece(at_s + for_s, GOOD)))


def flapping(every_s: float, says: Reading = BAD) -> Series:
    """Return a simulated metric that alternates between good and bad, with a period of `every_s` seconds.

    `says` is what the metric reports in the bad part of each period, on a scale from 0 (good) to 1 (bad).
    """
    return Series((Piece(0.0, GOOD), Piece(every_s / 2, says)), every_s)
