"""Renders a report as one HTML file, with no script and no external resource."""

from __future__ import annotations

import base64
import hashlib
from collections.abc import Iterable
from typing import Final
from xml.etree.ElementTree import Element, tostring

from bluegreen.reports.chart import draw
from bluegreen.reports.gates import GateSection, Grade, MetricSection
from bluegreen.reports.markup import add, tone_of
from bluegreen.reports.outline import Grid, Outline, measurement_grid
from bluegreen.reports.series import charts_of
from bluegreen.reports.style import STYLE
from bluegreen.reports.text import cleaned, split_conditions
from bluegreen.views.text import format_duration

_ICONS: Final = {
    Grade.PASSED: "M3.5 8.5l3 3 6-7",
    Grade.FAILED: "M4 4l8 8M12 4l-8 8",
    Grade.ERROR: "M8 3v6M8 12.5v.1",
    Grade.INCONCLUSIVE: "M5.5 5.5a2.5 2.5 0 1 1 2.5 2.5v1M8 12.5v.1",
    Grade.IGNORED: "M8 3v6M8 12.5v.1",
    Grade.PENDING: "M4.5 2.5h7l-7 11h7z",
    Grade.STOPPED: "M5 5h6v6H5z",
    Grade.SKIPPED: "M4 8h8",
    Grade.UPCOMING: "M3.5 8a4.5 4.5 0 1 0 9 0a4.5 4.5 0 1 0-9 0",
}
"""An SVG path for each verdict. Symbol characters would depend on the fonts of the reader's machine."""
_NOT_RUN: Final = (Grade.SKIPPED, Grade.UPCOMING)


def render(outline: Outline) -> str:
    """Return the report as an HTML document."""
    root, main = new_page(f"{outline.name}: {outline.headline}")
    _verdict(main, outline)
    add_sections(main, outline)
    return page_text(root)


def add_sections(main: Element, outline: Outline) -> None:
    """Append the revisions, the traffic, the gates with their charts, and the history. The dashboard shows them too."""
    if outline.revisions.rows or outline.routers.rows:
        add(main, "h2", "Revisions and traffic")
        for grid in (outline.revisions, outline.routers):
            if grid.rows:
                add_table(add(main, "section", css="card"), grid)
    if outline.gates:
        add(main, "h2", "Gates")
        for gate in outline.gates:
            _gate(main, gate)
    if outline.history.rows:
        add(main, "h2", "History")
        add_table(add(main, "section", css="card"), outline.history)


def new_page(title: str) -> tuple[Element, Element]:
    """Return the root and the `main` element of an empty page, which has the style sheet and allows no script."""
    policy = f"default-src 'none'; style-src {hash_source(STYLE)}; base-uri 'none'; form-action 'none'"
    root, _, body = new_document(title, STYLE, policy)
    return root, add(body, "main")


def new_document(title: str, style: str, policy: str = "") -> tuple[Element, Element, Element]:
    """Return the root, head and body of an empty document. `policy` is its Content Security Policy, if it has one."""
    root = Element("html", lang="en")
    head = add(root, "head")
    add(head, "meta", charset="utf-8")
    if policy:
        add(head, "meta", http_equiv="Content-Security-Policy", content=policy)
    add(head, "meta", name="viewport", content="width=device-width, initial-scale=1")
    add(head, "title", title)
    add(head, "style").text = style
    return root, head, add(root, "body")


def hash_source(text: str) -> str:
    """Return the expression with which a Content Security Policy allows exactly this style sheet or script."""
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def page_text(root: Element) -> str:
    """Return a page as an HTML document."""
    return f"<!DOCTYPE html>\n{tostring(root, encoding='unicode', method='html')}\n"


def _verdict(main: Element, outline: Outline) -> None:
    header = add(main, "header", css=f"card verdict {tone_of(outline.grade)}")
    heading = add(header, "h1")
    add_icon(heading, outline.grade)
    add(heading, "span", f"{outline.name}: {outline.headline}")
    add(header, "p", outline.traffic, "traffic")
    add_message(header, outline.why)
    add_facts(header, outline.facts)


def add_facts(parent: Element, facts: Iterable[tuple[str, str]]) -> None:
    """Append a row of labelled values."""
    listing = add(parent, "dl")
    for label, value in facts:
        fact = add(listing, "div")
        add(fact, "dt", label)
        add(fact, "dd", value)


def add_message(parent: Element, text: str) -> None:
    """Append a message. Lines after the first are usually a quoted log, so they keep their layout."""
    first, _, log = text.strip().partition("\n")
    if first:
        set_prose(add(parent, "p", css="why"), first)
    if log:
        add(parent, "pre", log)


def set_prose(element: Element, text: str) -> None:
    """Set the text of an element, with the conditions that it quotes as code."""
    element.text, *parts = split_conditions(cleaned(text))
    for condition, following in zip(parts[::2], parts[1::2], strict=True):
        add(element, "code", condition).tail = following


def _gate(main: Element, gate: GateSection) -> None:
    section = add(main, "section", css="card gate")
    duration = "" if gate.grade in _NOT_RUN else format_duration(round(gate.seconds))
    _heading(section, "h3", gate.name, gate.grade, " · ".join(filter(None, (gate.stage, duration))))
    if not (gate.metrics and gate.grade in (Grade.PASSED, Grade.FAILED) and gate.why.startswith("metric ")):
        add_message(section, gate.why)  # otherwise it only repeats the messages of the metrics
    for metric in gate.metrics:
        _metric(add(section, "div", css="metric"), metric)


def _metric(section: Element, metric: MetricSection) -> None:
    _heading(section, "h4", metric.name, metric.grade, "")
    if metric.grade not in _NOT_RUN:
        add_message(section, metric.why)
    for label, condition in metric.conditions:
        add(add(section, "p", f"{label} ", "condition"), "code", condition)
    for data in charts_of(metric):
        draw(section, metric, data)
    if metric.counts and not metric.measurements:
        add(section, "p", metric.counts, "condition")
    if metric.measurements:
        details = add(section, "details")
        add(details, "summary", metric.counts)
        add_table(details, measurement_grid(metric))


def _heading(parent: Element, tag: str, name: str, grade: Grade, note: str) -> None:
    row = add(parent, "div", css="heading")
    add(row, tag, name)
    add_icon(add(row, "span", css=f"badge {tone_of(grade)}"), grade).tail = str(grade)
    if note:
        add(row, "span", note, "note")


def add_icon(parent: Element, grade: Grade) -> Element:
    """Append the icon of a verdict, and return it."""
    icon = add(parent, "svg", css="icon", viewBox="0 0 16 16", aria_hidden="true")
    add(icon, "path", d=_ICONS[grade])
    return icon


def add_table(parent: Element, grid: Grid) -> None:
    """Append a table. On a narrow screen, the style sheet stacks each row's cells, labelled by `data-label`."""
    table = add(parent, "table")
    header = add(add(table, "thead"), "tr")
    for column in grid.columns:
        add(header, "th", column, scope="col")
    body = add(table, "tbody")
    for cells in grid.rows:
        row = add(body, "tr")
        for column, cell in zip(grid.columns, cells, strict=True):
            set_prose(add(row, "td", data_label=column), cell)
