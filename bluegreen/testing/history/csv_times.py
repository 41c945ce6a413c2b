"""Reads the times of a CSV file."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator
from datetime import UTC, date, datetime, time, timedelta, timezone, tzinfo
from decimal import Decimal
from functools import lru_cache
from typing import Final
from zoneinfo import ZoneInfo

from bluegreen.testing.history.csv_rows import CsvProblem, shown

_EPOCH_MIN: Final = 500_000_000
_EPOCH_MAX: Final = 4_200_000_000
"""Epoch times lie between 1985 and 2103, so that their size shows their unit, and other numbers are rejected."""
_EPOCH: Final = re.compile(r"[0-9]{1,19}(?:[.,][0-9]{1,20})?(?:[eE]\+?[0-9]{1,2})?")
_GROUPED_EPOCH: Final = re.compile(r"[0-9]([,.'\s])[0-9]{3}(?:\1[0-9]{3}){2,5}")
_CLOCK: Final = r"""(?P<hour>[0-9]{1,2}) : (?P<minute>[0-9]{2})
    (?: :(?P<second>[0-9]{2}) (?:[.,](?P<part>[0-9]{1,9}))? )?
    (?: \s? (?P<half>[ap])\.?m\b\.? )?"""
_ZONE: Final = r"""(?: \s? (?:UTC|GMT)? (?P<offset>[-+][0-9]{1,2}(?::?[0-9]{2})?) )?
    (?: \s? [\[(]? (?P<zone>[a-z][a-z0-9_/+\ -]{0,40}) [\])]? )?"""
_TIME: Final = re.compile(
    rf"""(?: (?:mon|tue|wed|thu|fri|sat|sun)[a-z]{{0,6}} ,?\s )?
    (?P<date> [0-9]{{1,4}} [-/.] [0-9]{{1,2}} [-/.] [0-9]{{1,4}}
        | [0-9]{{1,2}} \.?[-/\s] [a-z]{{3,9}} \.?,?[-/\s] [0-9]{{2,4}}
        | [a-z]{{3,9}} \.?\s [0-9]{{1,2}} ,?\s [0-9]{{4}} )
    (?: (?: [T_:] | ,?\s{{1,2}} (?:(?:@|at|-)\s)? ) {_CLOCK} {_ZONE} )?""",
    re.VERBOSE | re.IGNORECASE,
)
_BASIC_ISO: Final = re.compile(r"([0-9]{4})([0-9]{2})([0-9]{2})T([0-9]{2})([0-9]{2})([0-9]{2})(.*)")
_WITH_DOTS: Final = re.compile(
    r"([0-9]{1,4})\. ?([0-9]{1,2})\. ?([0-9]{1,4})\.?,? ([0-9]{1,2})[.:]([0-9]{2})(?:[.:]([0-9]{2}))?"
)
"""The forms of Czech, Finnish, Hungarian and similar locales: `31. 1. 2024 10:00`, `31.1.2024 10.00`."""
_ONLY_CLOCK: Final = re.compile(_CLOCK + _ZONE, re.VERBOSE | re.IGNORECASE)
_OFFSET: Final = re.compile(r"(?:UTC|GMT)?([-+])([01]?[0-9])(?::?([0-5][0-9]))?")
_MONTHS: Final = "january february march april may june july august september october november december"
_OFFSET_HOURS: Final = (
    {"Z": 0, "UTC": 0, "GMT": 0, "WET": 0, "WEST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "MSK": 3}
    | {"EST": -5, "EDT": -4, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7}
    | {"SGT": 8, "HKT": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11, "NZST": 12, "NZDT": 13}
)
"""Abbreviations that have one usual meaning. CST, IST and BST have several."""
_USE_ISO: Final = "write times like 2024-01-31T10:00:00Z, or as epoch seconds or milliseconds"


@lru_cache(maxsize=64)
def zone_named(name: str) -> tzinfo | None:
    """Return the time zone for an IANA name, an offset such as +01:00 or an abbreviation, or None if it is unknown."""
    if name.upper() in _OFFSET_HOURS:
        return timezone(timedelta(hours=_OFFSET_HOURS[name.upper()]), name.upper())
    if offset := _OFFSET.fullmatch(name.upper()):
        distance = timedelta(hours=int(offset[2]), minutes=int(offset[3] or 0))
        return timezone(-distance if offset[1] == "-" else distance)
    return _iana_zone(name)


def local_zone(name: str) -> tzinfo | None:
    """Return the zone of a whole file. Unlike in a single time, CET then includes daylight saving time."""
    return _iana_zone(name) or _iana_zone(name.upper()) or zone_named(name)


def _iana_zone(name: str) -> tzinfo | None:
    try:
        return ZoneInfo(name)
    except KeyError, ValueError, OSError:
        return None


def is_date(cell: str) -> bool:
    """Return True if the cell looks like a date, with or without a time of day. It may still be invalid."""
    return _match(cell) is not None


def is_clock(cell: str) -> bool:
    """Return True if the cell looks like a time of day without a date."""
    return _ONLY_CLOCK.fullmatch(cell) is not None


def is_epoch(cell: str) -> bool:
    """Return True if the cell is a number of the size of an epoch time."""
    return _epoch(cell) is not None


def _match(cell: str) -> re.Match[str] | None:
    match = _TIME.fullmatch(cell)
    if match is None and (basic := _BASIC_ISO.fullmatch(cell)):
        return _TIME.fullmatch("{}-{}-{}T{}:{}:{}{}".format(*basic.groups()))
    if match is None and (dotted := _WITH_DOTS.fullmatch(cell)):
        return _TIME.fullmatch("{}.{}.{} {}:{}:{}".format(*dotted.groups("00")))
    return match


def _epoch(cell: str) -> Decimal | None:
    """Return epoch seconds, milliseconds, microseconds or nanoseconds as seconds, keeping the number of digits."""
    if _EPOCH.fullmatch(cell):
        number = Decimal(cell.replace(",", "."))
    elif grouped := _GROUPED_EPOCH.fullmatch(cell):
        number = Decimal(cell.replace(grouped[1], ""))
    else:
        return None
    for _ in range(4):
        if _EPOCH_MIN <= number < _EPOCH_MAX:
            return number
        number = number.scaleb(-3)
    return None


class TimeReader:
    """Reads the times of one file.

    `zone` is the zone of times that have none, and None means UTC. `cells` yields the line and text of every time. It
    is called only if a date does not start with the year.
    """

    def __init__(self, zone: tzinfo | None, cells: Callable[[], Iterator[tuple[int, str]]]) -> None:
        self.notes = list[str]()
        self._zone = zone
        self._cells = cells
        self._midnights = dict[tuple[str, ...], float]()
        """The start of each day on which the offset from UTC does not change, by the text of its date and zone."""
        self._is_day_first: bool | None = None
        self._line_without_zone = 0
        self._line_with_offset = 0

    def read(self, cell: str, line: int) -> tuple[float, float]:
        """Return the time in epoch seconds, twice. Raises `CsvProblem` if it is invalid or ambiguous.

        The two differ for a local time that occurs twice because daylight saving time ends.
        """
        match = None if cell.isdigit() else _match(cell)
        if match is None:
            seconds = _epoch_seconds(cell, line)
            return seconds, seconds
        day = match.group("date", "offset", "zone")
        try:
            clock = _seconds_of_day(*match.group("hour", "minute", "second", "part", "half"))
            if day in self._midnights:
                seconds = self._midnights[day] + clock
                return seconds, seconds
            midnight = datetime.combine(self._date(match["date"]), time())
        except ValueError:
            raise CsvProblem(line, f"{shown(cell)} is not a valid time", _USE_ISO) from None
        local = self._with_zone(midnight + timedelta(seconds=clock), match, line)
        midnight = midnight.replace(tzinfo=local.tzinfo)
        if midnight.utcoffset() == (midnight + timedelta(days=1)).replace(fold=1).utcoffset():
            self._midnights[day] = midnight.timestamp()
        first = local.timestamp()
        second = local.replace(fold=1).timestamp()
        if second < first:
            message = f"{shown(cell)} does not exist in {local.tzinfo}, because the clocks skip that hour"
            raise CsvProblem(line, message, "pass the time zone of the export as --timezone")
        return first, second

    def _with_zone(self, local: datetime, match: re.Match[str], line: int) -> datetime:
        name = match["offset"] or match["zone"]
        if not name:
            if not self._line_without_zone:
                self._line_without_zone = line
                hint = "" if self._zone else "; pass --timezone if they are local times"
                self.notes.append(f"times without a zone were read as {self._zone or 'UTC'}{hint}")
            local = local.replace(tzinfo=self._zone or UTC)
        elif zone := self._own_zone(local, name) or zone_named(name):
            local = local.replace(tzinfo=zone)
            if not self._line_with_offset and local.utcoffset():
                self._line_with_offset = line
        else:
            message = f"the time zone {shown(name)} is unknown or ambiguous"
            raise CsvProblem(line, message, "write an offset such as +01:00, or pass the full name as --timezone")
        if self._line_with_offset and self._line_without_zone and not self._zone:
            message = f"this time has no zone, and the time in line {self._line_with_offset} is not in UTC"
            raise CsvProblem(self._line_without_zone, message, "give every time a zone, or pass --timezone")
        return local

    def _own_zone(self, local: datetime, abbreviation: str) -> tzinfo | None:
        """Return the offset that an abbreviation such as CST has in the zone that the user passed, if it has one."""
        for fold in (0, 1) if self._zone else ():
            candidate = local.replace(tzinfo=self._zone, fold=fold)
            if candidate.tzname() == abbreviation:
                return timezone(candidate.utcoffset() or timedelta())
        return None

    def _date(self, text: str) -> date:
        first, second, year = re.findall(r"\w+", text)
        if first.isalpha():
            month, day = _month(first), int(second)
        elif second.isalpha():
            day, month = int(first), _month(second)
        elif len(first) == 4:
            year, month, day = first, int(second), int(year)
        else:
            if self._is_day_first is None:
                self._is_day_first = self._find_order()
            day, month = (int(first), int(second)) if self._is_day_first else (int(second), int(first))
        full_year = 2000 + int(year) if len(year) == 2 else int(year)
        if not 1970 <= full_year < 2200:
            raise ValueError
        return date(full_year, month, day)

    def _find_order(self) -> bool:
        """Return True if the file's dates start with the day, and False if they start with the month."""
        lines = dict[str, int]()
        for line, cell in self._cells():
            if (match := _match(cell)) and re.fullmatch(r"[0-9]{1,3}\W[0-9]+\W[0-9]+", match["date"]):
                lines.setdefault(match["date"], line)
        parts = {text: [int(part) for part in re.split(r"\W", text)] for text in lines}
        day_first = next((text for text, (day, month, _) in parts.items() if month <= 12 < day <= 31), "")
        month_first = next((text for text, (month, day, _) in parts.items() if month <= 12 < day <= 31), "")
        unclear = next((text for text, (one, other, _) in parts.items() if one != other and max(one, other) <= 12), "")
        if day_first and month_first:
            earlier, later = sorted((day_first, month_first), key=lines.__getitem__)
            message = (
                f"{shown(later)} and {shown(earlier)} in line {lines[earlier]} order the day and month differently"
            )
            raise CsvProblem(lines[later], message, _USE_ISO)
        short_years = {text: numbers for text, numbers in parts.items() if numbers[2] < 100}
        if len({numbers[2] for numbers in short_years.values()}) > len(
            {numbers[0] for numbers in short_years.values()}
        ):
            text = next(iter(short_years))
            raise CsvProblem(lines[text], f"{shown(text)} is ambiguous: the year may be first or last", _USE_ISO)
        if unclear and not (day_first or month_first or "." in unclear):  # dates with dots start with the day
            for order, day_index in (("day, month", 0), ("month, day", 1)):
                if _are_consecutive(parts.values(), day_index):
                    self.notes.append(f"dates were read as {order}, year, because that gives consecutive days")
                    return day_index == 0
            remedy = "write dates like 2024-01-31 (yyyy-mm-dd hh:mm:ss in a spreadsheet), or export consecutive days"
            message = f"{shown(unclear)} is ambiguous: no date in the file shows whether the day or the month is first"
            raise CsvProblem(lines[unclear], message, remedy)
        self.notes.append(f"dates were read as {'month, day' if month_first else 'day, month'}, year")
        return not month_first


