"""What conditions mean: CEL, with numbers that behave as people expect."""

from __future__ import annotations

import math
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from bluegreen.core.conditions import Fault, compiled
from bluegreen.core.conditions.engine import CelEngine
from tests.core.conditions.facts import fault_message, missing

NAN, INF = math.nan, math.inf


def judged(source: str, result: Any, labels: Any = None) -> bool | Fault:
    return compiled(source).evaluate({"result": result, "labels": labels or {}})


HOLDS: list[tuple[str, Any]] = [
    # the article's three, and what people have in Argo
    ("result[0] >= 0.99", [0.995]),
    ("len(result) == 0 || result[0] >= 0.95", []),
    ("isNaN(result[0]) || result[0] < 0.05", [NAN]),
    # whole numbers and doubles compare, and divide as numbers do
    ("result >= 0.99", 1),
    ("result == 1", 1.0),
    ("result in [1, 2]", 2.0),
    ("1.0 in result", [1]),
    ("result == [1, 2.0]", [1.0, 2]),
    ("result.good / result.all > 0.95", {"good": 99, "all": 100}),
    ("result / 2 == -3.5", -7),
    ("result + 0.5 == 1.5", 1),
    ("result * 2 - 1 == 5 && -result == -3", 3),
    ("result % 3 == -1", -7),
    ("result[0] > 9007199254740992.0", [2**53 + 1]),
    ("result > 1e19", 2**70),
    # other kinds are different, and that is all
    ("result != 'a'", 1),
    ("result != true", 1),
    ("result != null", 0),
    ("result == null", None),
    ("result == true", True),
    ("result.a == result.b", {"a": {"x": [1]}, "b": {"x": [1.0]}}),
    ("result.a != result.b", {"a": {"x": 1}, "b": {"y": 1}}),
    ("result.a != result.b", {"a": [1], "b": [1, 2]}),
    ("result == labels", {}),
    # NaN and infinity
    ("isNaN(result)", NAN),
    ("!isNaN(result)", 1),
    ("isInf(result)", -INF),
    ("!isInf(result)", NAN),
    ("result != result", NAN),
    ("!(result == result)", [NAN]),
    ("result > 1e308", INF),
    ("isNaN(result - result)", INF),
    ("isNaN(max(result))", [1, NAN, 2]),
    ("isNaN(asFloat(result))", "NaN"),
    ("isInf(double(result)) || isNaN(result)", "-Infinity"),
    # text
    ("size(result) == 4", "größ"),
    ("result + 'b' == 'ab'", "a"),
    ("result.startsWith('gr') && result.endsWith('ß') && result.contains('ö')", "größ"),
    ("result.matches('^v[0-9]+$')", "v12"),
    ("result < 'b' && result <= 'a' && result > '' && result >= 'a'", "a"),
    # lists, maps, and what loops over them
    ("result.all(x, x > 0)", [1, 2.5]),
    ("result.all(x, x > 0)", []),
    ("result.exists(x, x > 2)", [1, 2.5, "never looked at"]),
    ("result.exists_one(x, x > 2)", [1, 2.5]),
    ("result.filter(x, x > 1).map(x, x * 2) == [4, 6]", [1, 2, 3]),
    ("result.all(x, result.exists(y, y == x))", [1, 2]),
    ("labels.all(k, labels[k] == 'eu')", None),
    ("has(result.a) && !has(result.b) && 'a' in result && !('b' in result)", {"a": None}),
    ("result['a b'] == 1 && size(result) == 1", {"a b": 1}),
    ("result + [3] == [1, 2, 3]", [1, 2]),
    ("result.in.true == 1", {"in": {"true": 1}}),
    ("result[0].x[1] == 2", [{"x": [1, 2]}]),
    ("result.size() == 2 && dyn(result)[0] == 1", [1, 2]),
    # functions
    ("asInt(result) == 12 && int(result) == 12", "12"),
    ("asInt(result) == -1", -1.9),
    ("asFloat(result) == 1.5 && double(result) == 1.5", "1.5"),
    ("asFloat(result) == 0.015", "+1.5e-2"),
    ("asFloat(result) == 2.0", 2),
    ("isNil(result) && default(result, 3) == 3", None),
    ("!isNil(result) && default(result, 3) == 0", 0),
    ("sum(result) == 6 && mean(result) == 2 && median(result) == 2 && min(result) == 1 && max(result) == 3", [1, 2, 3]),
    ("median(result) == 1.5 && mean(result) == 1.5", [2, 1]),
    ("sum(result) == 0", []),
    ("min(result, 5) == 2 && max(result, 5, 7) == 7", [2, 3]),
    ("abs(result) == 3", -3),
    ("duration(result) == duration('5400s') && duration(result) > duration('1h')", "1h30m"),
    ("duration(result) < duration('-1ms') && duration('+1.5us') == duration('1500ns')", "-1s"),
    # an answer needs no more than decides it
    ("!(result[0] > 1 && result[1] > 1)", [0]),
    ("result[0] > 1 || result[1] > 1", [2]),
    ("size(result) > 0 ? result[0] > 0.5 : true", []),
    ("result ? true : 1 / 0 > 1", True),
    # limits of numbers
    ("result == -9223372036854775808", -(2**63)),
    ("result == 0xff", 255),
    ("result == 1_000", 1000),
    ("result == r'a\\b'", "a\\b"),
    ('result == "\\x41\\u00df\\U0001f600\\101\\n\\\\"', "Aß\U0001f600A\n\\"),
    ("/* why */ true // because", 1),
]


