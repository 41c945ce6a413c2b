"""Reads the durations, times and periods that a user passes to `backtest`, as integer microseconds."""

from __future__ import annotations

import re
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from bluegreen.core.units import UnitError, duration_s
from bluegreen.errors import Problem, SpecError
from bluegreen.testing.backtest.judging import EPOCH
from bluegreen.testing.backtest.recording import microseconds
from bluegreen.testing.history.csv_rows import CsvProblem
from bluegreen.testing.history.csv_times import TimeReader, is_date, is_epoch, local_zone

type Period = tuple[int, int]
"""A start and an end, both included."""

_MICROSECOND: Final = timedelta(microseconds=1)
_DAYS: Final = re.compile(r"(?:([0-9]{1,4})w)?(?:([0-9]{1,5}(?:\.[0-9]{1,9})?)d)?(.*)", re.DOTALL)
_PERIOD_FORM: Final = "write START/END, such as 2026-03-10T14:00/2026-03-10T16:00"


def invalid(place: str, message: str, remedy: str) -> SpecError:
    """Return the error for one invalid input."""
    return SpecError([Problem((place,), message, remedy)])


def read_zone(zone: str | tzinfo | None) -> tzinfo | None:
    """Return the time zone with this name. Raises `SpecError`."""
    known = local_zone(zone) if isinstance(zone, str) else zone
    if known is None and zone is not None:
        remedy = "use a name such as Europe/Berlin or UTC, or an offset such as +01:00"
        raise invalid("--timezone", f"unknown time zone {zone!r}", remedy)
    return known


def read_duration(place: str, value: str | timedelta) -> int:
    """Return a duration of at least a millisecond, such as `30s`, `1d12h` or `2w`. Raises `SpecError`."""
    remedy = "use a value such as 30s, 5m, 12h or 14d"
    if isinstance(value, timedelta):
        seconds = value.total_seconds()
    else:
        match = _DAYS.fullmatch(str(value).strip())
        assert match is not None
        try:
            seconds = (7 * float(match[1] or 0) + float(match[2] or 0)) * 86400 + duration_s(match[3] or "0")
        except UnitError:
            raise invalid(place, f"{value!r} is not a duration", remedy) from None
    if seconds < 0.001:
        raise invalid(place, "the duration must be at least 1 ms", remedy)
    return microseconds(seconds)


def read_time(place: str, value: str | datetime, zone: tzinfo | None) -> int:
    """Return a time in any form that a CSV file may have. `zone` applies if it has none. Raises `SpecError`."""
    if isinstance(value, datetime):
        return ((value if value.tzinfo else value.replace(tzinfo=zone or UTC)) - EPOCH) // _MICROSECOND
    text = str(value).strip()
    remedy = "write a time such as 2026-03-10T14:00:00Z"
    try:
        first, second = TimeReader(zone, lambda: iter([(1, text)])).read(text, 1)
    except CsvProblem as problem:
        raise invalid(place, str(problem), remedy) from None
    if first != second:
        raise invalid(place, f"{text!r} occurs twice in {zone}", "add the offset, such as +01:00")
    return microseconds(first)


def read_period(value: str | tuple[str | datetime, str | datetime], zone: tzinfo | None) -> Period:
    """Return an excluded period, given as `START/END`, `START..END` or a pair. Raises `SpecError`."""
    if isinstance(value, str):
        splits = [(value[: match.start()], value[match.end() :]) for match in re.finditer(r"/|\.\.|,", value)]
        times = [pair for pair in splits if all(is_date(part.strip()) or is_epoch(part.strip()) for part in pair)]
        if len(times) != 1:
            raise invalid("--exclude", f"{value!r} is not a period", _PERIOD_FORM)
        value = times[0]
    start, end = (read_time("--exclude", time, zone) for time in value)
    if end < start:
        raise invalid("--exclude", f"the period ends at {time_text(end)}, before it starts", "swap the two times")
    return start, end


def as_datetime(time: int) -> datetime:
    """Convert microseconds since the epoch to a time in UTC."""
    return EPOCH + time * _MICROSECOND


def time_text(time: int) -> str:
    """Format a time for a message."""
    return f"{as_datetime(time):%Y-%m-%dT%H:%M:%SZ}"
