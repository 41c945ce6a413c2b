"""Draws recorded series over days or weeks, with their thresholds and the periods in which runs failed.

Time is divided into `COLUMNS` columns, and a line keeps the lowest and the highest value of each. The size of a chart
is therefore independent of the number of samples, and no spike is lost. Periods, such as gaps, get a row of their own
below the plot, in which they are at least one column wide.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Sequence
from datetime import UTC, datetime
from itertools import groupby, pairwise
from statistics import median_low
from typing import Final
from xml.etree.ElementTree import Element

from attrs import define, field, frozen

from bluegreen.reports.backtest.content import TimeSeries
from bluegreen.reports.chart import PLOT_HEIGHT, ValueAxis, axis_for, draw_grid, draw_threshold
from bluegreen.reports.markup import add
from bluegreen.reports.series import LARGEST
from bluegreen.reports.text import cleaned

COLUMNS: Final = 800
LINES_MAX: Final = 4
"""More series than this are drawn as one line, which covers the range of them all."""
_GAP_STEPS: Final = 1.5
"""Two samples have a gap between them if they are further apart than this many usual steps."""
_LABEL_MAX: Final = 200
_ROW_HEIGHT: Final = 16
_TICK_STEPS_S: Final = (1, 10, 60, 300, 900, 3600, 3 * 3600, 6 * 3600, 43200, 86400, 2 * 86400, 7 * 86400)
_TICKS_MAX: Final = 8

type Span = tuple[float, float]
"""The start and the end of a period, in seconds since the epoch."""


@frozen
class TimeAxis:
    """The horizontal axis, in seconds since the epoch."""

    start: float
    end: float

    def fraction(self, time: float) -> float:
        """Return the position of a time, from 0 at the start to 1 at the end."""
        return (time - self.start) / max(self.end - self.start, 1.0)

    def column(self, time: float) -> int:
        """Return the column of a time. A time outside the axis gets the first or the last column."""
        return min(max(int(COLUMNS * self.fraction(time)), 0), COLUMNS - 1)

    def columns(self, spans: Iterable[Span]) -> set[int]:
        """Return the columns that the periods touch."""
        visible = ((start, end) for start, end in spans if end >= self.start and start <= self.end)
        return {column for start, end in visible for column in range(self.column(start), self.column(end) + 1)}


@define
class _Line:
    """One line of a chart. `extremes` has the lowest and the highest value of each column that has a number.

    `breaks` has the columns that are not connected to the column before. `gaps` and `not_numbers` have the columns in
    which samples are missing, or are NaN or infinite.
    """

    name: str
    extremes: dict[int, tuple[float, float]] = field(factory=dict[int, tuple[float, float]])
    breaks: set[int] = field(factory=set[int])
    gaps: set[int] = field(factory=set[int])
    not_numbers: set[int] = field(factory=set[int])

    def include(self, column: int, value: float) -> None:
        low, high = self.extremes.get(column, (value, value))
        self.extremes[column] = (min(low, value), max(high, value))


def _line_of(series: TimeSeries, axis: TimeAxis) -> _Line:
    line = _Line(series.name)
    steps = [later - earlier for earlier, later in pairwise(series.times)]
    longest_step = _GAP_STEPS * median_low(steps) if steps else 0.0
    before = axis.start
    is_broken = True
    for time, value in zip(series.times, series.values, strict=True):
        if not axis.start <= time <= axis.end:
            continue
        if time - before > longest_step:
            line.gaps |= axis.columns([(before, time)])
            is_broken = True
        before = time
        column = axis.column(time)
        if not abs(value) <= LARGEST:
            line.not_numbers.add(column)
            is_broken = True
            continue
        if is_broken and column not in line.extremes:
            line.breaks.add(column)
        is_broken = False
        line.include(column, value)
    if axis.end - before > longest_step:
        line.gaps |= axis.columns([(before, axis.end)])
    return line


def _merged(lines: Sequence[_Line], gaps: set[int]) -> _Line:
    merged = _Line(f"range of {len(lines):,} series")
    for line in lines:
        for column, extremes in line.extremes.items():
            for value in extremes:
                merged.include(column, value)
    blank = gaps.union(*(line.not_numbers for line in lines)) - merged.extremes.keys()
    merged.breaks = {column + 1 for column in blank}
    return merged


def draw_timeline(
    parent: Element,
    title: str,
    series: Sequence[TimeSeries],
    thresholds: Sequence[float],
    *,
    period: Span,
    failed: Iterable[Span],
    excluded: Iterable[Span],
) -> None:
    """Append a figure that shows the series during `period`, with a legend. `title` describes it to a screen reader."""
    time_axis = TimeAxis(*period)
    lines = [_line_of(one, time_axis) for one in series]
    gaps = set(range(COLUMNS)).intersection(*(line.gaps for line in lines))
    rows = [
        ("failed runs", "failed", time_axis.columns(failed)),
        ("excluded", "excluded", time_axis.columns(excluded)),
        ("gaps", "gap", gaps),
        ("no number", "gap", set[int]().union(*(line.not_numbers for line in lines))),
    ]
    rows = [row for row in rows if row[2] or row is rows[0]]
    lines = lines if len(lines) <= LINES_MAX else [_merged(lines, gaps)]
    numbers = [value for line in lines for extremes in line.extremes.values() for value in extremes]
    limits = [value for value in thresholds if abs(value) <= LARGEST]
    axis = axis_for([*numbers, *limits] or [0.0], margin=0.12)
    bottom = PLOT_HEIGHT + len(rows) * _ROW_HEIGHT + 4
    figure = add(parent, "figure", css="timeline")
    _legend(figure, lines, limits)
    svg = add(add(figure, "div", css="plot"), "svg", css="chart", width="100%", height=bottom + 22, role="img")
    add(svg, "title", title)
    draw_grid(svg, axis, nonnegative=min(numbers, default=0) >= 0)
    # This element stretches its columns to the width of the screen.
    plot = add(svg, "svg", height=bottom, viewBox=f"0 0 {COLUMNS} {bottom}", preserveAspectRatio="none")
    for index, (label, css, columns) in enumerate(rows):
        top = PLOT_HEIGHT + index * _ROW_HEIGHT + 4
        add(svg, "text", label, x=-8, y=top + 9, text_anchor="end")
        _path(plot, f"row {css}", _blocks(columns, top, 10))
        if css != "gap":
            _path(plot, f"band {css}", _blocks(columns, 0, PLOT_HEIGHT))
    for index, line in enumerate(lines):
        _path(plot, f"series s{index}", "".join(_strokes(line, axis)))
    for limit in limits:
        draw_threshold(svg, axis, limit)
    _time_labels(svg, time_axis, bottom)


def _path(parent: Element, css: str, commands: str) -> None:
    add(parent, "path", css=css).set("d", commands)  # `add` would shorten a long attribute


def _legend(figure: Element, lines: Sequence[_Line], limits: Sequence[float]) -> None:
    """Append the legend. It also names the thresholds, because a label in the plot would cover samples."""
    entries = [(f"series s{index}", line.name) for index, line in enumerate(lines)]
    if limits:
        entries.append(("threshold", f"threshold{'s' * (len(limits) > 1)} {', '.join(f'{x:.12g}' for x in limits)}"))
    legend = add(figure, "figcaption")
    for css, label in entries:
        entry = add(legend, "span")
        _path(add(entry, "svg", css="key", viewBox="0 0 16 16", aria_hidden="true"), css, "M0 8h16")
        add(entry, "span", cleaned(label, _LABEL_MAX))


def _strokes(line: _Line, axis: ValueAxis) -> Iterator[str]:
    """Yield the commands of an SVG path that passes through both extremes of each column."""
    last_y: float | None = None
    for column, (low, high) in sorted(line.extremes.items()):
        first, second = axis.y(low), axis.y(high)
        if last_y is not None and abs(second - last_y) < abs(first - last_y):
            first, second = second, first
        starts = last_y is None or column in line.breaks
        yield f"{'M' if starts else 'L'}{column} {first:g}"
        if starts or first != second:  # with its round cap, a stroke of no length shows a single sample
            yield f"V{second:g}"
        last_y = second


def _blocks(columns: set[int], top: int, height: int) -> str:
    """Return an SVG path with a rectangle for each run of neighbouring columns."""
    runs = groupby(enumerate(sorted(columns)), key=lambda pair: pair[1] - pair[0])
    blocks = ([column for _, column in run] for _, run in runs)
    return "".join(f"M{block[0]} {top}h{len(block)}v{height}h-{len(block)}z" for block in blocks)


def _time_labels(svg: Element, axis: TimeAxis, bottom: int) -> None:
    """Draw the time axis. On a narrow screen, the style sheet hides every second label."""
    add(svg, "line", css="axis", x1=0, x2="100%", y1=bottom, y2=bottom)
    rough = (axis.end - axis.start) / _TICKS_MAX
    step = next((step for step in _TICK_STEPS_S if step >= rough), 86400 * math.ceil(rough / 86400))
    times = range(math.ceil(axis.start / step) * step, math.floor(axis.end) + 1, step)
    for index, time in enumerate(time for time in times if axis.fraction(time) < 0.96):
        x = f"{100 * axis.fraction(time):.2f}%"
        pattern = "%b %d" if time % 86400 == 0 else "%H:%M" if step >= 60 else "%H:%M:%S"
        label = datetime.fromtimestamp(time, UTC).strftime(pattern)
        add(svg, "line", css="axis", x1=x, x2=x, y1=bottom, y2=bottom + 4)
        add(svg, "text", label, "minor" * (index % 2), x=x, y=bottom + 17, text_anchor="middle")
