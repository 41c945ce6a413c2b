"""`status.duration`: when an attempt began and ended, how it ended, and how long it waited for people meanwhile.

Argo Rollouts has it since 1.11. All but the pauses follows from the record's history; those add up in the status.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from bluegreen.controller.status.parser import format_time, parse_time
from bluegreen.core import stored_text
from bluegreen.core.record import PauseReason, Record
from bluegreen.core.spec import Rollout
from bluegreen.views.attempts import attempts, pause_of


def duration_of(rollout: Rollout, record: Record, before: Mapping[str, Any], now: datetime) -> Mapping[str, Any]:
    """The field for the newest attempt; `before` is what it was. A pause that a clock ends is not a person's."""
    goes_on = "rolloutStartedAt" in before and "finishedAt" not in before
    known = any(one.what == stored_text.STARTED for one in record.history)
    began = parse_time(before["rolloutStartedAt"], now) if goes_on and not known else None
    newest = next(reversed(list(attempts(record.history, began))), None)
    if newest is None:
        return before
    since = format_time(newest.began)
    ended = newest.ended
    same = before if before.get("rolloutStartedAt") == since else {}
    paused_at = same.get("manualPauseStartedAt")
    paused_s = same.get("totalManualPauseDurationSeconds")
    if ended is None and _waits_for_person(rollout, record):
        paused_at = paused_at or format_time(now)
    elif paused_at:
        until = ended.at if ended else now
        paused_s = (paused_s or 0) + max(0, int((until - parse_time(paused_at, until)).total_seconds()))
        paused_at = None
    found = {
        "rolloutStartedAt": since,
        "manualPauseStartedAt": paused_at,
        "totalManualPauseDurationSeconds": paused_s,
        "finishedAt": ended and format_time(ended.at),
        "completionStatus": newest.result or None,
    }
    return {name: value for name, value in found.items() if value is not None}


def _waits_for_person(rollout: Rollout, record: Record) -> bool:
    pause = pause_of(record.phase)
    return rollout.paused or (pause is not None and pause[0] is not PauseReason.CLOCK)
