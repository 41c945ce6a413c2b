"""CEL's operators and functions on cel-python values, and the work budget that limits them.

An invalid operation raises `EvaluationError` with a readable message. This includes numeric overflow and division by
zero. NaN follows IEEE 754: it is not equal to, less than or greater than any value.
"""

from __future__ import annotations

import math
import operator
import re
import statistics
from collections.abc import Callable, Iterable, Mapping
from functools import reduce
from typing import Any, Final

from celpy.celtypes import BoolType, DoubleType, IntType, ListType, MapType, StringType

from bluegreen.core.conditions.functions import CelDuration, compile_pattern, parse_duration
from bluegreen.core.conditions.tokens import INT_MAX
from bluegreen.core.json_values import brief, encoded
from bluegreen.core.repeats import map_repeats
from bluegreen.core.spec import JSON

WORK_MAX: Final = 30_000
"""Maximum steps in one evaluation. A step is one node evaluated, one element compared or 16 characters searched."""
LARGE_WORK_MAX: Final = 600_000
"""Maximum steps in one evaluation on a large result, which gets `_STEPS_PER_ITEM` for each of its items."""
_STEPS_PER_ITEM: Final = 8
_CONCATENATION_MAX: Final = 256 * 1024
"""Maximum length of a string or list that is built with `+`."""

Value = Any
_NUMBER = re.compile(r"[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?", re.ASCII)
_NOT_FINITE = re.compile(r"(?i:[+-]?(?:inf(?:inity)?|nan))", re.ASCII)
_ORDERS: Final[Mapping[str, Callable[[Any, Any], bool]]] = {
    "<": operator.lt,
    "<=": operator.le,
    ">": operator.gt,
    ">=": operator.ge,
}


class EvaluationError(Exception):
    """Raised when a condition cannot be evaluated on the given values. The message gives the reason."""


class Budget:
    """The number of steps that one evaluation of a condition may still take."""

    def __init__(self, steps: int = WORK_MAX) -> None:
        self._left = steps

    def spend(self, steps: int) -> None:
        """Subtract `steps` from the budget. Raises `EvaluationError` if the budget is exceeded."""
        self._left -= steps
        if self._left < 0:
            raise EvaluationError(
                "evaluation limit exceeded: the condition takes too many steps; simplify it, or use a smaller result"
            )


def budget_for(result: JSON) -> Budget:
    """Return the budget for one evaluation. It lets a condition examine each item of a large result."""
    return Budget(max(WORK_MAX, min(_STEPS_PER_ITEM * _items(result), LARGE_WORK_MAX)))


def _items(value: JSON) -> int:
    if isinstance(value, list | dict):
        return sum(map(_items, value.values() if isinstance(value, dict) else value))
    return 1 + len(value) // 16 if isinstance(value, str) else 1


def to_cel_value(value: JSON) -> Value:
    """Convert a JSON value to a cel-python value. An integer beyond 64 bits becomes a double, as in CEL."""
    return _converted(value, {})


def _converted(value: JSON, strings: dict[str, Value]) -> Value:
    """Convert a value. `strings` has the strings converted so far, because labels repeat them for each sample."""
    match value:
        case bool():
            return BoolType(value)
        case int() if not -INT_MAX - 1 <= value <= INT_MAX:
            try:
                return DoubleType(float(value))
            except OverflowError:
                raise EvaluationError(f"a number of {len(str(value))} digits is too large") from None
        case int():
            return IntType(value)
        case float():
            return DoubleType(value)
        case str():
            return strings.get(value) or strings.setdefault(value, StringType(value))
        case list() | tuple():
            return ListType(map_repeats(lambda element: _converted(element, strings), value))
        case Mapping():
            return MapType({_converted(key, strings): _converted(element, strings) for key, element in value.items()})
        case _:
            return None


def to_json(value: Value) -> JSON:
    """Convert a cel-python value to JSON. A duration becomes a string in seconds, such as `90s`."""
    match value:
        case BoolType():
            return bool(value)
        case IntType():
            return int(value)
        case DoubleType():
            return float(value)
        case ListType():
            return [to_json(element) for element in value]
        case MapType():
            return {str(key): to_json(element) for key, element in value.items()}
        case CelDuration():
            return f"{value.nanoseconds / 1e9:g}s"
        case _:
            return None if value is None else str(value)


