"""Renders a report as GitHub-flavoured Markdown, for a job summary.

No line starts with a user's text, except inside a code fence. Escaping inline syntax is therefore enough.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from attrs import frozen

from bluegreen.reports.gates import Mark
from bluegreen.reports.outline import Grid, Outline, measurement_grid
from bluegreen.reports.text import cleaned, split_conditions
from bluegreen.views.text import format_duration

SIZE_MAX: Final = 64 * 1024
"""Maximum size of a report, in bytes. GitHub drops a step's whole summary above 1 MiB, and other tools share it."""
CELL_MAX: Final = 400
"""Maximum length of a table cell, in characters."""
MEASUREMENTS_MAX: Final = 20
"""Maximum number of measurements listed for one metric. The newest are kept."""
_CUT: Final = "*This report was cut at 64 KiB. The HTML report is complete.*\n"
_ICONS: Final = {
    Mark.PASSED: "✅",
    Mark.FAILED: "❌",
    Mark.ERROR: "❌",
    Mark.INCONCLUSIVE: "❓",
    Mark.IGNORED: "⚠️",
    Mark.PENDING: "⏳",
    Mark.STOPPED: "⏹️",
    Mark.SKIPPED: "⏭️",
}
_ENTITIES: Final = {"&": "&amp;", "<": "&lt;", ">": "&gt;", "\\": "&#92;", "|": "&#124;", "\n": "<br>"}
_SYNTAX: Final = re.compile(r"[&<>\\|\n`*\[\]~$#@]|(?<![^\W_])_|_(?![^\W_])|:(?=//|[\w+-]+:(?!\w))|(?<=www)\.")
"""Inline syntax, including what starts a bare link, an emoji, a formula or a mention. `a_b` is not emphasis."""


@frozen
class _Block:
    """A part of the document. Its `rows` can be cut short, and `tail` then still closes what `head` opened."""

    head: str
    rows: tuple[str, ...] = ()
    tail: str = "\n"


def render(outline: Outline) -> str:
    """Return the report in at most `SIZE_MAX` bytes. The least important parts come last, and are cut first."""
    room = SIZE_MAX - len(_CUT) - 2  # appending to a file adds two newlines
    parts = list[str]()
    for block in _blocks(outline):
        room -= len((block.head + block.tail).encode())
        if room < 0:
            return "".join((*parts, _CUT))
        parts.append(block.head)
        for row in block.rows:
            room -= len(row.encode())
            if room < 0:
                return "".join((*parts, block.tail, _CUT))
            parts.append(row)
        parts.append(block.tail)
    return "".join(parts)


def _blocks(outline: Outline) -> Iterator[_Block]:
    yield _Block(f"## {_ICONS[outline.mark]} {_escaped(outline.name)}: {outline.headline}\n")
    yield _Block(f"**{_escaped(outline.traffic, 2000)}**\n")
    if why := cleaned(outline.why).strip():
        fence = "`" * max([3, *(len(run) + 1 for run in re.findall("`+", why))])
        yield _Block(f"{fence}text\n{why}\n{fence}\n" if "\n" in why else f"Details: {_escaped(why, 2000)}\n")
    yield _Block("", tuple(f"- {label}: {_escaped(value)}\n" for label, value in outline.facts))
    yield from _table("### Revisions\n\n", outline.revisions)
    if len(outline.routers.rows) > 1:
        yield from _table("### Routers\n\n", outline.routers)
    yield from _table("### Gates\n\n", _gate_grid(outline))
    yield from _folded("History", "", outline.history)
    for gate in outline.gates:
        for metric in gate.metrics:
            grid = measurement_grid(metric)
            notes = [f"- Metric: {_escaped(metric.name)} of {_escaped(gate.name)} ({metric.counts})\n"]
            notes += [f"- {label}: {_escaped(condition)}\n" for label, condition in metric.conditions]
            newest = Grid(grid.columns, grid.rows[-MEASUREMENTS_MAX:])
            yield from _folded(f"Last measurements of {metric.name}", "".join(notes) + "\n", newest)


def _gate_grid(outline: Outline) -> Grid:
    rows = list[tuple[str, ...]]()
    for gate in outline.gates:
        entries = [(gate.name, gate.mark, gate.seconds, gate.why)]
        entries += [(f"↳ {metric.name}", metric.mark, metric.seconds, metric.why) for metric in gate.metrics]
        for name, mark, seconds, why in entries:
            duration = "-" if mark is Mark.SKIPPED else format_duration(round(seconds))
            rows.append((name, f"{_ICONS[mark]} {mark}", duration, why))
    return Grid(("Gate", "Verdict", "Duration", "Detail"), tuple(rows))


def _folded(title: str, notes: str, grid: Grid) -> Iterator[_Block]:
    # Markdown is not parsed inside the summary, so the title is escaped as HTML, on one line.
    summary = "".join(_ENTITIES.get(char, char) for char in cleaned(title, CELL_MAX).replace("\n", " "))
    return _table(f"<details><summary>{summary}</summary>\n\n{notes}", grid, "\n</details>\n\n")


def _table(head: str, grid: Grid, tail: str = "\n") -> Iterator[_Block]:
    if grid.rows:
        header = _row(grid.columns) + "|---" * len(grid.columns) + "|\n"
        yield _Block(head + header, tuple(map(_row, grid.rows)), tail)


def _row(cells: tuple[str, ...]) -> str:
    return f"| {' | '.join(map(_escaped, cells))} |\n"


def _escaped(text: str, limit: int = CELL_MAX) -> str:
    """Return the text as inline Markdown that renders as that text, with the conditions that it quotes as code."""
    parts = (_SYNTAX.sub(_escape, part) for part in split_conditions(cleaned(text, limit)))
    return "".join(f"<code>{part}</code>" if index % 2 else part for index, part in enumerate(parts))


def _escape(match: re.Match[str]) -> str:
    return _ENTITIES.get(match[0], "\\" + match[0])
