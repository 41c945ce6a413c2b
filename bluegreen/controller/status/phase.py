"""Builds `status.phase` and `status.message`, which Argo's kubectl plugin and Argo CD display."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, assert_never

from attrs import frozen

from bluegreen.controller.status.client_requests import RequestFields
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core.record import Degraded, Healthy, Paused, Progressing, Promoting, Reason, Record
from bluegreen.core.spec import Rollout

ABORTED: Final = "RolloutAborted"
"""Argo's reason for a Degraded rollout whose attempt has ended, whatever the cause."""
TIMED_OUT: Final = "ProgressDeadlineExceeded"
FROZEN: Final = "RolloutFrozen"
PAUSED: Final = "RolloutPaused"
RETRIED: Final = "RolloutRetry"
AVAILABLE: Final = "NewReplicaSetAvailable"


class ArgoPhase(StrEnum):
    """The values of a Rollout's `status.phase` that Argo's clients, such as its kubectl plugin, understand."""

    PROGRESSING = "Progressing"
    PAUSED = "Paused"
    HEALTHY = "Healthy"
    DEGRADED = "Degraded"


@frozen
class PhaseStatus:
    """The `phase` and `message` for a Rollout's status, as Argo's clients expect them.

    `reason` is the reason of the Progressing condition. `detail` is bluegreen's own message, taken from the record.
    """

    phase: ArgoPhase
    message: str
    reason: str
    detail: str


def phase_status(
    rollout: Rollout, record: Record, requests: RequestFields, counts: ReplicaCounts, *, restarts: bool
) -> PhaseStatus:
    """Return `status.phase` and `status.message` as Argo's clients expect them.

    Argo has no Promoting phase, so that is reported as Progressing. The message starts with the text that Argo would
    write, followed by bluegreen's own message. A paused rollout only gets Argo's text, because scripts compare it
    exactly.
    """
    phase = record.phase
    detail = record.phase.message
    if isinstance(phase, Degraded) and not record.request:
        return _degraded(phase)
    if rollout.paused:
        return PhaseStatus(ArgoPhase.PAUSED, "manually paused", PAUSED, detail)
    if isinstance(phase, Degraded) and record.request:
        message = f"{record.request.what} was requested: the next attempt is about to start"
        return PhaseStatus(ArgoPhase.PROGRESSING, message, RETRIED, message)
    if requests.pause:
        return PhaseStatus(ArgoPhase.PAUSED, requests.pause.reason, PAUSED, detail)
    if isinstance(phase, Progressing) and not rollout.replicas:  # scaled to zero: clients should not wait for it
        return PhaseStatus(ArgoPhase.HEALTHY, detail, AVAILABLE, detail)
    waiting_for = (
        "rollout is restarting"
        if restarts
        else _missing_replicas(rollout, counts) or _waiting_for(rollout, record, counts)
    )
    message = ": ".join(filter(None, (waiting_for, detail)))
    if not waiting_for:
        return PhaseStatus(ArgoPhase.HEALTHY, message, AVAILABLE, detail)
    reason = "ReplicaSetNotAvailable" if isinstance(phase, Healthy) else "ReplicaSetUpdated"
    return PhaseStatus(ArgoPhase.PROGRESSING, message, reason, detail)


def _degraded(phase: Degraded) -> PhaseStatus:
    detail = phase.message or phase.why
    reasons = {Reason.PROGRESS_DEADLINE: TIMED_OUT, Reason.FROZEN: FROZEN, Reason.BACKEND: str(Reason.BACKEND)}
    reason = reasons.get(phase.reason, ABORTED)
    return PhaseStatus(ArgoPhase.DEGRADED, f"{reason}: {detail}", reason, detail)


def _missing_replicas(rollout: Rollout, counts: ReplicaCounts) -> str:
    if counts.updated < rollout.replicas:
        return "more replicas need to be updated"
    return "updated replicas are still becoming available" if counts.current < counts.updated else ""


def _waiting_for(rollout: Rollout, record: Record, counts: ReplicaCounts) -> str:
    match record.phase:
        case Healthy():  # nothing is pending, unless the traffic was switched from outside
            return "" if counts.active == record.current else "active service cutover pending"
        case Progressing() | Paused() | Degraded():
            return "active service cutover pending"
        case Promoting():
            if counts.active != record.current:
                return "active service cutover pending"
            analysed = rollout.strategy.post_promotion_analysis is not None
            return f"waiting for {'analysis' if analysed else 'post-promotion verification'} to complete"
        case _:
            assert_never(record.phase)
