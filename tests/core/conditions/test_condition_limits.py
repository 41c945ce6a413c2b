"""Conditions that mean harm, or come to it: they fail fast, and alone."""

from __future__ import annotations

import sys
import time
from typing import Any

import pytest

from bluegreen.core.conditions import ConditionError, Fault, compiled
from bluegreen.core.conditions.operations import Budget, EvaluationError
from bluegreen.core.conditions.syntax_tree import DEPTH_MAX, LENGTH_MAX, NODES_MAX
from tests.core.conditions.facts import fault_message, missing

SECONDS_MAX = 10.0
PYTHONS_MESSAGE = "maximum recursion depth exceeded"


def nested(levels: int) -> str:
    """Each level holds the next in parentheses that count."""
    return "(1 + " * levels + "1" + ")" * levels + " > 0"


@pytest.mark.parametrize(
    ("source", "facts"),
    [
        ("(" * 10_000 + "true" + ")" * 10_000, [str(LENGTH_MAX)]),
        ("(" * 200 + "true" + ")" * 200, [str(DEPTH_MAX)]),
        (nested(DEPTH_MAX), [str(DEPTH_MAX)]),
        ("!" * 4000 + "true", [str(DEPTH_MAX)]),
        ("-" * 4000 + "1 > 0", [str(DEPTH_MAX)]),
        ("result" + ".b" * 2000 + " > 1", [str(DEPTH_MAX)]),
        ("result" + "[0]" * 1000 + " > 1", [str(DEPTH_MAX)]),
        ("result == " + "[" * 2000 + "]" * 2000, [str(DEPTH_MAX)]),
        ("true" + " && true" * 300, [str(DEPTH_MAX)]),
        ("true ? " * 200 + "true" + " : true" * 200, [str(DEPTH_MAX)]),
        ("result in [" + "1," * 1000 + "1]", [str(NODES_MAX)]),
        ("result == '" + "a" * 5000 + "'", [str(LENGTH_MAX)]),
        ("result > " + "9" * 4000, ["9" * 40]),
        ("result > 1e" + "9" * 4000, ["1e" + "9" * 38]),
        ("result > 0." + "9" * 5000, [str(LENGTH_MAX)]),
        ("duration('abcdefghijklmnopqrstuvwxyz!') > duration('1s')", []),
        ("duration('" + "1" * 4000 + "') > duration('1s')", []),
        ("result.matches('" + "(" * 900 + "a" + "){99}" * 200 + "')", []),
        ("result.matches('((a{100}){100}){100}')", []),
        ("result.matches('" + "a" * 1001 + "')", ["1001", "1000"]),
    ],
)
def test_what_is_too_large_is_refused_at_once(source: str, facts: list[str]) -> None:
    began = time.process_time()
    with pytest.raises(ConditionError) as raised:
        compiled(source)
    assert not missing(facts, raised.value.message)
    assert time.process_time() - began < SECONDS_MAX
    assert len(str(raised.value)) < 500


@pytest.mark.parametrize(
    ("source", "result"),
    [
        ("result.all(a, result.all(b, result.all(c, a + b + c >= 0)))", list(range(30))),
        ("result.all(a, result.all(b, result.all(c, a + b + c >= 0)))", list(range(300))),
        ("result.all(a, result.all(b, a in result))", list(range(1000))),
        ("result.map(x, result.map(y, result)) == []", [1] * 300),
        ("result.map(x, result + result) == []", [1] * 3000),
        ("result.all(x, result == result)", [[1] * 60] * 50),
        ("result.all(x, x == result[0])", ["a" * 200_000] * 50),
        ("result.all(x, x.matches('(a*)*b') || true)", ["a" * 200_000] * 40),
        ("result.all(x, x.contains('b') || true)", ["a" * 200_000] * 50),
        ("result.all(x, sum(result) > x)", [1] * 3000),
        ("result.map(x, x + x) == []", ["a" * 120_000] * 50),
    ],
)
def test_what_takes_too_much_work_exhausts_the_budget(source: str, result: Any) -> None:
    with pytest.raises(EvaluationError) as exhausted:
        Budget(0).spend(1)
    assert compiled(source).evaluate({"result": result, "labels": {}}) == Fault(str(exhausted.value))


