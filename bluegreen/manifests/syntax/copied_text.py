"""What a text brings along from where it was copied: characters that nobody sees, and placeholders."""

from __future__ import annotations

import re
import unicodedata

# Control characters, what web pages and word processors write for a space, and characters without a width.
_HIDDEN = "\0-\x08\x0b\x0c\x0e-\x1f\x7f\u00a0\u00ad\u2000-\u200b\u200e\u200f\u2028\u2029\u202f\u205f\u2060\u3000"
HIDDEN = re.compile(f"[{_HIDDEN}]")
HIDDEN_AT_AN_END = re.compile(rf"\A[{_HIDDEN}]|[{_HIDDEN}]\Z")
_PLACEHOLDER = re.compile(
    r"__[A-Z][A-Z0-9_]*__|\$\{[^{}]*\}|\$\([\w.]+\)|\$[A-Za-z_]\w*|\{\{[^{}]*\}\}|<[\w .-]+>(?!.*</)"
    r"|%[A-Z_]+%|@[A-Z_]+@|[A-Z]+(?:_[A-Z]+)+"
)
_SEARCHED_MAX = 300


def hidden_character(found: re.Match[str]) -> tuple[str, str]:
    """Message and remedy for a character that nobody sees."""
    name = unicodedata.name(found[0], "character").lower().replace("no-break", "non-breaking")
    return f"a {name} (U+{ord(found[0]):04X}) stands here, which nobody sees", "delete it, or write a plain space"


def copied(text: str) -> tuple[str, str, int] | None:
    """Message, remedy and place in a text that cannot be what was wanted, if it was copied from elsewhere."""
    text = text[:_SEARCHED_MAX]
    if found := HIDDEN.search(text):
        return *hidden_character(found), found.start()
    if found := _PLACEHOLDER.search(text):
        remedy = "fill it in first, as with envsubst < FILE | bluegreen lint -f -"
        return f"{found[0]} is a placeholder that nobody filled in", remedy, found.start()
    return None
