"""Infers the result type of a PromQL query from its text, without a server."""

from __future__ import annotations

import re
from typing import Final

_STRINGS: Final = re.compile(
    r""""(?>\\.|[^"\\])*+(?:"|\\?\Z) | '(?>\\.|[^'\\])*+(?:'|\\?\Z) | `[^`]*(?:`|\Z) | \#[^\n]*""",
    re.DOTALL | re.VERBOSE,
)
_SCALAR_CALL: Final = re.compile(r"(?:\bscalar|\{\{[^{}]*\}\})\s*(\()", re.IGNORECASE)
_NUMBERS: Final = re.compile(
    r"\{\{[^{}]*\}\} | \b(?:time|pi)\s*\(\s*\) | \b(?:inf|nan|bool)\b | (?<![\w.:])[0-9][\w.]*(?:(?<=e)[+-][0-9]+)?",
    re.VERBOSE | re.IGNORECASE,
)


def gives_list(query: str) -> bool:
    """Return True if an instant query is certain to return a vector, and False if it may return a scalar.

    Any selector or function makes the whole result a vector, except for `scalar(...)`, `time()` and `pi()`. The running
    time is linear in the length of the query.
    """
    rest = _NUMBERS.sub(" ", _without_scalar_calls(_STRINGS.sub(" ", query)))
    return re.search(r"[A-Za-z_:{]", rest) is not None


def _without_scalar_calls(query: str) -> str:
    kept = list[str]()
    position = 0
    while match := _SCALAR_CALL.search(query, position):
        kept.append(query[position : match.start()])
        position = _end_of_parentheses(query, match.start(1))
    return " ".join((*kept, query[position:]))


def _end_of_parentheses(query: str, position: int) -> int:
    """Return the index after the parenthesis that closes the one at `position`, or the query's length if none does."""
    depth = 0
    for match in re.compile(r"[()]").finditer(query, position):
        depth += 1 if match[0] == "(" else -1
        if not depth:
            return match.end()
    return len(query)