def describe(value: Value) -> str:
    """Format a value for an error message, shortened to 40 characters."""
    plain = to_json(value)
    return brief(encoded(plain), 40) if not isinstance(plain, str) else f'"{brief(plain, 40)}"'


def is_number(value: Value) -> bool:
    """Return True if the value is an integer or a double. Booleans are not numbers."""
    return isinstance(value, IntType | DoubleType)


def number(value: Value, operation: str) -> int | float:
    """Convert a CEL number to a Python number. Raises `EvaluationError`, naming `operation`, for other types."""
    if isinstance(value, IntType):
        return int(value)
    if isinstance(value, DoubleType):
        return float(value)
    raise EvaluationError(f"{operation} expects a number, got {describe(value)}")


def to_bool(value: Value, operation: str) -> bool:
    """Convert a CEL boolean to a Python bool. Raises `EvaluationError`, naming `operation`, for other types."""
    if not isinstance(value, BoolType):
        raise EvaluationError(f"{operation} expects true or false, got {describe(value)}")
    return bool(value)


def _to_cel_number(value: int | float) -> Value:
    if isinstance(value, float):
        return DoubleType(value)
    if not -INT_MAX - 1 <= value <= INT_MAX:
        raise EvaluationError("integer overflow: the result does not fit in 64 bits")
    return IntType(value)


def calculate(operation: str, function: Callable[..., int | float], *values: Value) -> Value:
    """Apply an arithmetic function to CEL numbers. Raises `EvaluationError` on overflow or division by zero."""
    numbers = [number(value, operation) for value in values]
    try:
        result = function(*numbers)
    except ZeroDivisionError:
        raise EvaluationError("division by zero: check first that the divisor is not 0") from None
    if isinstance(result, float) and not math.isfinite(result) and all(map(math.isfinite, numbers)):
        raise EvaluationError(f"the result of {operation} is too large")
    return _to_cel_number(result)


def remainder(dividend: float, divisor: float) -> int | float:
    """Return the remainder of an integer division, with the sign of the dividend."""
    if not isinstance(dividend, int) or not isinstance(divisor, int):
        raise EvaluationError("the operator % expects integers")
    magnitude = abs(dividend) % abs(divisor)
    return -magnitude if dividend < 0 else magnitude


def absolute(value: int | float) -> int | float:
    """Return the absolute value of a number."""
    return abs(value)


def compare(op: str, left: Value, right: Value) -> Value:
    """Compare two numbers, strings or durations with `<`, `<=`, `>` or `>=`."""
    if is_number(left) and is_number(right):
        return BoolType(_ORDERS[op](number(left, op), number(right, op)))
    for kind in (StringType, CelDuration):
        if isinstance(left, kind) and isinstance(right, kind):
            first, second = (str(left), str(right)) if kind is StringType else (left, right)
            return BoolType(_ORDERS[op](first, second))
    raise EvaluationError(f"cannot compare {describe(left)} {op} {describe(right)}: these types have no common order")


