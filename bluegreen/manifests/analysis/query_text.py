"""Reads from the text of a PromQL query what lint needs to know about its time range."""

from __future__ import annotations

import re
from typing import Final

from bluegreen.core.units import total_s

STRING_OR_COMMENT: Final = re.compile(
    r""""(?>\\.|[^"\\])*+"? | '(?>\\.|[^'\\])*+'? | `[^`]*+`? | \#[^\n]*+""", re.DOTALL | re.VERBOSE
)
_DURATION: Final = r"(?>[0-9]{1,9}(?:ms|[smhdwy]))++"
_RANGE: Final = re.compile(rf"\[\s*+({_DURATION}|[0-9]{{1,9}})\s*+[:\]]")
_RECORDED_RANGE: Final = re.compile(rf"[:_](?:i?rate|increase)_?({_DURATION})\b")
"""Matches the range in the name of a recording rule, such as `job:requests:increase5m`."""
_OFFSET: Final = re.compile(rf"\boffset\s++({_DURATION})")
_PER_SECOND: Final = re.compile(rf"\bi?rate\s*\(|[:_]i?rate_?{_DURATION}\b")
_MULTIPLICATION: Final = re.compile(r"\*(?!\s*+(?:on|ignoring)\b)")
"""Matches `*`, except in a join such as `* on (pod) kube_pod_labels`, which only selects series."""
_COUNTER: Final = re.compile(r"_(?:total|count)\b")


def longest_range(query: str) -> tuple[float, str] | None:
    """Return the longest range in the query, in seconds and as written, or None if it has no range.

    In `a - a offset 5m`, the offset is the range.
    """
    code = STRING_OR_COMMENT.sub("", query)
    written = _RANGE.findall(code) or _RECORDED_RANGE.findall(code)
    if not written and "-" in code and len(offsets := _OFFSET.findall(code)) == 1:
        written = offsets
    return max(((total_s(text), text) for text in written), default=None)


def is_per_second(query: str) -> bool:
    """Return True if the query gives a rate per second, and does not multiply it."""
    code = STRING_OR_COMMENT.sub("", query)
    return _PER_SECOND.search(code) is not None and not _MULTIPLICATION.search(code)


def is_cumulative(query: str) -> bool:
    """Return True if the query gives the value of a counter, which includes all earlier requests."""
    code = STRING_OR_COMMENT.sub("", query)
    return _COUNTER.search(code) is not None and not re.search(r"[\[:]|\boffset\b", code)
