"""Support JSON's escaped surrogate pairs (`\\ud83d\\ude80`, as from `json.dumps`), which YAML parsers reject."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

PAIR: Final = re.compile(r"\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})")
# A pair after an even number of backslashes. After an odd number, its own backslash is escaped and starts no escape.
_UNESCAPED_PAIR: Final = re.compile(rf"(?<!\\)((?:\\\\)*){PAIR.pattern}")
_STAND_INS: Final = range(0x10FFFD, 0x10F000, -1)
"""Private-use code points, which rarely occur in real text. One temporarily replaces the backslashes of each pair."""


def hide_pairs(text: str) -> tuple[str, Callable[[str, str], str]]:
    """Hide JSON's escaped surrogate pairs from the YAML parser, which would reject them.

    JSON writes characters such as emoji as a pair of escapes. Each pair is replaced by a placeholder of the same
    length, so that line and column numbers stay correct.

    Return the new text, and a function that restores the pairs in a parsed YAML scalar. That function takes the scalar
    and its quoting style. It decodes a pair only in a double-quoted scalar, because other styles have no escapes.
    """
    if not _UNESCAPED_PAIR.search(text):
        return text, lambda word, style: word
    used = set(text)
    marker = next((chr(code) for code in _STAND_INS if chr(code) not in used), None)
    if marker is None:
        return text, lambda word, style: word
    hidden = re.compile(f"{marker}u(....){marker}u(....)")

    def restore(word: str, style: str) -> str:
        if style == '"':
            word = hidden.sub(lambda pair: character(pair[1], pair[2]), word)
        return word.replace(marker, "\\")

    return _UNESCAPED_PAIR.sub(rf"\1{marker}u\2{marker}u\3", text), restore


def character(high: str, low: str) -> str:
    """Decode a surrogate pair, given as two strings of four hex digits, into one character."""
    return chr(0x10000 + ((int(high, 16) - 0xD800) << 10) + int(low, 16) - 0xDC00)
