"""Recognize JSON, explain its syntax errors, and split it into tokens with positions.

A YAML parser cannot read all JSON correctly. For example, it takes U+0085 for a line break, limits the length of a key,
and rejects several objects in a row.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Final

from bluegreen.manifests.syntax.escapes import PAIR
from bluegreen.manifests.syntax.source import Mark

SURROGATE: Final = re.compile("[\ud800-\udfff]")
_START: Final = re.compile(r"[ \t\r\n]*+(?:---[ \t\r\n]++)?(?=[{\[])")
_BETWEEN: Final = re.compile(r"(?>[ \t\r\n]|(?<=[\r\n])---(?![^ \t\r\n]))*+")
"""The text that may separate two JSON documents: whitespace, and YAML's `---` at the start of a line."""
_STRING: Final = r'"(?>[^"\\]++|\\.)*+"'
_TOKEN: Final = re.compile(rf"{_STRING}|[{{}}\[\]]|\r\n?|\n|-?\w[\w.+-]*")
_CONSTANT: Final = re.compile(rf'(?>{_STRING}|[^"NI]++)*+')
"""Matches up to the first `NaN` or `Infinity` that is not in a string."""
_BEFORE_UNPAIRED: Final = re.compile(rf"(?:[^\\]++|{PAIR.pattern}|\\(?!u[dD][89a-fA-F]).)*")
_ERRORS: Final = (
    # (start of the decoder's error, our message, remedy)
    ("Expecting ','", "expected a comma or a closing bracket", "look for a missing comma or bracket before this place"),
    ("Expecting ':'", "expected a colon after the field name", 'write "name": value'),
    ("Expecting property", "expected a field name in double quotes", "remove any trailing comma or comment"),
    ("Illegal trailing comma", "expected another item after this comma", "remove the comma"),
    ("Unterminated string", "unterminated string", "add the closing quote"),
    ("Invalid control", "a string has a line break or a control character", "close the string, or write \\n or \\t"),
    ("Invalid \\", "invalid escape sequence", "write a backslash as \\\\"),
    ("", "expected a value", "put strings in double quotes, and remove any trailing comma or comment"),
)


def is_json(text: str) -> bool:
    """Return True if the text is a JSON object or array, or several JSON values that begin with one."""
    try:
        return _validate(text)
    except json.JSONDecodeError:
        return False


def json_error(text: str) -> tuple[Mark, str, str] | None:
    """Return the position, message and remedy of the first syntax error, if the text begins like JSON."""
    try:
        _validate(text)
    except json.JSONDecodeError as error:
        _, message, remedy = next(entry for entry in _ERRORS if error.msg.startswith(entry[0]))
        return Mark.at(text, min(error.pos, len(text.rstrip()))), f"invalid JSON: {message}", remedy
    return None


def _validate(text: str) -> bool:
    """Return whether the text is JSON. Raises `JSONDecodeError` if it begins like JSON, but has a syntax error."""
    if not (start := _START.match(text)):
        return False
    index = start.end()

    def reject_constant(_: str) -> None:
        raise json.JSONDecodeError("Expecting value", text, _end_of(_CONSTANT, text, index))

    # `len` discards each value, because only the syntax matters here.
    decoder = json.JSONDecoder(parse_int=len, parse_constant=reject_constant, object_pairs_hook=len)
    try:
        while index < len(text):
            index = _end_of(_BETWEEN, text, decoder.raw_decode(text, index)[1])
    except RecursionError:
        return False  # the YAML parser reports the nesting, with its position
    return True


def _end_of(pattern: re.Pattern[str], text: str, index: int) -> int:
    match = pattern.match(text, index)
    return match.end() if match else index


def unpaired_surrogate(string: str) -> int:
    """Return the offset of the first escape in a JSON string, as it is written, that is half of a surrogate pair."""
    return _end_of(_BEFORE_UNPAIRED, string, 0)


def tokens(text: str) -> Iterator[tuple[str, Mark]]:
    """Yield each bracket, string, number and keyword of valid JSON as it is written, with its position."""
    line = 0
    line_start = 0
    for match in _TOKEN.finditer(text):
        token = match[0]
        if token[0] in "\r\n":
            line += 1
            line_start = match.end()
        else:
            yield token, Mark(line, match.start() - line_start, len(token))
