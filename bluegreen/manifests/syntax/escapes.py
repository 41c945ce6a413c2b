"""Letters that JSON writes as two escapes (`\\ud83d\\ude80`, from Python's `json.dumps`), which YAML does not know."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

PAIR: Final = re.compile(r"\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})")
# Behind an even number of backslashes: behind an odd one, its own would be written, and begin nothing.
_WRITTEN: Final = re.compile(rf"(?<!\\)((?:\\\\)*){PAIR.pattern}")
_STAND_INS: Final = range(0x10FFFD, 0x10F000, -1)
"""Characters without a meaning, which hardly any text has."""


def hide_pairs(text: str) -> tuple[str, Callable[[str, str], str]]:
    """The text as the YAML parser can take it, with each character where it was, and what puts the pairs back.

    That takes a scalar and its style. Only double quotes have escapes: elsewhere a pair is what is written.
    """
    if not _WRITTEN.search(text):
        return text, lambda word, style: word
    there = set(text)
    sign = next((chr(code) for code in _STAND_INS if chr(code) not in there), None)
    if sign is None:
        return text, lambda word, style: word
    hidden = re.compile(f"{sign}u(....){sign}u(....)")

    def shown(word: str, style: str) -> str:
        if style == '"':
            word = hidden.sub(lambda pair: character(pair[1], pair[2]), word)
        return word.replace(sign, "\\")

    return _WRITTEN.sub(rf"\1{sign}u\2{sign}u\3", text), shown


def character(high: str, low: str) -> str:
    """The character that two halves make, each as four hexadecimal digits."""
    return chr(0x10000 + ((int(high, 16) - 0xD800) << 10) + int(low, 16) - 0xDC00)
