"""Builds the status of a Rollout object for Argo's clients: its kubectl plugin, Argo CD, HPAs and users' scripts.

The status is derived from the record and one snapshot. It does not change merely because time passes, so an idle
rollout causes no writes. Empty fields are omitted, as in Argo.

Modules
    phase, conditions    the state of the release
    replica_counts       the numbers of running replicas
    client_requests      the status fields that clients write, for example to abort or promote
    command_requests     the conditions that `bluegreen abort` and similar commands add
    duration             how long the attempt has taken
    parser               reads an existing status
    kstatus              adapts the status for tools that wait for it with kstatus, such as Flux and Helm
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import (
    PROGRESS_CONDITION,
    PublishedProgress,
    generations_of,
    progress_in,
)
from bluegreen.codec import dump_value
from bluegreen.controller.status.client_requests import RequestFields
from bluegreen.controller.status.command_requests import request_types
from bluegreen.controller.status.conditions import (
    INVALID_SPEC,
    RECORD,
    REPLICA_FAILURE,
    STANDBY,
    WARNINGS,
    Condition,
    conditions_of,
    merge_conditions,
    replica_failure,
)
from bluegreen.controller.status.duration import duration_of
from bluegreen.controller.status.parser import format_time, status_in
from bluegreen.controller.status.phase import ArgoPhase, phase_status
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.progress import Progress, progress_of
from bluegreen.core.record import Degraded, Promoting, Record
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Observed, Snapshot, Unobserved
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

_RUN_SUFFIXES: Final = {PRE_ANALYSIS: "pre", POST_ANALYSIS: "post"}


def status_of(
    declared: Object,
    rollout: Rollout,
    record: Record,
    snapshot: Snapshot | None,
    now: datetime,
    *,
    wrong: str = "",
    warnings: str | None = "",
) -> dict[str, Any]:
    """Return the new status of the Rollout object `declared`. The caller must add the condition that stores the record.

    If `snapshot` is None, the existing replica counts are kept. If the object's spec is invalid, `wrong` is the error
    message, and `rollout` is a valid spec to use in its place. `warnings` are the lint warnings; None keeps the
    existing ones.

    The result must replace the old status, not be merged into it, so that obsolete fields are removed.
    """
    before = status_in(declared)
    requests = RequestFields.of(record)
    counts = ReplicaCounts.of(declared, rollout, record, snapshot)
    published = _published(declared, rollout, record, snapshot, now)
    progress = published.progress if published else Progress()
    phase = phase_status(rollout, record, requests, counts, snapshot, progress, restarts=restarts(rollout, declared))
    failure = replica_failure(snapshot)
    unreadable = _permanent_errors(snapshot)
    wrong = wrong or unreadable
    known_types = [kind for kind, value in ((REPLICA_FAILURE, failure), (WARNINGS, warnings)) if value is not None]
    removed_types = [INVALID_SPEC, RECORD, STANDBY, *known_types, *request_types(declared)]
    conditions = conditions_of(rollout, record, counts, phase, unreadable=bool(unreadable))
    old_duration: Mapping[str, Any] = before.get("duration") or {}
    warning_conditions = [Condition(WARNINGS, "True", "Lint", warnings)] if warnings else []
    desired = (*conditions, *(failure or ()), *([_invalid_spec(wrong)] if wrong else []), *warning_conditions)
    if published:
        desired += (Condition(PROGRESS_CONDITION, "True", "Observed", dump_value(published)),)
    status = {
        "phase": str(phase.phase),
        "message": phase.message,
        "conditions": merge_conditions(declared, desired, now, without=removed_types),
        "currentPodHash": record.current,
        "stableRS": record.stable,
        "blueGreen": _without_empty(
            activeSelector=counts.active,
            previewSelector=counts.preview,
            scaleUpPreviewCheckPoint=_scales_up(rollout, record),
            **_analysis_runs(rollout.name, record),
        ),
        "canary": {},
        "replicas": counts.replicas,
        "updatedReplicas": counts.updated,
        "readyReplicas": counts.ready,
        "availableReplicas": counts.available,
        "HPAReplicas": counts.live,
        "selector": counts.selector,
        "restartedAt": before.get("restartedAt"),
        "collisionCount": before.get("collisionCount"),
        "duration": old_duration if wrong else duration_of(rollout, record, old_duration, now),
        **_request_fields(requests),
        **_observed_generations(declared, record, snapshot),
        **(_invalid_spec_fields(declared, wrong) if wrong else {}),
    }
    return {name: value for name, value in status.items() if value or name in ("blueGreen", "canary")}


def _published(
    declared: Object, rollout: Rollout, record: Record, snapshot: Snapshot | None, now: datetime
) -> PublishedProgress | None:
    if snapshot is None:
        return progress_in(declared)
    return PublishedProgress(progress_of(rollout, record, snapshot, now), *generations_of(declared))


def invalid(declared: Object, message: str, now: datetime) -> dict[str, Any]:
    """Return the status for a Rollout whose spec is invalid: phase Degraded and the condition InvalidSpec.

    All other status fields are kept, including pending requests such as an abort. The condition in which bluegreen
    stores its record is left out, for the caller to add.
    """
    conditions = merge_conditions(declared, [_invalid_spec(message)], now, without=[RECORD, STANDBY])
    return {**(declared.get("status") or {}), **_invalid_spec_fields(declared, message), "conditions": conditions}


def _invalid_spec(message: str) -> Condition:
    return Condition(INVALID_SPEC, "True", INVALID_SPEC, message)


def _invalid_spec_fields(declared: Object, message: str) -> dict[str, Any]:
    return {
        "phase": str(ArgoPhase.DEGRADED),
        "message": f"{INVALID_SPEC}: {message}",
        "observedGeneration": generations_of(declared)[0],
    }


def _permanent_errors(snapshot: Snapshot | None) -> str:
    """Return the snapshot's errors that an operator must fix, such as a missing Service or `workloadRef` workload."""
    parts = (snapshot.workloads, *(part.seen for part in snapshot.layers)) if snapshot else ()
    return "; ".join(part.error for part in parts if isinstance(part, Unobserved) and part.permanent)


