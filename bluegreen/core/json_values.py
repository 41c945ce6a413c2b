"""Converts measured values to strict JSON of limited size. NaN and infinity are encoded as tagged strings."""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from typing import Final

from bluegreen.core.spec import JSON

VALUE_MAX: Final = 256 * 1024
"""Maximum size of a measured value, in characters of JSON."""
SHOWN_MAX: Final = 2000
"""Maximum number of characters of a value that are stored after it has been evaluated."""
_DEPTH_MAX: Final = 50
_FLOAT: Final = "$float"
_NON_FINITE: Final[Mapping[str, float]] = {"NaN": math.nan, "+Inf": math.inf, "-Inf": -math.inf}


def encoded(value: object) -> JSON:
    """Return the value as strict JSON. NaN and infinities become `{"$float": "NaN"}` and so on; tuples become lists.

    Raises `ValueError` if the value is too large, too deeply nested, or not JSON (a set or a non-string key).
    """
    result = _encoded(value, 0)
    size = len(json.dumps(result, separators=(",", ":")))
    if size > VALUE_MAX:
        raise ValueError(f"the value has {size} characters as JSON; the limit is {VALUE_MAX}")
    return result


def _encoded(value: object, depth: int) -> JSON:
    if depth > _DEPTH_MAX:
        raise ValueError(f"the value is nested deeper than {_DEPTH_MAX} levels")
    if isinstance(value, float) and not math.isfinite(value):
        return {_FLOAT: word_of(value)}
    if value is None or isinstance(value, str | bool | int | float):
        return value
    if isinstance(value, list | tuple):
        return [_encoded(item, depth + 1) for item in value]
    if isinstance(value, Mapping):
        if not all(isinstance(key, str) for key in value):
            raise ValueError("the value has a key that is not a string")
        return {key: _encoded(item, depth + 1) for key, item in value.items()}
    raise ValueError(f"the value contains a {type(value).__name__}, which is not a JSON type")


def decoded(value: JSON) -> JSON:
    """Convert markers such as `{"$float": "NaN"}` in a stored value back to NaN and infinity. Reverses `encoded`."""
    if isinstance(value, list):
        return [decoded(item) for item in value]
    if isinstance(value, dict):
        if value.keys() == {_FLOAT} and value[_FLOAT] in _NON_FINITE:
            return _NON_FINITE[value[_FLOAT]]
        return {key: decoded(item) for key, item in value.items()}
    return value


def word_of(number: float) -> str:
    """Return `NaN`, `+Inf` or `-Inf` for a non-finite number, as Prometheus writes them."""
    return "NaN" if math.isnan(number) else "+Inf" if number > 0 else "-Inf"


def not_finite(value: JSON) -> tuple[str, ...]:
    """Return the names of the non-finite numbers (`NaN`, `+Inf`, `-Inf`) in a measured value, without duplicates.

    `value` is in its stored form, in which such numbers are markers like `{"$float": "NaN"}`.
    """
    if isinstance(value, dict) and value.keys() == {_FLOAT} and value[_FLOAT] in _NON_FINITE:
        return (str(value[_FLOAT]),)
    children = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return tuple(dict.fromkeys(word for item in children for word in not_finite(item)))


def printable(text: str) -> str:
    """Return the text on one line, with control and other unprintable characters replaced by spaces."""
    return "".join(char if char.isprintable() else " " for char in text)


def truncated(value: JSON) -> JSON:
    """Shorten a measured value for storage.

    If its JSON text is longer than `SHOWN_MAX` characters, return the start of that text. Otherwise return the value.
    """
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    return value if len(text) <= SHOWN_MAX else f"{text[:SHOWN_MAX]}… ({len(text)} characters)"


def brief(value: JSON, limit: int = 80) -> str:
    """Format a value for a message in at most `limit` characters, such as `0.962` or `[0.99, 0.98]`."""
    plain = _for_display(value)
    text = printable(plain if isinstance(plain, str) else json.dumps(plain, ensure_ascii=False))
    return text if len(text) <= limit else f"{text[: limit - 1]}…"


def _for_display(value: JSON) -> JSON:
    if isinstance(value, float):
        return round(value, 6) if abs(value) >= 0.001 else float(f"{value:.4g}")
    if isinstance(value, list):
        return [_for_display(item) for item in value]
    if isinstance(value, dict):
        if names := not_finite(value) if value.keys() == {_FLOAT} else ():
            return names[0]
        return {key: _for_display(item) for key, item in value.items()}
    return value
