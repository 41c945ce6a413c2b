"""The values that a simulation measured, and their text form for a failed test's report."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from typing import Final, NamedTuple

from bluegreen.core.spec import JSON
from bluegreen.testing.trace.timeline import format_clock

_WIDTH: Final = 116


class MeasuredValue(NamedTuple):
    """The result of one simulated measurement. `at_s` is the simulated time, and `build` is the build's name."""

    at_s: float
    build: str
    metric: str
    value: JSON


def measured_lines(measured: Sequence[MeasuredValue], began_s: float) -> Iterator[str]:
    """Yield the values of each build and metric in order, each with its time since `began_s`. Repeats are counted."""
    series: dict[tuple[str, str], list[MeasuredValue]] = {}
    for entry in measured:
        series.setdefault((entry.metric, entry.build), []).append(entry)
    for (metric, build), entries in series.items():
        yield f"Measured values of {metric} for {build}:"
        line = ""
        for text, group in groupby(entries, key=lambda entry: _text(entry.value)):
            equal = list(group)
            cell = f"{text} at {format_clock(equal[0].at_s - began_s, 0)}"
            cell += f" ({len(equal)} times)" if len(equal) > 1 else ""
            if line and len(line) + len(cell) > _WIDTH:
                yield f"  {line},"
                line = ""
            line += f", {cell}" if line else cell
        yield f"  {line}"


def _text(value: JSON) -> str:
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{name}: {_text(item)}" for name, item in value.items()) + "}"
    if isinstance(value, list):
        return _text(value[0]) if len(value) == 1 else f"[{', '.join(map(_text, value))}]"
    return f"{value:.6g}" if isinstance(value, float) else json.dumps(value)
