"""Generate variants of a valid metric query, to test how a metric provider validates its queries.

Some variants are malformed, and others contain an `{{args.x}}` placeholder.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping

from bluegreen.core.spec import JSON

PLACEHOLDER = "{{args.x}}"

_INVALID_VALUES: tuple[JSON, ...] = (
    None,
    True,
    0,
    -1,
    10**30,
    math.nan,
    math.inf,
    "",
    "\x00",
    "\udc80",
    "é" * 10_000,
    "{{",
    "{{nonsense}}",
    [],
    [None],
    {},
    {"": None},
)


def broken_queries(query: Mapping[str, JSON]) -> Iterator[dict[str, JSON]]:
    """Yield malformed variants of a valid metric query, to test a provider's validation.

    The first variant is empty, and the second has an unknown field. In each of the others, one value is removed or
    replaced by a bad value such as None or NaN.
    """
    yield {}
    yield {**query, "no-such-field": 1}
    for path in _paths(query):
        yield _without(query, path)
        for wrong in _INVALID_VALUES:
            yield _with(query, path, wrong)


def with_placeholders(query: Mapping[str, JSON]) -> Iterator[dict[str, JSON]]:
    """Yield copies of a metric query, each with one string value replaced by the placeholder `{{args.x}}`.

    A provider's validation must accept them, because placeholders are filled in only when the metric is measured.
    """
    for path in _paths(query):
        if isinstance(_at(query, path), str):
            yield _with(query, path, PLACEHOLDER)


def _paths(value: JSON) -> Iterator[tuple[str | int, ...]]:
    """Yield the path (a tuple of keys and indexes) of every value nested in `value`, including lists and mappings."""
    children = value.items() if isinstance(value, Mapping) else enumerate(value) if isinstance(value, list) else ()
    for key, child in children:
        yield (key,)
        for path in _paths(child):
            yield (key, *path)


def _at(value: JSON, path: tuple[str | int, ...]) -> JSON:
    for key in path:
        value = value[key]
    return value


def _with(value: JSON, path: tuple[str | int, ...], new: JSON) -> JSON:
    if not path:
        return new
    changed = _copy(value)
    changed[path[0]] = _with(value[path[0]], path[1:], new)
    return changed


def _without(value: JSON, path: tuple[str | int, ...]) -> JSON:
    changed = _copy(value)
    if len(path) == 1:
        del changed[path[0]]
    else:
        changed[path[0]] = _without(value[path[0]], path[1:])
    return changed


def _copy(value: JSON) -> JSON:
    return dict(value) if isinstance(value, Mapping) else list(value)