@pytest.mark.parametrize(("source", "result"), HOLDS)
def test_it_holds(source: str, result: Any) -> None:
    assert judged(source, result, {"zone": "eu"} if "labels[" in source else None) is True


@pytest.mark.parametrize(
    ("source", "result"),
    [
        ("result[0] >= 0.99", [0.5]),
        ("result >= 0", NAN),
        ("result < 0 || result >= 0", NAN),
        ("result == result", NAN),
        ("result in [result]", NAN),
        ("result[0] == result[0]", [[NAN]]),
        ("size(result) == 1 && result[0] > 0.5", []),
        ("result.exists(x, x > 1)", []),
        ("result.exists_one(x, x > 1)", [2, 2]),
        ("result == '1'", 1),
        ("result == 1", True),
        ("result == null", {}),
        ("result == 'null'", None),
    ],
)
def test_it_does_not_hold(source: str, result: Any) -> None:
    assert judged(source, result) is False


@pytest.mark.parametrize(
    ("source", "result", "facts"),
    [
        ("result[0] >= 0.99", [], ["0"]),
        ("result[result[0]] > 0", [-1, 5], ["-1", "2"]),
        ("result[3] > 1", [7, 8], ["3", "2"]),
        ("result[0] > 1", {"a": 1}, ['{"a": 1}', "0"]),
        ("result['a'] > 1", {"b": 1}, ['"a"', '{"b": 1}']),
        ("result.a > 1", {"b": 1}, ['"a"', '{"b": 1}']),
        ("result.code > 1", [1], ["code", "[1]"]),
        ("has(result.a)", [1], ["has", "[1]"]),
        ("isNil(result.a)", None, ['"a"', "null"]),
        ("result / 0 > 1", 1, []),
        ("result.a / result.b > 0.5", {"a": 0.0, "b": 0.0}, []),
        ("1 / (result - 1) > 0", 1.0, []),
        ("result % 0 == 1", 1, []),
        ("result % 2 == 1", 1.0, ["%"]),
        ("2 % result == 1", 1.0, ["%"]),
        ("result + 1 > 0", 2**63 - 1, ["64"]),
        ("-result > 0", -(2**63), ["64"]),
        ("result * 10 > 0", 1e308, ["*"]),
        ("result / 1e-10 > 0", 1e308, ["/"]),
        ("result > 0", 10**400, ["401"]),
        ("result > 'a'", 1, ['1 > "a"']),
        ("result < 1", True, ["true < 1"]),
        ("result >= 1", None, ["null >= 1"]),
        ("result > result", [1], ["[1] > [1]"]),
        ("result + 1 > 0", "a", ["+", '"a"']),
        ("result - 1 > 0", True, ["-", "true"]),
        ("!result", 1, ["!", "1"]),
        ("result || true", "yes", ["||", '"yes"']),
        ("result && true", None, ["&&", "null"]),
        ("false || result", 1, ["||", "1"]),
        ("true && result", 1, ["&&", "1"]),
        ("result ? true : false", 1, ["?", "1"]),
        ("result.all(x, x)", [1], ["all", "1"]),
        ("result.all(x, x > 1)", 5, ["all", "5"]),
        ("1 in result", "1", ["in", '"1"']),
        ("1 in result", {"1": 1}, ["1"]),
        ("size(result) == 0", None, ["size", "null"]),
        ("result.contains('a')", ["a"], ["contains", '["a"]']),
        ("'a'.contains(result)", 1, ["contains", "1"]),
        ("asInt(result) == 1", "1.5", ['"1.5"']),
        ("asInt(result) == 1", "99999999999999999999", ['"99999999999999999999"']),
        ("asInt(result) == 1", NAN, ["NaN"]),
        ("asInt(result) == 1", 1e300, ["64"]),
        ("asFloat(result) > 1", "1,5", ['"1,5"']),
        ("asFloat(result) > 1", "1_0", ['"1_0"']),
        ("asFloat(result) > 1", " 1", ['" 1"']),
        ("asFloat(result) > 1", "٣", ['"٣"']),
        ("asFloat(result) > 1", "1e999", ['"1e999"']),
        ("asFloat(result) > 1", "1." + "0" * 63, ['"1.']),
        ("asFloat(result) > 1", True, ["double", "true"]),
        ("isNaN(result)", "NaN", ["isNaN", '"NaN"']),
        ("mean(result) < 1", [], ["mean"]),
        ("max(result) < 1", [], ["max"]),
        ("sum(result) < 1", ["1"], ["sum", '"1"']),
        ("sum(result) > 1", [1e308, 1e308], ["sum"]),
        ("duration(result) > duration('1s')", "5", ['"5"']),
        ("duration(result) > duration('1s')", 5, ["5"]),
        ("duration(result) > duration('1s')", "", ['""']),
    ],
)
def test_what_cannot_be_evaluated_is_a_fault_that_says_why(source: str, result: Any, facts: list[str]) -> None:
    assert not missing(facts, fault_message(source, result))


