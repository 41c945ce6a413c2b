"""Compares the values that a release has recorded with those that this version loads."""

from datetime import datetime
from enum import Enum

import attrs


def whole(value):
    """A value as JSON with every field, those at their default included: a changed default would change its meaning."""
    if attrs.has(type(value)):
        return {"": type(value).__name__} | {
            one.name: whole(getattr(value, one.name)) for one in attrs.fields(type(value))
        }
    if isinstance(value, Enum):
        return value.value
    if isinstance(value, datetime):
        return value.isoformat()
    if isinstance(value, dict):
        return {str(key): whole(one) for key, one in value.items()}
    if isinstance(value, (list, tuple, set, frozenset)):
        return [whole(one) for one in value]
    return value


def lost(before, now, where="$"):
    """What was in `before` and is not the same in `now`; what has come since is no loss."""
    if isinstance(before, dict) and isinstance(now, dict):
        return [one for key in before for one in lost(before[key], now.get(key, "is gone"), f"{where}.{key}")]
    if isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        pairs = enumerate(zip(before, now, strict=True))
        return [one for number, pair in pairs for one in lost(*pair, f"{where}[{number}]")]
    return [] if before == now else [f"{where}: {before!r} is now {now!r}"]


def with_unset_default(rollout):
    """Return a recorded rollout as it is read now. An abort delay of 30 s was never stored, so it counts as unset."""
    if rollout is None or rollout["strategy"]["abort_scale_down_delay_seconds"] != 30:
        return rollout
    return {**rollout, "strategy": {**rollout["strategy"], "abort_scale_down_delay_seconds": None}}
