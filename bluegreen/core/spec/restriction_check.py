"""Validate approval rules and release windows."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime
from typing import Final

from bluegreen.core.spec.policy import ApprovalRule, OnDeadline
from bluegreen.core.spec.windows import Window, WindowKind
from bluegreen.errors import Problem

APPROVAL_RULES_MAX: Final = 20
APPROVAL_DEADLINE_ACTIONS: Final = (OnDeadline.HOLD, OnDeadline.ABORT)
APPROVERS_MAX: Final = 20
"""Maximum for `minApprovals`, and the number of approvers of one gate that the record stores."""
WINDOWS_MAX: Final = 100
"""Maximum number of windows in one policy or calendar."""
DURATION_MAX_S: Final = 366 * 86400
"""Maximum for the duration of a recurring window, and for the deadline of an approval."""
_SCHEDULE_MAX: Final = 500

type _Fault = tuple[str, str, str]
"""A field's name in the manifest, the message and the remedy."""


def approval_problems(rules: Sequence[ApprovalRule], path: Sequence[str | int]) -> list[Problem]:
    """Return all validation problems of a policy's approval rules. `path` is their location in the manifest."""
    if len(rules) > APPROVAL_RULES_MAX:
        return [Problem(tuple(path), f"{len(rules)} approvals are too many", f"the maximum is {APPROVAL_RULES_MAX}")]
    return [
        Problem((*path, index, key), message, remedy)
        for index, rule in enumerate(rules)
        for key, message, remedy in _rule_faults(rule, rules[:index])
    ]


def _rule_faults(rule: ApprovalRule, earlier: Sequence[ApprovalRule]) -> Iterator[_Fault]:
    if not re.fullmatch(r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?", str(rule.gate)):
        remedy = "use at most 63 lower-case letters, digits and -, and start and end with a letter or digit"
        yield "gate", f"invalid gate name {rule.gate!r}", remedy
    elif rule.gate == "promotion":
        yield "gate", "promotion is the name of the pause before promotion", "choose another name, such as release"
    elif any(other.gate == rule.gate for other in earlier):
        yield "gate", f"two approvals are for the gate {rule.gate!r}", "keep one, and raise its minApprovals"
    if not _is_count(rule.min_approvals, APPROVERS_MAX):
        yield "minApprovals", f"{rule.min_approvals!r} is out of range", f"use a number from 1 to {APPROVERS_MAX}"
    if rule.deadline_seconds is not None and rule.gate == "window":
        yield "deadlineSeconds", "the override of a window has no deadline", "remove deadlineSeconds"
    elif rule.deadline_seconds is not None and not _is_count(rule.deadline_seconds, DURATION_MAX_S):
        remedy = f"use a number from 1 to {DURATION_MAX_S}"
        yield "deadlineSeconds", f"{rule.deadline_seconds!r} is out of range", remedy
    if rule.on_deadline not in APPROVAL_DEADLINE_ACTIONS:
        yield "onDeadline", f"a missing approval cannot end in {str(rule.on_deadline)!r}", "use hold or abort"


def _is_count(value: object, maximum: int) -> bool:
    return type(value) is int and 1 <= value <= maximum


def window_problems(windows: Sequence[Window], path: Sequence[str | int]) -> list[Problem]:
    """Return all validation problems of a policy's or calendar's windows. `path` is their location in the manifest."""
    if len(windows) > WINDOWS_MAX:
        return [Problem(tuple(path), f"{len(windows)} windows are too many", f"the maximum is {WINDOWS_MAX}")]
    return [
        Problem((*path, index, key), message, remedy)
        for index, window in enumerate(windows)
        for key, message, remedy in _window_faults(window)
    ]


def _window_faults(window: Window) -> Iterator[_Fault]:
    if window.kind not in tuple(WindowKind):
        yield "kind", f"unknown kind {window.kind!r}", "use allow or deny"
    if not is_time_zone(window.time_zone):
        yield "timeZone", f"unknown time zone {window.time_zone!r}", "use an IANA name, such as Europe/Berlin or UTC"
    yield from _schedule_faults(window) if window.schedule else _range_faults(window)


def is_time_zone(name: str) -> bool:
    """Return True if `name` is an IANA time zone. `localtime` is not, because it differs between machines."""
    from zoneinfo import ZoneInfo  # few rollouts have windows

    try:
        ZoneInfo(name)
    except KeyError, ValueError, TypeError, OSError:
        return False
    return name != "localtime"


def _schedule_faults(window: Window) -> Iterator[_Fault]:
    from cronsim import CronSim, CronSimError

    remedy = 'use five fields (minute, hour, day, month, weekday), such as "0 9 * * mon-fri"'
    try:
        if len(window.schedule.split()) != 5 or len(window.schedule) > _SCHEDULE_MAX:
            raise CronSimError("wrong number of fields")
        remedy = (
            "use minutes 0-59, hours 0-23, days 1-31 that the month has, months 1-12 and weekdays 0-7 or mon to sun"
        )
        remedy += "; a range cannot wrap around, so write fri-mon as fri,sat,sun,mon" if "-" in window.schedule else ""
        next(CronSim(window.schedule, datetime(2000, 1, 1, tzinfo=UTC)))
    except (CronSimError, ValueError, StopIteration) as error:
        yield "schedule", f"invalid cron schedule: {str(error).lower() or 'it matches no date'}", remedy
    if not _is_count(window.duration_seconds, DURATION_MAX_S):
        yield "duration", "a schedule needs a duration from 1 second to 366 days", "for example, set duration: 8h"
    if window.start or window.end:
        key = "from" if window.start else "to"
        yield key, "a window has either a schedule, or from and to", "write two windows"


def _range_faults(window: Window) -> Iterator[_Fault]:
    if window.duration_seconds:
        yield "duration", "a duration needs a schedule", "add a schedule, or use from and to"
    times: dict[str, object] = {"from": window.start, "to": window.end}
    invalid = [key for key, moment in times.items() if moment is not None and not _is_moment(moment)]
    for key in invalid:
        yield key, "expected a time with a time zone, from 1970 to 8999", "omit the field for an open end"
    if not invalid and window.start and window.end and window.end.astimezone(UTC) <= window.start.astimezone(UTC):
        yield "to", "the window ends before it starts", "set to later than from"


def _is_moment(value: object) -> bool:
    return isinstance(value, datetime) and value.tzinfo is not None and 1970 <= value.year < 9000
