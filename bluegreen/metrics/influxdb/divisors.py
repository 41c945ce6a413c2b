"""Detects division by zero in InfluxQL queries. InfluxDB returns 0 for such a division.

Without traffic, `SELECT sum("errors") / sum("requests")` would report a perfect error rate. Each divisor is therefore
queried too, in an extra column. If a divisor is 0, the ratio is dropped.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final

from attrs import frozen

COLUMN: Final = "bluegreen_divisor_"
"""Name prefix of the extra columns that hold the divisors."""
_TOKEN: Final = re.compile(
    r"""(?:\s|--[^\n]*|/\*.*?\*/)*("(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[A-Za-z_]\w*|[0-9][\w.]*|::|\S)""",
    re.DOTALL,
)
_LENGTH_MAX: Final = 4096
"""Queries with more characters than this are sent unchanged."""
_VALUE: Final = re.compile(r"[\w\"')]")
"""Matches the last character of a value. After a value, `/` divides. Anywhere else, it starts a regular expression."""


@frozen
class _Token:
    text: str
    start: int
    end: int


def with_divisors(query: str) -> tuple[str, Mapping[str, int]]:
    """Rewrite an InfluxQL query to also select each divisor, so that a division by zero can be detected.

    For example, `SELECT a / b` gets an extra column for `b`. Return the new query and a mapping. It maps the name of
    each added column to the position (from 1) of the original column that contains the division.

    Divisions in a subquery are ignored. A query without a plain list of columns is returned unchanged.
    """
    tokens = _columns(query)
    original_columns = dict[str, int]()
    added = list[str]()
    column = 1
    depth = 0
    for index, token in enumerate(tokens):
        depth += (token.text == "(") - (token.text == ")")
        if token.text == "," and not depth:
            column += 1
        if token.text != "/" or not index:
            continue
        if not _VALUE.match(tokens[index - 1].text[-1]):
            return query, {}
        divisor = _operand(query, tokens, index + 1)
        if divisor and not divisor[0].isdigit():
            name = f"{COLUMN}{len(original_columns)}"
            original_columns[name] = column
            added.append(f", {divisor} AS {name}")
    end = tokens[-1].end if added else 0
    return query[:end] + "".join(added) + query[end:], original_columns


def _columns(query: str) -> Sequence[_Token]:
    """Return the tokens between SELECT and its FROM."""
    tokens = list[_Token]()
    depth = 0
    position = 0
    while len(query) <= _LENGTH_MAX and (match := _TOKEN.match(query, position)):
        token = _Token(match[1], match.start(1), match.end())
        position = match.end()
        if not depth and token.text.upper() == "FROM":
            return tokens[1:] if tokens and tokens[0].text.upper() == "SELECT" else ()
        depth += (token.text == "(") - (token.text == ")")
        tokens.append(token)
    return ()


def _operand(query: str, tokens: Sequence[_Token], index: int) -> str:
    """Return the text of the operand at a token index: a name, a number, a call or a parenthesised expression."""
    depth = 0
    index = index + (index < len(tokens) and tokens[index].text == "-")
    for end in range(index, len(tokens)):
        text = tokens[end].text
        depth += (text == "(") - (text == ")")
        following = tokens[end + 1].text if end + 1 < len(tokens) else ""
        if not depth and following not in ("(", "::") and text != "::":
            return query[tokens[index].start : tokens[end].end]
    return ""
