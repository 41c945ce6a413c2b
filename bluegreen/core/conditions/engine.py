"""Compiles and evaluates metric conditions, such as `result[0] >= 0.99`, with the cel-python library."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.conditions.functions import ValueType
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.ports import ConditionError, Fault, Program
from bluegreen.core.conditions.syntax_tree import Node, to_cel
from bluegreen.core.conditions.type_check import check, first_only, mismatch, quoting_mismatch, special_values
from bluegreen.core.json_values import brief, encoded, word_of
from bluegreen.core.spec import JSON

_OPPOSITE: Final = {
    "<": ">=",
    "<=": ">",
    ">": "<=",
    ">=": "<",
    "==": "!=",
    "!=": "==",
    "in": "not in",
}
_SHORT_CIRCUIT_VALUE: Final = {"||": True, "&&": False}


@frozen(eq=False)
class CelProgram:
    """A compiled condition that cel-python evaluates. It is thread-safe."""

    source: str
    cel: str
    first_only: bool
    list_fault: str
    minds: frozenset[str]
    _node: Node

    def evaluate(self, variables: Mapping[str, JSON]) -> bool | Fault:
        """Return the condition's result for these variables, or a `Fault` if evaluation fails. Never raises."""
        try:
            value = self._value(self._node, variables)
        except Exception as error:
            return Fault(_error_message(error))
        if isinstance(value, bool):
            return value
        return Fault(f"the condition must give true or false, but gave {brief(encoded(value))}")

    def mismatch(self, result: JSON) -> str:
        """Describe the type mismatch if the condition compares `result` only with values of another type.

        An example is `result == "1"` when `result` is a number. Returns "" if there is no mismatch.
        """
        return mismatch(self._node, self.source, result) or quoting_mismatch(self._node, result)

    def explain(self, variables: Mapping[str, JSON]) -> str:
        """Return a short explanation of the condition's result, such as `0.962 < 0.99`. Never raises."""
        try:
            explanation = _explain(self._node, lambda node: self._value(node, variables))
            return explanation or brief(encoded(variables.get("result")))
        except Exception as error:
            return _error_message(error)

    def _value(self, node: Node, variables: Mapping[str, JSON]) -> JSON:
        # Imported lazily: cel-python is slow to import, and many programs load a manifest without evaluating anything.
        from bluegreen.core.conditions.evaluator import evaluate
        from bluegreen.core.conditions.operations import to_json

        text = self.cel if node is self._node else to_cel(node)
        return to_json(evaluate(text, variables, not_finite=bool(self.minds)))


def _error_message(error: Exception) -> str:
    if isinstance(error, RecursionError):
        return "the condition is nested too deeply: evaluating it exceeded Python's recursion limit"
    return str(error) or type(error).__name__


class CelEngine:
    """Compiles metric conditions, such as `result[0] >= 0.99`, into programs that the cel-python library evaluates.

    Parsing and type checking are done by bluegreen, because cel-python has no static checks and its runtime errors have
    no source positions.
    """

    def compile(self, source: str, variables: Collection[str]) -> Program:
        """Parse and type-check a condition that may use `variables`. Raises `ConditionError` if it is invalid."""
        node = parse(source, variables)
        check(node, source)
        return CelProgram(source, to_cel(node), first_only(node), _list_fault(node, source), special_values(node), node)


def _list_fault(node: Node, source: str) -> str:
    try:
        check(node, source, ValueType.LIST)
    except ConditionError as error:
        return error.message
    return ""


def _explain(node: Node, value: Callable[[Node], JSON]) -> str:
    """Describe the comparison that decided a condition's result, with its actual values, such as `0.962 < 0.99`.

    For `||` and `&&`, this describes the last operand that was evaluated. Returns "" if no comparison decided the
    result. `value` is a function that evaluates a node of the condition's syntax tree, and may raise.
    """
    match node.op:
        case "||" | "&&":
            first, second = node.args
            short_circuits = value(first) is _SHORT_CIRCUIT_VALUE[node.op]
            return _explain(first if short_circuits else second, value)
        case "!":
            return _explain(node.args[0], value)
        case "?:":
            return _explain(node.args[1 if value(node.args[0]) else 2], value)
        case "==" | "!=" | "<" | "<=" | ">" | ">=" | "in":
            left, right = (value(operand) for operand in node.args)
            if left != left or right != right:  # NaN is unordered, so the opposite comparison would be false too
                return f"{_format(left)} {node.op} {_format(right)} is {str(value(node)).lower()}"
            operator = node.op if value(node) else _OPPOSITE[node.op]
            return f"{_format(left)} {operator} {_format(right)}"
        case _:
            return ""


def _format(value: JSON) -> str:
    """Format a value for a message: numbers with six significant digits, strings in quotes."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return brief(encoded(value))
    if isinstance(value, str):
        return f'"{brief(value)}"'
    return f"{value:.6g}" if math.isfinite(value) else word_of(value)
