"""Derives a record and its progress from the status that Argo's controller writes, so that `verdict` can judge it."""

from __future__ import annotations

from datetime import datetime
from typing import Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import ABORTED, RolloutStatus, conditions_by_type
from bluegreen.core.progress import OldRevision, Progress, Retirement, Route
from bluegreen.core.record import (
    RECOVERING,
    Degraded,
    Healthy,
    Paused,
    PauseReason,
    Phase,
    Progressing,
    Promoting,
    Reason,
    Record,
    Request,
)
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import Serving

_CREATE_ERROR: Final = "ReplicaSetCreateError"


def argo_release(body: Object, status: RolloutStatus, now: datetime) -> tuple[Record, Progress]:
    """Return the record and the progress. They describe the declared revision only if the status is `seen`."""
    current = RevisionId(status.current)
    stable = RevisionId(status.stable) or None
    active = RevisionId(status.active) or None
    is_degraded = status.phase == Degraded.__name__
    # A client sets and clears `abort` before the phase changes. A stalled release is Degraded before its abort, too.
    awaits_retry = is_degraded and status.reason == ABORTED and not status.aborted
    awaits_abort = status.aborted and (not is_degraded or status.reason in RECOVERING)
    request = Request("retry", current, "", now) if awaits_retry else None
    record = Record(_phase(body, status, now), current=current, stable=stable, request=request)
    fields = body["status"]
    if status.reason == _CREATE_ERROR:  # the phase and the hash are still those of the previous release
        error = conditions_by_type(body)["Progressing"].get("message") or _CREATE_ERROR
        return record, Progress(spec_error=str(error))
    has_old = isinstance(record.phase, Healthy) and fields.get("replicas", 0) > fields.get("updatedReplicas", 0)
    progress = Progress(
        declared=current,
        serving=Serving(live=active),
        routes=(Route("service", active),),
        is_switching=awaits_abort,
        old=(OldRevision(RevisionId(""), "the old revision", Retirement.DELAYED),) if has_old else (),
    )
    return record, progress


def _phase(body: Object, status: RolloutStatus, now: datetime) -> Phase:
    current = RevisionId(status.current)
    message = status.message
    if status.aborted:
        reason = Reason.GATE_FAILED if _has_failed_analysis(body) else Reason.ABORTED
        return Degraded(current, now, reason, message, message)
    spec = body["spec"]
    fields = body["status"]
    # Argo's first status after a revert keeps the failure of the release that was given up.
    is_back = status.current == status.stable == status.active and fields.get("availableReplicas", 0) >= spec.get(
        "replicas", 1
    )
    if status.phase == Degraded.__name__ and not is_back:
        return Degraded(current, now, Reason.PROGRESS_DEADLINE, message, message)
    if status.phase == Healthy.__name__:
        return Healthy(current, now, message)
    is_resumed = (
        fields.get("controllerPause") and not status.pause and not spec.get("paused")
    )  # the phase follows later
    if status.phase == Paused.__name__ and not is_resumed:
        strategy = (spec.get("strategy") or {}).get("blueGreen") or {}
        is_automatic = strategy.get("autoPromotionEnabled") is not False and not spec.get("paused")
        is_timed = is_automatic and status.pause == PauseReason.PERSON
        return Paused(current, now, PauseReason.PERSON, message, until=now if is_timed else None)
    is_promoted = status.active == status.current != status.stable
    return Promoting(current, now, message) if is_promoted else Progressing(current, now, message)


def _has_failed_analysis(body: Object) -> bool:
    blue_green = body["status"].get("blueGreen") or {}
    runs = (blue_green.get(f"{stage}PromotionAnalysisRunStatus") or {} for stage in ("pre", "post"))
    return any(run.get("status") in ("Failed", "Error") for run in runs)


def request_fields(command: str) -> Object:
    """Return the status fields with which `kubectl argo rollouts` requests a retry, or else an abort."""
    if command != "retry":
        return {"abort": True}
    # Argo would switch the traffic and then fail on the old run, without measuring again.
    return {"abort": False, "blueGreen": {"postPromotionAnalysisRunStatus": None}}
