"""Checks and conversions for a single value in a metric query."""

from __future__ import annotations

import math
from collections.abc import Mapping

from bluegreen.core.spec import JSON


def is_unset(value: JSON) -> bool:
    """Return True for null, an empty value or a mapping of such values. Go programs write omitted fields that way."""
    items = value.values() if isinstance(value, Mapping) else (value,)
    return all(item is None or item in ("", [], ()) for item in items)


def has_placeholder(value: JSON) -> bool:
    """Return True if the value is a string with a `{{...}}` placeholder."""
    return isinstance(value, str) and "{{" in value


def number_of(value: JSON) -> float:
    """Convert a number or a numeric string to a float. Return NaN for anything else."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return math.nan
    try:
        return float(value)
    except ValueError, OverflowError:
        return math.nan


def is_unitless(value: JSON) -> bool:
    """Return True for a string that is a plain number, such as `"30"` rather than `"30s"`."""
    return isinstance(value, str) and value.isascii() and value.replace(".", "", 1).isdigit()


def is_sendable(value: object) -> bool:
    """Return True for a string that can be passed to a program or a server: valid Unicode without NUL characters."""
    return isinstance(value, str) and "\x00" not in value and is_valid_unicode(value)


def is_valid_unicode(text: str) -> bool:
    """Return True if the string has no unpaired surrogates. JSON can encode those, but UTF-8 cannot."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True
