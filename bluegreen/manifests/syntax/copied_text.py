"""Detect copy-and-paste artifacts in a manifest: invisible characters and unsubstituted placeholders."""

from __future__ import annotations

import re
import unicodedata

# Control characters, special spaces from web pages and word processors, and zero-width characters.
_HIDDEN = "\0-\x08\x0b\x0c\x0e-\x1f\x7f\u00a0\u00ad\u2000-\u200b\u200e\u200f\u2028\u2029\u202f\u205f\u2060\u3000"
HIDDEN = re.compile(f"[{_HIDDEN}]")
HIDDEN_AT_AN_END = re.compile(rf"\A[{_HIDDEN}]|[{_HIDDEN}]\Z")
_PLACEHOLDER = re.compile(
    r"__[A-Z][A-Z0-9_]*__|\$\{[^{}]*\}|\$\([\w.]+\)|\$[A-Za-z_]\w*|\{\{[^{}]*\}\}|<[\w .-]+>(?!.*</)"
    r"|%[A-Z_]+%|@[A-Z_]+@|[A-Z]+(?:_[A-Z]+)+"
)
_SEARCHED_MAX = 300


def hidden_character(match: re.Match[str]) -> tuple[str, str]:
    """Return the error message and remedy for a matched invisible character."""
    name = unicodedata.name(match[0], "character").lower().replace("no-break", "non-breaking")
    return f"invisible {name} (U+{ord(match[0]):04X})", "delete the character, or replace it with a normal space"


def copied(text: str) -> tuple[str, str, int] | None:
    """Look for a copy-and-paste mistake that explains why a value is invalid.

    It finds invisible characters and unsubstituted placeholders, such as `${NAME}`. Return the error message, the
    suggested fix and the offset in `text`, or None.
    """
    text = text[:_SEARCHED_MAX]
    if match := HIDDEN.search(text):
        return *hidden_character(match), match.start()
    if match := _PLACEHOLDER.search(text):
        remedy = "fill in the placeholder first, for example with envsubst < FILE | bluegreen lint -f -"
        return f"the placeholder {match[0]} was not substituted", remedy, match.start()
    return None
