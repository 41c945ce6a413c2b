"""What is wrong with a condition is said when it is loaded: where, and what to write instead."""

from __future__ import annotations

import pytest

from bluegreen.core.conditions import ConditionError, compiled


def refused(source: str) -> ConditionError:
    """The error of a condition that is not accepted."""
    with pytest.raises(ConditionError) as raised:
        compiled(source)
    assert raised.value.source == source
    return raised.value


@pytest.mark.parametrize(
    ("source", "column", "message", "remedy"),
    [
        # nothing to evaluate
        ("", 1, "the condition is empty", "result[0] >= 0.99"),
        ("  // later", 11, "the condition is empty", ""),
        # syntax
        ("result[0] >=", 13, "unexpected end of condition", ""),
        ("result[0] >= )", 14, "unexpected )", ""),
        ("(result[0] > 1", 15, "unexpected end of condition, expected )", ""),
        ("result[0 > 1", 13, "unexpected end of condition, expected ]", ""),
        ("result[0] > 1 result", 15, "unexpected result", ""),
        ("result ? true", 14, "unexpected end of condition, expected :", ""),
        ("[1 2] == result", 4, "unexpected 2, expected ,", ""),
        ("result. > 1", 9, "unexpected >, expected a key", ""),
        ("result.?x > 1", 8, "unexpected ?, expected a key", "has(result.x)"),
        ("result = 1", 8, "unexpected =", "=="),
        ("result == 'up", 11, "unterminated string", "'"),
        ("result == 'u\np'", 11, "unterminated string", "'"),
        ("true /* why", 6, "unterminated comment", "*/"),
        ("result > 5ms", 10, "invalid number 5ms", "without a unit"),
        ("result > 007", 10, "invalid number 007", "0xff"),
        ("result > 1.2.3", 10, "invalid number 1.2.3", ""),
        ("result > 1.", 10, "invalid number 1.", ""),
        ("result > 1u", 10, "invalid number 1u", ""),
        ("result.größe > 1", 10, "unexpected character 'ö'", 'result["größe"]'),
        ("result > 1 @ 2", 12, "unexpected character '@'", ""),
        (r"result == '\q'", 12, r"invalid escape sequence \q", r"\\"),
        (r"result == '\ud800'", 12, r"\ud800 is not a valid Unicode character", ""),
        (r"result == '\U00110000'", 12, r"\U00110000 is not a valid Unicode character", ""),
        ("result > 1e999", 10, "the number 1e999 is too large", ""),
        ("result > 9223372036854775808", 10, "the number 9223372036854775808 is too large", "1e20"),
        ("1 < 2 < 3", 7, "comparisons cannot be chained", "a < b && b < c"),
        ("result == 1 == true", 13, "comparisons cannot be chained", ""),
        ("1 < result && 1 < 2 < 3", 21, "comparisons cannot be chained", ""),
        # names, functions, arity
        ("resutl[0] > 1", 1, "unknown variable resutl", "did you mean result?"),
        ("foo > 1", 1, "unknown variable foo", "available: labels, result"),
        ("result.all(x, y > 1)", 15, "unknown variable y", ""),
        ("result.all(x, x > 1) && x > 1", 25, "unknown variable x", ""),
        ("size > 1", 1, "size is a function", "size(result)"),
        ("isNan(result)", 1, "unknown function isNan", "did you mean isNaN?"),
        ("now() > 1", 1, "unknown function now", "available: abs,"),
        ("timestamp(result) > 1", 1, "unknown function timestamp", "duration()"),
        ("string(result) == 'a'", 1, "unknown function string", "double(result)"),
        ("result.foo(1)", 8, "unknown function foo", ""),
        ("result.isNaN()", 8, "isNaN is a function, not a method", "isNaN(result)"),
        ("result.any(x, x)", 8, "any is a function, not a method", ""),
        ("contains(result, 'a')", 1, "contains is a method, not a function", 'result.contains("text")'),
        ("isNaN()", 1, "isNaN takes 1 argument, not 0", ""),
        ("len(result, 1) > 1", 1, "len takes 1 argument, not 2", ""),
        ("default(result) > 1", 1, "default takes 2 arguments, not 1", ""),
        ("result.contains()", 8, "contains takes 1 argument, not 0", ""),
        ("max() > 1", 1, "max takes 1 or more arguments, not 0", ""),
        ("dyn(1, 2) > 1", 1, "dyn() takes 1 argument", ""),
        ("has(result)", 1, "has() expects one argument of the form object.field", '"x" in result'),
        ("has(result.in)", 1, "has() expects one argument of the form object.field", ""),
        ("has(result['x'])", 1, "has() expects one argument of the form object.field", ""),
        ("result.all(x > 1)", 8, "all expects a variable and an expression", "result.all(x, x > 0)"),
        ("result.all(1, true)", 8, "all expects a variable", ""),
        ("result.all(result, true)", 12, "the name result is reserved or already in use", "another name"),
        ("result.all(x, result.all(x, x > 1))", 26, "the name x is reserved or already in use", ""),
        ("result.all(for, true)", 12, "the name for is reserved or already in use", ""),
        # what can never be true or false
        ("0.99", 1, "a condition must be true or false, but this is a number", "result[0] >= 0.99"),
        ("'result > 1'", 1, "a condition must be true or false, but this is text", ""),
        ("null", 1, "a condition must be true or false, but this is null", ""),
        ("size(result)", 1, "a condition must be true or false, but this is a number", "size(result) > 0"),
        ("result[0] * 2", 11, "a condition must be true or false, but this is a number", ""),
        ("-result", 1, "a condition must be true or false, but this is a number", ""),
        ("[true]", 1, "a condition must be true or false, but this is a list", ""),
        ("labels", 1, "a condition must be true or false, but this is a map", ""),
        ("result.filter(x, x > 1)", 8, "a condition must be true or false, but this is a list", ""),
        ("result ? 1 : 'a'", 8, "a condition must be true or false, but this is a number", ""),
        ("result ? 1 : 2", 8, "a condition must be true or false, but this is a number", ""),
        ("duration('1s')", 1, "a condition must be true or false, but this is a duration", ""),
        # kinds that never fit
        ("size(result) == '0'", 14, "cannot apply == to a number and text", "double(result)"),
        ("size(result) == true", 14, "cannot apply == to a number and true or false", ""),
        ("size(result) > '0'", 14, "cannot apply > to a number and text", "double(result)"),
        ("true > false", 1, "> expects a number or text or a duration, found true or false", "&&"),
        ("(1 < 2) < 3", 4, "< expects a number or text or a duration, found true or false", "&&"),
        ("not result > 5", 1, "> expects a number or text or a duration, found true or false", "!(a > b)"),
        ("!size(result)", 2, "! expects true or false, found a number", ""),
        ("result > 1 && size(result)", 15, "&& expects true or false, found a number", ""),
        ("1 ? true : false", 1, "? expects true or false, found a number", ""),
        ("'a' - 1 > 0", 1, "- expects a number, found text", ""),
        ("null + 1 > 0", 1, "+ expects a number or text or a list, found null", ""),
        ("1 + 'a' == result", 3, "cannot apply + to a number and text", ""),
        ("(result ? 1 : 2) + 'a' == 'b'", 18, "cannot apply + to a number and text", ""),
        ("1 in 'abc'", 6, "in expects a list or a map, found text", ""),
        ("!result in [true]", 9, "`!` negates only the value before `in`, not the whole test", "not in"),
        ("isNaN('a')", 7, "isNaN expects a number, found text", ""),
        ("size(1) == 1", 6, "size expects", ""),
        ("max(1, 'a') > 1", 8, "max expects a list or a number, found text", ""),
        ("'a'.all(x, true)", 1, "all expects a list or a map, found text", ""),
        ("result.all(x, 1)", 15, "all expects true or false, found a number", ""),
        ("has(size(result).x)", 5, ".x expects a map, found a number", ""),
        ("labels[0] == 'a'", 8, "wrong type of index for a map", ""),
        ("[1]['a'] == 1", 5, "wrong type of index for a list", ""),
        ("'abc'[0] == 'a'", 1, "[] expects a list or a map, found text", ""),
        ("result[true]", 8, "[] expects a number or text, found true or false", ""),
        ("result[-1] > 0.99", 8, "invalid list index -1", "result[size(result) - 1]"),
        ("result[0.5] > 0.99", 8, "invalid list index 0.5", ""),
        ("[1 + 'a'] == result", 4, "cannot apply + to a number and text", ""),
        # patterns and durations
        ("result.matches('(a')", 16, "invalid regular expression: missing )", ""),
        ("result.matches(labels.x)", 23, "the regular expression must be a string literal", ""),
        ("duration(result) > duration('1 hour')", 29, "invalid duration", "1h30m"),
    ],
)
def test_it_is_refused_with_a_place_and_a_remedy(source: str, column: int, message: str, remedy: str) -> None:
    error = refused(source)
    assert (error.line, error.column) == (1, column)
    assert message in error.message
    assert remedy in error.remedy


def test_the_place_is_shown_under_the_line() -> None:
    error = refused("size(result) > 0 &&\n  resutl[0] >= 0.99")
    assert (error.line, error.column) == (2, 3)
    assert str(error) == "unknown variable resutl\n  resutl[0] >= 0.99\n  ^\ndid you mean result?"


@pytest.mark.parametrize("source", ["true\n && (", "true\n && (\n", "true &&\n\n\n"])
def test_what_is_missing_is_missing_behind_the_last_word(source: str) -> None:
    error = refused(source)
    assert error.line == len(source.rstrip().splitlines())
    assert "unexpected end of condition" in error.message
