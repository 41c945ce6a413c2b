"""Renders a report as JUnit XML: one test suite for the attempt, and a test case for each gate or metric.

The first test case is the release itself. It fails unless the release succeeded, so the suite is never green after an
abort, a timeout or a pause, even if no gate failed.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from bluegreen.reports.gates import PROBLEMS, GateSection, Grade
from bluegreen.reports.outline import Grid, Outline, measurement_grid
from bluegreen.reports.text import cleaned


def render(outline: Outline) -> str:
    """Return the report as an XML document."""
    cases = [_release_case(outline)]
    for gate in outline.gates:
        cases += _gate_cases(outline.name, gate)
    totals = {"tests": str(len(cases)), "time": f"{outline.seconds:.3f}"}
    for attribute, tag in (("failures", "failure"), ("errors", "error"), ("skipped", "skipped")):
        totals[attribute] = str(sum(case.find(tag) is not None for case in cases))
    root = Element("testsuites", totals, name="bluegreen")
    started = f"{outline.started_at.astimezone(UTC):%Y-%m-%dT%H:%M:%S}"
    suite = SubElement(root, "testsuite", totals, name=f"{outline.namespace}/{outline.name}", timestamp=started)
    properties = SubElement(suite, "properties")
    for label, value in (*outline.facts, ("Revision ID", outline.revision)):
        SubElement(properties, "property", name=label.lower().replace(" ", "_"), value=value)
    suite.extend(cases)
    SubElement(suite, "system-out").text = "\n".join(_lines(outline.history))
    for element in root.iter():
        element.text = element.text and cleaned(element.text, None)
        element.attrib = {name: cleaned(value) for name, value in element.attrib.items()}
    indent(root)
    return f'<?xml version="1.0" encoding="utf-8"?>\n{tostring(root, encoding="unicode")}\n'


def _release_case(outline: Outline) -> Element:
    grade = outline.grade if outline.grade in (Grade.PASSED, Grade.ERROR) else Grade.FAILED
    message = f"{outline.headline} ({outline.reason})" + (f": {outline.why}" if outline.why else "")
    return _case(outline.name, "release", outline.seconds, grade, message, [outline.traffic])


def _gate_cases(rollout: str, gate: GateSection) -> Iterator[Element]:
    """Yield a case for each metric of an analysis, and one for the gate unless its metrics already give its verdict."""
    for metric in gate.metrics:
        details = [f"{label}: {condition}" for label, condition in metric.conditions]
        details += [metric.counts, *_lines(measurement_grid(metric))]
        yield _case(f"{rollout}.{gate.name}", metric.name, metric.seconds, metric.grade, metric.why, details)
    unexplained = gate.grade in PROBLEMS and not any(metric.grade in PROBLEMS for metric in gate.metrics)
    if unexplained or not gate.metrics:
        yield _case(rollout, gate.name, gate.seconds, gate.grade, gate.why, [])


def _case(classname: str, name: str, seconds: float, grade: Grade, message: str, details: list[str]) -> Element:
    case = Element("testcase", classname=classname, name=name, time=f"{seconds:.3f}")
    text = "\n".join(filter(None, (message, *details)))
    first_line = message.partition("\n")[0]
    if grade in PROBLEMS:
        SubElement(
            case, "error" if grade is Grade.ERROR else "failure", message=first_line, type=str(grade)
        ).text = text
        return case
    if grade is not Grade.PASSED:
        SubElement(case, "skipped", message=first_line if grade is Grade.SKIPPED else f"{grade}: {first_line}")
    if grade is not Grade.SKIPPED:
        SubElement(case, "system-out").text = text
    return case


def _lines(grid: Grid) -> list[str]:
    return ["  ".join(row).rstrip() for row in grid.rows]
