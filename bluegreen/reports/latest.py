"""Builds the content of a report from one observation, for a process that did not run the release."""

from __future__ import annotations

from typing import Final

from bluegreen.core.check_gate import CHECK_PREFIX
from bluegreen.core.record import Degraded, Healthy, Reason, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.reports.content import ReportContent
from bluegreen.reports.outline import IN_PROGRESS, attempt_entries
from bluegreen.views.rollout import RolloutView

_REASONS: Final = {
    Reason.ABORTED: "aborted",
    Reason.GATE_FAILED: "gate_failed",
    Reason.GATE_DEADLINE: "gate_failed",
    Reason.LAYER_DEADLINE: "router_failed",
    Reason.NOT_AVAILABLE: "unavailable",
    Reason.DIED: "unavailable",
    Reason.PROGRESS_DEADLINE: "stalled",
    Reason.BACKEND: "stalled",
    Reason.FROZEN: "frozen",
}
_CHECK_ABORT: Final = "the preview check "
"""The start of the reason with which a job aborts a release because its check failed or raised."""


def latest_attempt(rollout: Rollout, record: Record | None, status: RolloutView) -> ReportContent:
    """Return the content of a report on the latest attempt.

    If a new revision is declared but its attempt has not started, the report is about that revision. Otherwise the
    success of the release before it would pass for its own.
    """
    declared = status.declared or status.current
    if record is None or record.current is None or record.current != declared:
        record = None
        outcome = ("late", IN_PROGRESS, "the release of the declared revision has not started")
    else:
        outcome = _outcome(record, status)
    result, reason, why = outcome
    entries = attempt_entries(record) if record else ()
    ended_at = record.phase.since if record and isinstance(record.phase, Healthy | Degraded) else status.at
    return ReportContent(
        name=status.name,
        namespace=status.namespace,
        revision=RevisionId(declared) if declared else None,
        ok=result == "released",
        result=result,
        reason=reason,
        why=why,
        started_at=entries[0].at if entries else status.at,
        finished_at=ended_at,
        status=status,
        record=record,
        rollout=rollout,
    )


def _outcome(record: Record, status: RolloutView) -> tuple[str, str, str]:
    """Return the result, the reason and the explanation of the record's attempt."""
    phase = record.phase
    why = status.message_text()
    if isinstance(phase, Degraded):
        held = any(gate.name.startswith(CHECK_PREFIX) and not gate.answer for gate in status.gates)
        check_failed = held and phase.reason is Reason.ABORTED and _CHECK_ABORT in phase.why
        if phase.reason is not Reason.FROZEN and record.stable is not None and not _serves(status, record.stable):
            return "late", "rollback_incomplete", why
        return "refused", "check_failed" if check_failed else _REASONS[phase.reason], why
    if isinstance(phase, Healthy):
        if status.phase != Healthy.__name__:
            return "late", "unavailable", why
        if not _serves(status, phase.revision):
            return "late", "router_failed", why or "not every router is confirmed to route to the released revision"
        return "released", "gates_waived" if record.waived() else "released", why
    if status.waits_for_operator and not record.asked and not record.approved(status.gate):
        return "waiting", "paused", why
    return "late", IN_PROGRESS, status.numbered(status.activity) or why


def _serves(status: RolloutView, revision: RevisionId) -> bool:
    return all(layer.active == revision and layer.converged and not layer.error for layer in status.layers)
