"""Builds `status.phase` and `status.message`, which Argo's kubectl plugin and Argo CD display."""

from __future__ import annotations

from enum import StrEnum
from typing import Final, assert_never

from attrs import frozen

from bluegreen.controller.status.client_requests import RequestFields
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core import stored_text
from bluegreen.core.actions import router_names
from bluegreen.core.outages import lost_revision_text, with_unready_reasons
from bluegreen.core.record import Degraded, Healthy, Paused, Progressing, Promoting, Reason, Record
from bluegreen.core.snapshot import Snapshot, Unobserved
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
    rollout: Rollout,
    record: Record,
    requests: RequestFields,
    counts: ReplicaCounts,
    snapshot: Snapshot | None,
    *,
    restarts: bool,
) -> PhaseStatus:
    """Return `status.phase` and `status.message` as Argo's clients expect them.

    Argo has no Promoting phase, so that is reported as Progressing. The message starts with the text that Argo would
    write, followed by bluegreen's own message. A paused rollout only gets Argo's text, because scripts compare it
    exactly. The exceptions are approvals and the gate `unfit`, which Argo does not have.
    """
    phase = record.phase
    detail = _detail(record, snapshot)
    if isinstance(phase, Degraded) and not record.request:
        return _degraded(phase, detail)
    if snapshot is not None and not record.request and lost_revision_text(rollout, record, snapshot):
        return PhaseStatus(ArgoPhase.DEGRADED, f"{Reason.NOT_AVAILABLE}: {detail}", str(Reason.NOT_AVAILABLE), detail)
    if rollout.paused:
        return PhaseStatus(ArgoPhase.PAUSED, "manually paused", PAUSED, detail)
    if isinstance(phase, Degraded) and record.request:
        message = f"{record.request.what} was requested: the next attempt is about to start"
        return PhaseStatus(ArgoPhase.PROGRESSING, message, RETRIED, message)
    if requests.pause:
        awaited = f": {detail}" if requests.pause.needs_approve else ""
        return PhaseStatus(ArgoPhase.PAUSED, f"{requests.pause.reason}{awaited}", PAUSED, detail)
    if isinstance(phase, Progressing | Promoting) and not rollout.replicas:  # clients should not wait for it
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


def _detail(record: Record, snapshot: Snapshot | None) -> str:
    """Return the record's message, with why replicas are missing, why reads fail, and why an abort was ignored.

    A client that writes a request into the status gets no other reply. The note stays until the next history entry.
    """
    phase = record.phase
    parts = [phase.message or (phase.why if isinstance(phase, Degraded) else "")]
    ignored = (entry.why for entry in record.history[-1:] if entry.what == stored_text.IGNORED)
    parts += [f"ignored status.{why}" for why in ignored if why.startswith("abort:")]
    reads = (snapshot.workloads, *(layer.seen for layer in snapshot.layers)) if snapshot else ()
    parts += [read.error for read in reads if isinstance(read, Unobserved) and read.error not in parts[0]]
    detail = "; ".join(filter(None, parts))
    return with_unready_reasons(detail, record, snapshot) if snapshot else detail


def _degraded(phase: Degraded, detail: str) -> PhaseStatus:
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
            if counts.active != record.current:
                return "active service cutover pending"
            return f"live traffic on {router_names(counts.unserved)} reaches no replica" if counts.unserved else ""
        case Progressing() | Paused() | Degraded():
            return "active service cutover pending"
        case Promoting():
            if counts.active != record.current:
                return "active service cutover pending"
            analysed = rollout.strategy.post_promotion_analysis is not None
            return f"waiting for {'analysis' if analysed else 'post-promotion verification'} to complete"
        case _:
            assert_never(record.phase)
