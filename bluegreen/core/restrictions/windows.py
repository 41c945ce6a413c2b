"""Release windows: whether promotions are allowed at a given time, when they will be, and the gate that waits for that.

A promotion is allowed if no `deny` window is active, and every calendar with `allow` windows has an active one. A
window includes its start and excludes its end. Its duration is elapsed time, also across a change of the clocks.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from typing import ClassVar, Final
from zoneinfo import ZoneInfo

from attrs import frozen

from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.gates import Answer, CannotSay, OnDeadline, Release, Stage, WaitUntil, Yes
from bluegreen.core.restrictions.approvals import ApprovalGate
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec.windows import Calendar, Window, WindowKind

HORIZON: Final = timedelta(days=5 * 366)
"""How far a search follows recurring windows. It includes a leap day."""
GATE_STEPS: Final = 100
"""Maximum number of closed periods that one decision steps over. A later decision continues from there.

Each step evaluates every schedule, so this is divided by their number: a slow decision delays a controller's others.
"""
SEARCH_STEPS: Final = 20_000
"""Maximum number of closed periods that `verify` steps over."""


@frozen
class Closure:
    """Why promotions are not allowed at some time: an active `deny` window, or an `allow` window that is not active.

    `until` is when this reason ends, or None if it never does. Another reason may apply by then.
    """

    calendar: Calendar
    window: Window
    until: datetime | None

    @property
    def reason(self) -> str:
        """A phrase such as `denied by calendar holidays (year end)`."""
        source = f"calendar {self.calendar.name}" if self.calendar.name else "the rollout's policy"
        if self.window.kind is WindowKind.ALLOW:
            return f"outside the allowed windows of {source}"
        return f"denied by {source}" + (f" ({self.window.description})" if self.window.description else "")

    @property
    def warning(self) -> str:
        """The calendar's warning, to append to a message, or ""."""
        return f"; warning: {self.calendar.warning}" if self.calendar.warning else ""

    def local_time(self, moment: datetime) -> str:
        """Format a time in the window's zone."""
        local = moment.astimezone(ZoneInfo(self.window.time_zone))
        return f"{local:%a %Y-%m-%d %H:%M}{f':{local:%S}' if local.second else ''} {self.window.time_zone}"


def closure(calendars: Sequence[Calendar], now: datetime) -> Closure | None:
    """Return the longest-lasting reason why promotions are not allowed at `now`, or None if they are allowed."""
    now = now.astimezone(UTC)
    return max((found for calendar in calendars for found in _closures(calendar, now)), key=_end, default=None)


def search_opening(calendars: Sequence[Calendar], now: datetime, steps: int) -> tuple[datetime | None, bool]:
    """Step over closed periods. Return the time reached, or None for never, and whether it is known to be open.

    The search gives up after `steps` periods, or beyond `HORIZON`.
    """
    moment = now
    limit = now + HORIZON
    for _ in range(steps):
        closed = closure(calendars, moment)
        if closed is None:
            return moment, True
        if closed.until is None:
            return None, False
        if closed.window.schedule and moment > limit:
            break
        moment = closed.until
    return moment, False


def _end(closed: Closure) -> datetime:
    return closed.until or datetime.max.replace(tzinfo=UTC)


def _closures(calendar: Calendar, now: datetime) -> Iterator[Closure]:
    for window in calendar.windows:
        if window.kind is WindowKind.DENY and _is_active(window, now):
            yield Closure(calendar, window, _active_until(window, now))
    allowed = [window for window in calendar.windows if window.kind is WindowKind.ALLOW]
    if allowed and not any(_is_active(window, now) for window in allowed):
        yield min((Closure(calendar, window, _next_start(window, now)) for window in allowed), key=_end)


def _is_active(window: Window, now: datetime) -> bool:
    if not window.schedule:
        return (window.start is None or window.start <= now) and (window.end is None or now < window.end)
    start = _next_start(window, now - timedelta(seconds=window.duration_seconds))
    return start is not None and start <= now


