"""Reads a Rollout's status defensively, and parses and formats its timestamps.

Only fields with the names and types that Argo defines are read. Not every CRD has a schema for the status, so it can
contain anything.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import conditions_in as conditions_in

_MAPPING: Final = (dict, Mapping)
"""The types of a mapping. `dict` comes first because `isinstance` checks it much faster, and nearly all are dicts."""
_STRING_FIELDS: Final = "phase message currentPodHash stableRS selector abortedAt restartedAt"
_RUN: Final = dict.fromkeys(("name", "status", "message"), str)
_STATUS: Final[Mapping[str, Any]] = {
    **dict.fromkeys(_STRING_FIELDS.split(), str),
    **dict.fromkeys(("observedGeneration", "workloadObservedGeneration"), (str, int)),
    **dict.fromkeys(("abort", "promoteFull", "controllerPause"), bool),
    **dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas", "availableReplicas", "HPAReplicas"), int),
    "collisionCount": int,
    "duration": {
        **dict.fromkeys(("rolloutStartedAt", "manualPauseStartedAt", "finishedAt", "completionStatus"), str),
        "totalManualPauseDurationSeconds": int,
    },
    "pauseConditions": [{"reason": str, "startTime": str}],
    "blueGreen": {
        **dict.fromkeys(("activeSelector", "previewSelector"), str),
        "scaleUpPreviewCheckPoint": bool,
        "prePromotionAnalysisRunStatus": _RUN,
        "postPromotionAnalysisRunStatus": _RUN,
    },
}


def status_in(one: Object) -> dict[str, Any]:
    """Return the status fields that Argo defines and that have the right type. Other fields are dropped.

    `conditions` is always present. It has every condition that has a type, unchanged, because other controllers may
    own some of them.
    """
    status: dict[str, Any] = _matching(one.get("status"), _STATUS) or {}
    status["conditions"] = conditions_in(one)
    return status


def _matching(value: Any, shape: Any) -> Any:
    """Return `value` without the parts that do not have the expected type, or None if nothing is left.

    `shape` describes the expected types. It is a type, a tuple of types, a dict of shapes by field name, or a list with
    the shape of the items. Example: `{"replicas": int}`.
    """
    if value is None:
        return None
    if isinstance(shape, dict):
        matching = {}
        for name, item in value.items() if isinstance(value, _MAPPING) else ():
            inner = shape.get(name)
            if inner is type(item) or (inner and (item := _matching(item, inner)) is not None):
                matching[name] = item
        return matching or None
    if isinstance(shape, list):  # an unreadable entry still counts as an entry
        return [_matching(item, shape[0]) or {} for item in (value if isinstance(value, list) else [value])]
    return value if type(value) in (shape if isinstance(shape, tuple) else (shape,)) else None


def format_time(moment: datetime) -> str:
    """Format a time in UTC and whole seconds, as Argo's clients compare it, for example `2026-01-31T09:30:00Z`."""
    return moment.astimezone(UTC).isoformat()[:19] + "Z"


def parse_time(text: object, now: datetime) -> datetime:
    """Parse a Kubernetes timestamp. Return `now` if it is missing, invalid or in the future."""
    try:
        return min(datetime.fromisoformat(str(text)).astimezone(UTC), now)
    except ValueError, OverflowError:
        return now
