"""Decides what an observation means for a job that has applied a revision. It is pure."""

from __future__ import annotations

from typing import Final

from attrs import frozen

from bluegreen.core.check_gate import CheckGate
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Record, is_switching, is_undo_target, rejection_of
from bluegreen.core.rejections import declared_rejection, is_overruled, rejection_text
from bluegreen.core.snapshot import Observed, Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import COMPLETED, GIVEN_UP, Standing, standing_of
from bluegreen.views.results import ReleaseResult, result_of
from bluegreen.views.rollout import serving_in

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
    if refusal := overruled_outcome(revision, rollout, record, snapshot):
        return refusal
    declared = snapshot.workloads.value.template
    if is_undo_target(record, revision):  # it completes whatever is declared meanwhile
        declared = revision
    serving = serving_in(rollout, record, snapshot)
    standing = standing_of(record, serving)
    why = record.phase.message
    # The job has succeeded even if its revision is short of some replicas, or if the next one is declared already.
    is_stable = record.stable == revision and not rejection_of(record, revision)
    completed = is_stable and (declared != revision or standing in COMPLETED)
    available = any(state.id == revision and state.available for state in snapshot.workloads.value.revisions)
    has_traffic = serving.live == revision and not is_switching(record)
    serves_as_declared = available or not rollout.replicas
    if completed and has_traffic and serves_as_declared:
        return outcome_for(Standing.RELEASED, record, why if declared == revision else "")
    if declared != revision:
        return _superseded(revision, declared, record, snapshot)
    if record.current != revision or record.request is not None:
        return None
    if standing in GIVEN_UP and (is_switching(record) or serving.has_unread_parts):
        return None  # the failed revision may have live traffic, or may still get it
    if standing is Standing.ROLLING_BACK or standing in COMPLETED:
        return None
    if standing is Standing.SUSPENDED:
        standing = Standing.WAITING  # an operator must scale the rollout up
    return outcome_for(standing, record, why)


def overruled_outcome(revision: RevisionId, rollout: Rollout, record: Record, snapshot: Snapshot) -> JobOutcome | None:
    """Return the refusal of the declared `revision`, if an `undo` in progress has rejected it. Otherwise None."""
    seen = snapshot.workloads
    if not isinstance(seen, Observed) or seen.value.template != revision:
        return None
    rejection = declared_rejection(record, rollout, seen.value) if is_overruled(record, rollout, seen.value) else None
    if rejection is None:
        return None
    why = rejection_text(rejection, revision)
    if _may_have_traffic(rejection.revision, record, snapshot):
        why += f"; its rollback has not finished: {traffic_text(snapshot)}"
        return JobOutcome(ReleaseResult.LATE, ROLLBACK_INCOMPLETE, why, Exit.DEGRADED)
    return JobOutcome(ReleaseResult.REFUSED, "aborted", why, Exit.DEGRADED)


def outcome_for(standing: Standing, record: Record | None, why: str) -> JobOutcome | None:
    """Return the outcome of a job that ends at this standing, or None if the attempt continues by itself."""
    if (result := result_of(standing, record)) is None:
        return None
    code = {Standing.RELEASED: Exit.OK, Standing.WAITING: Exit.PAUSED}.get(standing, Exit.DEGRADED)
    return JobOutcome(ReleaseResult(result[0]), result[1], why, code)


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
    return record.current == revision and standing_of(record) in GIVEN_UP


def check_gate_passed(revision: RevisionId, record: Record) -> bool:
    """Return True if the check gate of `revision` has passed in the current attempt."""
    key = (CheckGate(revision).name, revision, record.attempt, "yes")
    return any((gate.gate, gate.revision, gate.attempt, gate.answer) == key for gate in record.gates)


def _may_have_traffic(revision: RevisionId, record: Record, snapshot: Snapshot) -> bool:
    routes = (layer.seen for layer in snapshot.layers)
    is_routed = any(not isinstance(route, Observed) or route.value.active == revision for route in routes)
    return is_routed or revision in record.may_show


def _superseded(revision: RevisionId, declared: RevisionId, record: Record, snapshot: Snapshot) -> JobOutcome:
    why = f"revision {revision} was superseded by revision {declared}"
    if _may_have_traffic(revision, record, snapshot):
        return JobOutcome(ReleaseResult.LATE, SUPERSEDED, f"{why}; {traffic_text(snapshot)}", Exit.DEGRADED)
    return JobOutcome(ReleaseResult.REFUSED, SUPERSEDED, why, Exit.DEGRADED)
