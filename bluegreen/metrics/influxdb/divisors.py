"""Divisions in InfluxQL, of which InfluxDB makes 0 when something is divided by 0.

Without traffic `SELECT sum("errors") / sum("requests")` would be the best of all error rates. So each divisor is asked
for too, in a column of its own, and where it is 0 there is no ratio.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final

from attrs import frozen

COLUMN: Final = "bluegreen_divisor_"
"""What the columns begin with that hold the divisors."""
_TOKEN: Final = re.compile(
    r"""(?:\s|--[^\n]*|/\*.*?\*/)*("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[A-Za-z_]\w*|[0-9][\w.]*|::|\S)""",
    re.DOTALL,
)
_LENGTH_MAX: Final = 4096
"""A query of more characters is sent as it stands."""
_VALUE: Final = re.compile(r"[\w\"')]")
"""Where a value ends: `/` behind it divides, and elsewhere it begins a regular expression."""


@frozen
class _Token:
    text: str
    start: int
    end: int


def with_divisors(query: str) -> tuple[str, Mapping[str, int]]:
    """The query with a column for each divisor, and which of its own columns (from 1 on) each of these is about.

    Divisions in a subquery stay as they are, and so does what is no plain list of columns.
    """
    tokens = _columns(query)
    about = dict[str, int]()
    added = list[str]()
    column = 1
    depth = 0
    for place, token in enumerate(tokens):
        depth += (token.text == "(") - (token.text == ")")
        if token.text == "," and not depth:
            column += 1
        if token.text != "/" or not place:
            continue
        if not _VALUE.match(tokens[place - 1].text[-1]):
            return query, {}
        divisor = _operand(query, tokens, place + 1)
        if divisor and not divisor[0].isdigit():
            name = f"{COLUMN}{len(about)}"
            about[name] = column
            added.append(f", {divisor} AS {name}")
    end = tokens[-1].end if added else 0
    return query[:end] + "".join(added) + query[end:], about


def _columns(query: str) -> Sequence[_Token]:
    """What stands between SELECT and its FROM."""
    found = list[_Token]()
    depth = 0
    at = 0
    while len(query) <= _LENGTH_MAX and (one := _TOKEN.match(query, at)):
        token = _Token(one[1], one.start(1), one.end())
        at = one.end()
        if not depth and token.text.upper() == "FROM":
            return found[1:] if found and found[0].text.upper() == "SELECT" else ()
        depth += (token.text == "(") - (token.text == ")")
        found.append(token)
    return ()


def _operand(query: str, tokens: Sequence[_Token], place: int) -> str:
    """The text of what begins at this place: a name or a number, a call, or what is in parentheses."""
    depth = 0
    place = place + (place < len(tokens) and tokens[place].text == "-")
    for end in range(place, len(tokens)):
        text = tokens[end].text
        depth += (text == "(") - (text == ")")
        following = tokens[end + 1].text if end + 1 < len(tokens) else ""
        if not depth and following not in ("(", "::") and text != "::":
            return query[tokens[place].start : tokens[end].end]
    return ""
