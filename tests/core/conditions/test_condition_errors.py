"""What is wrong with a condition is said when it is loaded: where, and what to write instead."""

from __future__ import annotations

import pytest

from bluegreen.core.conditions import ConditionError, compiled
from bluegreen.core.conditions.functions import ValueType
from tests.core.conditions.facts import missing

BOOL, NUMBER, TEXT, NULL = ValueType.BOOL, ValueType.NUMBER, ValueType.TEXT, ValueType.NULL
LIST, MAP, DURATION = ValueType.LIST, ValueType.MAP, ValueType.DURATION


def refused(source: str) -> ConditionError:
    """The error of a condition that is not accepted."""
    with pytest.raises(ConditionError) as raised:
        compiled(source)
    assert raised.value.source == source
    return raised.value


@pytest.mark.parametrize(
    ("source", "column", "facts", "suggested"),
    [
        # nothing to evaluate
        ("", 1, [], ["result[0] >= 0.99"]),
        ("  // later", 11, [], ["result[0] >= 0.99"]),
        # syntax
        ("result[0] >=", 13, [], []),
        ("result[0] >= )", 14, [")"], []),
        ("(result[0] > 1", 15, [")"], []),
        ("result[0 > 1", 13, ["]"], []),
        ("result[0] > 1 result", 15, ["result"], []),
        ("result ? true", 14, [":"], []),
        ("[1 2] == result", 4, ["2", ","], []),
        ("result. > 1", 9, [">"], []),
        ("result.?x > 1", 8, ["?"], ["has(result.x)"]),
        ("result = 1", 8, ["="], ["=="]),
        ("result == 'up", 11, [], ["'"]),
        ("result == 'u\np'", 11, [], ["'"]),
        ("true /* why", 6, [], ["*/"]),
        ("result > 5ms", 10, ["5ms"], ["0.5"]),
        ("result > 007", 10, ["007"], ["0xff"]),
        ("result > 1.2.3", 10, ["1.2.3"], []),
        ("result > 1.", 10, ["1."], []),
        ("result > 1u", 10, ["1u"], []),
        ("result.größe > 1", 10, ["ö"], ['result["größe"]']),
        ("result > 1 @ 2", 12, ["@"], []),
        (r"result == '\q'", 12, [r"\q"], [r"\\"]),
        (r"result == '\ud800'", 12, [r"\ud800"], []),
        (r"result == '\U00110000'", 12, [r"\U00110000"], []),
        ("result > 1e999", 10, ["1e999"], []),
        ("result > 9223372036854775808", 10, ["9223372036854775808"], ["1e20"]),
        ("1 < 2 < 3", 7, [], ["a < b && b < c"]),
        ("result == 1 == true", 13, [], []),
        ("1 < result && 1 < 2 < 3", 21, [], []),
        # names, functions, arity
        ("resutl[0] > 1", 1, ["resutl"], ["result"]),
        ("foo > 1", 1, ["foo"], ["labels", "result"]),
        ("result.all(x, y > 1)", 15, ["y"], []),
        ("result.all(x, x > 1) && x > 1", 25, ["x"], []),
        ("size > 1", 1, ["size"], ["size(result)"]),
        ("isNan(result)", 1, ["isNan"], ["isNaN"]),
        ("now() > 1", 1, ["now"], ["abs", "sum"]),
        ("timestamp(result) > 1", 1, ["timestamp"], ["duration()"]),
        ("string(result) == 'a'", 1, ["string"], ["double(result)"]),
        ("result.contians('a')", 8, ["contians"], ["contains"]),
        ("result.isNaN()", 8, ["isNaN"], ["isNaN(result)"]),
        ("result.any(x, x)", 8, ["any"], []),
        ("contains(result, 'a')", 1, ["contains"], ['result.contains("text")']),
        ("isNaN()", 1, ["isNaN", "1", "0"], []),
        ("len(result, 1) > 1", 1, ["len", "1", "2"], []),
        ("default(result) > 1", 1, ["default", "2", "1"], []),
        ("result.contains()", 8, ["contains", "1", "0"], []),
        ("max() > 1", 1, ["max", "1", "0"], []),
        ("dyn(1, 2) > 1", 1, ["dyn", "1"], []),
        ("has(result)", 1, ["has"], ['"x" in result']),
        ("has(result.in)", 1, ["has"], []),
        ("has(result['x'])", 1, ["has"], []),
        ("result.all(x > 1)", 8, ["all"], ["result.all(x, x > 0)"]),
        ("result.all(1, true)", 8, ["all"], []),
        ("result.all(result, true)", 12, ["result"], []),
        ("result.all(x, result.all(x, x > 1))", 26, ["x"], []),
        ("result.all(for, true)", 12, ["for"], []),
        # what can never be true or false
        ("0.99", 1, [NUMBER], ["result[0] >= 0.99"]),
        ("'result > 1'", 1, [TEXT], []),
        ("null", 1, [NULL], []),
        ("size(result)", 1, [NUMBER], ["size(result) > 0"]),
        ("result[0] * 2", 11, [NUMBER], []),
        ("-result", 1, [NUMBER], []),
        ("[true]", 1, [LIST], []),
        ("labels", 1, [MAP], []),
        ("result.filter(x, x > 1)", 8, [LIST], []),
        ("result ? 1 : 'a'", 8, [NUMBER], []),
        ("result ? 1 : 2", 8, [NUMBER], []),
        ("duration('1s')", 1, [DURATION], []),
        # kinds that never fit
        ("size(result) == '0'", 14, ["==", NUMBER, TEXT], ["double(result)"]),
        ("size(result) == true", 14, ["==", NUMBER, BOOL], []),
        ("size(result) > '0'", 14, [">", NUMBER, TEXT], ["double(result)"]),
        ("true > false", 1, [">", NUMBER, TEXT, DURATION, BOOL], ["&&"]),
        ("(1 < 2) < 3", 4, ["<", NUMBER, TEXT, DURATION, BOOL], ["&&"]),
        ("not result > 5", 1, [">", NUMBER, TEXT, DURATION, BOOL], ["!(a > b)"]),
        ("!size(result)", 2, ["!", BOOL, NUMBER], []),
        ("result > 1 && size(result)", 15, ["&&", BOOL, NUMBER], []),
        ("1 ? true : false", 1, ["?", BOOL, NUMBER], []),
        ("'a' - 1 > 0", 1, ["-", NUMBER, TEXT], []),
        ("null + 1 > 0", 1, ["+", NUMBER, TEXT, LIST, NULL], []),
        ("1 + 'a' == result", 3, ["+", NUMBER, TEXT], []),
        ("(result ? 1 : 2) + 'a' == 'b'", 18, ["+", NUMBER, TEXT], []),
        ("1 in 'abc'", 6, ["in", LIST, MAP, TEXT], []),
        ("!result in [true]", 9, ["!", "in"], ["not in"]),
        ("isNaN('a')", 7, ["isNaN", NUMBER, TEXT], []),
        ("size(1) == 1", 6, ["size", NUMBER], []),
        ("max(1, 'a') > 1", 8, ["max", LIST, NUMBER, TEXT], []),
        ("'a'.all(x, true)", 1, ["all", LIST, MAP, TEXT], []),
        ("result.all(x, 1)", 15, ["all", BOOL, NUMBER], []),
        ("has(size(result).x)", 5, [".x", MAP, NUMBER], []),
        ("labels[0] == 'a'", 8, [MAP], []),
        ("[1]['a'] == 1", 5, [LIST], []),
        ("'abc'[0] == 'a'", 1, ["[]", LIST, MAP, TEXT], []),
        ("result[true]", 8, ["[]", NUMBER, TEXT, BOOL], []),
        ("result[-1] > 0.99", 8, ["-1"], ["result[size(result) - 1]"]),
        ("result[0.5] > 0.99", 8, ["0.5"], []),
        ("[1 + 'a'] == result", 4, ["+", NUMBER, TEXT], []),
        # patterns and durations
        ("result.matches('(a')", 16, [")"], []),
        ("result.matches(labels.x)", 23, [], []),
        ("duration(result) > duration('1 hour')", 29, [], ["1h30m"]),
    ],
)
def test_it_is_refused_with_a_place_and_a_remedy(
    source: str, column: int, facts: list[str], suggested: list[str]
) -> None:
    error = refused(source)
    assert (error.line, error.column) == (1, column)
    assert not missing(facts, error.message)
    assert not missing(suggested, error.remedy)


@pytest.mark.parametrize(("source", "other"), [("resutl > 1", "labels"), ("isNan(result)", "isInf")])
def test_only_the_closest_name_is_suggested_for_a_typo(source: str, other: str) -> None:
    assert other not in refused(source).remedy


def test_a_reserved_name_has_a_remedy() -> None:
    assert refused("result.all(result, true)").remedy


def test_the_place_is_shown_under_the_line() -> None:
    error = refused("size(result) > 0 &&\n  resutl[0] >= 0.99")
    assert (error.line, error.column) == (2, 3)
    assert str(error).splitlines() == [error.message, "  resutl[0] >= 0.99", "  ^", error.remedy]


@pytest.mark.parametrize("source", ["true\n && (", "true\n && (\n", "true &&\n\n\n"])
def test_what_is_missing_is_missing_behind_the_last_word(source: str) -> None:
    error = refused(source)
    lines = source.rstrip().splitlines()
    assert (error.line, error.column) == (len(lines), len(lines[-1]) + 1)
