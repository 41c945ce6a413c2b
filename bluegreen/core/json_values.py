"""Converts measured values to strict JSON of limited size. NaN and infinity are encoded as tagged strings."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Mapping
from itertools import chain, islice
from typing import Final

from bluegreen.core.python_values import builtin_scalar, type_name
from bluegreen.core.repeats import map_repeats
from bluegreen.core.spec import JSON

VALUE_MAX: Final = 8 * 1024 * 1024
"""Maximum size of a measured value, in characters of JSON. JSON escapes make a response of 1 MiB at most 6 MiB long."""
SHOWN_MAX: Final = 2000
"""Maximum number of characters of a value that are stored after it has been evaluated."""
TERMINAL_CODES = re.compile(r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b\n]*(?:\x07|\x1b\\)|\x1b\(B")
"""Matches the common escape sequences, which set colors, move the cursor or set the window's title."""
_DEPTH_MAX: Final = 50
_FLOAT: Final = "$float"
_NON_FINITE: Final[Mapping[str, float]] = {"NaN": math.nan, "+Inf": math.inf, "-Inf": -math.inf}
_ASCII: Final = json.JSONEncoder(separators=(",", ":"))
_UNICODE: Final = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False)


def encoded(value: object, *, any_size: bool = False) -> JSON:
    """Return the value as strict JSON. NaN and infinities become `{"$float": "NaN"}` and so on; tuples become lists.

    Raises `ValueError` if the value is too large, too deeply nested, or not JSON (a set or a non-string key).

    Pass `any_size` for labels. All samples of a series share one map of labels, so their JSON text can be far larger
    than the memory that they take. The result shares them too.
    """
    result = _encoded(value, 0)
    if not any_size and (size := _size(result, _ASCII, {})) > VALUE_MAX:
        raise ValueError(f"the value has {size} characters as JSON; the limit is {VALUE_MAX}")
    return result


def _encoded(value: object, depth: int) -> JSON:
    if depth > _DEPTH_MAX:
        raise ValueError(f"the value is nested deeper than {_DEPTH_MAX} levels")
    value = builtin_scalar(value)
    if isinstance(value, float) and not math.isfinite(value):
        return {_FLOAT: word_of(value)}
    if value is None or isinstance(value, str | bool | int | float):
        return value
    if isinstance(value, list | tuple):
        return map_repeats(lambda item: _encoded(item, depth + 1), value)
    if isinstance(value, Mapping):
        if not all(isinstance(key, str) for key in value):
            raise ValueError("the value has a key that is not a string")
        return {key: _encoded(item, depth + 1) for key, item in value.items()}
    raise ValueError(f"the value contains a {type_name(value)}, which is not a JSON type")


def _size(value: JSON, encoder: json.JSONEncoder, strings: dict[str, int]) -> int:
    """Return the length of a value's JSON text without building it. `strings` remembers the length of each string."""
    if type(value) in (int, float):
        return len(repr(value))
    if isinstance(value, str):
        return strings.get(value) or strings.setdefault(value, len(encoder.encode(value)))
    if not value or not isinstance(value, list | dict):
        return len(encoder.encode(value))
    parts = [*value, *value.values()] if isinstance(value, dict) else value
    return 1 + len(parts) + sum(map_repeats(lambda part: _size(part, encoder, strings), parts))


def decoded(value: JSON) -> JSON:
    """Convert markers such as `{"$float": "NaN"}` in a stored value back to NaN and infinity. Reverses `encoded`."""
    if isinstance(value, list):
        return [decoded(item) for item in value]
    if isinstance(value, dict):
        if _is_marker(value):
            return _NON_FINITE[value[_FLOAT]]
        return {key: decoded(item) for key, item in value.items()}
    return value


def _is_marker(value: Mapping[str, JSON]) -> bool:
    return value.keys() == {_FLOAT} and isinstance(value[_FLOAT], str) and value[_FLOAT] in _NON_FINITE


def word_of(number: float) -> str:
    """Return `NaN`, `+Inf` or `-Inf` for a non-finite number, as Prometheus writes them."""
    return "NaN" if math.isnan(number) else "+Inf" if number > 0 else "-Inf"


def not_finite(value: JSON) -> tuple[str, ...]:
    """Return the names of the non-finite numbers (`NaN`, `+Inf`, `-Inf`) in a measured value, without duplicates.

    `value` is in its stored form, in which such numbers are markers like `{"$float": "NaN"}`.
    """
    if isinstance(value, dict) and _is_marker(value):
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
    size = _size(value, _UNICODE, {})
    if size <= SHOWN_MAX:
        return value
    start = "".join(islice(chain.from_iterable(_UNICODE.iterencode(value)), SHOWN_MAX))
    return f"{start}… ({size} characters)"


def brief(value: JSON, limit: int = 80) -> str:
    """Format a value for a message in at most `limit` characters, such as `0.962` or `[0.99, 0.98]`."""
    plain = _for_display(value, limit)
    text = printable((plain if isinstance(plain, str) else json.dumps(plain, ensure_ascii=False))[: limit + 1])
    return text if len(text) <= limit else f"{text[: limit - 1]}…"


def _for_display(value: JSON, limit: int) -> JSON:
    """Round the numbers in a value, and leave out the items that cannot appear in its first `limit` characters."""
    if isinstance(value, float):
        return round(value, 6) if abs(value) >= 0.001 else float(f"{value:.4g}")
    if isinstance(value, list):
        return [_for_display(item, limit) for item in value[:limit]]
    if isinstance(value, dict):
        if _is_marker(value):
            return value[_FLOAT]
        return {key: _for_display(item, limit) for key, item in islice(value.items(), limit)}
    return value
