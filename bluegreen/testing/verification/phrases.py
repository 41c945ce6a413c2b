"""Format durations and lists for the report that `bluegreen verify` prints."""

from __future__ import annotations

import math
from collections.abc import Sequence

from bluegreen.core.units import duration_text

FOREVER = math.inf


def span(seconds: float, *, exactly: bool = False) -> str:
    """Format a duration as in a manifest: `45s`, `2m3s`, `1h`. Round up to whole seconds unless `exactly` is set."""
    if seconds == FOREVER:
        return "forever"
    rounded = round(seconds, 3)
    return duration_text(rounded if exactly else math.ceil(rounded), "hms")


def listed(names: Sequence[str]) -> str:
    """Join names into an English list: `a`, `a and b`, `a, b and c`."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def with_verb(names: Sequence[str], singular: str, plural: str) -> str:
    """Join names into an English list without duplicates, and add the singular or plural verb.

    For example, the result is `errors is` for one name and `errors and latency are` for two.
    """
    distinct = list(dict.fromkeys(names))
    return f"{listed(distinct)} {singular if len(distinct) == 1 else plural}"
