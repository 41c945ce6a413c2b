"""Parses the `Retry-After` header, which holds a number of seconds or a date."""

from __future__ import annotations

from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from typing import Final

RETRY_AFTER_MAX_S: Final = 24 * 3600.0
"""Longest `Retry-After` delay that is honoured, in seconds. Longer delays are cut to this."""


def retry_after_s(value: str) -> float | None:
    """Return the delay in a `Retry-After` value as seconds from now, or None if the value is empty or invalid."""
    value = value.strip()
    if value.isascii() and value.isdecimal():
        return min(float(value[:9]), RETRY_AFTER_MAX_S)
    try:
        when = parsedate_to_datetime(value)
        when = when if when.tzinfo else when.replace(tzinfo=UTC)
        after_s = (when - datetime.now(UTC)).total_seconds()
    except ValueError, TypeError, OverflowError:
        return None
    return min(max(0.0, after_s), RETRY_AFTER_MAX_S)
