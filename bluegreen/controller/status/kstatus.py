"""What Flux, Helm and other tools that wait with kstatus read in a status, and the types of its generations.

kstatus compares `observedGeneration` with the object's generation, as numbers. Then Reconciling means that a release
goes on, Stalled that it failed, and neither of them that it is done. Argo's kind has texts for numbers, in the versions
up to 1.9.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import OWN_ROLLOUT, Kind, Object
from bluegreen.controller.status.conditions import Condition, merge_conditions
from bluegreen.controller.status.phase import ArgoPhase

GENERATIONS: Final = ("observedGeneration", "workloadObservedGeneration")
RECONCILING: Final = "Reconciling"
STALLED: Final = "Stalled"


def status_for_kind(kind: Kind, declared: Object, status: Mapping[str, Any], now: datetime) -> dict[str, Any]:
    """The status as this kind has it. Argo's has generations of the type that is stored already, or else texts."""
    own = kind == OWN_ROLLOUT
    before = declared.get("status") or {}
    numbers = {name for name in GENERATIONS if own or isinstance(before.get(name), int)}
    typed = {name: (_number if name in numbers else str)(status[name]) for name in GENERATIONS if name in status}
    if not own:
        return {**status, **typed}
    conditions = merge_conditions({"status": status}, _conditions(status), now, without=(RECONCILING, STALLED))
    return {**status, **typed, "conditions": conditions}


def other_types(status: Mapping[str, Any], refusal: str) -> dict[str, Any]:
    """The generations that the API server refused, by the schema of the kind that is installed, as the other type."""
    refused = {name: status[name] for name in GENERATIONS if name in status and f"status.{name}:" in refusal}
    return {name: str(one) if isinstance(one, int) else _number(one) for name, one in refused.items()}


def _conditions(status: Mapping[str, Any]) -> tuple[Condition, ...]:
    phase = status["phase"]
    message = status.get("message", "")
    is_live = any(one["type"] == "Completed" and one.get("status") == "True" for one in status["conditions"])
    if phase == ArgoPhase.DEGRADED:
        return (Condition(STALLED, "True", phase, message),)
    if phase == ArgoPhase.PROGRESSING or (phase == ArgoPhase.PAUSED and not is_live):
        return (Condition(RECONCILING, "True", phase, message),)
    return ()


def _number(generation: str | int) -> int:
    try:
        return int(generation)
    except ValueError:  # anybody may have written it
        return 0