def test_a_missing_item_is_reported_differently_from_an_index_of_the_wrong_type() -> None:
    assert fault_message("result[0] > 1", []) != fault_message("result['a'] > 1", []).replace('"a"', "0")
    assert fault_message("result[0] > 1", {}) != fault_message("result['a'] > 1", {}).replace('"a"', "0")


def test_a_key_of_a_list_is_reported_differently_from_an_index_of_the_wrong_type() -> None:
    assert fault_message("result.a > 1", []) != fault_message("result['a'] > 1", [])


def test_an_answer_that_is_not_a_boolean_is_a_fault_that_shows_it() -> None:
    fault = judged("result[0]", [17])
    assert isinstance(fault, Fault)
    assert "17" in fault.message


@pytest.mark.parametrize("text", ["NaN", "nan", "inf", "-Infinity"])
def test_a_text_becomes_nan_only_under_a_condition_that_asks_for_it(text: str) -> None:
    """As a failure condition it would else be false, and so pass."""
    assert f'"{text}"' in fault_message("asFloat(result) > 5", text)
    assert judged("isNaN(asFloat(result)) || isInf(asFloat(result))", text) is True


def test_what_stands_left_is_needed_whatever_stands_right() -> None:
    """As in expr-lang; CEL itself would forgive the left side."""
    out_of_range = Fault(fault_message("result[0] > 1", []))
    assert judged("result[0] > 1 || size(result) == 0", []) == out_of_range
    assert judged("result[0] > 1 && size(result) > 0", []) == out_of_range
    assert judged("result.exists(x, x > 1)", ["a", 2]) == Fault(fault_message("result > 1", "a"))
    assert judged("result.exists(x, x > 1)", [2, "a"]) is True


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("result[0] > 1", True),
        ("len(result) == 0 || result[0] > 1", True),
        ("size(result) > 0 && result[0] > 1", True),
        ("0 < size(result) && result[0] > 1", False),
        ("result.size() >= 1 && result[0] > 1", True),
        ("result[0].x > 1", True),
        ("size(result) == 3 && result[0] > 1", False),
        ("size(result) + 1 > 0", False),
        ("size(result) > size(result)", False),
        ("result[0] > result[1]", False),
        ("result > 1", False),
        ("result", False),
        ("result.x > 1", False),
        ("size(result[0]) > 1", True),
        ("[1][result] > 1", False),
        ("result.all(x, x > 1)", False),
        ("size(filter(result, {# > 0})) > 0", False),
        ("sum(result) > 1", False),
        ("true", True),
    ],
)
def test_it_says_whether_it_looks_at_the_first_series_alone(source: str, expected: bool) -> None:
    assert compiled(source).first_only is expected


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("isNaN(result) || result > 1", True),
        ("!isInf(result[0])", True),
        ("result > 1", False),
        ("'isNaN' == result", False),
    ],
)
def test_it_says_whether_it_asks_for_nan(source: str, expected: bool) -> None:
    assert bool(compiled(source).minds) is expected


def test_it_keeps_what_was_written_beside_the_cel() -> None:
    program = compiled("not (len(result) == 0) and result[0] > .5")
    assert program.source == "not (len(result) == 0) and result[0] > .5"
    assert program.cel == "!(size(result) == 0) && result[0] > 0.5"
    assert compiled(program.source) is program


def test_it_speaks_of_the_variables_that_it_is_given_alone() -> None:
    program = CelEngine().compile("other > 1", ("other",))
    assert program.evaluate({"other": 2}) is True
    assert program.explain({"other": 2}) == "2 > 1"


def test_many_threads_may_evaluate_the_same_condition() -> None:
    program = compiled("result.all(x, x >= result[0]) && result[0] % 2 == 0")

    def answers(number: int) -> list[bool | Fault]:
        return [program.evaluate({"result": [number, number + 1], "labels": {}}) for _ in range(30)]

    with ThreadPoolExecutor(8) as pool:
        found = list(pool.map(answers, range(16)))
    assert found == [[number % 2 == 0] * 30 for number in range(16)]


def test_the_process_is_left_as_it_was_found() -> None:
    """cel-python is loaded by the first evaluation, not before, and the limit of recursion stays."""
    script = """
import sys
limit = sys.getrecursionlimit()
import bluegreen
from bluegreen.core.conditions import compiled
program = compiled("result[0] >= 0.99 && result[0] <= 1")
assert "celpy" not in sys.modules, "loaded too early"
assert program.evaluate({"result": [0.995], "labels": {}}) is True
assert "celpy" in sys.modules
assert sys.getrecursionlimit() == limit, "the limit was changed"
"""
    subprocess.run([sys.executable, "-W", "error", "-c", script], check=True, timeout=150)
