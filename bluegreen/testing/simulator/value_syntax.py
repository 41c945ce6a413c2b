"""Reads a metric's values from the command line, where they are written as in Python: `errors=Errors(0.05, 3)`."""

from __future__ import annotations

import ast
from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from bluegreen.testing.simulator.metric_series import Silence
from bluegreen.testing.simulator.metric_values import Errors, Noise, Recorded, StepChange, Value

_CALLS: Final[Mapping[str, Callable[..., Value]]] = {
    "Errors": Errors,
    "Noise": Noise,
    "Recorded": Recorded,
    "Recorded.from_csv": Recorded.from_csv,
    "StepChange": StepChange,
}
_FORMS: Final = (
    "use a number such as 0.05, a quoted string, true or false, a CSV file, Noise(MEAN, DEVIATION), "
    "Errors(RATE, REQUESTS_PER_S), StepChange(BEFORE, AFTER, AT_S), Silence.NO_DATA, Silence.NAN, Silence.ERROR, "
    "or a map such as {p99: 200, success: 1}"
)


def parse_values(assignments: Iterable[str]) -> dict[str, Value]:
    """Return the values by metric name, from strings of the form `METRIC=VALUE`. The text is never executed.

    Raises `ValueError` for an invalid or repeated assignment.
    """
    values: dict[str, Value] = {}
    for assignment in assignments:
        name, _, text = (part.strip() for part in assignment.partition("="))
        if not name or not text:
            raise ValueError(f"{assignment!r} is not of the form METRIC=VALUE, such as errors=0.05")
        if name in values:
            raise ValueError(f"metric {name} is given twice; give the fields of one result as a map")
        try:
            is_file = text.lower().endswith(".csv")
            values[name] = Recorded.from_csv(text) if is_file else _value(ast.parse(text, mode="eval").body)
        except SyntaxError, RecursionError, MemoryError:
            raise ValueError(f"cannot read {assignment!r}; {_FORMS}") from None
        except (TypeError, OverflowError) as error:
            raise ValueError(f"cannot read {assignment!r}: {error}; {_FORMS}") from None
    return values


def _value(node: ast.expr) -> Any:
    match node:
        case ast.Call(func, args, keywords) if ast.unparse(func) in _CALLS:
            named = {str(keyword.arg): _value(keyword.value) for keyword in keywords}
            return _CALLS[ast.unparse(func)](*map(_value, args), **named)
        case ast.Dict(keys, items):
            return {_field_name(key): _value(item) for key, item in zip(keys, items, strict=True)}
        case ast.List(items) | ast.Tuple(items):
            return [_value(item) for item in items]
        case ast.Name("true" | "false" as word):
            return word == "true"
        case ast.Attribute(ast.Name("Silence"), name) if name in Silence.__members__:
            return Silence[name]
        case ast.Constant(int() | float() | str() as constant):
            return constant
        case ast.UnaryOp(ast.USub(), ast.Constant(int() | float() as number)):
            return -number
    raise SyntaxError


def _field_name(key: ast.expr | None) -> str:
    if isinstance(key, ast.Name | ast.Attribute):
        return ast.unparse(key)
    if isinstance(key, ast.Constant):
        return str(key.value)
    raise SyntaxError
