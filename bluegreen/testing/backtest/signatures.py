"""Finds the measured values that a metric's conditions cannot tell apart, so that only one of them has to be judged.

A condition depends on the numbers in a result only through its comparisons. The signature of a result records, for
each comparison, whether its left side is less than, equal to or greater than its right side. Two finite results with
the same series and the same signature get the same verdict. A signature never decides a verdict itself: it is a cache
key, and costs a hundredth of an evaluation. Conditions that use `in`, `%` or text functions on the result have none.
"""

from __future__ import annotations

import math
import operator
import statistics
from collections.abc import Callable, Hashable, Iterator, Mapping
from functools import reduce
from typing import Any, Final

from bluegreen.core.analysis.hidden_failures import has_unjudged_load_errors, with_other_series_first
from bluegreen.core.conditions import VARIABLES, ConditionError, compiled
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node, walk
from bluegreen.core.spec import JSON, Metric

type _Scope = Mapping[str, JSON]
type _Function = Callable[[_Scope], Any]

_COMPARISONS: Final[Mapping[str, Callable[[JSON, JSON], bool]]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
    "==": operator.eq,
    "!=": operator.ne,
}
_QUANTIFIERS: Final = frozenset({"all", "exists", "exists_one"})
_UNDEFINED: Final = (ArithmeticError, LookupError, TypeError, ValueError)
"""The exceptions of an operand that the real evaluator cannot evaluate either."""
_NUMBER_MAX: Final = 1e18
"""Larger intermediate results have no signature, because the real evaluator may report an overflow."""


class NoSignature(Exception):
    """A condition or a result has no signature, so it must be judged on its own."""


def signature_function(metric: Metric) -> Callable[[JSON], Hashable] | None:
    """Return a function that gives the signature of a finite result, or None if the conditions have no signatures.

    The function raises `NoSignature` for a result that has none.
    """
    try:
        parts = [_signature(node) for node in _conditions(metric)]
        first_only = all(compiled(source).first_only for source in _sources(metric))
    except NoSignature, ConditionError:
        return None
    whole = parts[0] if len(parts) == 1 else _together(parts)

    def signature(result: JSON) -> Hashable:
        if first_only and type(result) is list and len(result) > 1:  # `judge` evaluates each series separately
            return frozenset([whole({"result": [item]}) for item in result])
        others = [whole({"result": other}) for other in with_other_series_first(metric, result)]
        return whole({"result": result}), frozenset(others), has_unjudged_load_errors(metric, result)

    return signature


def is_monotonic(metric: Metric) -> bool:
    """Return True if each comparison in the conditions changes at only one value of a result with a single number.

    Two such results with the same signature then share it with all values between them.
    """
    for node in (node for condition in _conditions(metric) for node in walk(condition)):
        varying = [_varies(child) for child in node.args]
        if node.op in ("&&", "||") or (node.op == "loop" and node.value in _QUANTIFIERS) or not any(varying):
            continue
        if node.op in ("loop", "?:"):
            return False
        if sum(varying) > 1 or (node.op, node.value) == ("call", "abs") or (node.op in ("/", "index") and varying[1]):
            return False
    return True


def _varies(node: Node) -> bool:
    is_length = (node.op, node.value) == ("call", "size") and node.args[0].op == "name"
    return node.op == "name" or (not is_length and any(map(_varies, node.args)))


def thresholds(metric: Metric, result_of: Callable[[float, float], JSON]) -> tuple[float, ...]:
    """Return the values of one field at which a comparison in the metric's conditions changes.

    `result_of` builds a result from a value for that field and a value for all others. A comparison counts only if it
    is linear in the field, and does not depend on the others.
    """
    roots = set[float]()
    for node, loops in (entry for condition in _conditions(metric) for entry in _comparisons(condition, ())):
        try:
            at_0, at_1, at_3, moved = (
                _difference(node, loops, result_of(*values)) for values in ((0, 1), (1, 1), (3, 1), (1, 7))
            )
            if at_1 == moved and math.isclose(at_3 - at_0, 3 * (at_1 - at_0), rel_tol=1e-6):
                roots.add(float(f"{at_0 / (at_0 - at_1):.10g}") + 0.0)
        except (NoSignature, *_UNDEFINED):
            continue
    return tuple(sorted(roots))


def _sources(metric: Metric) -> list[str]:
    return [source for source in (metric.success_condition, metric.failure_condition) if source]


def _conditions(metric: Metric) -> list[Node]:
    return [parse(source, VARIABLES) for source in _sources(metric)]


def _comparisons(node: Node, loops: tuple[Node, ...]) -> Iterator[tuple[Node, tuple[Node, ...]]]:
    if node.op in _COMPARISONS and not any(child.op in ("loop", "?:") for child in walk(node)):
        yield node, loops
    for index, child in enumerate(node.args):
        yield from _comparisons(child, (*loops, node) if node.op == "loop" and index else loops)


def _difference(comparison: Node, loops: tuple[Node, ...], result: JSON) -> float:
    scope = {"result": result}
    for loop in loops:
        items = loop.args[0]
        while items.op == "loop" and items.value == "filter":
            items = items.args[0]
        scope[loop.args[1].value] = _operand(items)(scope)[0]
    left, right = (_operand(side)(scope) for side in comparison.args)
    return float(left - right)


