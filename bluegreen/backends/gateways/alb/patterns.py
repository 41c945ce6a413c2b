"""Compares the host and path patterns of ALB rules. `*` matches any text, and `?` matches one character.

A regular expression is proven not to match a host or path only if that has no wildcard, or if the expression starts
with a different literal prefix, such as `^/admin/` for `/api/*`.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

_PORTABLE_REGEX: Final = re.compile(
    r"(?:[\w/.*+?|^$)@~=,-]|\\[^A-Za-z0-9<>]|\\[dw]|\((?!\?)|\(\?:|\{\d+(?:,\d*)?\}|\[\^\\?[./]\]"
    r"|\[(?:[\w./]|\\[./dw-]|-(?!-))+\])*",
    re.ASCII,
)
"""The syntax that means the same in every dialect of regular expressions. AWS does not name its dialect."""
_LITERAL_PREFIX: Final = re.compile(r"\^((?:(?:[\w/@~=,-]|\\[./-])(?![*?{]))*)", re.ASCII)


@lru_cache(maxsize=4096)
def contains(outer: str, inner: str) -> bool:
    """Return True if the pattern `outer` is proven to match every text that the pattern `inner` matches."""
    ends = {0}  # the lengths of the prefixes of `inner` that the part of `outer` read so far contains
    for symbol in outer:
        if symbol == "*":
            ends = set(range(min(ends), len(inner) + 1))
        else:
            ends = {end + 1 for end in ends if end < len(inner) and inner[end] != "*" and symbol in ("?", inner[end])}
        if not ends:
            return False
    return len(inner) in ends


@lru_cache(maxsize=4096)
def intersect(first: str, second: str) -> bool:
    """Return True if some text matches both patterns."""
    pending = [(0, 0)]
    reached = set(pending)
    while pending:
        i, j = pending.pop()
        symbols = (first[i : i + 1], second[j : j + 1])
        if "*" in symbols:
            steps = {(min(i + 1, len(first)), j), (i, min(j + 1, len(second)))}
        elif all(symbols) and ("?" in symbols or symbols[0] == symbols[1]):
            steps = {(i + 1, j + 1)}
        else:
            continue
        pending += steps - reached
        reached |= steps
    return (len(first), len(second)) in reached


def regex_may_match(regex: str, pattern: str) -> bool:
    """Return False only if the regular expression is proven to match no text that `pattern` matches.

    The proof uses the widest reading of the expression: it ignores case, and may match any part of the text.
    """
    if not _PORTABLE_REGEX.fullmatch(regex):
        return True
    try:
        compiled = re.compile(regex, re.IGNORECASE)
    except re.error:
        return True
    # A repeated group can take exponential time to evaluate.
    if "*" not in pattern and "?" not in pattern and not re.search(r"\)[*+{]", regex):
        return compiled.search(pattern) is not None
    prefix = _LITERAL_PREFIX.match(regex)
    if prefix is None or _has_top_level_alternative(regex):
        return True
    return intersect(prefix[1].replace("\\", "").lower() + "*", pattern.lower())


def _has_top_level_alternative(regex: str) -> bool:
    depth = 0
    for symbol in re.sub(r"\\.", "", regex):
        depth += (symbol == "(") - (symbol == ")")
        if symbol == "|" and depth == 0:
            return True
    return False
