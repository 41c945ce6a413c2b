"""Builds `status.duration`: when an attempt started and ended, its result, and the time it spent in manual pauses.

Argo Rollouts has this field since 1.11. The pause time is accumulated in the status. Everything else is derived from
the record's history.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import Any, Final

from attrs import frozen

from bluegreen.controller.status.parser import format_time, parse_time
from bluegreen.core.attempts import attempts
from bluegreen.core.events import pause_of
from bluegreen.core.record import Entry, EntryKind, PauseReason, Record, WaiverKind
from bluegreen.core.spec import RevisionId, Rollout

_ROLLBACKS: Final = ("RolledBack", "FastRolledBack")


@frozen
class ArgoRelease:
    """A release as Argo Rollouts times it: an attempt, together with a rollback that interrupts it.

    `result` is Argo's term, such as `Promoted`, or empty if there is none yet. A rollback has its result as soon as it
    starts. `ended` is the history entry that ended the release, or None.
    """

    began: datetime
    result: str
    ended: Entry | None = None


def argo_releases(record: Record, began: datetime | None = None) -> Iterator[ArgoRelease]:
    """Yield the releases in a rollout's history, oldest first.

    The history may begin in the middle of a release. Pass that release's start time as `began` to include it.
    """
    result = ""
    stable = None
    seen = list[RevisionId | None]()
    for attempt in attempts(record):
        start = attempt.start
        if start and began and (rollback := _rollback_result(start, stable, seen)):
            result = rollback
        elif start:
            if began:
                yield ArgoRelease(began, "Superseded", start)
            began = None if attempt.is_adoption else start.at
            result = "FastPromoted" if start.waiver is WaiverKind.PROMOTE_FULL else ""
        for entry in attempt.entries:
            seen.append(entry.revision)
            if entry.kind is EntryKind.PROMOTED_FULLY:
                result = "FastPromoted"
            elif entry.kind is EntryKind.COMPLETED:
                if began:
                    yield ArgoRelease(began, result or "Promoted", entry)
                began = None
                stable = entry.revision
            elif entry.kind is EntryKind.ABORTED and began:
                yield ArgoRelease(began, result if result in _ROLLBACKS else "Aborted", entry)
                began = None
    if began:
        yield ArgoRelease(began, result if result in _ROLLBACKS else "")


def _rollback_result(start: Entry, stable: RevisionId | None, seen: list[RevisionId | None]) -> str:
    """Return Argo's name for the kind of rollback that `start` begins, or "". `seen` has the earlier revisions."""
    if start.revision == stable or start.waiver is WaiverKind.FAST_TRACK:
        return "FastRolledBack"
    is_older = stable in seen and start.revision in seen[: seen.index(stable)]
    return "RolledBack" if is_older else ""


def duration_of(rollout: Rollout, record: Record, before: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """Return `status.duration` for the latest attempt: its start, end, result and time spent in manual pauses.

    `before` is the field's previous value. A pause that ends on a timer does not count as a manual pause.
    """
    unfinished = "rolloutStartedAt" in before and "finishedAt" not in before
    start_in_history = any(entry.kind is EntryKind.STARTED for entry in record.history)
    began = parse_time(before["rolloutStartedAt"], now) if unfinished and not start_in_history else None
    newest = next(reversed(list(argo_releases(record, began))), None)
    if newest is None:
        return before
    since = format_time(newest.began)
    ended = newest.ended
    same_attempt = before if before.get("rolloutStartedAt") == since else {}
    paused_at = same_attempt.get("manualPauseStartedAt")
    paused_s = same_attempt.get("totalManualPauseDurationSeconds")
    if ended is None and _is_manually_paused(rollout, record):
        paused_at = paused_at or format_time(now)
    elif paused_at:
        until = ended.at if ended else now
        paused_s = (paused_s or 0) + max(0, int((until - parse_time(paused_at, until)).total_seconds()))
        paused_at = None
    fields = {
        "rolloutStartedAt": since,
        "manualPauseStartedAt": paused_at,
        "totalManualPauseDurationSeconds": paused_s,
        "finishedAt": ended and format_time(ended.at),
        "completionStatus": newest.result or None,
    }
    return {name: value for name, value in fields.items() if value is not None}


def _is_manually_paused(rollout: Rollout, record: Record) -> bool:
    pause = pause_of(record.phase)
    return rollout.paused or (pause is not None and pause[0] is not PauseReason.CLOCK)