def _active_until(window: Window, now: datetime) -> datetime | None:
    """Return the end of a window that is active at `now`. Of overlapping occurrences, the latest counts."""
    if not window.schedule:
        return window.end and window.end.astimezone(UTC)
    duration = timedelta(seconds=window.duration_seconds)
    # In the hour that repeats when the clocks go back, a backward search misses a start in that hour's first pass.
    latest = next(_starts(window, now.replace(microsecond=1), reverse=True), None)
    starts = (latest, _next_start(window, now - duration))
    return max(start for start in starts if start is not None and start <= now) + duration


def _next_start(window: Window, after: datetime) -> datetime | None:
    if not window.schedule:
        return window.start.astimezone(UTC) if window.start and window.start > after else None
    return next((start for start in _starts(window, after) if start > after), None)


def _starts(window: Window, origin: datetime, *, reverse: bool = False) -> Iterator[datetime]:
    from cronsim import CronSim  # few rollouts have schedules

    local = origin.astimezone(ZoneInfo(window.time_zone))
    return (start.astimezone(UTC) for start in CronSim(window.schedule, local, reverse=reverse))


@frozen
class Opening(WaitUntil):
    """The answer of a closed window that is known to open at `when`. Another `WaitUntil` only ends the search."""


@frozen
class WindowGate:
    """A gate that passes while promotions are allowed by the policy's `windows` and by all `calendars`.

    An operator's approval overrides it, unless the policy has a rule for that: then only the verified approvals of
    `override` do. A non-empty `exemption` is the reason why windows do not hold the attempt.
    """

    windows: tuple[Window, ...]
    calendars: tuple[Calendar, ...] | Unobserved = ()
    override: ApprovalGate | None = None
    exemption: str = ""
    name: str = WINDOW_GATE

    stage: ClassVar[Stage] = Stage.PRE_PROMOTION
    must_hold: ClassVar[bool] = True
    deadline_seconds: ClassVar[int | None] = None
    on_deadline: ClassVar[OnDeadline] = OnDeadline.HOLD

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the window is open or overridden. Otherwise wait until it opens."""
        if self.exemption:
            return Yes(self.exemption)
        waiting = self.waiting(now)
        if waiting is None:
            return Yes("the release window is open")
        override = self.override.answer(release, now) if self.override else None
        return override if isinstance(override, Yes) else waiting

    def waiting(self, now: datetime) -> WaitUntil | CannotSay | None:
        """Return the answer while the window is closed, or None if it is open. Exemptions and overrides are ignored."""
        if isinstance(self.calendars, Unobserved):
            return CannotSay(f"cannot read the release calendars, so promotion is on hold: {self.calendars.error}")
        calendars = (Calendar("", self.windows), *self.calendars)
        closed = closure(calendars, now)
        if closed is None:
            return None
        schedules = sum(bool(window.schedule) for calendar in calendars for window in calendar.windows)
        steps = max(GATE_STEPS // max(schedules, 1), 2)
        # A search from `now` would have a moving horizon, so its result could change at any time.
        moment, is_open = search_opening(calendars, closed.until or now, steps - 1)
        message = f"promotion is {closed.reason}{closed.warning}"
        if moment is None:
            return CannotSay(f"{message}; no opening is scheduled")
        if is_open:
            return Opening(moment, f"{message}; the window opens {closed.local_time(moment)}")
        return WaitUntil(moment, f"{message}; the window stays closed at least until {closed.local_time(moment)}")

    def next_changes(self, now: datetime) -> Iterator[datetime]:
        """Yield the next start and end of each window. The answer or its reason can change only at such a time."""
        if self.exemption or isinstance(self.calendars, Unobserved):
            return
        now = now.astimezone(UTC)
        calendars = (Calendar("", self.windows), *self.calendars)
        closed = closure(calendars, now)
        is_endless = closed is not None and closed.until is None  # no recurring window can outlast that reason
        for window in (window for calendar in calendars for window in calendar.windows):
            if not (is_endless and window.schedule):
                end = _active_until(window, now) if _is_active(window, now) else None
                yield from filter(None, (_next_start(window, now), end))
