"""Go's rules for the values in a template: JSON values, and times."""

from __future__ import annotations

import math
from datetime import datetime
from decimal import Decimal
from typing import Final

from bluegreen.core.spec import JSON
from bluegreen.notifications.templates.times import format_time

INT_MAX: Final = 2**63 - 1
_KINDS: Final = (
    (bool, "a boolean"),
    (int | float, "a number"),
    (str, "a string"),
    (list, "a list"),
    (dict, "a map"),
    (datetime, "a time"),
)


def kind_of(value: JSON) -> str:
    """Return the type of a value for a message, such as `a string`."""
    return next((name for kind, name in _KINDS if isinstance(value, kind)), "a missing value")


def is_integer(value: JSON) -> bool:
    """Return True for an integer. A boolean is not one."""
    return isinstance(value, int) and not isinstance(value, bool)


def wrapped(number: int) -> int:
    """Return an integer as Go's int64 holds it after an overflow."""
    return (number + INT_MAX + 1) % 2**64 - INT_MAX - 1


def utf8(text: str) -> bytes:
    """Return the bytes that Go stores for a string. A lone surrogate becomes a question mark."""
    return text.encode(errors="replace")


def to_text(value: JSON) -> str:
    """Format a value as Go's `%v` does. Count the value with `RenderBudget.read` first."""
    if isinstance(value, str):
        return value
    if isinstance(value, int):
        return str(value).lower()
    if isinstance(value, float):
        return float_text(value)
    if isinstance(value, list):
        return "[" + " ".join(map(to_text, value)) + "]"
    if isinstance(value, dict):
        return "map[" + " ".join(f"{key}:{to_text(value[key])}" for key in sorted(value)) + "]"
    if isinstance(value, datetime):
        return format_time("2006-01-02 15:04:05.999999999 -0700 MST", value)
    return "<nil>"


def float_text(number: float, plain: range = range(-4, 6)) -> str:
    """Format a float with the fewest digits. It has an exponent unless its power of ten is in `plain`."""
    if not math.isfinite(number):
        return "NaN" if math.isnan(number) else "+Inf" if number > 0 else "-Inf"
    digits = Decimal(repr(number)).normalize()
    if digits.adjusted() in plain:
        return f"{digits:f}"
    return f"{digits.scaleb(-digits.adjusted()):f}e{digits.adjusted():+03d}"