def equal(budget: Budget, left: Value, right: Value) -> bool:
    """Return True if two values are equal. Numbers compare by value; all other values must have the same type."""
    budget.spend(1)
    if is_number(left) and is_number(right):
        return number(left, "==") == number(right, "==")
    if isinstance(left, ListType) and isinstance(right, ListType):
        return len(left) == len(right) and all(equal(budget, a, b) for a, b in zip(left, right, strict=True))
    if isinstance(left, MapType) and isinstance(right, MapType):
        return left.keys() == right.keys() and all(equal(budget, value, right[key]) for key, value in left.items())
    if isinstance(left, StringType) and isinstance(right, StringType):
        budget.spend(len(left) // 16)
        return str(left) == str(right)
    return type(left) is type(right) and bool(left == right)


def item(container: Value, key: Value) -> Value:
    """Return `container[key]` for a list or a map. List indexes start at 0 and cannot be negative."""
    if isinstance(container, ListType) and isinstance(key, IntType):
        if 0 <= int(key) < len(container):
            return container[int(key)]
        raise EvaluationError(f"index {int(key)} is out of range for a list of length {len(container)}")
    if isinstance(container, MapType) and isinstance(key, StringType):
        if key in container:
            return container[key]
        raise EvaluationError(f"key {describe(key)} not found in {describe(container)}")
    raise EvaluationError(f"cannot index {describe(container)} with {describe(key)}")


def convert_number(value: Value, *, whole: bool, not_finite: bool) -> Value:
    """Convert a number or a string to a double or, if `whole` is true, to an integer (truncating any fraction).

    A string such as "NaN" or "Inf" is accepted only if `not_finite` is true. The caller sets that flag if the metric's
    condition tests for such values with `isNaN` or `isInf`. Without that test, they could pass a gate by accident.
    """
    if not isinstance(value, StringType):
        numeric = number(value, "int" if whole else "double")
        if whole and not math.isfinite(numeric):
            raise EvaluationError(f"cannot convert {describe(value)} to an integer")
        return _to_cel_number(int(numeric) if whole else float(numeric))
    if whole and re.fullmatch(r"[+-]?[0-9]{1,19}", value):
        return _to_cel_number(int(value))
    if not whole and len(value) <= 64 and (_NUMBER.fullmatch(value) or _NOT_FINITE.fullmatch(value)):
        parsed = float(value)
        if math.isfinite(parsed) or not_finite:
            return DoubleType(parsed)
    raise EvaluationError(f"cannot convert {describe(value)} to {'an integer' if whole else 'a finite number'}")


def numbers(values: Iterable[Value], operation: str) -> list[int | float]:
    """Flatten numbers and lists of numbers into one list of Python numbers."""
    flattened: list[int | float] = []
    for value in values:
        flattened += (
            [number(element, operation) for element in value]
            if isinstance(value, ListType)
            else [number(value, operation)]
        )
    return flattened


def concatenate(budget: Budget, left: Value, right: Value) -> Value:
    """Return `left + right`: the sum of two numbers, or the concatenation of two strings or two lists."""
    if isinstance(left, StringType) and isinstance(right, StringType):
        _charge_concatenation(budget, len(left) + len(right), 16)
        return StringType(str(left) + str(right))
    if isinstance(left, ListType) and isinstance(right, ListType):
        _charge_concatenation(budget, len(left) + len(right), 1)
        return ListType([*left, *right])
    return calculate("+", operator.add, left, right)


def _charge_concatenation(budget: Budget, length: int, items_per_step: int) -> None:
    if length > _CONCATENATION_MAX:
        raise EvaluationError(f"the result of + has length {length}, but the maximum is {_CONCATENATION_MAX}")
    budget.spend(1 + length // items_per_step)


def matches(budget: Budget, text: str, pattern: str) -> bool:
    """Return True if the regular expression matches anywhere in `text`. Takes time linear in the length of `text`."""
    budget.spend(1 + len(text) // 16)
    return compile_pattern(pattern).search(text) is not None


def to_duration(value: Value) -> CelDuration:
    """Convert a string such as `1h30m` to a duration. Raises `EvaluationError` if it is invalid."""
    duration = parse_duration(str(value)) if isinstance(value, StringType) else None
    if duration is None:
        raise EvaluationError(f"{describe(value)} is not a valid duration: expected a string such as '90s' or '1h30m'")
    return duration


def aggregate(operation: str, values: Iterable[Value]) -> Value:
    """Return the sum, mean, median, min or max of numbers, or NaN if any is NaN. Only `sum` accepts an empty list."""
    operands = numbers(values, operation)
    if not operands and operation != "sum":
        raise EvaluationError(f"cannot compute the {operation} of an empty list")
    if any(math.isnan(operand) for operand in operands):
        return DoubleType(math.nan)
    functions: Mapping[str, Callable[[list[int | float]], int | float]] = {
        "sum": _sum_in_order,
        "mean": lambda terms: _sum_in_order(terms) / len(terms),
        "median": statistics.median,
        "min": min,
        "max": max,
    }
    return calculate(operation, lambda *terms: functions[operation](list(terms)), *map(_to_cel_number, operands))


def _sum_in_order(terms: Iterable[int | float]) -> int | float:
    """Add the terms from left to right, so that floats are rounded as in Argo's expression language (expr-lang).

    The built-in `sum()` is not used, because its rounding varies between Python versions.
    """
    return reduce(operator.add, terms, 0)
