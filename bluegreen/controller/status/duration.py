"""Builds `status.duration`: when an attempt started and ended, its result, and the time it spent in manual pauses.

Argo Rollouts has this field since 1.11. The pause time is accumulated in the status. Everything else is derived from
the record's history.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from bluegreen.controller.status.parser import format_time, parse_time
from bluegreen.core.record import EntryKind, PauseReason, Record
from bluegreen.core.spec import Rollout
from bluegreen.views.attempts import attempts, pause_of


def duration_of(rollout: Rollout, record: Record, before: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """Return `status.duration` for the latest attempt: its start, end, result and time spent in manual pauses.

    `before` is the field's previous value. A pause that ends on a timer does not count as a manual pause.
    """
    unfinished = "rolloutStartedAt" in before and "finishedAt" not in before
    start_in_history = any(entry.kind is EntryKind.STARTED for entry in record.history)
    began = parse_time(before["rolloutStartedAt"], now) if unfinished and not start_in_history else None
    newest = next(reversed(list(attempts(record.history, began))), None)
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
