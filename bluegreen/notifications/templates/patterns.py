"""Sprig's functions for regular expressions. They use RE2, which has the same syntax as Go's `regexp`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from bluegreen.core.conditions.functions import compile_pattern
from bluegreen.notifications.templates.errors import ExpressionFailed
from bluegreen.notifications.templates.limits import ITEM_COST, RenderBudget
from bluegreen.notifications.templates.values import utf8

_REFERENCE: Final = re.compile(r"\$(?:\$|(\w+)|\{(\w+)\})")
_COMPILE_COST: Final = 4096
_SEARCH_COST: Final = 128


def _compile(budget: RenderBudget, pattern: str) -> Any:
    try:
        compiled = compile_pattern(utf8(pattern).decode())
    except ValueError:
        # RE2's message quotes the pattern, which may be a value.
        raise ExpressionFailed("the regular expression is invalid or too large", "use RE2's syntax") from None
    budget.spend(_COMPILE_COST + compiled.programsize * ITEM_COST)
    return compiled


def _matches(budget: RenderBudget, compiled: Any, data: bytes) -> Iterator[Any]:
    """Yield the matches as Go finds them: an empty match directly after another match does not count."""
    offset = 0
    previous_end = -1
    while offset <= len(data):
        # In the worst case, each search runs every instruction, and copies every group, for the rest of the text.
        budget.spend(_SEARCH_COST + (len(data) - offset) * compiled.programsize * (1 + compiled.groups // 8) // 32)
        budget.spend(compiled.groups * ITEM_COST)
        if not (found := compiled.search(data, offset)):
            return
        if found.end() > previous_end:
            yield found
        previous_end = found.end()
        offset = max(found.end(), offset + 1)
        while offset < len(data) and data[offset] & 0xC0 == 0x80:  # the middle of a character
            offset += 1


def regex_match(budget: RenderBudget, pattern: str, text: str) -> bool:
    """Return True if the pattern matches a part of the text."""
    return next(_matches(budget, _compile(budget, pattern), utf8(text)), None) is not None


def regex_find(budget: RenderBudget, pattern: str, text: str) -> str:
    """Return the first match, or an empty string."""
    found = next(_matches(budget, _compile(budget, pattern), utf8(text)), None)
    return "" if found is None else str(found[0].decode(errors="replace"))


def regex_replace_all(budget: RenderBudget, pattern: str, text: str, replacement: str) -> str:
    """Replace each match. In `replacement`, `$1`, `${1}` and `${name}` are groups, and `$$` is a dollar sign."""
    compiled = _compile(budget, pattern)
    numbers = {str(number): number for number in range(compiled.groups + 1)} | dict(compiled.groupindex)
    data = utf8(text)
    parts = []
    offset = 0
    for found in _matches(budget, compiled, data):
        parts += [data[offset : found.start()], utf8(_expand(budget, replacement, found, numbers))]
        offset = found.end()
    return b"".join([*parts, data[offset:]]).decode(errors="replace")


def _expand(budget: RenderBudget, replacement: str, found: Any, numbers: dict[str, int]) -> str:
    def group(reference: re.Match[str]) -> str:
        name = reference[1] or reference[2]
        data = b"$" if not name else (found[numbers[name]] or b"") if name in numbers else b""
        budget.spend(ITEM_COST + len(data))
        return data.decode(errors="replace")

    budget.spend(len(replacement))
    return _REFERENCE.sub(group, replacement)
