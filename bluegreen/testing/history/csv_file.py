"""Reads recorded metrics from a CSV file. docs/reference/backtest.md lists the forms that it accepts."""

from __future__ import annotations

import os
from array import array
from collections.abc import Collection, Iterator
from datetime import tzinfo
from itertools import pairwise
from pathlib import Path
from typing import Final

from attrs import define, field

from bluegreen.errors import Problem, SpecError
from bluegreen.testing.history.csv_layout import CsvLayout, layout_of, names_of
from bluegreen.testing.history.csv_numbers import DecimalMark, ValueReader
from bluegreen.testing.history.csv_rows import CsvProblem, CsvText
from bluegreen.testing.history.csv_times import TimeReader, local_zone
from bluegreen.testing.history.series import POINTS_MAX, SERIES_MAX, MetricHistory, TimeSeries

_CONFLICTS_TOLERATED: Final = 20
"""A series may always lose this many values to repeated times. It may lose more if at least half of it remains."""


def read_csv(
    path: str | os.PathLike[str], *, timezone: str | tzinfo | None = None, wanted: Collection[str] = ()
) -> MetricHistory:
    """Read a CSV file, and return one series for each value column, or for each series that its rows name.

    `timezone` is the zone of times that have none, such as "Europe/Berlin" or "+01:00". The default is UTC. Samples are
    sorted by time, and the last row wins if a time is repeated. Values with units are converted to seconds, bytes or
    ratios. The result's `notes` report each such decision. A numeric column that `wanted` names is never ignored.

    Raises `SpecError`, with the file and the line, if the file is unreadable, invalid or ambiguous.
    """
    source = os.fspath(path)
    zone = local_zone(timezone) if isinstance(timezone, str) else timezone
    if zone is None and timezone is not None:
        remedy = "use a name such as Europe/Berlin or UTC, or an offset such as +01:00"
        raise SpecError([Problem(("timezone",), f"unknown time zone {timezone!r}", remedy)])
    try:
        return _history(layout_of(CsvText.read(Path(source)), wanted), zone, source)
    except CsvProblem as problem:
        place = f"{source}, line {problem.line}" if problem.line else source
        raise SpecError([Problem((place,), str(problem), problem.remedy)]) from None


@define
class _SeriesRows:
    """The samples of one series, in the order of the file.

    `second_times` maps the index of each local time that occurs twice, as daylight saving time ends, to the later time.
    """

    name: str
    heading: str
    reader: ValueReader
    times: array[float] = field(factory=lambda: array("d"))
    values: array[float] = field(factory=lambda: array("d"))
    lines: array[int] = field(factory=lambda: array("I"))
    second_times: dict[int, float] = field(factory=dict[int, float])


def _history(layout: CsvLayout, zone: tzinfo | None, source: str) -> MetricHistory:
    times = TimeReader(layout.zone or zone, lambda: ((line, layout.time_of(cells)) for line, cells in layout.rows()))
    mark = DecimalMark(
        lambda: ((line, cells[column]) for line, cells in layout.rows() for column in layout.values),
        prefers_point=layout.delimiter != ";" or layout.header == ["Series", "Time", "Value"],
    )
    all_rows = _read_rows(layout, times, mark)
    filled = [rows for rows in all_rows if rows.times]
    if not filled:
        raise CsvProblem(layout.first_line, "every value is missing", "export a period in which the metric has data")
    notes = [*layout.notes, *times.notes, *filter(None, [mark.note])]
    if len(filled) < len(all_rows) and layout.header:
        notes.append(f"ignored, as they are empty: {names_of(rows.name for rows in all_rows if not rows.times)}")
    if len(filled) > 1:
        notes.append(f"the file has {len(filled):,} series: {names_of(rows.name for rows in filled)}")
    first_notes = dict[str, str]()  # one note of each kind is enough for a file with many series
    series = list[TimeSeries]()
    for rows in filled:
        if rows.reader.note:
            first_notes.setdefault(rows.reader.note.partition(",")[0], rows.reader.note)
        _place_repeated_hours(rows, first_notes)
        series.append(_in_order(rows, first_notes))
    headings = tuple(rows.heading for rows in filled)
    return MetricHistory(tuple(series), source, (*notes, *first_notes.values()), headings=headings)


