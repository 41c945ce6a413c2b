"""Carries elapsed time from one engine to the next, so that short-lived engines can enforce deadlines and scale down.

A new engine cannot tell a long gap from a wrong clock. Two kinds of notes in the record give it evidence:

- For the running deadline: how long engines have observed it, and when they last did.
- For each scale-down timer: the reading of the backend's own clock when the timer was already running.

A note only ever shortens the wait that follows a restart. If it is lost, an engine relies on its own uptime.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import DeadlineTime, Progressing, Promoting, Retained, TimerStart, elapsed
from bluegreen.core.snapshot import Observed

_SECOND: Final = 1_000_000
"""One second in microseconds, the unit of all integers in this module."""
_CLOCK_MAX: Final = 10**18
_UPTIME_PER_SAVE: Final = 4
"""Observed time is saved whenever the engine's uptime has grown by a quarter, and at most once per second.

An engine that ends, in whatever way, loses at most a second or a fifth of its uptime. An old engine hardly ever saves.
"""


def in_time(plan: Plan, since: datetime, seconds: float) -> bool:
    """Return True if a deadline of `seconds`, counted from `since`, has not expired yet.

    Only the time during which some engine was running counts, and overlapping engines count once.
    """
    observed, unsaved_from = _observed(plan, since)
    if plan.passed(max(since, plan.snapshot.running_since), seconds):
        return False
    if plan.passed(since, seconds + (unsaved_from - observed) / _SECOND):
        return False
    plan.deadline_since = since
    return True


def backend_confirms(plan: Plan, entry: Retained, seconds: float) -> bool:
    """Return True if the backend's own clock shows that the scale-down timer of `entry` has run for `seconds`."""
    reading = _backend_clock(plan)
    start = _timer_start(plan, entry)
    if reading is None or start is None:
        return False
    left_s = seconds - (reading - start.clock_us) / _SECOND
    return left_s <= 0 or plan.passed(plan.now, max(left_s, 1))


def update_time_notes(plan: Plan, *, saving: bool) -> None:
    """Update the notes at the end of a decision. `saving` is True if the decision changes the record anyway.

    Only a running deadline can cause an extra save.
    """
    has_deadline = isinstance(plan.record.phase, Progressing | Promoting)
    if has_deadline and plan.deadline_since is not None:
        _note_observed_time(plan, plan.deadline_since, saving)
    if not saving:
        return
    timers = [entry for entry in plan.record.retained if entry.since is not None and entry.delay_s is not None]
    running = {entry.revision for entry in timers}
    plan.remember(
        deadline_time=plan.record.deadline_time if has_deadline else None,
        timer_starts=tuple(start for start in plan.record.timer_starts if start.revision in running),
    )
    if not plan.pending_layers():  # a switch must be decided alike from a cache, which has no clock
        for entry in timers:
            _note_backend_clock(plan, entry)


def _observed(plan: Plan, since: datetime) -> tuple[int, int]:
    """Return the saved observed time of the deadline that began at `since`, and the start of the unsaved time.

    Both are microseconds, and the second counts from `since`.
    """
    saved = plan.record.deadline_time
    if saved is None or saved.since != since:  # the note belongs to another deadline
        saved = DeadlineTime(since, 0, 0)
    return saved.observed_us, max(saved.until_us, _between(since, plan.snapshot.running_since))


def _note_observed_time(plan: Plan, since: datetime, saving: bool) -> None:
    observed, unsaved_from = _observed(plan, since)
    now = _between(since, plan.now)
    if now > unsaved_from and (saving or now >= _next_save(plan, since, unsaved_from)):
        plan.remember(deadline_time=DeadlineTime(since, observed + now - unsaved_from, now))
        unsaved_from = now
    plan.passed(since, _next_save(plan, since, unsaved_from) / _SECOND)  # schedules the next save


def _next_save(plan: Plan, since: datetime, unsaved_from: int) -> int:
    uptime = unsaved_from + (since - plan.snapshot.running_since) // timedelta.resolution
    return unsaved_from + max(_SECOND, uptime // _UPTIME_PER_SAVE)


def _note_backend_clock(plan: Plan, entry: Retained) -> None:
    """Note the backend's clock for a scale-down timer, unless it has a note and that clock was not reset since."""
    reading = _backend_clock(plan)
    seen = plan.snapshot.workloads
    if reading is None or entry.since is None or not isinstance(seen, Observed):
        return
    reading += _between(seen.started_at, plan.now)  # traffic may have left while the routers were still being read
    start = _timer_start(plan, entry)
    if start is None or start.clock_us > reading:
        others = (other for other in plan.record.timer_starts if other.revision != entry.revision)
        starts = (*others, TimerStart(entry.revision, entry.since, reading))
        plan.remember(timer_starts=tuple(sorted(starts, key=lambda start: start.revision)))


def _backend_clock(plan: Plan) -> int | None:
    clock_s = plan.workloads.clock_s if plan.workloads else None
    return round(clock_s * _SECOND) if clock_s is not None and 0 <= clock_s * _SECOND < _CLOCK_MAX else None


def _timer_start(plan: Plan, entry: Retained) -> TimerStart | None:
    """Return the note of this scale-down timer. One from before the timer was reset does not count."""
    starts = plan.record.timer_starts
    return next((start for start in starts if (start.revision, start.since) == (entry.revision, entry.since)), None)


def _between(earlier: datetime, later: datetime) -> int:
    return elapsed(earlier, later) // timedelta.resolution
