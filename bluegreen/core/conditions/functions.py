"""The functions that a condition may call: what they take and give, and the texts that two of them read."""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import StrEnum
from fractions import Fraction
from functools import lru_cache
from typing import Any, Final

from attrs import frozen


class ValueType(StrEnum):
    """What sort of value a part of a condition has, as far as that is known without values."""

    ANY = "anything"
    BOOL = "true or false"
    NUMBER = "a number"
    TEXT = "text"
    LIST = "a list"
    MAP = "a map"
    NULL = "null"
    DURATION = "a duration"


@frozen
class Signature:
    """What a function takes, one set of kinds for each argument, and gives. `many`: the last may be repeated;
    `method`: it is written behind its first argument, `text.contains("a")`."""

    takes: tuple[frozenset[ValueType], ...]
    gives: ValueType
    many: bool = False
    method: bool = False


_ANY = frozenset(ValueType)
_NUMBER = frozenset({ValueType.NUMBER})
_TEXT = frozenset({ValueType.TEXT})
_LIST = frozenset({ValueType.LIST})
_CONVERSION = Signature((_NUMBER | _TEXT,), ValueType.NUMBER)
_WITHIN = Signature((_TEXT, _TEXT), ValueType.BOOL, method=True)

FUNCTIONS: Final[Mapping[str, Signature]] = {
    "abs": Signature((_NUMBER,), ValueType.NUMBER),
    "asFloat": _CONVERSION,
    "asInt": _CONVERSION,
    "contains": _WITHIN,
    "default": Signature((_ANY, _ANY), ValueType.ANY),
    "double": _CONVERSION,
    "duration": Signature((_TEXT,), ValueType.DURATION),
    "endsWith": _WITHIN,
    "int": _CONVERSION,
    "isInf": Signature((_NUMBER,), ValueType.BOOL),
    "isNaN": Signature((_NUMBER,), ValueType.BOOL),
    "isNil": Signature((_ANY,), ValueType.BOOL),
    "lookup": Signature((frozenset({ValueType.MAP}), _TEXT), ValueType.ANY),
    "matches": _WITHIN,
    "max": Signature((_NUMBER | _LIST,), ValueType.NUMBER, many=True),
    "mean": Signature((_LIST,), ValueType.NUMBER),
    "median": Signature((_LIST,), ValueType.NUMBER),
    "min": Signature((_NUMBER | _LIST,), ValueType.NUMBER, many=True),
    "size": Signature((_TEXT | _LIST | {ValueType.MAP},), ValueType.NUMBER),
    "startsWith": _WITHIN,
    "sum": Signature((_LIST,), ValueType.NUMBER),
}
"""All of them, under the names that CEL, or we, have for them."""

ALIASES: Final[Mapping[str, str]] = {"len": "size", "float": "double"}
"""expr-lang's names for the same."""

LOOPS: Final = ("all", "exists", "exists_one", "filter", "map")
"""CEL's comprehensions: `list.all(x, x > 0)`."""

CLOSURES: Final[Mapping[str, str]] = {
    "all": "all",
    "any": "exists",
    "none": "exists",
    "one": "exists_one",
    "filter": "filter",
    "map": "map",
    "count": "filter",
    "sum": "map",
}
"""expr-lang's, `all(list, {# > 0})`, and the comprehension that each of them is made of."""

_WORDS = """true false null nil in and or not result labels
as break const continue else for function if import let loop package namespace return var void while"""
RESERVED: Final = frozenset(_WORDS.split())
"""Words that no variable of a condition may have for a name."""

