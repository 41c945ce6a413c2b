"""`status.conditions`: those of Argo's types with its reasons. Conditions of other types stay as they are."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.workloads.pods import REFUSED
from bluegreen.controller.status.parser import conditions_in, format_time
from bluegreen.controller.status.phase import PAUSED, RETRIED, ArgoPhase, PhaseStatus
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout

INVALID_SPEC: Final = "InvalidSpec"
REPLICA_FAILURE: Final = "ReplicaFailure"
RECORD: Final = "bluegreen.dev/Record"
"""The type of the condition that holds the record in its message."""

WARNINGS: Final = "bluegreen.dev/Warnings"
"""The type of the condition that says what the rules of `bluegreen.lint` warn of."""

STANDBY: Final = "bluegreen.dev/Standby"
"""The type of the condition that says that this controller leaves the rollout to another one."""


@frozen
class Condition:
    """One condition, without its times."""

    type: str
    status: str
    reason: str
    message: str


def conditions_of(rollout: Rollout, record: Record, counts: ReplicaCounts, phase: PhaseStatus) -> tuple[Condition, ...]:
    """The conditions that every valid rollout has."""
    available = bool(counts.active or not rollout.replicas) and counts.available >= rollout.replicas
    completed = record.stable is not None and record.stable == record.current
    paused = phase.phase is ArgoPhase.PAUSED
    healthy = phase.phase is ArgoPhase.HEALTHY
    return (
        _condition("Available", available, "AvailableReason", "minimum availability", "Rollout has"),
        _progressing(phase),
        _condition("Paused", paused, PAUSED, "paused"),
        _condition("Healthy", healthy, "RolloutHealthy", "healthy"),
        _condition("Completed", completed, "RolloutCompleted", "completed"),
    )


def _condition(kind: str, holds: bool, reason: str, what: str, verb: str = "Rollout is") -> Condition:
    return Condition(kind, str(holds), reason, f"{verb} {'' if holds else 'not '}{what}")


def _progressing(phase: PhaseStatus) -> Condition:
    status = "Unknown" if phase.reason in (PAUSED, RETRIED) else str(phase.phase is not ArgoPhase.DEGRADED)
    return Condition("Progressing", status, phase.reason, phase.detail or phase.message or "Rollout is healthy")


def replica_failure(snapshot: Snapshot | None) -> tuple[Condition, ...] | None:
    """The condition that says why no pods can be created, a quota for instance; None when the workloads are unknown."""
    if snapshot is None or not isinstance(snapshot.workloads, Observed):
        return None
    revisions = sorted(snapshot.workloads.value.revisions, key=lambda one: -one.ordinal)
    refused = [reason for one in revisions for reason in one.reasons if reason.startswith(REFUSED)]
    return (Condition(REPLICA_FAILURE, "True", "FailedCreate", refused[0]),) if refused else ()


def merge_conditions(
    declared: Object, wanted: Iterable[Condition], now: datetime, *, without: Iterable[str]
) -> list[Any]:
    """The conditions of `declared` with the wanted ones in their places, and `without` those of these types.

    One that has not changed keeps its times, unless they are in the future: `argo_takeover` tells by these times which
    controller wrote last.
    """
    new = {one.type: one for one in wanted}
    gone = {*without, *new}
    at = format_time(now)
    kept = (one for one in conditions_in(declared) if one["type"] in new or one["type"] not in gone)
    found = [_timed(new.pop(one["type"], None), one, at) for one in kept]
    return found + [_timed(one, {}, at) for one in new.values()]


def _timed(new: Condition | None, before: Mapping[str, Any], at: str) -> Mapping[str, Any]:
    if new is None:
        return before
    body = {"type": new.type, "status": new.status, "reason": new.reason, "message": new.message}
    if body.items() <= before.items() and str(before.get("lastUpdateTime")) <= at:
        return before
    since = before.get("lastTransitionTime", at) if before.get("status") == new.status else at
    return {**body, "lastUpdateTime": at, "lastTransitionTime": since}
