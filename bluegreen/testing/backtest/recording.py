"""Looks up what a metric's query would have returned at any time in its history. Times are integer microseconds."""

from __future__ import annotations

import statistics
from array import array
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Final

from attrs import evolve

from bluegreen.core.spec import JSON, Comparison, Metric
from bluegreen.metrics import promql
from bluegreen.testing.history.series import MetricHistory, TimeSeries
from bluegreen.testing.simulator.result_shapes import as_result, fields_of

type Row = list[float | None]
"""The newest value of each series at one time, or None for a series without data."""

SECOND: Final = 1_000_000
STALE_AFTER: Final = 300 * SECOND
"""The age beyond which a sample is no data, unless the usual step of its series is longer."""


def microseconds(seconds: float) -> int:
    """Convert seconds to whole microseconds, which is the resolution of the engine's clock."""
    return round(seconds * SECOND)


class Recording:
    """The history of one metric, which must have a sample.

    - `fields`: the indexes of the series that make up each field of the result. A result without fields has the key "".
    - `changes`: the times at which a sample appears or becomes stale, after a first entry for the time before.
    - `first`, `last`, `step`: the first and last sample's time, and the usual time between samples (0 if unknown).

    Raises `ValueError` if the series do not fit the metric's conditions.
    """

    def __init__(self, metric: Metric, history: MetricHistory) -> None:
        self.metric = metric
        self.source = history.source
        self.both = metric.both
        recorded = [series for series in history.series if len(series.times)]
        named = metric.query.get("queries") if metric.provider == "prometheus" else None
        self._queries: Mapping[str, JSON] = named if isinstance(named, Mapping) else {}
        self._is_file = history.step_s is None
        by_field = _by_field(metric, recorded) if self._is_file else _by_query(metric, history)
        self.series = [series for members in by_field.values() for series in members]
        positions = iter(range(len(self.series)))
        self.fields = {name: [next(positions) for _ in members] for name, members in by_field.items()}
        self._lists = {name for name in self.fields if self._is_list(name, history)}
        # `as_result` needs only the conditions, and is faster without a query to search for `{{revision}}`.
        self._shape = evolve(metric, query={}, comparison=Comparison() if self.both else None)
        self._columns = [_Column(series, history.step_s) for series in self.series]
        self.first = min(column.times[0] for column in self._columns if column.times)
        self.last = max(column.times[-1] for column in self._columns if column.times)
        self.step = max(self._columns, key=lambda column: len(column.times)).step
        changes = {self.first - 1}
        for column in self._columns:
            changes.update(column.times, column.expiries())
        self.changes = sorted(changes)
        self._needs_shaping = False
        example = self.result([1.0] * len(self.series))
        self._needs_shaping = self._is_file and as_result(self._shape, example) != example

    def _is_list(self, name: str, history: MetricHistory) -> bool:
        if len(self.fields[name]) > 1:
            return True
        if not self._is_file:
            return history.queries.get(name, bool(history.is_list))
        query = self._queries.get(name) if name else self.metric.query.get("query")
        return self.metric.provider == "prometheus" and isinstance(query, str) and promql.gives_list(query)

    def sample_times(self) -> list[int]:
        """Return the times at which any series has a sample."""
        return sorted({time for column in self._columns for time in column.times})

    def row(self, time: int) -> Row:
        """Return the newest value of each series at or before `time`."""
        row: Row = []
        for column in self._columns:
            index = bisect_right(column.times, time) - 1
            row.append(column.values[index] if index >= 0 and time - column.times[index] <= column.lifetime else None)
        return row

    def values_at_changes(self) -> Row:
        """Return the value of the first series at each of `changes`."""
        return [self.row(time)[0] for time in self.changes]

    def has_data(self, row: Row) -> bool:
        """Return False if a row is no data: it is empty, or a file has a gap in a column that the verdict needs."""
        if None not in row:
            return True
        missing = [name for name, indexes in self.fields.items() if all(row[index] is None for index in indexes)]
        if len(missing) == len(self.fields):
            return False
        return not self._is_file or not set(missing) - ({"errors"} if self.metric.sequential_test else set())

    def result(self, row: Row) -> JSON:
        """Return a row that has data as the metric's provider would return it."""
        values: dict[str, JSON] = {}
        for name, indexes in self.fields.items():
            present = [row[index] for index in indexes if row[index] is not None]
            values[name] = present if name in self._lists or not present else present[0]
        value = values.get("", values)
        return as_result(self._shape, value) if self._needs_shaping else value

    def empty_result(self) -> JSON:
        """Return the value that the metric's provider gives for no data."""
        if self._queries:
            return {name: [] for name in self._queries}
        is_list = self.metric.provider == "prometheus" or isinstance(self.result([1.0] * len(self.series)), list)
        return [] if is_list else None

    def labels(self, row: Row) -> JSON:
        """Return the labels of the series that have data in a row, in the same arrangement as their values."""
        labels = {
            name: [dict(self.series[index].labels) for index in indexes if row[index] is not None]
            for name, indexes in self.fields.items()
        }
        return labels.get("", labels)