_UNROUNDED = "compare the number as it is: result[0] >= 0.995"
_PATTERN = "write a pattern: result matches '(?i)^ *ok'"
REMEDIES: Final[Mapping[str, str]] = {
    "**": "write result * result instead of result ** 2",
    "^": "write result * result instead of result ^ 2",
    "..": "write the values out, [1, 2, 3], or two comparisons joined with &&",
    "|": "write || for or, and abs(result) instead of result | abs()",
    "&": "write && for and",
    "=": "write == to compare",
    ";": "a condition is one expression, but for let x = result[0]; x > 1",
    "let": "write let x = result[0]; x > 1",
    "if": "write condition ? this : that",
    "?": "write has(result.x) to ask for a key, result?.x for null where it is missing",
    "ceil": _UNROUNDED,
    "floor": _UNROUNDED,
    "round": _UNROUNDED,
    "lower": _PATTERN,
    "upper": _PATTERN,
    "trim": _PATTERN,
    "split": _PATTERN,
    "hasPrefix": "write result startsWith 'OK'",
    "hasSuffix": "write result endsWith 'OK'",
    "indexOf": "write result contains 'OK'",
    "sort": "min, max and median need no order: median(result) > 1",
    "reduce": "write sum(result), or sum(result, {# * 2})",
    "findIndex": "write any(result, {# > 1})",
    "findLast": "write filter(result, {# > 1})",
    "values": "ask for each key: result.a > 1",
    "find": "write filter(result, {# > 1})[0]",
    "first": "write result[0]",
    "last": "write result[size(result) - 1]",
    "string": "compare numbers with numbers: double(result) makes one of a text",
    "timestamp": "a condition knows no time of day; duration() reads 1h30m",
    "range": "write the values out: [1, 2, 3]",
    "keys": "a comprehension over a map is one over its keys: labels.exists(k, k == 'zone')",
    "get": "write lookup(result, 'x'), or result?.x",
    "avg": "write mean(result)",
    "average": "write mean(result)",
    "length": "write size(result)",
    "count": "write size(result), or count(result, {# > 0})",
}
"""What to write instead of that which is expr-lang's, or nobody's."""

_DURATION_LENGTH_MAX: Final = 64
_UNITS: Final = {"ns": 1, "us": 10**3, "µs": 10**3, "ms": 10**6, "s": 10**9, "m": 60 * 10**9, "h": 3600 * 10**9}
_DURATION_PART = re.compile(r"([0-9]+(?:\.[0-9]+)?)(ns|us|µs|ms|s|m|h)")
_PATTERN_LENGTH_MAX: Final = 1000
_PATTERN_MEMORY_MAX: Final = 1 << 20


@frozen(order=True)
class CelDuration:
    """A duration, as `duration("1h30m")` gives it."""

    nanoseconds: int


def parse_duration(text: object) -> CelDuration | None:
    """A duration as Go and CEL write it (1h30m, 250ms), cut off below a nanosecond; None for what is none.

    Takes time linear in the length, which is bounded.
    """
    if not isinstance(text, str) or len(text) > _DURATION_LENGTH_MAX:
        return None
    sign, rest = (-1, text[1:]) if text.startswith("-") else (1, text.removeprefix("+"))
    total = Fraction(0)
    at = 0
    while match := _DURATION_PART.match(rest, at):
        total += Fraction(match.group(1)) * _UNITS[match.group(2)]
        at = match.end()
    return CelDuration(sign * int(total)) if at == len(rest) and rest else None


@lru_cache(maxsize=256)
def compile_pattern(text: str) -> Any:
    """A regular expression for `matches`, ready to search: RE2's, whose time is linear in the text.

    Raises `ValueError`, in words, for one that cannot be used.
    """
    import re2  # type: ignore[import-untyped]  # only who writes patterns waits for it

    if len(text) > _PATTERN_LENGTH_MAX:
        raise ValueError(f"it has {len(text)} characters, and the most is {_PATTERN_LENGTH_MAX}")
    options = re2.Options()
    options.log_errors = False
    options.max_mem = _PATTERN_MEMORY_MAX
    try:
        return re2.compile(text, options)
    except re2.error as error:
        raise ValueError(error.args[0].decode(errors="replace")) from None
