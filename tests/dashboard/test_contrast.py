"""The colours of both themes have the contrast that WCAG 2.2 requires for level AA."""

from __future__ import annotations

import re
from importlib.resources import files

import pytest

from bluegreen.reports.style import STYLE

TONES = ("good", "bad", "warn", "info")
TEXT_PAIRS = (
    *((text, ground) for text in ("text", "muted", *TONES) for ground in ("page", "card", "code")),
    *((text, f"{tone}-soft") for tone in TONES for text in ("text", tone)),
    ("text", "line"),
)
OUTLINE_PAIRS = (("control", "page"), ("control", "card"))


def luminance(colour: str) -> float:
    digits = colour if len(colour) == 6 else "".join(digit * 2 for digit in colour)
    channels = (byte / 255 for byte in bytes.fromhex(digits))
    red, green, blue = (value / 12.92 if value <= 0.04045 else ((value + 0.055) / 1.055) ** 2.4 for value in channels)
    return 0.2126 * red + 0.7152 * green + 0.0722 * blue


def contrast(first: str, second: str) -> float:
    darker, lighter = sorted(map(luminance, (first, second)))
    return (lighter + 0.05) / (darker + 0.05)


def colours_of(theme: str) -> dict[str, str]:
    """Return the colours by name. The style sheets define each one for the light theme, and then for the dark one."""
    style = STYLE + files("bluegreen.dashboard").joinpath("dashboard.css").read_text()
    definitions = re.findall(r"--([\w-]+): #(\w+)", style)
    return dict(definitions if theme == "dark" else reversed(definitions))


@pytest.mark.parametrize("theme", ["light", "dark"])
def test_text_and_the_outlines_of_controls_have_enough_contrast(theme: str) -> None:
    colours = colours_of(theme)
    for pairs, minimum in ((TEXT_PAIRS, 4.5), (OUTLINE_PAIRS, 3)):
        assert [pair for pair in pairs if contrast(*map(colours.__getitem__, pair)) < minimum] == []
