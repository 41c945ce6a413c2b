"""The functions that a condition can call, their signatures, and parsers for durations and regular expressions."""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import StrEnum
from typing import Any, Final

from attrs import frozen

from bluegreen.core.caches import memoized
from bluegreen.core.units import total_ns


class ValueType(StrEnum):
    """The static type of an expression in a condition. `ANY` means that the type is unknown until evaluation."""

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
    """The argument types and return type of a condition function.

    `takes` has one set of accepted types per argument, and `gives` is the return type. If `many` is true, the last
    argument can be repeated. If `method` is true, the function is called on its first argument: `text.contains("a")`.
    """

    takes: tuple[frozenset[ValueType], ...]
    gives: ValueType
    many: bool = False
    method: bool = False


_ANY = frozenset(ValueType)
_NUMBER = frozenset({ValueType.NUMBER})
_TEXT = frozenset({ValueType.TEXT})
_LIST = frozenset({ValueType.LIST})
_CONVERSION = Signature((_NUMBER | _TEXT,), ValueType.NUMBER)
_STRING_METHOD = Signature((_TEXT, _TEXT), ValueType.BOOL, method=True)

FUNCTIONS: Final[Mapping[str, Signature]] = {
    "abs": Signature((_NUMBER,), ValueType.NUMBER),
    "asFloat": _CONVERSION,
    "asInt": _CONVERSION,
    "contains": _STRING_METHOD,
    "default": Signature((_ANY, _ANY), ValueType.ANY),
    "double": _CONVERSION,
    "duration": Signature((_TEXT,), ValueType.DURATION),
    "endsWith": _STRING_METHOD,
    "int": _CONVERSION,
    "isInf": Signature((_NUMBER,), ValueType.BOOL),
    "isNaN": Signature((_NUMBER,), ValueType.BOOL),
    "isNil": Signature((_ANY,), ValueType.BOOL),
    "lookup": Signature((frozenset({ValueType.MAP}), _TEXT), ValueType.ANY),
    "matches": _STRING_METHOD,
    "max": Signature((_NUMBER | _LIST,), ValueType.NUMBER, many=True),
    "mean": Signature((_LIST,), ValueType.NUMBER),
    "median": Signature((_LIST,), ValueType.NUMBER),
    "min": Signature((_NUMBER | _LIST,), ValueType.NUMBER, many=True),
    "size": Signature((_TEXT | _LIST | {ValueType.MAP},), ValueType.NUMBER),
    "startsWith": _STRING_METHOD,
    "sum": Signature((_LIST,), ValueType.NUMBER),
}
"""The signature of every condition function, by its CEL name, or by its bluegreen name if CEL lacks it."""

ALIASES: Final[Mapping[str, str]] = {"len": "size", "float": "double"}
"""Maps expr-lang function names to their names in `FUNCTIONS`."""

LOOPS: Final = ("all", "exists", "exists_one", "filter", "map")
"""The names of CEL's comprehension macros, as in `list.all(x, x > 0)`."""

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
"""Maps expr-lang's predicate functions, as in `all(list, {# > 0})`, to the CEL comprehension that implements each."""

_KEYWORDS = """true false null nil in and or not result labels
as break const continue else for function if import let loop package namespace return var void while"""
RESERVED: Final = frozenset(_KEYWORDS.split())
"""Reserved words, which cannot be used as variable names in a condition."""

_ROUNDING_REMEDY = "compare the number without rounding: result[0] >= 0.995"
_REGEX_REMEDY = "use a regular expression: result matches '(?i)^ *ok'"
REMEDIES: Final[Mapping[str, str]] = {
    "**": "write result * result instead of result ** 2",
    "^": "write result * result instead of result ^ 2",
    "..": "list the values, as in [1, 2, 3], or join two comparisons with &&",
    "|": "write || for a logical or, and abs(result) instead of result | abs()",
    "&": "write && for a logical and",
    "=": "write == to compare",
    ";": "join comparisons with && or ||. A semicolon is only allowed after let, as in let x = result[0]; x > 1",
    "let": "write let x = result[0]; x > 1",
    "if": "write condition ? this : that",
    "?": "write has(result.x) to test for a key, or result?.x to get null if it is missing",
    "ceil": _ROUNDING_REMEDY,
    "floor": _ROUNDING_REMEDY,
    "round": _ROUNDING_REMEDY,
    "lower": _REGEX_REMEDY,
    "upper": _REGEX_REMEDY,
    "trim": _REGEX_REMEDY,
    "split": _REGEX_REMEDY,
    "hasPrefix": "write result startsWith 'OK'",
    "hasSuffix": "write result endsWith 'OK'",
    "indexOf": "write result contains 'OK'",
    "sort": "min, max and median do not need a sorted list: median(result) > 1",
    "reduce": "write sum(result), or sum(result, {# * 2})",
    "findIndex": "write any(result, {# > 1})",
    "findLast": "write filter(result, {# > 1})",
    "values": "check each key separately: result.a > 1",
    "find": "write filter(result, {# > 1})[0]",
    "first": "write result[0]",
    "last": "write result[size(result) - 1]",
    "string": "compare numbers instead: double(result) converts a string to a number",
    "timestamp": "conditions do not support dates or times; duration() parses durations such as 1h30m",
    "range": "list the values: [1, 2, 3]",
    "keys": "call exists or all on the map to test its keys: labels.exists(k, k == 'zone')",
    "get": "write lookup(result, 'x'), or result?.x",
    "avg": "write mean(result)",
    "average": "write mean(result)",
    "length": "write size(result)",
    "count": "write size(result), or count(result, {# > 0})",
}
"""Suggested replacements for unsupported operators and functions, from expr-lang or elsewhere."""

_DURATION_LENGTH_MAX: Final = 64
_DURATION = re.compile(r"([+-]?)((?:[0-9]+(?:\.[0-9]+)?(?:ns|us|µs|ms|s|m|h))+)")
_PATTERN_LENGTH_MAX: Final = 1000
_PATTERN_MEMORY_MAX: Final = 1 << 20


@frozen(order=True)
class CelDuration:
    """A duration in a condition, such as the value of `duration("1h30m")`."""

    nanoseconds: int


def parse_duration(text: object) -> CelDuration | None:
    """Parse a Go or CEL duration (1h30m, 250ms), truncated to nanoseconds. Return None if it is invalid.

    The length of the string is limited, and parsing takes linear time.
    """
    if not isinstance(text, str) or len(text) > _DURATION_LENGTH_MAX:
        return None
    if not (match := _DURATION.fullmatch(text)):
        return None
    nanoseconds = total_ns(match[2])
    return CelDuration(-nanoseconds if match[1] == "-" else nanoseconds)


@memoized(256, per_rollout=2)
def compile_pattern(text: str) -> Any:
    """Compile a regular expression with RE2, whose search time is linear in the length of the input.

    Raises `ValueError` with a readable message if the expression is invalid or too large.
    """
    import re2  # type: ignore[import-untyped]  # imported lazily: only users of patterns pay for the import

    if len(text) > _PATTERN_LENGTH_MAX:
        raise ValueError(f"the pattern has {len(text)} characters, but the maximum is {_PATTERN_LENGTH_MAX}")
    options = re2.Options()
    options.log_errors = False
    options.max_mem = _PATTERN_MEMORY_MAX
    try:
        return re2.compile(text, options)
    except re2.error as error:
        raise ValueError(error.args[0].decode(errors="replace")) from None
