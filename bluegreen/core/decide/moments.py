"""Clamps stored timestamps, so that no past event appears to be in the future after a clock jump."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from datetime import datetime
from functools import cache
from operator import attrgetter, gt, is_
from typing import Any, get_args, get_origin

import attrs
from attrs import evolve

type _FutureCheck = Callable[[Any, datetime], bool]
"""A function that returns True if a value contains a timestamp later than the given time."""


def clamped(value: Any, now: datetime) -> Any:
    """Return a copy of `value` (such as a record) in which every timestamp later than `now` is replaced by `now`.

    This keeps past events in the past after the clock is set back. Fields named `until` are left alone, because they
    hold the expiry times of timers, which are meant to be in the future.
    """
    if isinstance(value, datetime):
        return min(value, now)
    if isinstance(value, tuple):
        inner = tuple([clamped(item, now) for item in value])
        return value if all(map(is_, inner, value, strict=True)) else inner
    if not _has_future_time(value, now):  # the usual case, and this runs in every decision
        return value
    changes = dict[str, Any]()
    for name, _ in _timestamp_fields(value.__class__):
        if old := getattr(value, name):
            changes[name] = clamped(old, now)
    return evolve(value, **changes)


def _has_future_time(value: Any, now: datetime) -> bool:
    for get, check in _checks(value.__class__):
        part = get(value)
        if part and check(part, now):
            return True
    return False


@cache
def _checks(kind: Hashable) -> tuple[tuple[attrgetter[Any], _FutureCheck], ...]:
    return tuple((attrgetter(name), _check_for(hint)) for name, hint in _timestamp_fields(kind))


def _check_for(hint: Any) -> _FutureCheck:
    """Return a function `(value, now)` that tests whether a field of type `hint` holds a timestamp later than `now`.

    The function is specialized by type for speed, because a record may hold hundreds of timestamps.
    """
    if datetime in (hint, *get_args(hint)):
        return gt
    if get_origin(hint) is not tuple:
        return _has_future_time
    fields = _timestamp_fields(get_args(hint)[0])
    if [field_type for _, field_type in fields] == [datetime]:
        moment = attrgetter(fields[0][0])
        return lambda values, now: max(map(moment, values)) > now
    return lambda values, now: any(_has_future_time(item, now) for item in values)


@cache
def _timestamp_fields(kind: Hashable) -> tuple[tuple[str, Any], ...]:
    """Return the name and type of each field of the attrs class `kind` that holds timestamps, directly or nested.

    Fields named `until` are left out, because they hold due times, which may be in the future.
    """
    if not isinstance(kind, type) or not attrs.has(kind):
        return ()
    attrs.resolve_types(kind)
    return tuple(
        (field.name, field.type)
        for field in attrs.fields(kind)
        if field.name != "until" and _has_timestamps(field.type)
    )


def _has_timestamps(hint: Any) -> bool:
    inner = get_args(hint)
    return (
        hint is datetime
        or any(map(_has_timestamps, inner))
        or (isinstance(hint, type) and bool(_timestamp_fields(hint)))
    )