def _are_consecutive(dates: Collection[list[int]], day_index: int) -> bool:
    """Return True if the dates lie in one month, and include two days in a row. Other days may be missing."""
    days = {numbers[day_index] for numbers in dates}
    months = {(numbers[1 - day_index], numbers[2]) for numbers in dates}
    return len(months) == 1 and any(day + 1 in days for day in days)


def _month(name: str) -> int:
    return [month.startswith(name.lower()) for month in _MONTHS.split()].index(True) + 1


@lru_cache(maxsize=4096)
def _seconds_of_day(
    hour: str | None, minute: str | None, second: str | None, part: str | None, half: str | None
) -> float:
    hours = int(hour or 0)
    if half:
        if not 1 <= hours <= 12:
            raise ValueError
        hours = hours % 12 + (12 if half in "pP" else 0)
    clock = time(hours, int(minute or 0), int(second or 0))
    return 3600 * clock.hour + 60 * clock.minute + clock.second + round(float(f"0.{part or 0}"), 6)


def _epoch_seconds(cell: str, line: int) -> float:
    seconds = _epoch(cell)
    if seconds is None:
        raise CsvProblem(line, f"{shown(cell)} is not a time" if cell else "the time is missing", _USE_ISO)
    if "e" in cell.lower() and int(seconds.as_tuple().exponent) > 0:
        message = f"the time {shown(cell)} has lost digits, probably in a spreadsheet"
        raise CsvProblem(line, message, "use the original export, or format the column as a whole number")
    return float(seconds)
