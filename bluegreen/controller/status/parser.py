"""Reads the status of an object as far as it has Argo's fields and types, and the times in it.

Anybody who may write a status may write anything: not every CustomResourceDefinition says what belongs there.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object

_MAPPING: Final = (dict, Mapping)
"""Nearly all are dicts, and `isinstance` finds that much sooner than that they are a Mapping."""
_TEXT: Final = "phase message currentPodHash stableRS selector abortedAt restartedAt"
_RUN: Final = dict.fromkeys(("name", "status", "message"), str)
_STATUS: Final[Mapping[str, Any]] = {
    **dict.fromkeys(_TEXT.split(), str),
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
    """The fields of an object's status that Argo has and that are of their types; empty when it has no status.

    `conditions` has every condition with a type, with whatever else it has: they may be anybody's.
    """
    found: dict[str, Any] = _matching(one.get("status"), _STATUS) or {}
    found["conditions"] = conditions_in(one)
    return found


def conditions_in(one: Object) -> list[Any]:
    """The conditions of an object's status that have a type."""
    status = one.get("status")
    given = status.get("conditions") if isinstance(status, _MAPPING) else None
    found = given if isinstance(given, list) else ()
    return [each for each in found if isinstance(each, _MAPPING) and isinstance(each.get("type"), str)]


def _matching(value: Any, shape: Any) -> Any:
    """The value without what does not match the shape; None when nothing is left of it."""
    if value is None:
        return None
    if isinstance(shape, dict):
        matching = {}
        for name, one in value.items() if isinstance(value, _MAPPING) else ():
            inner = shape.get(name)
            if inner is type(one) or (inner and (one := _matching(one, inner)) is not None):
                matching[name] = one
        return matching or None
    if isinstance(shape, list):  # an entry that cannot be read still counts as one
        return [_matching(one, shape[0]) or {} for one in (value if isinstance(value, list) else [value])]
    return value if type(value) in (shape if isinstance(shape, tuple) else (shape,)) else None


def format_time(moment: datetime) -> str:
    """`2026-01-31T09:30:00Z`: to the second, as Argo's clients compare them."""
    return moment.astimezone(UTC).isoformat()[:19] + "Z"


def parse_time(text: object, now: datetime) -> datetime:
    """The time that Kubernetes has written; `now` where there is none, or one in the future."""
    try:
        return min(datetime.fromisoformat(str(text)).astimezone(UTC), now)
    except (ValueError, OverflowError):
        return now
