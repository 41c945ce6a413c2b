"""Read a series of JSON values, and find their positions.

A YAML parser cannot read all JSON correctly. For example, it takes U+0085 for a line break, limits the length of a key,
and rejects several objects in a row.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Final, NoReturn

from bluegreen.core.spec import JSON
from bluegreen.manifests.syntax.source import Mark

SURROGATE: Final = re.compile("[\ud800-\udfff]")
_START: Final = re.compile(r"[ \t\r\n]*+(?:---[ \t\r\n]++)?(?=[{\[])")
_BETWEEN: Final = re.compile(r"(?>[ \t\r\n]|(?<=[\r\n])---(?![^ \t\r\n]))++")
"""The text that may separate two JSON documents: whitespace, and YAML's `---` at the start of a line."""
_TOKEN: Final = re.compile(r'"(?>[^"\\]++|\\.)*+"|[{\[]|-?\w[\w.+-]*|\r\n?|\n')


def is_json(text: str) -> bool:
    """Return True if the text is a JSON object or array, or several JSON values that begin with one."""
    try:
        return sum(1 for _ in json_values(text)) > 0
    except json.JSONDecodeError, RecursionError:
        return False


def json_values(text: str) -> Iterator[JSON]:
    """Yield each JSON value in the text. An object is a tuple of pairs, to preserve duplicate keys.

    Raises `JSONDecodeError` if the text is not JSON, and `RecursionError` if it is nested too deeply.
    """
    index = start.end() if (start := _START.match(text)) else len(text)

    def reject_constant(word: str) -> NoReturn:
        raise json.JSONDecodeError(f"this object contains {word}", text, index)

    # Numbers are read later from their tokens. `int` would raise an error without a position for a very long one.
    decoder = json.JSONDecoder(object_pairs_hook=tuple, parse_int=float, parse_constant=reject_constant)
    while index < len(text):
        value, index = decoder.raw_decode(text, index)
        yield value
        if between := _BETWEEN.match(text, index):
            index = between.end()
        elif index < len(text) and text[index] not in "{[":  # otherwise `01` would be two values, but one token
            raise json.JSONDecodeError("Extra data", text, index)


def tokens(text: str) -> Iterator[tuple[str, Mark]]:
    """Yield the first token of each key and value in valid JSON, with its position."""
    line = 0
    line_start = 0
    for match in _TOKEN.finditer(text):
        if match[0][0] in "\r\n":
            line += 1
            line_start = match.end()
        else:
            yield match[0], Mark(line, match.start() - line_start, len(match[0]))