def _signature(node: Node) -> _Function:
    """Compile an expression that gives true or false into a function that returns its signature."""
    if not any(child.op == "name" and child.value != "labels" for child in walk(node)):
        return lambda _scope: None
    if node.op in ("&&", "||", "!", "?:"):
        return _together([_signature(child) for child in node.args])
    if node.op in _COMPARISONS:
        if any(child.op == "literal" and isinstance(child.value, str) for child in node.args):
            raise NoSignature  # comparing with "5" is an error for 5, but not for 6
        return _comparison(*map(_operand, node.args))
    if node.op == "has" or (node.op == "call" and node.value in ("isNaN", "isInf", "isNil")):
        return _comparison(_operand(node.args[0]), lambda _scope: None)
    if node.op == "loop" and node.value in _QUANTIFIERS:
        return _loop(_operand(node.args[0]), node.args[1].value, _signature(node.args[2]))
    if node.op in ("name", "index", "field"):  # a number is never true or false, so this is always an error
        return _comparison(_operand(node), lambda _scope: None)
    raise NoSignature


def _together(parts: list[_Function]) -> _Function:
    return lambda scope: tuple([part(scope) for part in parts])


def _comparison(left: _Function, right: _Function) -> _Function:
    def order(scope: _Scope) -> int:
        try:
            first = left(scope)
            second = right(scope)
        except _UNDEFINED:
            return 3
        try:
            return 0 if first == second else 1 if first < second else 2
        except TypeError:
            return 4

    return order


def _loop(items: _Function, variable: str, body: _Function) -> _Function:
    def each(scope: _Scope) -> Hashable:
        try:
            values = list(items(scope))
        except _UNDEFINED:
            return None
        return tuple([body({**scope, variable: value}) for value in values])

    return each


def _operand(node: Node) -> _Function:
    """Compile an operand of a comparison into a function that computes it, in the same order as the real evaluator."""
    value = node.value
    if node.op == "literal" and not isinstance(value, bool):  # in Python, True equals 1
        return lambda _scope: value
    if node.op == "?:" or (node.op == "loop" and value in ("filter", "map")):
        return _selection(node)
    if node.op == "name" and value != "labels":
        return operator.itemgetter(value)
    if node.op == "field" or (node.op == "index" and node.args[1].op == "literal"):
        container = _operand(node.args[0])
        key = value if node.op == "field" else node.args[1].value
        return lambda scope: container(scope)[key]
    function = _FUNCTIONS.get(value if node.op == "call" else f"{node.op}{len(node.args)}")
    if function is None:
        raise NoSignature
    arguments = [_operand(argument) for argument in node.args]

    def call(scope: _Scope) -> JSON:
        result = function(*[argument(scope) for argument in arguments])
        if type(result) in (int, float) and not -_NUMBER_MAX < result < _NUMBER_MAX:
            raise NoSignature
        return result

    return call


def _selection(node: Node) -> _Function:
    """Compile `a ? b : c`, `filter` or `map` as an operand."""
    if node.op == "?:":
        test = _truth(node.args[0])
        if_true, if_false = map(_operand, node.args[1:])
        return lambda scope: if_true(scope) if test(scope) else if_false(scope)
    items = _operand(node.args[0])
    name = node.args[1].value
    if node.value == "map":
        body = _operand(node.args[2])
        return lambda scope: [body({**scope, name: item}) for item in items(scope)]
    keeps = _truth(node.args[2])
    return lambda scope: [item for item in items(scope) if keeps({**scope, name: item})]


def _truth(node: Node) -> _Function:
    if node.op in _COMPARISONS:
        holds = _COMPARISONS[node.op]
        left, right = map(_operand, node.args)
        return lambda scope: holds(left(scope), right(scope))
    if node.op not in ("&&", "||"):
        raise NoSignature
    combine = all if node.op == "&&" else any
    parts = [_truth(child) for child in node.args]
    return lambda scope: combine(part(scope) for part in parts)


def _flat(values: tuple[JSON, ...]) -> list[float]:
    return [item for value in values for item in (value if isinstance(value, list) else [value])]


def _sum(*values: JSON) -> float:
    return reduce(operator.add, _flat(values), 0)


def _item(container: JSON, index: JSON) -> JSON:
    if isinstance(index, int) and index < 0:
        raise IndexError(index)
    return container[index]


_FUNCTIONS: Final[Mapping[str, Callable[..., JSON]]] = {
    "+2": operator.add,
    "-2": operator.sub,
    "-1": operator.neg,
    "*2": operator.mul,
    "/2": operator.truediv,
    "index2": _item,
    "abs": abs,
    "asFloat": float,
    "double": float,
    "asInt": int,
    "int": int,
    "size": len,
    "default": lambda value, fallback: fallback if value is None else value,
    "lookup": dict.get,
    "min": lambda *values: min(_flat(values)),
    "max": lambda *values: max(_flat(values)),
    "sum": _sum,
    "mean": lambda *values: _sum(*values) / len(_flat(values)),
    "median": lambda *values: statistics.median(_flat(values)),
}
"""The operators, by symbol and number of operands, and the functions, by name."""
