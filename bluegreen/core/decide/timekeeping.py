"""Carries elapsed time from one engine to the next, so that short-lived engines can enforce deadlines and scale down.

A new engine cannot tell a long gap from a wrong clock. Two kinds of notes in the record give it evidence:

- For the running deadline: how long engines have observed it, and when they last did.
- For each scale-down timer: the reading of the backend's own clock when the timer was already running.

A note only ever shortens the wait that follows a restart. If it is lost, an engine relies on its own uptime.

Notes are stored as `LayerMemory` entries, which every released version can read. `converged_at` is the start of the
timer that the note belongs to. `on` holds whole microseconds as text, because timestamps in the future are clamped: two
engines with different clocks would then count the same interval again and again.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import LayerMemory, Progressing, Promoting, Retained, elapsed
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import RevisionId

TIME_NOTE: Final = "time/"
"""Name prefix of the `LayerMemory` entries that hold the notes."""
_DEADLINE: Final = f"{TIME_NOTE}deadline"
_SECOND: Final = 1_000_000
"""One second in microseconds, the unit of all integers in this module."""
_DIGITS_MAX: Final = 18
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
    started = _numbers(plan, _timer_name(entry), entry.since)
    if reading is None or len(started) != 1:
        return False
    left_s = seconds - (reading - started[0]) / _SECOND
    return left_s <= 0 or plan.passed(plan.now, max(left_s, 1))


def time_notes(plan: Plan) -> tuple[LayerMemory, ...]:
    """Return the record's notes about elapsed time."""
    return tuple(memory for memory in plan.record.layers if memory.name.startswith(TIME_NOTE))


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
    needed = {*map(_timer_name, timers), *([_DEADLINE] if has_deadline else [])}
    if outdated := [note for note in time_notes(plan) if note.name not in needed]:
        plan.remember(layers=tuple(memory for memory in plan.record.layers if memory not in outdated))
    if not plan.pending_layers():  # a switch must be decided alike from a cache, which has no clock
        for entry in timers:
            _note_backend_clock(plan, entry)


def _observed(plan: Plan, since: datetime) -> tuple[int, int]:
    """Return the saved observed time of the deadline that began at `since`, and the start of the unsaved time.

    Both are microseconds, and the second counts from `since`.
    """
    numbers = _numbers(plan, _DEADLINE, since)
    observed, saved_until = numbers if len(numbers) == 2 else (0, 0)
    return observed, max(saved_until, _between(since, plan.snapshot.running_since))


def _note_observed_time(plan: Plan, since: datetime, saving: bool) -> None:
    observed, unsaved_from = _observed(plan, since)
    now = _between(since, plan.now)
    if now > unsaved_from and (saving or now >= _next_save(plan, since, unsaved_from)):
        _write(plan, _DEADLINE, since, observed + now - unsaved_from, now)
        unsaved_from = now
    plan.passed(since, _next_save(plan, since, unsaved_from) / _SECOND)  # schedules the next save


def _next_save(plan: Plan, since: datetime, unsaved_from: int) -> int:
    uptime = unsaved_from + (since - plan.snapshot.running_since) // timedelta.resolution
    return unsaved_from + max(_SECOND, uptime // _UPTIME_PER_SAVE)


def _note_backend_clock(plan: Plan, entry: Retained) -> None:
    """Note the backend's clock for a scale-down timer, unless it has a note and that clock was not reset since."""
    reading = _backend_clock(plan)
    seen = plan.snapshot.workloads
    if reading is None or not isinstance(seen, Observed):
        return
    reading += _between(seen.started_at, plan.now)  # traffic may have left while the routers were still being read
    started = _numbers(plan, _timer_name(entry), entry.since)
    if len(started) != 1 or started[0] > reading:
        _write(plan, _timer_name(entry), entry.since, reading)


def _backend_clock(plan: Plan) -> int | None:
    clock_s = plan.workloads.clock_s if plan.workloads else None
    return round(clock_s * _SECOND) if clock_s is not None and 0 <= clock_s * _SECOND < 10**_DIGITS_MAX else None


def _timer_name(entry: Retained) -> str:
    return f"{TIME_NOTE}retained/{entry.revision}"


def _between(earlier: datetime, later: datetime) -> int:
    return elapsed(earlier, later) // timedelta.resolution


def _numbers(plan: Plan, name: str, since: datetime | None) -> list[int]:
    """Return the numbers in a note, or none if the note is missing, is damaged or belongs to another timer."""
    note = plan.record.layer(name)
    words = note.on.split() if note.on and note.converged_at == since else []
    is_valid = all(word.isdecimal() and len(word) <= _DIGITS_MAX for word in words)
    return [int(word) for word in words] if is_valid else []


def _write(plan: Plan, name: str, since: datetime | None, *numbers: int) -> None:
    plan.memorize(LayerMemory(name, on=RevisionId(" ".join(map(str, numbers))), converged_at=since))
