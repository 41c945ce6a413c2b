"""Puts plain numbers into the shape in which a metric's conditions read them, such as a list or a map."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import lru_cache
from typing import Final, TypeAlias

from bluegreen.core.conditions import VARIABLES, ConditionError
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node
from bluegreen.core.spec import JSON, Metric

_Path: TypeAlias = tuple[str | int, ...]
_Shape: TypeAlias = Mapping[str | int, "_Shape"]
"""The keys or indexes that conditions read in a value, each with its own shape. A plain value has none."""

_LIST_FUNCTIONS: Final = frozenset({"max", "mean", "median", "min", "sum"})


def as_result(metric: Metric, value: JSON) -> JSON:
    """Return `value` as the metric's provider would return it, judging by what the metric's conditions read.

    `value` is a number, a list with one number for each time series, or a map of those by field name. For example, 3
    becomes `[3]` for `result[0]`, and `{"p99": 3}` for `result.p99`. A nested field can be named by its path
    (`latency.p99`) or by its last part (`p99`). Fields that the map lacks are left out, and other fields are kept.

    For a metric that measures both revisions, the result is that of one revision. A sequential test needs a map with
    `errors` and `requests`, or with `count` and `success` as from `load`.

    Raises `ValueError` if one number would have to fill several fields.
    """
    if metric.sequential_test is not None and not isinstance(value, Mapping):
        raise ValueError(f"metric {metric.name} has a sequential test, so it needs values for `errors` and `requests`")
    shape = _shape_of(metric)
    try:
        return _filled(shape, value)
    except _SeveralFields:
        fields = fields_of(metric)
        if isinstance(value, Mapping) or not all(fields):
            reads = "several items of a list, so one number is not enough: give a list of numbers"
        else:
            reads = f"{len(fields)} fields, so one number is not enough: give a value for each of {', '.join(fields)}"
        raise ValueError(f"the conditions of metric {metric.name} read {reads}") from None


def fields_of(metric: Metric) -> tuple[str, ...]:
    """Return the fields that the metric's conditions read, as paths without list indexes, such as `latency.p99`.

    The result is `("",)` if the conditions read a number or a list of numbers, or if there are none.
    """
    return tuple(dict.fromkeys(".".join(names) for names in _field_names(_shape_of(metric))))


class _SeveralFields(Exception):
    """One value was given where the conditions read several."""


def _field_names(shape: _Shape) -> Iterator[tuple[str, ...]]:
    if not shape:
        yield ()
    for key, child in shape.items():
        for names in _field_names(child):
            yield (key, *names) if isinstance(key, str) else names


def _filled(shape: _Shape, value: JSON) -> JSON:
    if not shape:
        return value
    key = next(iter(shape))
    if isinstance(key, int) and isinstance(value, list):
        return [_filled(shape.get(index, shape[key]), item) for index, item in enumerate(value)]
    if isinstance(key, str) and isinstance(value, Mapping):
        return _filled_map(shape, value)
    if len(shape) > 1:
        raise _SeveralFields
    item = _filled(shape[key], value)
    return [item] * (key + 1) if isinstance(key, int) else {key: item}


def _filled_map(shape: _Shape, values: Mapping[str, JSON]) -> JSON:
    result = {name: _filled(shape.get(name, {}), value) for name, value in values.items()}
    for key, child in shape.items():
        if key in values or not child:
            continue
        inner_names = {name for names in _field_names(child) for name in names}
        nested = [name for name in values if name.startswith(f"{key}.") or (name in inner_names and name not in shape)]
        if nested:
            result[str(key)] = _filled(child, {name.removeprefix(f"{key}."): values[name] for name in nested})
            result = {name: value for name, value in result.items() if name not in nested}
    return result


def _shape_of(metric: Metric) -> _Shape:
    return _shape(metric.success_condition, metric.failure_condition, metric.both)


@lru_cache(maxsize=1024)
def _shape(success: str, failure: str, both: bool) -> _Shape:
    shape: dict[str | int, JSON] = {}
    paths = [path for source in (success, failure) for path in _paths(source)]
    # A length alone suggests a list, but maps have a length too. So those paths come last, and yield to the others.
    for path in sorted(paths, key=lambda path: path[-1:] == (-1,)):
        branch = shape
        for key in path[1:] if both else path:
            if branch and (key == -1 or isinstance(key, int) != isinstance(next(iter(branch)), int)):
                break
            branch = branch.setdefault(0 if key == -1 else key, {})
    return shape


def _paths(source: str) -> list[_Path]:
    """Return the paths through which a condition reads the result. The index -1 marks a value whose length is read."""
    paths: list[_Path] = []
    try:
        _path_of(parse(source, VARIABLES), {"result": ()}, paths)
    except ConditionError:
        return []
    return paths


def _path_of(node: Node, variables: Mapping[str, _Path | None], paths: list[_Path]) -> _Path | None:
    """Return the part of the result that an expression yields, or None. Append all parts that it reads to `paths`."""
    if node.op == "name":
        return variables.get(node.value)
    if node.op == "loop":
        items = _path_of(node.args[0], variables, paths)
        item = None if items is None else (*items, 0)
        paths += [] if item is None else [item]
        _path_of(node.args[2], {**variables, node.args[1].value: item}, paths)
        return items if node.value == "filter" else None
    parents = [_path_of(argument, variables, paths) for argument in node.args]
    if not parents or parents[0] is None:
        return None
    function = node.value if node.op == "call" else ""
    if function == "default":
        return parents[0]
    if function == "size" or (function in _LIST_FUNCTIONS and len(parents) == 1):
        paths.append((*parents[0], -1 if function == "size" else 0))
        return None
    if node.op in ("field", "has"):
        key = node.value
    elif node.op == "index" or function == "lookup":
        literal = node.args[1].value if node.args[1].op == "literal" else 0
        key = literal if isinstance(literal, str) or (isinstance(literal, int) and 0 <= literal < 1000) else 0
    else:
        return None
    paths.append((*parents[0], key))
    return paths[-1]
