"""Finds the numbers to chart in a metric's measurements, and their thresholds in its conditions.

- `result[0] >= 0.95`, `result.p95 < 300` and `all(result, {# < 5})` give the value and its threshold.
- `result > 1 && result < 9` gives one chart with both thresholds.
- `result.p95 < 300 && result.errors < 5` gives a chart for each value, up to four.
- `result.preview < result.active * 1.2` gives the values of both revisions, without a threshold.
- Any other condition, such as `result[0] * 100 > 95`, gives the values without a threshold.

Errors, empty results, text, NaN and infinity appear in a row below the plot.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import islice
from typing import Final

from attrs import frozen

from bluegreen.core.conditions import VARIABLES, ConditionError
from bluegreen.core.conditions.parser import parse
from bluegreen.core.conditions.syntax_tree import Node
from bluegreen.core.json_values import decoded
from bluegreen.core.spec import JSON
from bluegreen.reports.gates import MetricSection

CHARTS_MAX: Final = 4
"""Maximum number of charts for one metric."""
VALUES_MAX: Final = 100
"""Maximum number of values of one measurement in a chart."""
LARGEST: Final = 1e300
"""Larger numbers are treated like infinity, so that computing the axis cannot overflow."""
_NEGATED: Final = {"<": ">=", "<=": ">", ">": "<=", ">=": "<", "==": "!=", "!=": "=="}
_MIRRORED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<=", "==": "==", "!=": "!="}
_CONVERSIONS: Final = ("asFloat", "float", "double", "asInt")

type ValuePath = tuple[str | int, ...]
"""The keys and indexes that lead from `result` to a number or to a list of numbers."""


@frozen
class Threshold:
    """A comparison of the value at `path` with a constant, in the `success` or the `failure` condition (`kind`).

    `decisive` is True if a value on the bad side cannot pass, whatever the rest of the condition gives.
    """

    path: ValuePath
    kind: str
    operator: str
    value: float
    decisive: bool

    @property
    def bad_side(self) -> str:
        """`above` or `below` if no value on that side of the threshold can pass, and otherwise an empty string."""
        if not self.decisive or self.operator in ("==", "!="):
            return ""
        return "above" if self.operator.startswith("<") == (self.kind == "success") else "below"


@frozen
class ChartData:
    """The data of one chart. `values` has the finite numbers of each measurement, which may be none or several.

    `baseline` has those of the active revision, if the metric measures both revisions.
    """

    label: str
    values: tuple[tuple[float, ...], ...]
    baseline: tuple[tuple[float, ...], ...]
    thresholds: tuple[Threshold, ...]


def charts_of(metric: MetricSection) -> tuple[ChartData, ...]:
    """Return a chart for each value that has a threshold, or else for each number in the results.

    A metric without any number gets one chart without values, which shows only the verdicts.
    """
    if not metric.measurements:
        return ()
    results = [decoded(measurement.value) for measurement in metric.measurements]
    thresholds = thresholds_of(metric.success_condition, metric.failure_condition)
    compared = dict.fromkeys(threshold.path for threshold in thresholds)
    paths = [path for path in compared if any(_numbers_at(result, path) for result in results)]
    if not paths:
        paths = list(dict.fromkeys(path for result in results for path in islice(_paths_in(result, ()), 20)))
        paths = [path for path in paths if path[:1] != ("active",) or ("preview", *path[1:]) not in paths]
    charts = list[ChartData]()
    for path in paths[:CHARTS_MAX] or [()]:
        # If the conditions read only `result[0]`, the analysis evaluates every series, so the chart shows them all.
        source = () if list(compared) == [path] == [(0,)] else path
        values = tuple(_numbers_at(result, source) for result in results)
        both = path[:1] == ("preview",)
        baseline = tuple(_numbers_at(result, ("active", *path[1:])) for result in results) if both else ()
        label = "result" + "".join(f"[{key}]" if isinstance(key, int) else f".{key}" for key in path)
        charts.append(ChartData(label, values, baseline, tuple(limit for limit in thresholds if limit.path == path)))
    return tuple(charts)


def thresholds_of(success_condition: str, failure_condition: str) -> tuple[Threshold, ...]:
    """Return the comparisons of a part of `result` with a constant. Any other expression is skipped."""
    thresholds = list[Threshold]()
    for kind, source in (("success", success_condition), ("failure", failure_condition)):
        with suppress(ConditionError):  # an empty condition is an error too
            thresholds += _comparisons(parse(source, VARIABLES), kind, {"result": ()}, negated=False, decisive=True)
    return tuple(dict.fromkeys(thresholds))


def _comparisons(
    node: Node, kind: str, names: Mapping[str, ValuePath], *, negated: bool, decisive: bool
) -> Iterator[Threshold]:
    """Yield the thresholds in a condition. `names` has the path of each variable that is a part of the result."""
    if node.op == "!":
        yield from _comparisons(node.args[0], kind, names, negated=not negated, decisive=decisive)
    elif node.op in ("&&", "||"):
        needs_all = (node.op == "&&") != negated
        for operand in node.args:
            still = decisive and needs_all == (kind == "success")
            yield from _comparisons(operand, kind, names, negated=negated, decisive=still)
    elif node.op == "loop" and node.value in ("all", "exists"):
        collection, variable, body = node.args
        if (path := _path_of(collection, names)) is not None:
            still = decisive and ((node.value == "all") != negated) == (kind == "success")
            yield from _comparisons(body, kind, {**names, variable.value: path}, negated=negated, decisive=still)
    elif node.op in _NEGATED:
        left, right = node.args
        for subject, constant, operator in ((left, right, node.op), (right, left, _MIRRORED[node.op])):
            path = _path_of(subject, names)
            value = _number(constant.value) if constant.op == "literal" else None
            if path is not None and value is not None:
                yield Threshold(path, kind, _NEGATED[operator] if negated else operator, value, decisive)


def _path_of(node: Node, names: Mapping[str, ValuePath]) -> ValuePath | None:
    if node.op == "name":
        return names.get(node.value)
    if node.op == "call" and node.value in _CONVERSIONS:
        return _path_of(node.args[0], names)
    if node.op == "field":
        key = node.value
    elif node.op == "index" and node.args[1].op == "literal" and isinstance(node.args[1].value, str | int):
        key = node.args[1].value
    else:
        return None
    parent = _path_of(node.args[0], names)
    return None if parent is None else (*parent, key)


def _paths_in(value: JSON, path: ValuePath) -> Iterator[ValuePath]:
    if _numbers_at(value, ()):
        yield path
    elif isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _paths_in(child, (*path, key))


def _numbers_at(value: JSON, path: ValuePath) -> tuple[float, ...]:
    for key in path:
        if isinstance(value, list) and isinstance(key, int) and -len(value) <= key < len(value):
            value = value[key]
        else:
            value = value.get(key) if isinstance(value, dict) else None
    numbers = map(_number, value[:VALUES_MAX] if isinstance(value, list) else [value])
    return tuple(number for number in numbers if number is not None)


def _number(value: JSON) -> float | None:
    """Return a finite number, also from a string such as `"0.97"`. Return None for any other value."""
    if isinstance(value, bool) or not isinstance(value, int | float | str):
        return None
    try:
        number = float(value)
    except ValueError, OverflowError:
        return None
    return number if abs(number) <= LARGEST else None
