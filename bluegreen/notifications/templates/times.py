"""Formats and parses times with Go's layouts, which show how to write Mon Jan 2 15:04:05 MST 2006."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta, timezone, tzinfo
from typing import Final
from zoneinfo import ZoneInfo

_ZERO_TIME: Final = datetime(1, 1, 1, tzinfo=UTC)
# The names in the module `calendar` depend on the locale.
_MONTHS: Final = (
    *("January", "February", "March", "April", "May", "June"),
    *("July", "August", "September", "October", "November", "December"),
)
_DAYS: Final = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_ELEMENT: Final = re.compile(
    r"(January|Jan(?![a-z])|Monday|Mon(?![a-z])|MST|2006|002|0[1-6]|15|__2|_2(?!006)|[1-5]|PM|pm"
    r"|[-Z]07(?:0000|:00:00|00|:00)?|[.,](?:0+|9+)(?![0-9]))"
)
# For each element of a layout: the part of a time that it sets, the pattern that reads it, and how it is written.
_ELEMENTS: Final[Mapping[str, tuple[str, str, Callable[[datetime], object]]]] = {
    "2006": ("year", "[0-9]{4}", lambda time: f"{time.year:04}"),
    "06": ("short_year", "[0-9]{2}", lambda time: f"{time.year % 100:02}"),
    "January": ("month_name", "(?ai:" + "|".join(_MONTHS) + ")", lambda time: _MONTHS[time.month - 1]),
    "Jan": (
        "month_name",
        "(?ai:" + "|".join(name[:3] for name in _MONTHS) + ")",
        lambda time: _MONTHS[time.month - 1][:3],
    ),
    "01": ("month", "[0-9]{2}", lambda time: f"{time.month:02}"),
    "1": ("month", "[0-9]{1,2}", lambda time: time.month),
    "Monday": ("", "(?ai:" + "|".join(_DAYS) + ")", lambda time: _DAYS[time.weekday()]),
    "Mon": ("", "(?ai:" + "|".join(name[:3] for name in _DAYS) + ")", lambda time: _DAYS[time.weekday()][:3]),
    "02": ("day", "[0-9]{2}", lambda time: f"{time.day:02}"),
    "_2": ("day", " ?[0-9]{1,2}", lambda time: f"{time.day:2}"),
    "2": ("day", "[0-9]{1,2}", lambda time: time.day),
    "002": ("year_day", "[0-9]{3}", lambda time: f"{time.timetuple().tm_yday:03}"),
    "__2": ("year_day", " {0,2}[0-9]{1,3}", lambda time: f"{time.timetuple().tm_yday:3}"),
    "15": ("hour", "[0-9]{1,2}", lambda time: f"{time.hour:02}"),
    "03": ("hour", "0[0-9]|1[0-2]", lambda time: f"{time.hour % 12 or 12:02}"),
    "3": ("hour", "1[0-2]|0?[0-9]", lambda time: time.hour % 12 or 12),
    "04": ("minute", "[0-9]{2}", lambda time: f"{time.minute:02}"),
    "4": ("minute", "[0-9]{1,2}", lambda time: time.minute),
    "05": ("second", "[0-9]{2}", lambda time: f"{time.second:02}"),
    "5": ("second", "[0-9]{1,2}", lambda time: time.second),
    "PM": ("half", "[AP]M", lambda time: "PM" if time.hour >= 12 else "AM"),
    "pm": ("half", "[ap]m", lambda time: "pm" if time.hour >= 12 else "am"),
    "MST": ("zone", "[A-Z]{3,5}", lambda time: time.tzname() or _offset_text("-0700", time)),
}
_FRACTION: Final = re.compile("[.,][0-9]+|")


def time_zone(name: str) -> tzinfo:
    """Return the IANA time zone with this name. As in Sprig, an unknown name means UTC."""
    if not re.fullmatch(r"[A-Z][\w+-]{0,30}(/[\w+-]{1,30}){0,2}", name, re.ASCII):
        return UTC
    try:
        return ZoneInfo(name)
    except KeyError, ValueError, OSError:
        return UTC


def format_time(layout: str, time: datetime) -> str:
    """Format a time that has a time zone."""
    return _ELEMENT.sub(lambda found: _element_text(found[0], time), layout)


def _element_text(element: str, time: datetime) -> str:
    if element in _ELEMENTS:
        return str(_ELEMENTS[element][2](time))
    if element[0] in "-Z":
        return _offset_text(element, time)
    fraction = f"{element[0]}{time.microsecond:06}000"[: len(element)]
    return fraction if element[1] == "0" else fraction.rstrip("0").rstrip(".,")


def _offset_text(element: str, time: datetime) -> str:
    offset = int((time.utcoffset() or timedelta()).total_seconds())
    if element[0] == "Z" and not offset:
        return "Z"
    minutes, seconds = divmod(abs(offset), 60)
    parts = (minutes // 60, minutes % 60, seconds)[: len(element.replace(":", "")) // 2]
    return ("-" if offset < 0 else "+") + (":" if ":" in element else "").join(f"{part:02}" for part in parts)


def parse_time(layout: str, text: str) -> datetime:
    """Parse a time, in UTC unless the text has an offset. As in Sprig, an invalid text gives January 1 of year 1."""
    pieces = _ELEMENT.split(layout)
    parts: dict[str, str] = {}
    offset = 0
    for index, piece in enumerate(pieces):
        if index % 2 == 0:
            if not text.startswith(piece, offset):
                return _ZERO_TIME
            offset += len(piece)
            continue
        name, pattern = _element_pattern(piece)
        if not (found := re.compile(pattern).match(text, offset)):
            return _ZERO_TIME
        parts[name] = found[0]
        offset = found.end()
        # Go accepts a fraction after the seconds, even if the layout has none.
        if name == "second" and not "".join(pieces[index + 1 : index + 3]).startswith((".0", ".9", ",0", ",9")):
            parts["fraction"] = fraction[0] if (fraction := _FRACTION.match(text, offset)) else ""
            offset += len(parts["fraction"])
    try:
        return _assemble(parts) if offset == len(text) else _ZERO_TIME
    except ValueError, OverflowError:
        return _ZERO_TIME


def _element_pattern(element: str) -> tuple[str, str]:
    if element in _ELEMENTS:
        return _ELEMENTS[element][:2]
    if element[0] in "-Z":
        return "offset", ("Z|" if element[0] == "Z" else "") + "[+-]" + re.sub("[0-9]", "[0-9]", element[1:])
    return "fraction", _FRACTION.pattern if element[1] == "9" else f"[.,][0-9]{{{len(element) - 1}}}"


def _assemble(parts: Mapping[str, str]) -> datetime:
    year = int(parts.get("year", 1))
    if "short_year" in parts:
        year = 1969 + (int(parts["short_year"]) - 69) % 100
    month = int(parts.get("month", 1))
    if "month_name" in parts:
        month = [name[:3] for name in _MONTHS].index(parts["month_name"][:3].title()) + 1
    hour = int(parts.get("hour", 0))
    if "half" in parts and hour <= 12:
        hour = hour % 12 + (12 if parts["half"].upper() == "PM" else 0)
    microsecond = int(parts.get("fraction", "")[1:7].ljust(6, "0"))
    clock = (hour, int(parts.get("minute", 0)), int(parts.get("second", 0)), microsecond)
    time = datetime(year, month, int(parts.get("day", 1)), *clock, tzinfo=_parsed_zone(parts))
    return time + timedelta(days=int(parts.get("year_day", 1)) - 1)


def _parsed_zone(parts: Mapping[str, str]) -> tzinfo:
    offset = parts.get("offset", "Z").replace(":", "").ljust(7, "0")
    shift = timedelta(hours=int(offset[1:3]), minutes=int(offset[3:5]), seconds=int(offset[5:7]))
    return timezone(-shift if offset[0] == "-" else shift, parts.get("zone", "" if shift else "UTC"))
