"""Format durations and lists for the report that `bluegreen verify` prints."""

from __future__ import annotations

import math
from collections.abc import Sequence

FOREVER = math.inf


def span(seconds: float, *, exactly: bool = False) -> str:
    """Format a duration as in a manifest: `45s`, `2m3s`, `1h`. Round up to whole seconds unless `exactly` is set."""
    if seconds == FOREVER:
        return "forever"
    total = seconds if exactly else math.ceil(round(seconds, 3))
    hours, rest = divmod(total, 3600)
    minutes, rest = divmod(rest, 60)
    parts = [(hours, "h"), (minutes, "m"), (round(rest, 3), "s")]
    return "".join(f"{value:g}{unit}" for value, unit in parts if value) or "0s"


def listed(names: Sequence[str]) -> str:
    """Join names into an English list: `a`, `a and b`, `a, b and c`."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def with_verb(names: Sequence[str], singular: str, plural: str) -> str:
    """Join names into an English list without duplicates, and add the singular or plural verb.

    For example, the result is `errors is` for one name and `errors and latency are` for two.
    """
    distinct = list(dict.fromkeys(names))
    return f"{listed(distinct)} {singular if len(distinct) == 1 else plural}"
