"""Builds the content of a report from one observation, for a process that did not run the release."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.record import Degraded, Healthy, Record
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import Standing, standing_of
from bluegreen.reports.outline import IN_PROGRESS, attempt_entries
from bluegreen.views.report_content import ReportContent
from bluegreen.views.results import result_of
from bluegreen.views.rollout import RolloutView


def latest_attempt(rollout: Rollout, record: Record | None, status: RolloutView) -> ReportContent:
    """Return the content of a report on the latest attempt.

    If a new revision is declared but its attempt has not started, the report is about that revision. Otherwise the
    success of the release before it would pass for its own.
    """
    declared = status.declared or status.current
    is_started = record is not None and record.current is not None and record.current == declared
    record = record if is_started else None
    if status._progress.spec_error:
        outcome = ("late", "stalled", status.message_text())
    elif record is None:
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
    serving = status._progress.serving
    standing = standing_of(evolve(record, request=None), serving)  # a retry has nothing to report until it starts
    why = status.message_text()
    if standing is Standing.RELEASED and record.waived():
        return "released", "gates_waived", why
    if standing is Standing.UNCONFIRMED:
        why = why or "not every router is confirmed to route to the released revision"
    if result := result_of(standing, record):
        return *result, why
    return "late", IN_PROGRESS, status.numbered(status.activity) or why
