"""How long a server asks for patience: the header `Retry-After`, a number of seconds or a date."""

from __future__ import annotations

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Final

RETRY_AFTER_MAX_S: Final = 24 * 3600.0
"""A server that asks for more patience than this is asked again all the same."""


def retry_after_s(value: str) -> float | None:
    """The seconds from now on that the header's value says; None where it says nothing."""
    value = value.strip()
    if value.isascii() and value.isdecimal():
        return min(float(value[:9]), RETRY_AFTER_MAX_S)
    try:
        when = parsedate_to_datetime(value)
        when = when if when.tzinfo else when.replace(tzinfo=UTC)
        after_s = (when - datetime.now(UTC)).total_seconds()
    except (ValueError, TypeError, OverflowError):
        return None
    return min(max(0.0, after_s), RETRY_AFTER_MAX_S)
