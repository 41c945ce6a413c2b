"""Converts the numbers and booleans of other libraries to Python's own, without importing those libraries."""

from __future__ import annotations

from decimal import Decimal
from numbers import Integral, Real
from typing import Any


def builtin_scalar(value: object) -> Any:
    """Return a `Decimal`, a `Fraction` or a numpy scalar as a bool, int or float, and any other value unchanged.

    Raises `ValueError` for a number that no float can represent.
    """
    if isinstance(value, float):
        return float(value)  # numpy's float64 is a subclass, whose comparisons do not return a bool
    if isinstance(value, int | str):
        return value
    if is_boolean(value):
        return bool(value)
    name = type_name(value)
    if name in ("numpy.float16", "numpy.float32"):
        return float(str(value))  # widening 0.05 would give 0.0500000007, which fails `result <= 0.05`
    if name == "numpy.timedelta64" or not isinstance(value, Real | Decimal):  # a duration would lose its unit
        return value
    try:
        return int(value) if isinstance(value, Integral) else float(value)
    except OverflowError:
        raise ValueError(f"the value contains a {name} that is too large for a float") from None


def is_boolean(value: object) -> bool:
    """Return True for a bool of Python or of numpy. An array is not one, whatever its size."""
    return type_name(value) in ("bool", "numpy.bool", "numpy.bool_")


def type_name(value: object) -> str:
    """Return the name of the value's type, with its module unless it is built in, such as `numpy.ndarray`."""
    return f"{type(value).__module__}.{type(value).__name__}".removeprefix("builtins.")
