"""What a single value of a query is."""

from __future__ import annotations

import math
from collections.abc import Mapping

from bluegreen.core.spec import JSON


def says_nothing(value: JSON) -> bool:
    """Whether it is null, empty, or a mapping of such values: so do programs in Go write what is left out."""
    inside = value.values() if isinstance(value, Mapping) else (value,)
    return all(one is None or one in ("", [], ()) for one in inside)


def has_placeholder(value: JSON) -> bool:
    """Whether something in it is left to be filled in."""
    return isinstance(value, str) and "{{" in value


def number_of(value: JSON) -> float:
    """A number, which may be written as a text; NaN for anything else."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return math.nan
    try:
        return float(value)
    except (ValueError, OverflowError):
        return math.nan


def is_bare(value: JSON) -> bool:
    """A text with a number in it and no unit, as an argument may be."""
    return isinstance(value, str) and value.isascii() and value.replace(".", "", 1).isdigit()


def is_plain(value: object) -> bool:
    """A text that can be handed to a program, or sent."""
    return isinstance(value, str) and "\x00" not in value and encodes(value)


def encodes(text: str) -> bool:
    """Whether it is whole: JSON can say half of a character."""
    try:
        text.encode()
    except UnicodeEncodeError:
        return False
    return True
