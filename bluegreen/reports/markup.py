"""Builds HTML and SVG elements. Text is only ever added as text, so the serializer escapes all of it."""

from __future__ import annotations

from typing import Final
from xml.etree.ElementTree import Element, SubElement

from bluegreen.reports.gates import Grade
from bluegreen.reports.text import cleaned

_TONES: Final = {
    Grade.PASSED: "good",
    Grade.FAILED: "bad",
    Grade.ERROR: "bad",
    Grade.INCONCLUSIVE: "warn",
    Grade.IGNORED: "warn",
    Grade.PENDING: "warn",
}


def add(parent: Element, tag: str, text: str = "", css: str = "", **attributes: object) -> Element:
    """Append a child with this text and CSS class, and return it. `_` in an attribute's name becomes `-`."""
    named = {name.replace("_", "-"): cleaned(str(value)) for name, value in attributes.items()}
    child = SubElement(parent, tag, {"class": css, **named} if css else named)
    child.text = cleaned(text)
    return child


def tone_of(grade: Grade) -> str:
    """Return the CSS class that gives a verdict its colour."""
    return _TONES.get(grade, "quiet")
