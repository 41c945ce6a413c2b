"""The status of a Rollout object, as Argo's clients read it: its kubectl plugin, Argo CD, HPAs, and people's scripts.

All of it follows from the record and one snapshot. Once it is stored, the same arguments with a later `now` give the
same status: an idle rollout is never written. Empty fields are left out, as Argo leaves them out.

`phase` and `conditions` say how the release stands, `replica_counts` what runs, `client_requests` has the fields that
clients write, `duration` times the attempt, `parser` reads a status back. `kstatus` has what depends on the kind.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.status.client_requests import RequestFields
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
from bluegreen.core.decide.gates import gates_of
from bluegreen.core.gates import Stage
from bluegreen.core.record import Degraded, Promoting, Record
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Observed, Snapshot, Unobserved
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

__all__ = ["RECORD", "WARNINGS", "invalid", "restarts", "run_name", "status_in", "status_of"]

WORKLOAD_GENERATION: Final = "rollout.argoproj.io/workload-generation"
"""The annotation in which Argo notes the generation of the workload that `workloadRef` names."""
_SHORT: Final = {PRE_ANALYSIS: "pre", POST_ANALYSIS: "post"}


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
    """The whole status of the Rollout object `declared`, as Argo's clients read it, but for the record's condition.

    `snapshot` None: nothing was seen (counts stay as they are in `declared`). `wrong`: why what is declared cannot be
    used, while a fallback takes its place. `warnings`: what the rules warn of; None: not known, so that those of
    `declared` stay. What `declared` has and this has not is to be removed.
    """
    before = status_in(declared)
    requests = RequestFields.of(record)
    counts = ReplicaCounts.of(declared, rollout, record, snapshot)
    phase = phase_status(rollout, record, requests, counts, restarts=restarts(rollout, declared))
    failed = replica_failure(snapshot)
    wrong = wrong or _unreachable_parts(snapshot)
    gone = (
        [INVALID_SPEC, RECORD, STANDBY]
        + ([] if failed is None else [REPLICA_FAILURE])
        + ([] if warnings is None else [WARNINGS])
    )
    conditions = conditions_of(rollout, record, counts, phase)
    timed: Mapping[str, Any] = before.get("duration") or {}
    told = [Condition(WARNINGS, "True", "Lint", warnings)] if warnings else []
    wanted = (*conditions, *(failed or ()), *([_invalid_spec(wrong)] if wrong else []), *told)
    status = {
        "phase": str(phase.phase),
        "message": phase.message,
        "conditions": merge_conditions(declared, wanted, now, without=gone),
        "currentPodHash": record.current,
        "stableRS": record.stable,
        "blueGreen": _filled(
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
        "duration": timed if wrong else duration_of(rollout, record, timed, now),
        **_request_fields(requests),
        **_observed(declared, record, snapshot),
        **(_refused(declared, wrong) if wrong else {}),
    }
    return {name: one for name, one in status.items() if one or name in ("blueGreen", "canary")}


def invalid(declared: Object, message: str, now: datetime) -> dict[str, Any]:
    """The status while the spec cannot be used: InvalidSpec, Degraded; all else stays as it was, requests of clients
    included. The record's condition is not in it either."""
    conditions = merge_conditions(declared, [_invalid_spec(message)], now, without=[RECORD, STANDBY])
    return {**(declared.get("status") or {}), **_refused(declared, message), "conditions": conditions}


def _invalid_spec(message: str) -> Condition:
    return Condition(INVALID_SPEC, "True", INVALID_SPEC, message)


def _refused(declared: Object, message: str) -> dict[str, Any]:
    return {
        "phase": str(ArgoPhase.DEGRADED),
        "message": f"{INVALID_SPEC}: {message}",
        "observedGeneration": _generation(declared),
    }


def _unreachable_parts(snapshot: Snapshot | None) -> str:
    """Why workloads or layers cannot be observed until a person acts: a Service is missing, or what `workloadRef`
    names."""
    seen = (snapshot.workloads, *(one.seen for one in snapshot.layers)) if snapshot else ()
    return "; ".join(one.error for one in seen if isinstance(one, Unobserved) and one.permanent)


def restarts(rollout: Rollout, declared: Object) -> bool:
    """Whether `spec.restartAt` requests a restart that `status.restartedAt` does not call done."""
    at = rollout.restart_at
    return at is not None and status_in(declared).get("restartedAt") != format_time(at)


def _filled(**fields: Any) -> dict[str, Any]:
    return {name: one for name, one in fields.items() if one}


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
    """The name of the run's AnalysisRun object: Argo's, with the attempt in the place of the revision's number."""
    number = f".{run.number}" if run.number else ""
    return f"{rollout}-{run.revision}-{run.attempt}-{_SHORT.get(run.name, run.name.lower())}{number}"


def _analysis_runs(rollout: str, record: Record) -> dict[str, Any]:
    """`prePromotionAnalysisRunStatus` and `postPromotionAnalysisRunStatus`, as far as there are runs."""
    runs = {one.gate: one.run for one in record.gates if one.run and one.gate in _SHORT}
    return {
        f"{gate}RunStatus": {"name": run_name(rollout, run), "status": str(run.phase), **_filled(message=run.message)}
        for gate, run in runs.items()
    }


def _observed(declared: Object, record: Record, snapshot: Snapshot | None) -> dict[str, Any]:
    """The generations that this status is about. They follow only once the record is about the declared template:
    whoever waits for the new release to end would take the end of the last one for it."""
    before = status_in(declared)
    seen = snapshot.workloads if snapshot else None
    if not isinstance(seen, Observed) or seen.value.template != record.phase.revision:
        return {name: before.get(name) for name in ("observedGeneration", "workloadObservedGeneration")}
    notes: Mapping[str, str] = declared["metadata"].get("annotations") or {}
    workload = notes.get(WORKLOAD_GENERATION) if (declared.get("spec") or {}).get("workloadRef") else None
    return {"observedGeneration": _generation(declared), "workloadObservedGeneration": workload}


def _generation(declared: Object) -> str:
    return str(declared["metadata"].get("generation", ""))


def _scales_up(rollout: Rollout, record: Record) -> bool:
    """The preview has passed its gates at `previewReplicaCount`, and is being scaled up."""
    if rollout.strategy.preview_replica_count is None or record.current == record.stable:
        return False
    if isinstance(record.phase, Promoting):
        return True
    yes = {one.gate for one in record.gates if one.answer == "yes"}
    gates = {gate.name for gate in gates_of(rollout, Stage.PRE_PROMOTION)}
    return bool(gates) and gates <= yes and not isinstance(record.phase, Degraded)
