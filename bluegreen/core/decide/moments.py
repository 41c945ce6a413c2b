"""Stored moments: what has happened has not happened later than now, whatever a clock once said."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from datetime import datetime
from functools import cache
from operator import attrgetter, gt, is_
from typing import Any, TypeAlias, get_args, get_origin

import attrs
from attrs import evolve

_Ahead: TypeAlias = Callable[[Any, datetime], bool]
"""Whether something in a value has happened later than a moment."""


def clamped(value: Any, now: datetime) -> Any:
    """The same value, in which nothing has happened later than now: a stored time in the future counts as now.

    When something is due later (`until`) is said anew in each decision, and counts from what has happened.
    """
    if isinstance(value, datetime):
        return min(value, now)
    if isinstance(value, tuple):
        inner = tuple([clamped(one, now) for one in value])
        return value if all(map(is_, inner, value)) else inner
    if not _is_ahead(value, now):  # nearly always, and asked in each decision
        return value
    changes = dict[str, Any]()
    for name, _ in _fields_with_moments(value.__class__):
        if old := getattr(value, name):
            changes[name] = clamped(old, now)
    return evolve(value, **changes)


def _is_ahead(value: Any, now: datetime) -> bool:
    for get, is_ahead in _checks(value.__class__):
        part = get(value)
        if part and is_ahead(part, now):
            return True
    return False


@cache
def _checks(kind: Hashable) -> tuple[tuple[attrgetter[Any], _Ahead], ...]:
    return tuple((attrgetter(name), _check(hint)) for name, hint in _fields_with_moments(kind))


def _check(hint: Any) -> _Ahead:
    """The quickest check for a field of this type: a record may hold hundreds of moments."""
    if datetime in (hint, *get_args(hint)):
        return gt
    if get_origin(hint) is not tuple:
        return _is_ahead
    fields = _fields_with_moments(get_args(hint)[0])
    if [one for _, one in fields] == [datetime]:
        moment = attrgetter(fields[0][0])
        return lambda values, now: max(map(moment, values)) > now
    return lambda values, now: any(_is_ahead(one, now) for one in values)


@cache
def _fields_with_moments(kind: Hashable) -> tuple[tuple[str, Any], ...]:
    """The fields in which a moment that has passed may be found, at any depth, and their types."""
    if not isinstance(kind, type) or not attrs.has(kind):
        return ()
    attrs.resolve_types(kind)
    return tuple((one.name, one.type) for one in attrs.fields(kind) if one.name != "until" and _has_moments(one.type))


def _has_moments(hint: Any) -> bool:
    inner = get_args(hint)
    return (
        hint is datetime
        or any(map(_has_moments, inner))
        or (isinstance(hint, type) and bool(_fields_with_moments(hint)))
    )
