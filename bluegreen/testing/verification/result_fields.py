"""Reads and replaces the fields of a metric's result by dotted name, such as `latency.p99`.

A list with one item stands for that item, so the only field of `[0.05]` has the name "".
"""

from __future__ import annotations

import json

from bluegreen.core.json_values import brief
from bluegreen.core.spec import JSON


def flattened(result: JSON, prefix: str = "") -> dict[str, JSON]:
    """Return the plain values and longer lists in a result, by name. `prefix` is the name of the result itself."""
    if isinstance(result, dict):
        return {name: value for key in result for name, value in flattened(result[key], _joined(prefix, key)).items()}
    if isinstance(result, list) and len(result) == 1:
        return flattened(result[0], prefix)
    return {prefix: result}


def with_field(result: JSON, name: str, value: JSON) -> JSON:
    """Return a copy of the result in which one field has a new value. A unique last part of its name is enough.

    Raises `ValueError` if there is no such field, or if the value is not of the field's type.
    """
    names = list(flattened(result))
    if not name and isinstance(value, list) and isinstance(result, list):
        return value
    matches = [name] if name in names else [known for known in names if known.endswith(f".{name}")]
    if len(matches) == 1:
        return _replaced(result, "", matches[0], value)
    if names == [""]:
        raise ValueError(f"the result has no field {name!r}; give one value without a field")
    problem = f"unknown field {name!r}" if name else "the result has several fields"
    raise ValueError(f"{problem}; write METRIC.FIELD=VALUE with one of: {', '.join(names)}")


def _joined(prefix: str, key: str) -> str:
    return f"{prefix}.{key}" if prefix else key


def _replaced(part: JSON, prefix: str, name: str, value: JSON) -> JSON:
    if isinstance(part, dict):
        return {key: _replaced(item, _joined(prefix, key), name, value) for key, item in part.items()}
    if isinstance(part, list) and prefix == name and isinstance(value, list):
        return value
    if isinstance(part, list):
        return [_replaced(item, prefix, name, value) for item in part] or ([value] if prefix == name else [])
    return _converted(value, part) if prefix == name else part


def _converted(value: JSON, example: JSON) -> JSON:
    """Return the value in the type of `example`. On a command line, the string "200" looks like a number."""
    if isinstance(example, str) and isinstance(value, int | float):
        return json.dumps(value)
    if isinstance(example, bool) and not isinstance(value, bool):
        raise ValueError(f"expected true or false, not {brief(value)}")
    if type(example) in (int, float) and type(value) not in (int, float, list):
        raise ValueError(f"expected a number in the metric's own units, such as {example:g}, not {brief(value)}")
    return value
