"""Conditions evaluated by cel-python."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Mapping
from typing import Final

from attrs import frozen

from bluegreen.core.conditions.functions import ValueType
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.ports import ConditionError, Fault, Program
from bluegreen.core.conditions.syntax_tree import Node, to_cel
from bluegreen.core.conditions.type_check import check, first_only, mismatch, special_values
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
_ENDED_BY: Final = {"||": True, "&&": False}


@frozen(eq=False)
class CelProgram:
    """A condition that cel-python evaluates. Any number of threads may use it at once."""

    source: str
    cel: str
    first_only: bool
    list_fault: str
    minds: frozenset[str]
    _node: Node

    def evaluate(self, variables: Mapping[str, JSON]) -> bool | Fault:
        """See `Program`."""
        try:
            found = self._value(self._node, variables)
        except Exception as error:
            return Fault(_reason(error))
        return found if isinstance(found, bool) else Fault(f"it gives {brief(encoded(found))}, not true or false")

    def mismatch(self, result: JSON) -> str:
        """See `Program`."""
        return mismatch(self._node, self.source, result)

    def explain(self, variables: Mapping[str, JSON]) -> str:
        """See `Program`."""
        try:
            words = _explain(self._node, lambda node: self._value(node, variables))
            return words or brief(encoded(variables.get("result")))
        except Exception as error:
            return _reason(error)

    def _value(self, node: Node, variables: Mapping[str, JSON]) -> JSON:
        # cel-python takes a moment to import, and many a program that loads a manifest evaluates nothing.
        from bluegreen.core.conditions.evaluator import evaluate
        from bluegreen.core.conditions.operations import to_json

        text = self.cel if node is self._node else to_cel(node)
        return to_json(evaluate(text, variables, not_finite=bool(self.minds)))


def _reason(error: Exception) -> str:
    if isinstance(error, RecursionError):
        return "it is nested too deep for what is left of Python's stack"
    return str(error) or type(error).__name__


class CelEngine:
    """cel-python's evaluator, behind a reader and checks of our own: it has neither positions in its errors at run
    time nor any check before."""

    def compile(self, source: str, variables: Collection[str]) -> Program:
        """See `ConditionEngine`."""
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
    """In a few words, what decided: of `||` and `&&` the last part that was looked at, of a comparison both sides as
    they were. Empty when there is no such part. `value` gives the value of any part, or raises."""
    match node.op:
        case "||" | "&&":
            first, second = node.args
            ended = value(first) is _ENDED_BY[node.op]
            return _explain(first if ended else second, value)
        case "!":
            return _explain(node.args[0], value)
        case "?:":
            return _explain(node.args[1 if value(node.args[0]) else 2], value)
        case "==" | "!=" | "<" | "<=" | ">" | ">=" | "in":
            left, right = (value(one) for one in node.args)
            if left != left or right != right:  # NaN is neither above nor below: the opposite would not be true either
                return f"{_format(left)} {node.op} {_format(right)} is {str(value(node)).lower()}"
            sign = node.op if value(node) else _OPPOSITE[node.op]
            return f"{_format(left)} {sign} {_format(right)}"
        case _:
            return ""


def _format(value: JSON) -> str:
    """A value in a sentence: numbers in six digits, text in quotes."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return brief(encoded(value))
    if isinstance(value, str):
        return f'"{brief(value)}"'
    return f"{value:.6g}" if math.isfinite(value) else word_of(value)
