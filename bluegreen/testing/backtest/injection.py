"""Regressions that are injected into recorded values, such as `latency=*1.2`."""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from typing import Final

from attrs import frozen

from bluegreen.errors import did_you_mean
from bluegreen.testing.backtest.recording import Recording, Row
from bluegreen.testing.simulator.result_shapes import fields_of

_CHANGE: Final = re.compile(r"([*/+-])\s*((?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:[eE][+-]?[0-9]+)?)\s*(%?)")
FORMS: Final = "write NAME=*1.2 or NAME=/2 to scale the values, or NAME=+0.05 or NAME=-0.02 to shift them"


@frozen
class Regression:
    """A change to a metric's values: `operator` (`*`, `/`, `+` or `-`) with `amount`.

    `field` is the changed field of the result. "" is the whole result or, for a sequential test, the error rate.
    """

    field: str
    operator: str
    amount: float

    def text(self, metric: str) -> str:
        """Return the regression in the form that `backtest` accepts."""
        return f"{metric}{'.' * bool(self.field)}{self.field}={self.operator}{self.amount:.12g}"

    def changed(self, value: float) -> float:
        """Return one value with the regression applied."""
        if self.operator == "*":
            return value * self.amount
        if self.operator == "/":
            return value / self.amount
        return value + self.amount if self.operator == "+" else value - self.amount

    def row_function(self, recording: Recording) -> Callable[[Row], Row]:
        """Return a function that applies the regression to a row. It does not change its argument."""
        if not self.field and recording.metric.sequential_test is not None:
            return lambda row: self._with_error_rate(recording, row)
        indexes = recording.fields[self.field]

        def changed_row(row: Row) -> Row:
            row = row.copy()
            for index in indexes:
                if (value := row[index]) is not None:
                    row[index] = self.changed(value)
            return row

        return changed_row

    def _with_error_rate(self, recording: Recording, row: Row) -> Row:
        rate = error_rate(recording, row)
        if rate is None:
            return row
        new_rate = min(1.0, max(0.0, self.changed(rate)))
        row = row.copy()
        if "requests" not in recording.fields:
            row[recording.fields["success"][0]] = 1 - new_rate
            return row
        indexes = recording.fields["errors"]
        if rate:
            for index in indexes:
                if (errors := row[index]) is not None:
                    row[index] = errors * (new_rate / rate)
        else:
            row[indexes[0]] = new_rate * _total(recording, row, "requests")
        return row


def error_rate(recording: Recording, row: Row) -> float | None:
    """Return the share of failed requests in a row of a sequential test, or None if the row has no valid counts."""
    if "requests" in recording.fields:
        requests = _total(recording, row, "requests")
        rate = _total(recording, row, "errors") / requests if 0 < requests < math.inf else math.nan
    else:
        rate = 1 - _total(recording, row, "success") if _total(recording, row, "count") > 0 else math.nan
    return rate if 0 <= rate < math.inf else None


def _total(recording: Recording, row: Row, name: str) -> float:
    return sum([row[index] or 0.0 for index in recording.fields.get(name, ())])


def parse_change(text: str) -> tuple[str, float]:
    """Return the operator and the amount of a change such as `*1.2`. Raises `ValueError` with a remedy."""
    match = _CHANGE.fullmatch(text.strip())
    if match is None or not math.isfinite(amount := float(match[2])):
        raise ValueError(f"invalid change; {FORMS}")
    operator = match[1]
    if match[3] and operator in "+-":
        factor = 1 + amount / 100 if operator == "+" else 1 - amount / 100
        remedy = f"write *{factor:g} for a relative change, or {operator}{amount / 100:g} for points of a ratio"
        raise ValueError(f"a percentage is ambiguous; {remedy}")
    if match[3]:
        raise ValueError(f"a factor cannot be a percentage; write {operator}{amount / 100:g}")
    if operator == "/" and not amount:
        raise ValueError("cannot divide by 0; use a number above 0")
    return operator, amount


def judged_fields(recording: Recording) -> list[str]:
    """Return the recorded fields that the metric's verdict depends on. For a sequential test, "" is the error rate."""
    if recording.metric.sequential_test is not None:
        return [""]
    read = {name.partition(".")[0] for name in fields_of(recording.metric)}
    fields = [name for name, indexes in recording.fields.items() if indexes]
    return [name for name in fields if name.partition(".")[0] in read] or fields


def injected_field(recording: Recording, name: str) -> str:
    """Return the field that an injection changes, given the `name` after the metric's. Raises `ValueError`."""
    metric = recording.metric.name
    if not name:
        fields = judged_fields(recording)
        if len(fields) > 1:
            choices = ", ".join(f"{metric}.{field}" for field in fields)
            raise ValueError(f"metric {metric} has several fields; name one of {choices}")
        return fields[0]
    named = {field: field for field in recording.fields if field}
    known = {**{field.rpartition(".")[2]: field for field in named}, **named}
    if name not in known:
        remedy = did_you_mean(name, known, f"available: {', '.join(named)}" if named else f"write {metric}=...")
        raise ValueError(f"metric {metric} has no field {name}; {remedy}")
    return known[name]