def restarts(rollout: Rollout, declared: Object) -> bool:
    """Return True if `spec.restartAt` requests a restart that `status.restartedAt` does not show as completed."""
    at = rollout.restart_at
    return at is not None and status_in(declared).get("restartedAt") != format_time(at)


def _without_empty(**fields: Any) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value}


def _request_fields(requests: RequestFields) -> dict[str, Any]:
    pause = requests.pause
    return {
        "pauseConditions": pause and [{"reason": pause.reason, "startTime": format_time(pause.since)}],
        "controllerPause": pause is not None,
        "abort": requests.aborted_at is not None,
        "abortedAt": requests.aborted_at and format_time(requests.aborted_at),
        "promoteFull": requests.promote_full,
    }


def run_name(rollout: str, run: AnalysisRun) -> str:
    """Return the name of the AnalysisRun object for `run`, such as `shop-3f2a91c0de-2-pre`.

    The format is Argo's, except that it has the attempt number where Argo has the revision number.
    """
    number = f".{run.number}" if run.number else ""
    return f"{rollout}-{run.revision}-{run.attempt}-{_RUN_SUFFIXES.get(run.name, run.name.lower())}{number}"


def _analysis_runs(rollout: str, record: Record) -> dict[str, Any]:
    """Return `prePromotionAnalysisRunStatus` and `postPromotionAnalysisRunStatus`, for the runs that exist."""
    runs = {memory.gate: memory.run for memory in record.gates if memory.run and memory.gate in _RUN_SUFFIXES}
    return {
        f"{gate}RunStatus": {
            "name": run_name(rollout, run),
            "status": str(run.phase),
            **_without_empty(message=run.message),
        }
        for gate, run in runs.items()
    }


def _observed_generations(declared: Object, record: Record, snapshot: Snapshot | None) -> dict[str, Any]:
    """Return `observedGeneration` and `workloadObservedGeneration` for the status.

    They keep their old values until the record's phase refers to the pod template that is now in the spec. Otherwise a
    client that waits for a new release would see the previous release's Healthy phase, and stop waiting too early.
    """
    before = status_in(declared)
    workloads = snapshot.workloads if snapshot else None
    if not isinstance(workloads, Observed) or workloads.value.template != record.phase.revision:
        return {name: before.get(name) for name in ("observedGeneration", "workloadObservedGeneration")}
    generation, workload = generations_of(declared)
    return {"observedGeneration": generation, "workloadObservedGeneration": workload}


def _scales_up(rollout: Rollout, record: Record) -> bool:
    """Return True if the new revision has passed its gates and is scaling from `previewReplicaCount` to full size."""
    if rollout.strategy.preview_replica_count is None or record.current == record.stable:
        return False
    if isinstance(record.phase, Promoting):
        return True
    passed = {memory.gate for memory in record.gates if memory.answer == "yes"}
    gates = {gate.name for gate in gates_of(rollout, Stage.PRE_PROMOTION)}
    return bool(gates) and gates <= passed and not isinstance(record.phase, Degraded)
