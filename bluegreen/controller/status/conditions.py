"""Builds `status.conditions` with Argo's types and reasons. Conditions of other types are left unchanged."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import INVALID_SPEC as INVALID_SPEC
from bluegreen.backends.kubernetes.rollout_client import RECORD_CONDITION
from bluegreen.backends.kubernetes.workloads.pods import REFUSED
from bluegreen.controller.status.parser import conditions_in, format_time
from bluegreen.controller.status.phase import PAUSED, RETRIED, ArgoPhase, PhaseStatus
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import Rollout

REPLICA_FAILURE: Final = "ReplicaFailure"
RECORD: Final = RECORD_CONDITION
"""The type of the condition that holds the record in its message."""

WARNINGS: Final = "bluegreen.dev/Warnings"
"""The type of the condition that lists the warnings from `bluegreen.lint`."""

STANDBY: Final = "bluegreen.dev/Standby"
"""The type of the condition that says that this controller is leaving the rollout to another controller."""


@frozen
class Condition:
    """A status condition without its timestamps."""

    type: str
    status: str
    reason: str
    message: str


def conditions_of(
    rollout: Rollout, record: Record, counts: ReplicaCounts, phase: PhaseStatus, *, unreadable: bool
) -> tuple[Condition, ...]:
    """Return the status conditions of every valid rollout: Available, Progressing, Paused, Healthy and Completed.

    `unreadable` is True if the workloads or a router cannot be read until an operator acts, as with a deleted Service.
    """
    is_served = bool(counts.active) and not counts.unserved and not unreadable
    available = (is_served or not rollout.replicas) and counts.available >= rollout.replicas
    completed = record.stable is not None and record.stable == record.current and not record.findings.awaits_policy
    paused = phase.phase is ArgoPhase.PAUSED
    healthy = phase.phase is ArgoPhase.HEALTHY and available
    return (
        _condition("Available", available, "AvailableReason", "minimum availability", "Rollout has"),
        _progressing(phase),
        _condition("Paused", paused, PAUSED, "paused"),
        _condition("Healthy", healthy, "RolloutHealthy", "healthy"),
        _condition("Completed", completed, "RolloutCompleted", "completed"),
    )


def _condition(kind: str, holds: bool, reason: str, state: str, verb: str = "Rollout is") -> Condition:
    return Condition(kind, str(holds), reason, f"{verb} {'' if holds else 'not '}{state}")


def _progressing(phase: PhaseStatus) -> Condition:
    status = "Unknown" if phase.reason in (PAUSED, RETRIED) else str(phase.phase is not ArgoPhase.DEGRADED)
    return Condition("Progressing", status, phase.reason, phase.detail or phase.message or "Rollout is healthy")


def replica_failure(snapshot: Snapshot | None) -> tuple[Condition, ...] | None:
    """Return the ReplicaFailure condition if pods cannot be created, for example because of a quota.

    Returns an empty tuple if there is no failure, and None if the workloads were not observed.
    """
    if snapshot is None or not isinstance(snapshot.workloads, Observed):
        return None
    revisions = sorted(snapshot.workloads.value.revisions, key=lambda revision: -revision.ordinal)
    refused = [reason for revision in revisions for reason in revision.reasons if reason.startswith(REFUSED)]
    return (Condition(REPLICA_FAILURE, "True", "FailedCreate", refused[0]),) if refused else ()


def merge_conditions(
    declared: Object, desired: Iterable[Condition], now: datetime, *, without: Iterable[str]
) -> list[Any]:
    """Return the status conditions of the Rollout object `declared`, merged with the `desired` conditions.

    Existing conditions keep their order, and those whose type is in `without` are removed. An unchanged condition keeps
    its timestamps, unless they are in the future. The timestamps matter because they show whether bluegreen or Argo's
    controller wrote the status last (see `argo.takeover`).
    """
    new = {condition.type: condition for condition in desired}
    replaced_types = {*without, *new}
    at = format_time(now)
    kept = (
        condition
        for condition in conditions_in(declared)
        if condition["type"] in new or condition["type"] not in replaced_types
    )
    merged = [_with_timestamps(new.pop(condition["type"], None), condition, at) for condition in kept]
    return merged + [_with_timestamps(condition, {}, at) for condition in new.values()]


def _with_timestamps(new: Condition | None, before: Mapping[str, Any], at: str) -> Mapping[str, Any]:
    if new is None:
        return before
    body = {"type": new.type, "status": new.status, "reason": new.reason, "message": new.message}
    if body.items() <= before.items() and str(before.get("lastUpdateTime")) <= at:
        return before
    since = before.get("lastTransitionTime", at) if before.get("status") == new.status else at
    return {**body, "lastUpdateTime": at, "lastTransitionTime": since}
