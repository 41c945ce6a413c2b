"""Keeps the text of responses out of results and errors while a Secret of the pods cannot be read.

Such text may quote the Secret, and an unknown value cannot be masked.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextvars import ContextVar
from typing import Final

from bluegreen.core.repeats import map_repeats
from bluegreen.core.spec import JSON

WITHHELD: Final = "(not shown, because it may quote a Secret of the pods that bluegreen cannot read)"
WITHHOLDS_TEXT: Final = ContextVar("bluegreen_withholds_text", default=False)
"""Whether the current measurement or hook must not quote a response."""
_FIELD_NAME: Final = re.compile(r"[\w$.-]*")
_NUMBER: Final = re.compile(r"\s*+(?:[+-]?(?:[\d.]++(?:[eE][+-]?\d++)?|Inf)|NaN)?\s*+")
_LITERAL: Final = re.compile(r""""([^"]+)"|'([^']+)'""")


def quotable(text: str) -> str:
    """Return a response or a log for a message, or a notice if the current task must not quote it."""
    return WITHHELD if text and WITHHOLDS_TEXT.get() else text


def without_text(value: JSON, conditions: str, replace: Callable[[str], str]) -> JSON:
    """Return the value with `replace` applied to all text except numbers, field names and the conditions' strings.

    Those strings are stored with the rollout anyway, and tests such as `contains` need them.
    """
    literals = sorted({double or single for double, single in _LITERAL.findall(conditions)}, key=len, reverse=True)
    known = re.compile(f"({'|'.join(map(re.escape, literals)) or '(?!)'})")

    def convert(part: JSON) -> JSON:
        if isinstance(part, list):
            return map_repeats(convert, part)
        if isinstance(part, dict):
            return {key if _FIELD_NAME.fullmatch(key) else convert(key): convert(item) for key, item in part.items()}
        if not isinstance(part, str) or _NUMBER.fullmatch(part):
            return part
        return "".join(
            piece if index % 2 else piece and replace(piece) for index, piece in enumerate(known.split(part))
        )

    return convert(value)
