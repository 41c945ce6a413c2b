"""Decides what an observation means for a job that has applied a revision. It is pure."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.core.check_gate import CheckGate
from bluegreen.core.record import RECOVERING, Degraded, Healthy, Paused, Promoting, Reason, Record
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.job.exit_code import Exit
from bluegreen.engine.job.report import ReleaseResult
from bluegreen.reports.latest import failure_reason
from bluegreen.views.rollout import waits_for_replicas

SUPERSEDED: Final = "superseded"
STALLED: Final = "stalled"
ROLLBACK_INCOMPLETE: Final = "rollback_incomplete"
CHECK_FAILED: Final = "check_failed"


@frozen
class JobOutcome:
    """How a job ends. The fields are those of `ReleaseReport`."""

    result: ReleaseResult
    reason: str
    why: str
    code: Exit


def outcome_of(revision: RevisionId, rollout: Rollout, record: Record, snapshot: Snapshot) -> JobOutcome | None:
    """Return how the release of `revision` has ended, or None if it is still in progress or is being rolled back."""
    if not isinstance(snapshot.workloads, Observed):
        return None
    declared = snapshot.workloads.value.template
    phase = record.phase
    completed = record.stable == revision and (declared != revision or isinstance(phase, Healthy))
    if completed and _is_serving(revision, rollout, record, snapshot):
        return JobOutcome(ReleaseResult.RELEASED, "released", phase.message if declared == revision else "", Exit.OK)
    if declared != revision:
        return _superseded(revision, declared, record, snapshot)
    if record.current != revision or record.request is not None:
        return None
    if isinstance(phase, Degraded):
        return _failed(phase, record, snapshot)
    if _waits_for_operator(record) or waits_for_replicas(rollout, record):
        return JobOutcome(ReleaseResult.WAITING, "paused", phase.message, Exit.PAUSED)
    return None


def live_revision(snapshot: Snapshot) -> RevisionId | None:
    """Return the revision that every router is confirmed to send live traffic to, or None."""
    states = [layer.seen.value if isinstance(layer.seen, Observed) else None for layer in snapshot.layers]
    targets = {state.active if state and state.converged else None for state in states}
    target = targets.pop() if len(targets) == 1 else None
    return target if isinstance(target, str) else None


def traffic_text(snapshot: Snapshot) -> str:
    """Describe where each router sends live traffic."""
    parts = []
    for layer in snapshot.layers:
        if not isinstance(layer.seen, Observed):
            parts.append(f"router {layer.name} cannot be read")
        elif isinstance(layer.seen.value.active, str):
            unconfirmed = "" if layer.seen.value.converged else " (not confirmed yet)"
            parts.append(f"router {layer.name} routes to revision {layer.seen.value.active}{unconfirmed}")
        else:
            parts.append(f"router {layer.name} routes to no single revision")
    return ", ".join(parts)


def is_rolling_back(revision: RevisionId, record: Record) -> bool:
    """Return True if the attempt to release `revision` has failed in a way that rolls traffic back."""
    failed = isinstance(record.phase, Degraded) and record.phase.reason not in RECOVERING | {Reason.FROZEN}
    return failed and record.current == revision and record.request is None


def check_gate_passed(revision: RevisionId, record: Record) -> bool:
    """Return True if the check gate of `revision` has passed in the current attempt."""
    key = (CheckGate(revision).name, revision, record.attempt, "yes")
    return any((gate.gate, gate.revision, gate.attempt, gate.answer) == key for gate in record.gates)


def _is_serving(revision: RevisionId, rollout: Rollout, record: Record, snapshot: Snapshot) -> bool:
    assert isinstance(snapshot.workloads, Observed)  # checked by `outcome_of`
    available = any(state.id == revision and state.available for state in snapshot.workloads.value.revisions)
    return live_revision(snapshot) == revision and (available or not rollout.replicas) and not _is_switching(record)


def _is_switching(record: Record) -> bool:
    """Return True if a traffic switch that was requested may still take effect."""
    return any(write.object.startswith("layer:") for write in record.outstanding)


def _superseded(revision: RevisionId, declared: RevisionId, record: Record, snapshot: Snapshot) -> JobOutcome:
    why = f"revision {revision} was superseded by revision {declared}"
    routed = any(
        not isinstance(layer.seen, Observed) or layer.seen.value.active == revision for layer in snapshot.layers
    )
    if routed or revision in record.may_show:
        return JobOutcome(ReleaseResult.LATE, SUPERSEDED, f"{why}; {traffic_text(snapshot)}", Exit.DEGRADED)
    return JobOutcome(ReleaseResult.REFUSED, SUPERSEDED, why, Exit.DEGRADED)


def _failed(phase: Degraded, record: Record, snapshot: Snapshot) -> JobOutcome | None:
    if phase.reason in RECOVERING:
        return JobOutcome(ReleaseResult.LATE, STALLED, phase.message, Exit.DEGRADED)
    if phase.reason is Reason.FROZEN:
        return JobOutcome(ReleaseResult.WAITING, "frozen", phase.message, Exit.DEGRADED)
    if _is_switching(record) or not all(isinstance(layer.seen, Observed) for layer in snapshot.layers):
        return None
    if record.stable is not None and live_revision(snapshot) != record.stable:
        return None
    return JobOutcome(ReleaseResult.REFUSED, failure_reason(record, phase), phase.message, Exit.DEGRADED)


def _waits_for_operator(record: Record) -> bool:
    phase = record.phase
    if not isinstance(phase, Paused | Promoting) or phase.reason is None:
        return False
    return phase.until is None and not record.asked and not record.approved(phase.gate)
