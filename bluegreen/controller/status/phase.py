"""Builds `status.phase` and `status.message`, which Argo's kubectl plugin and Argo CD display."""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.kubernetes.rollout_client import ABORTED
from bluegreen.controller.status.client_requests import RequestFields
from bluegreen.controller.status.replica_counts import ReplicaCounts
from bluegreen.core.outages import (
    lost_revision_text,
    unserved_text,
    with_deletion_warning,
    with_router_warnings,
    with_unready_reasons,
)
from bluegreen.core.progress import Progress
from bluegreen.core.record import Degraded, Promoting, Reason, Record, has_ended, is_rollback
from bluegreen.core.snapshot import Snapshot, Unobserved
from bluegreen.core.spec import Rollout
from bluegreen.core.standing import COMPLETED, FAILED, Standing, standing_of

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
    progress: Progress,
    *,
    restarts: bool,
) -> PhaseStatus:
    """Return `status.phase` and `status.message` as Argo's clients expect them.

    Argo has no Promoting phase, so that is reported as Progressing. The message starts with the text that Argo would
    write, followed by bluegreen's own message. A paused rollout only gets Argo's text, because scripts compare it
    exactly. The exceptions are approvals and the gate `unfit`, which Argo does not have.
    """
    missing = _missing_replicas(rollout, counts)
    standing = standing_of(record, progress.serving)
    detail = _detail(record, snapshot)
    if snapshot is not None:
        detail = with_deletion_warning(detail, rollout, record, snapshot)
    if standing in FAILED:
        reason = _degraded_reason(standing, record)
        return PhaseStatus(ArgoPhase.DEGRADED, f"{reason}: {detail}", reason, detail)
    if snapshot is not None and not record.request and lost_revision_text(rollout, record, snapshot):
        return PhaseStatus(ArgoPhase.DEGRADED, f"{Reason.NOT_AVAILABLE}: {detail}", str(Reason.NOT_AVAILABLE), detail)
    if rollout.paused and (has_ended(record) or not is_rollback(record)):
        return PhaseStatus(ArgoPhase.PAUSED, "manually paused", PAUSED, detail)
    if record.findings.awaits_policy and not requests.pause:
        return PhaseStatus(ArgoPhase.PROGRESSING, detail, "RolloutPolicyAwaited", detail)
    if standing is Standing.RETRYING and record.request:
        message = f"{record.request.what} was requested: the next attempt is about to start"
        return PhaseStatus(ArgoPhase.PROGRESSING, message, RETRIED, message)
    if requests.pause:
        awaited = f": {detail}" if requests.pause.needs_approve else ""
        return PhaseStatus(ArgoPhase.PAUSED, f"{requests.pause.reason}{awaited}", PAUSED, detail)
    # Clients should not wait for a suspended release.
    if standing is Standing.SUSPENDED or (standing is Standing.RELEASED and not restarts):
        return PhaseStatus(ArgoPhase.HEALTHY, detail, AVAILABLE, detail)
    waiting_for = "rollout is restarting" if restarts else missing or _waiting_for(rollout, record, standing, counts)
    reason = "ReplicaSetNotAvailable" if standing in COMPLETED else "ReplicaSetUpdated"
    return PhaseStatus(ArgoPhase.PROGRESSING, ": ".join(filter(None, (waiting_for, detail))), reason, detail)


def with_note(record: Record, note: str) -> Record:
    """Return a record for display only, whose message ends with `note`."""
    message = "; ".join(filter(None, (_message(record), note)))
    return evolve(record, phase=evolve(record.phase, message=message))


def _message(record: Record) -> str:
    return record.phase.message or (record.phase.why if isinstance(record.phase, Degraded) else "")


def _detail(record: Record, snapshot: Snapshot | None) -> str:
    """Return the record's message, with the problems that the snapshot shows, and why an abort was ignored.

    A client that writes a request into the status gets no other reply. The note stays until the next history entry.
    """
    parts = [_message(record)]
    last = record.history[-1] if record.history else None
    if last and last.request and last.request.command == "abort":
        parts.append(f"ignored status.{last.why}")
    reads = (snapshot.workloads, *(layer.seen for layer in snapshot.layers)) if snapshot else ()
    parts += [read.error for read in reads if isinstance(read, Unobserved) and read.error not in parts[0]]
    detail = "; ".join(filter(None, parts))
    return with_router_warnings(with_unready_reasons(detail, record, snapshot), snapshot) if snapshot else detail


def _degraded_reason(standing: Standing, record: Record) -> str:
    if standing is Standing.STALLED and isinstance(record.phase, Degraded):
        return TIMED_OUT if record.phase.reason is Reason.PROGRESS_DEADLINE else str(record.phase.reason)
    return FROZEN if standing is Standing.FROZEN else ABORTED


def _missing_replicas(rollout: Rollout, counts: ReplicaCounts) -> str:
    if counts.updated < rollout.replicas:
        return "more replicas need to be updated"
    return "updated replicas are still becoming available" if counts.current < counts.updated else ""


def _waiting_for(rollout: Rollout, record: Record, standing: Standing, counts: ReplicaCounts) -> str:
    """Return Argo's text for a rollout that has all its replicas, but is not released."""
    has_traffic = counts.active == record.current
    if has_traffic and counts.unserved and standing is Standing.UNAVAILABLE:
        return unserved_text(counts.unserved)
    if has_traffic and isinstance(record.phase, Promoting):
        analysed = rollout.strategy.post_promotion_analysis is not None
        return f"waiting for {'analysis' if analysed else 'post-promotion verification'} to complete"
    return "active service cutover pending"
