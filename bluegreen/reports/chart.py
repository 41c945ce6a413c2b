"""Draws a metric's measurements and thresholds as inline SVG.

Horizontal positions are percentages and vertical positions are pixels. The chart therefore fits any screen width, and
its text keeps its size. Each verdict has its own marker shape, so the chart does not depend on colour.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import pairwise
from typing import Final
from xml.etree.ElementTree import Element

from attrs import frozen

from bluegreen.core.runs import Measurement
from bluegreen.core.units import plural
from bluegreen.reports.gates import Grade, MetricSection, grade_of
from bluegreen.reports.markup import add, tone_of
from bluegreen.reports.series import ChartData, Threshold
from bluegreen.reports.text import time_of_day

PLOT_HEIGHT: Final = 150
"""Height of the plot, in pixels."""
_LANE_HEIGHT: Final = 28
"""Height of the row below the plot for measurements without a number, in pixels."""
_CROWDED: Final = 60
"""With more measurements than this, the markers of those that passed are drawn smaller."""
_SHAPES: Final = {
    Grade.PASSED: "M-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0",
    Grade.FAILED: "M-6-4l2-2 4 4 4-4 2 2-4 4 4 4-2 2-4-4-4 4-2-2 4-4z",
    Grade.ERROR: "M0-6l6 11h-12z",
    Grade.INCONCLUSIVE: "M0-6l6 6-6 6-6-6z",
}
_SQUARE: Final = "M-4-4h8v8h-8z"
_SYMBOLS: Final = {"<=": "≤", ">=": "≥", "==": "=", "!=": "≠"}


@frozen
class ValueAxis:
    """The vertical axis. `step` is the distance between its labels."""

    low: float
    high: float
    step: float

    def y(self, value: float) -> float:
        """Return the distance of a value from the top of the plot, in pixels."""
        return round(PLOT_HEIGHT * (self.high - value) / (self.high - self.low), 1)

    def ticks(self) -> list[float]:
        """Return the values that have a label."""
        first = math.ceil(self.low / self.step)
        return [index * self.step for index in range(first, math.floor(self.high / self.step) + 1)]


def axis_for(numbers: Sequence[float], margin: float = 0.2) -> ValueAxis:
    """Return an axis that covers these finite numbers, and a `margin` of their range on each side."""
    low = min(numbers)
    high = max(numbers)
    size = max(abs(low), abs(high))
    span = high - low
    if span <= max(size * 1e-6, 1e-100):  # the values are all but equal
        span = size / 2 if size > 1e-100 else 2.0
    margin *= span
    rough = (high - low + 2 * margin) / 6
    power = 10.0 ** math.floor(math.log10(rough))
    step = next(power * factor for factor in (1, 2, 5, 10, 20) if power * factor >= rough)
    return ValueAxis(low - margin, high + margin, step)


def draw(parent: Element, metric: MetricSection, data: ChartData) -> None:
    """Append a figure with the chart and its legend to `parent`."""
    measurements = metric.measurements
    numbers = [number for values in (*data.values, *data.baseline) for number in values]
    axis = axis_for([*numbers, *(threshold.value for threshold in data.thresholds)]) if numbers else None
    lane_top = PLOT_HEIGHT if axis else 0
    bottom = lane_top + (0 if all(data.values) else _LANE_HEIGHT)
    limits = "".join(f", {_threshold_text(threshold)}" for threshold in data.thresholds)
    description = f"{metric.name}: {plural(len(measurements), 'measurement')} of {data.label}{limits}"
    figure = add(parent, "figure")
    _legend(figure, measurements, data)
    svg = add(add(figure, "div", css="plot"), "svg", css="chart", width="100%", height=bottom + 22, role="img")
    add(svg, "title", description)
    positions = _positions(measurements)
    if axis:
        _background(svg, axis, data, nonnegative=min(numbers) >= 0)
        _trend(svg, axis, positions, data.baseline, "baseline")
        _trend(svg, axis, positions, data.values, "trend")
        for x, values in zip(positions, data.baseline, strict=False):
            for value in values:
                add(svg, "circle", css="active", cx=x, cy=axis.y(value), r=3)
    if bottom > lane_top:
        add(svg, "text", "no number", x=-8, y=lane_top + 18, text_anchor="end")
    add(svg, "line", css="axis", x1=0, x2="100%", y1=bottom, y2=bottom)
    add(svg, "text", time_of_day(measurements[0].finished_at), x=0, y=bottom + 17)
    if len(measurements) > 1:
        add(svg, "text", f"{time_of_day(measurements[-1].finished_at)} UTC", x="100%", y=bottom + 17, text_anchor="end")
    points = zip(positions, measurements, data.values, strict=True)
    for x, measurement, values in sorted(points, key=lambda point: grade_of(point[1]) is not Grade.PASSED):
        heights = [axis.y(value) for value in values] if axis else []
        for y in dict.fromkeys(heights or [lane_top + _LANE_HEIGHT / 2]):
            _point(svg, x, y, measurement, crowded=len(measurements) > _CROWDED)
    if axis:
        _threshold_labels(svg, axis, data.thresholds)


def _positions(measurements: Sequence[Measurement]) -> list[str]:
    """Return the horizontal position of each measurement: by time, or evenly spaced if the times do not increase."""
    times = [measurement.finished_at.timestamp() for measurement in measurements]
    if len(times) == 1:
        return ["50%"]
    if any(later <= earlier for earlier, later in pairwise(times)):
        times = [float(index) for index in range(len(times))]
    return [f"{3 + 94 * (time - times[0]) / (times[-1] - times[0]):.2f}%" for time in times]


def _background(svg: Element, axis: ValueAxis, data: ChartData, *, nonnegative: bool) -> None:
    """Draw the ranges in which a value cannot pass, the grid and the thresholds."""
    for threshold in data.thresholds:
        y = axis.y(threshold.value)
        if threshold.bad_side:
            top, height = (0.0, y) if threshold.bad_side == "above" else (y, round(PLOT_HEIGHT - y, 1))
            add(svg, "rect", css="zone", x=0, y=top, width="100%", height=height)
    draw_grid(svg, axis, nonnegative=nonnegative)
    for threshold in data.thresholds:
        draw_threshold(svg, axis, threshold.value)


def draw_grid(svg: Element, axis: ValueAxis, *, nonnegative: bool) -> None:
    """Draw a labelled line at each tick. If the values are `nonnegative`, the ticks below 0 are left out."""
    for tick in axis.ticks():
        if tick >= 0 or not nonnegative:
            y = axis.y(tick)
            add(svg, "line", css="grid", x1=0, x2="100%", y1=y, y2=y)
            add(svg, "text", _number_text(tick), x=-8, y=round(y + 4, 1), text_anchor="end")


def draw_threshold(svg: Element, axis: ValueAxis, value: float) -> None:
    """Draw a dashed line at this value."""
    add(svg, "line", css="threshold", x1=0, x2="100%", y1=axis.y(value), y2=axis.y(value))


def _threshold_labels(svg: Element, axis: ValueAxis, thresholds: Sequence[Threshold]) -> None:
    """Label each threshold on its bad side, where there are usually no points. Labels never overlap each other."""
    taken = -math.inf
    both_kinds = len({threshold.kind for threshold in thresholds}) > 1
    for threshold in sorted(thresholds, key=lambda threshold: -threshold.value):
        taken = max(axis.y(threshold.value) + (15 if threshold.bad_side == "below" else -6), taken + 14)
        label = f"{threshold.kind} " * both_kinds + f"threshold {threshold.value:.12g}"
        add(svg, "text", label, "limit", x=8, y=round(taken, 1))


def _trend(
    svg: Element, axis: ValueAxis, positions: Sequence[str], values: Sequence[tuple[float, ...]], css: str
) -> None:
    """Connect neighbouring measurements that have exactly one value each."""
    for (x1, before), (x2, after) in pairwise(zip(positions, values, strict=False)):
        if len(before) == len(after) == 1:
            add(svg, "line", css=css, x1=x1, y1=axis.y(before[0]), x2=x2, y2=axis.y(after[0]))


def _point(svg: Element, x: str, y: float, measurement: Measurement, *, crowded: bool) -> None:
    grade = grade_of(measurement)
    point = add(svg, "svg", css=f"point {tone_of(grade)}", x=x, y=y, overflow="visible")
    shape = add(point, "path", d=_SHAPES.get(grade, _SQUARE))
    if crowded and grade is Grade.PASSED:
        shape.set("transform", "scale(.45)")
    add(shape, "title", f"{time_of_day(measurement.finished_at)} {grade}: {measurement.why}")


def _legend(figure: Element, measurements: Sequence[Measurement], data: ChartData) -> None:
    legend = add(figure, "figcaption")
    add(legend, "code", data.label)
    grades = set(map(grade_of, measurements))
    for grade in (grade for grade in Grade if grade in grades):
        key = add(add(legend, "span"), "svg", css=f"key {tone_of(grade)}", viewBox="-7 -7 14 14", aria_hidden="true")
        add(key, "path", d=_SHAPES.get(grade, _SQUARE))
        key.tail = str(grade)
    if any(data.baseline):
        key = add(add(legend, "span"), "svg", css="key", viewBox="-7 -7 14 14", aria_hidden="true")
        add(key, "circle", css="active", r=3)
        key.tail = "Active revision"


def _threshold_text(threshold: Threshold) -> str:
    return f"{threshold.kind} {_SYMBOLS.get(threshold.operator, threshold.operator)} {threshold.value:.12g}"


def _number_text(number: float) -> str:
    """Format an axis label, with an SI suffix for a large number: `0.995`, `250k`."""
    for suffix, size in (("T", 1e12), ("G", 1e9), ("M", 1e6), ("k", 1e3)):
        if 10 * size <= abs(number) < 10_000 * size:
            return f"{number / size:.8g}{suffix}"
    return f"{number:.8g}"
