"""Cleans and formats the text that all report formats show."""

from __future__ import annotations

import re
from datetime import UTC, datetime
from typing import Final

from bluegreen.core.json_values import TERMINAL_CODES

TEXT_MAX: Final = 4000
"""Maximum length of one message in a report, in characters."""

_UNSAFE: Final = re.compile(r"[\x00-\x08\x0e-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff\ufffe\uffff]")
"""The characters that XML forbids or UTF-8 cannot encode, other controls, and those that reorder the text around."""
_CONDITION: Final = re.compile(r"`((?=[^`\n]*\bresult\b)[^`\n]*+)`")


def cleaned(text: str, limit: int | None = TEXT_MAX) -> str:
    """Return the text without terminal colours and control characters, in at most `limit` characters.

    Every kind of line break becomes a newline.
    """
    text = _UNSAFE.sub("\ufffd", "\n".join(TERMINAL_CODES.sub("", text).splitlines()))
    return text if limit is None or len(text) <= limit else text[: limit - 1] + "…"


def split_conditions(message: str) -> list[str]:
    """Split a message at the metric conditions that it quotes in backticks. They are the parts at odd indexes."""
    return _CONDITION.split(message)


def timestamp(at: datetime) -> str:
    """Return the date and time in UTC, because a report is rarely read on the machine that wrote it."""
    return f"{at.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"


def time_of_day(at: datetime) -> str:
    """Return the time of day in UTC, such as `14:05:09`."""
    return f"{at.astimezone(UTC):%H:%M:%S}"