class _Column:
    """One series, with its usual `step` and the `lifetime` of its samples."""

    def __init__(self, series: TimeSeries, query_step_s: float | None) -> None:
        self.times = array("q", [round(time * SECOND) for time in series.times])
        self.values = series.values
        gaps = [later - earlier for earlier, later in pairwise(self.times)]
        self.step = statistics.median_low(gaps) if gaps else 0
        self.lifetime = max(STALE_AFTER, self.step)
        if query_step_s is not None:  # The server has already applied its own staleness rule.
            self.step = microseconds(query_step_s)
            self.lifetime = self.step - 1

    def expiries(self) -> list[int]:
        """Return the times at which the series goes stale."""
        before_gaps = [earlier for earlier, later in pairwise(self.times) if later - earlier > self.lifetime + 1]
        return [time + self.lifetime + 1 for time in (*before_gaps, *self.times[-1:])]


def _by_query(metric: Metric, history: MetricHistory) -> dict[str, list[TimeSeries]]:
    """Assign the series from a server to the fields of the metric's result, which are its named queries."""
    fields = {name: [entry for entry in history.series if entry.query == name] for name in history.queries or ("",)}
    if metric.sequential_test is not None and fields.get("errors") == []:
        # A counter for errors often exists only after the first error, but an injection needs a series to change.
        fields["errors"] = [TimeSeries("errors", (), (), query="errors")]
    return fields


def wanted_columns(metric: Metric) -> tuple[str, ...]:
    """Return the headings by which the metric may select the columns of a file."""
    counts = ("errors", "requests", "count", "success") if metric.sequential_test else ()
    return (*counts, *(heading for name in fields_of(metric) if name for heading in (name, name.rpartition(".")[2])))


def _by_field(metric: Metric, series: Sequence[TimeSeries]) -> dict[str, list[TimeSeries]]:
    """Assign the columns of a file to the fields of the metric's result, by their headings."""
    headings = {entry.name.strip().casefold(): entry for entry in series}
    if metric.both and {"preview", "active"} <= headings.keys():
        raise ValueError(
            f"metric {metric.name} reads one history for both revisions, so it cannot compare the columns preview and "
            "active: remove one of them, and use --inject for a regression"
        )
    fields = [name for name in fields_of(metric) if name]
    if metric.sequential_test is not None:
        from_load = "requests" not in headings and {"count", "success"} <= headings.keys()
        fields = list(dict.fromkeys((*(("count", "success") if from_load else ("errors", "requests")), *fields)))
    if not fields:
        return {"": list(series)}
    columns = {
        name: headings.get(name.casefold()) or headings.get(name.rpartition(".")[2].casefold()) for name in fields
    }
    if all(columns.values()):
        return {name: [column] for name, column in columns.items() if column}
    if len(fields) == 1 and len(series) == 1:
        return {fields[0]: list(series)}
    missing = " and one named ".join(name for name, column in columns.items() if not column)
    present = ", ".join(entry.name for entry in series[:10])
    raise ValueError(f"metric {metric.name} needs a column named {missing} (the file has: {present})")
