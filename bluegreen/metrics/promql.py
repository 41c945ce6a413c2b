"""What a PromQL query gives, as far as that can be read off it without a server."""

from __future__ import annotations

import re
from typing import Final

_STRINGS: Final = re.compile(
    r""""(?:\\.|[^"\\])*+(?:"|\\?\Z) | '(?:\\.|[^'\\])*+(?:'|\\?\Z) | `[^`]*(?:`|\Z) | \#[^\n]*""",
    re.DOTALL | re.VERBOSE,
)
_SCALAR_CALL: Final = re.compile(r"(?:\bscalar|\{\{[^{}]*\}\})\s*(\()", re.IGNORECASE)
_NUMBERS: Final = re.compile(
    r"\{\{[^{}]*\}\} | \b(?:time|pi)\s*\(\s*\) | \b(?:inf|nan|bool)\b | (?<![\w.:])[0-9][\w.]*(?:(?<=e)[+-][0-9]+)?",
    re.VERBOSE | re.IGNORECASE,
)


def gives_list(query: str) -> bool:
    """Whether an instant query surely gives a vector, so a list. What may be a scalar is not.

    A selector or a function anywhere makes a vector of the whole, but for `scalar(...)`, `time()` and `pi()`. Takes
    time linear in the length.
    """
    rest = _NUMBERS.sub(" ", _without_scalar_calls(_STRINGS.sub(" ", query)))
    return re.search(r"[A-Za-z_:{]", rest) is not None


def _without_scalar_calls(query: str) -> str:
    kept = list[str]()
    at = 0
    while found := _SCALAR_CALL.search(query, at):
        kept.append(query[at : found.start()])
        at = _end_of_parentheses(query, found.start(1))
    return " ".join((*kept, query[at:]))


def _end_of_parentheses(query: str, at: int) -> int:
    """The index behind the parenthesis that closes the one at an index, or the end."""
    depth = 0
    for found in re.compile(r"[()]").finditer(query, at):
        depth += 1 if found[0] == "(" else -1
        if not depth:
            return found.end()
    return len(query)