@pytest.mark.parametrize(
    ("source", "result", "fact"),
    [
        (" + ".join(["result"] * 30) + " == 'x'", "a" * 200_000, "262144"),
        ("duration(result) > duration('1s')", "abcdefghijklmnopqrstuvwxyz!", "abcdefghijklmnopqrstuvwxyz!"),
        ("duration(result) > duration('1s')", "1" * 100_000 + "!", "1" * 20),
        ("asFloat(result) > 1", "1" * 200_000, "1" * 20),
        ("asInt(result) > 1", "1" * 200_000, "1" * 20),
    ],
    ids=["concatenation", "letters as a duration", "digits as a duration", "float", "integer"],
)
def test_a_string_that_is_too_long_is_a_fault_with_a_short_message(source: str, result: str, fact: str) -> None:
    message = fault_message(source, result)
    assert fact in message
    assert len(message) < 300


def test_what_people_measure_is_well_within_the_limits() -> None:
    assert compiled("result.all(x, x >= 0.99 && x <= 1)").evaluate({"result": [1.0] * 2000, "labels": {}}) is True
    assert compiled("result.matches('(a|b)+$')").evaluate({"result": "ab" * 100_000, "labels": {}}) is True


@pytest.mark.parametrize(
    ("source", "result"),
    [
        ("max(result.values) < 2", {"values": [1.0] * 40_000}),
        ("result.all(x, x < 2)", [1.0] * 11_000),
        ("!result.contains('error')", "a" * 2**20),
    ],
    ids=["aggregate", "loop", "text"],
)
def test_a_condition_can_examine_all_of_a_large_result(source: str, result: Any) -> None:
    assert compiled(source).evaluate({"result": result, "labels": {}}) is True


@pytest.mark.parametrize(
    "source",
    [
        nested(DEPTH_MAX - 2),
        "(" * (DEPTH_MAX - 1) + "true" + ")" * (DEPTH_MAX - 1),
        "true" + " && true" * (DEPTH_MAX - 1),
        "result" + "[0]" * (DEPTH_MAX - 2) + " == 1",
        "!" * (DEPTH_MAX - 2) + "true",
    ],
)
def test_the_deepest_that_is_allowed_can_be_evaluated(source: str) -> None:
    value: Any = 1
    for _ in range(DEPTH_MAX - 2):
        value = [value]
    assert compiled(source).evaluate({"result": value, "labels": {}}) is True


def test_a_stack_that_is_nearly_used_up_is_a_fault_and_no_crash() -> None:
    program = compiled(nested(DEPTH_MAX - 2))
    variables: dict[str, Any] = {"result": 1, "labels": {}}
    assert program.evaluate(variables) is True
    faults: list[bool | Fault] = []

    def down(left: int) -> None:
        if left:
            down(left - 1)
        else:
            faults.append(program.evaluate(variables))

    depth = len(_frames())
    down(sys.getrecursionlimit() - depth - 60)
    [fault] = faults
    assert isinstance(fault, Fault)
    assert not fault.message.startswith(PYTHONS_MESSAGE)


def _frames() -> list[Any]:
    frame, found = sys._getframe(), []
    while frame.f_back is not None:
        found.append(frame)
        frame = frame.f_back
    return found


def test_a_value_too_deep_for_the_stack_is_a_fault() -> None:
    value: Any = 1
    for _ in range(5000):
        value = [value]
    program = compiled("size(result) == 1")
    fault = program.evaluate({"result": value, "labels": {}})
    assert isinstance(fault, Fault)
    assert not fault.message.startswith(PYTHONS_MESSAGE)
    assert program.explain({"result": value, "labels": {}}) == fault.message