def _read_rows(layout: CsvLayout, times: TimeReader, mark: DecimalMark) -> list[_SeriesRows]:
    groups = dict[tuple[str, ...], list[_SeriesRows]]()
    points = 0
    for line, cells in layout.rows():
        time, second_time = times.read(layout.time_of(cells), line)
        labels = tuple([cells[column] for column in layout.labels])
        if labels not in groups:
            if (len(groups) + 1) * len(layout.values) > SERIES_MAX:
                raise CsvProblem(line, f"the file has more than {SERIES_MAX:,} series", "export fewer series")
            groups[labels] = [_SeriesRows(name, heading, ValueReader(mark)) for name, heading in _names(layout, labels)]
        for column, rows in zip(layout.values, groups[labels], strict=True):
            value = rows.reader.read(cells[column], line)
            if value is not None:
                if second_time != time:
                    rows.second_times[len(rows.times)] = second_time
                rows.times.append(time)
                rows.values.append(value)
                rows.lines.append(line)
                points += 1
        if points > POINTS_MAX:
            message = f"the file has more than {POINTS_MAX:,} values"
            raise CsvProblem(line, message, "export a shorter period or fewer series")
    return [rows for group in groups.values() for rows in group]


def _names(layout: CsvLayout, labels: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield the name and the heading of each series with these labels."""
    label = " ".join(filter(None, labels))
    for heading in map(layout.heading, layout.values):
        if len(layout.values) > 1:
            yield f"{label} {heading}".strip(), heading
        else:
            yield label or (heading if layout.header else "value"), heading


def _place_repeated_hours(rows: _SeriesRows, notes: dict[str, str]) -> None:
    """Decide from the order of the rows which local times belong to the second pass through a repeated hour."""
    if not rows.second_times:
        return
    is_newest_first = 2 * sum(earlier > later for earlier, later in pairwise(rows.times)) >= len(rows.times)
    hours = list[list[int]]()
    for index in sorted(rows.second_times, key=rows.times.__getitem__):
        if not hours or rows.times[index] - rows.times[hours[-1][0]] > 86400:
            hours.append([])
        hours[-1].append(index)
    for hour in hours:
        hour.sort(reverse=is_newest_first)
        steps = [rows.times[later] - rows.times[earlier] for earlier, later in pairwise(hour)]
        turns = [at for at, step in enumerate(steps) if step < 0] or [at for at, step in enumerate(steps) if step == 0]
        line = rows.lines[min(hour)]
        if len(turns) > 1:
            message = "this local time occurs twice as daylight saving time ends, and the rows are not in order"
            raise CsvProblem(line, message, "sort the rows as they were recorded, or export times in UTC")
        for index in hour[turns[0] + 1 :] if turns else ():
            rows.times[index] = rows.second_times[index]
        rule = "the order of the rows tells them apart" if turns else "the earlier one was used"
        notes.setdefault(rule, f"local times from line {line} occur twice as daylight saving time ends; {rule}")


def _in_order(rows: _SeriesRows, notes: dict[str, str]) -> TimeSeries:
    """Sort the samples by time, and keep the last row of each time."""
    if all(earlier < later for earlier, later in pairwise(rows.times)):
        return TimeSeries(rows.name, rows.times, rows.values)
    if any(earlier > later for earlier, later in pairwise(rows.times)):
        notes["order"] = "the rows were not in order of time, and were sorted"
    times = array("d")
    values = array("d")
    repeats = list[int]()
    conflicts = list[int]()
    for index in sorted(range(len(rows.times)), key=rows.times.__getitem__):
        if times and times[-1] == rows.times[index]:
            repeats.append(rows.lines[index])
            if repr(values[-1]) != repr(rows.values[index]):  # as text, NaN equals NaN
                conflicts.append(rows.lines[index])
            values[-1] = rows.values[index]
        else:
            times.append(rows.times[index])
            values.append(rows.values[index])
    if len(conflicts) > max(_CONFLICTS_TOLERATED, len(times)):
        message = f"most rows repeat a time with another value ({len(conflicts):,} of {len(rows.times):,})"
        raise CsvProblem(min(conflicts), message, "export times with all digits, and each series in its own column")
    if repeats:
        notes.setdefault(
            "conflicts" if conflicts else "repeats",
            f"repeated timestamps: {len(repeats):,} (first in line {min(repeats)}), {len(conflicts):,} of them with "
            "another value; the last row of each time was used",
        )
    return TimeSeries(rows.name, times, values)
