"""Puts plain numbers into the shape in which a metric's conditions read them, such as a list or a map."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import lru_cache

from bluegreen.core.conditions import VARIABLES, ConditionError
from bluegreen.core.conditions.parser import parse
from bluegreen.core.spec import JSON, Metric
from bluegreen.testing.simulator.result_slots import LENGTH, Slot, slots_of

type _Shape = Mapping[str | int, "_Shape"]
"""The keys or indexes that conditions read in a value, each with its own shape. A plain value has none."""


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
    slots = [slot for source in (success, failure) for slot in _slots_in(source)]
    # A length alone suggests a list, but maps have a length too. So those slots come last, and yield to the others.
    for slot in sorted(slots, key=lambda slot: slot[-1:] == (LENGTH,)):
        branch = shape
        for key in slot[1:] if both else slot:
            if branch and (key == LENGTH or isinstance(key, int) != isinstance(next(iter(branch)), int)):
                break
            branch = branch.setdefault(0 if key == LENGTH else key, {})
    return shape


def _slots_in(source: str) -> list[Slot]:
    try:
        return slots_of(parse(source, VARIABLES))
    except ConditionError:
        return []
