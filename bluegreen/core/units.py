"""Parses and formats durations, quantities and counts, and computes backoffs."""

from __future__ import annotations

import re
from collections.abc import Mapping
from decimal import Decimal
from fractions import Fraction

from bluegreen.core.spec import JSON
from bluegreen.errors import BluegreenError

_UNIT_S: Mapping[str, float] = {
    "ns": 1e-9,
    "us": 1e-6,
    "µs": 1e-6,  # the micro sign
    "μs": 1e-6,
    "ms": 1e-3,
    "": 1,
    "s": 1,
    "m": 60,
    "h": 3600,
    "d": 86400,
    "w": 7 * 86400,
    "y": 365 * 86400,
}
_DURATION = re.compile(r"([+-]?)((?:(?:[0-9]+\.?[0-9]*|\.[0-9]+)(?:ns|us|µs|μs|ms|s|m|h))+)")
_DURATION_PART = re.compile(r"([\d.]+)([^\d.]*)")
_LONGEST_S = 2**63 / 1e9
"""The longest Go duration (an int64 of nanoseconds), in seconds. It is about 292 years."""

_QUANTITY = re.compile(r"([+-]?(?:[0-9]+\.?[0-9]*|\.[0-9]+))([numkMGTPE]|[KMGTPE]i|[eE][+-]?[0-9]{1,3})?")
_FACTOR: Mapping[str, Decimal] = {
    **{
        suffix: Decimal(10) ** power
        for suffix, power in zip("numkMGTPE", (-9, -6, -3, 3, 6, 9, 12, 15, 18), strict=True)
    },
    **{f"{suffix}i": Decimal(1024) ** power for power, suffix in enumerate("KMGTPE", start=1)},
}
_TEXT_MAX = 64


class UnitError(BluegreenError, ValueError):
    """Raised for an invalid duration or quantity. `remedy` suggests a fix."""

    def __init__(self, message: str, remedy: str = "") -> None:
        self.remedy = remedy
        super().__init__(message)


def duration_s(text: str) -> float:
    """Parse a Go duration, such as `30s`, `5m`, `1h30m`, `1.5h`, `500ms`, `-1s` or `0`, and return it in seconds.

    Raises `UnitError` for any other string, including a non-zero number without a unit.
    """
    if text == "0":
        return 0.0
    match = _DURATION.fullmatch(text) if len(text) <= _TEXT_MAX else None
    if match is None:
        remedy = f"write {text}s" if re.fullmatch(r"[0-9]{1,10}", text) else "use a value such as 30s, 5m or 1h30m"
        raise UnitError(f"{_quoted(text)} is not a duration", remedy)
    seconds = total_s(match[2])
    if seconds >= _LONGEST_S:
        raise UnitError(f"the duration {_quoted(text)} is too long", "the maximum is 292 years")
    return -seconds if match[1] == "-" else seconds


def total_s(text: str) -> float:
    """Add up the parts of a duration such as `1d12h`, in seconds. A number without a unit is seconds.

    The caller must check the syntax first, because Go, CEL, Prometheus and the simulator each allow other units and
    numbers, and a duration must be rejected if the system that it is written for would reject it.
    """
    return sum(float(number) * _UNIT_S[unit] for number, unit in _DURATION_PART.findall(text))


def total_ns(text: str) -> int:
    """Like `total_s`, but exact, and truncated to nanoseconds. In a condition, `0.1s` and `100ms` must be equal."""
    return int(sum(Fraction(number) * round(_UNIT_S[unit] * 1e9) for number, unit in _DURATION_PART.findall(text)))


def split_duration(seconds: float, units: str = "dhms") -> list[tuple[float, str]]:
    """Split a duration into a count for each of the `units`: 3690 is 0 d, 1 h, 1 m and 30 s. The last must be `s`."""
    parts: list[tuple[float, str]] = []
    for unit in units[:-1]:
        count, seconds = divmod(seconds, _UNIT_S[unit])
        parts.append((count, unit))
    return [*parts, (round(seconds, 6), "s")]


def duration_text(seconds: float, units: str = "dhms") -> str:
    """Format a duration as a user would type it: `0.5s`, `2m3s`, `1d12h`. For a manifest, pass the `units` "hms"."""
    return "".join(f"{count:g}{unit}" for count, unit in split_duration(seconds, units) if count) or "0s"


def backoff_s(failures: int, first_s: float, longest_s: float) -> float:
    """Return the seconds to wait after this many consecutive failures, or 0 if there are none.

    The delay is `first_s` after the first failure, and doubles with each further one, up to `longest_s`.
    """
    if failures < 1:
        return 0.0
    doublings = min(failures - 1, 64)  # a long outage must not overflow the float
    return min(first_s * 2.0**doublings, longest_s)


def quantity(value: JSON) -> Decimal:
    """Parse a Kubernetes quantity: `500m` is 0.5, `512Mi` is 536870912, and `1e3` is 1000.

    Plain numbers are also accepted. Raises `UnitError` for any other value.
    """
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        raise UnitError("a Kubernetes quantity must be a number or a string", "use a value such as 500m, 2 or 512Mi")
    text = str(value)
    match = _QUANTITY.fullmatch(text) if len(text) <= _TEXT_MAX else None
    if match is None:
        raise UnitError(f"{_quoted(text)} is not a quantity", _quantity_remedy(text))
    number = match[1]
    suffix = match[2] or ""
    if suffix in _FACTOR:
        return Decimal(number) * _FACTOR[suffix]
    return Decimal(number + suffix)


def _quantity_remedy(text: str) -> str:
    if match := re.fullmatch(r"([0-9.]{1,20}) ?([kKmMgGtT])[bB]?", text):
        number = match[1]
        suffix = match[2].upper()
        decimal = "k" if suffix == "K" else suffix
        return f"write {number}{decimal} (powers of 1000) or {number}{suffix}i (powers of 1024)"
    return "use a value such as 500m, 2 or 512Mi"


def plural(count: int, noun: str, spec: str = "") -> str:
    """Return the count and the noun: `1 warning`, `2 warnings`. With the format `spec` ",": `40,000 runs`."""
    return f"{count:{spec}} {noun}" if count == 1 else f"{count:{spec}} {noun}s"


def _quoted(text: str) -> str:
    return f'"{text}"' if len(text) <= _TEXT_MAX else f'"{text[:_TEXT_MAX]}…"'
