"""The settings that restrict when a release may be promoted: windows and calendars."""

from __future__ import annotations

import unicodedata
from datetime import UTC, datetime, time
from enum import StrEnum
from typing import Final

from attrs import field, frozen

from bluegreen.core.spec.values import convert_enums

DESCRIPTION_MAX: Final = 500
"""Maximum number of characters that are kept of a description."""


def cleaned_description(text: str) -> str:
    """Return free text as one printable line of limited length."""
    if not text.isprintable():
        visible = (char for char in text if unicodedata.category(char) != "Cf")  # a soft hyphen splits no word
        text = " ".join("".join(char if char.isprintable() else " " for char in visible).split())
    return text if len(text) <= DESCRIPTION_MAX else f"{text[: DESCRIPTION_MAX - 1]}…"


class WindowKind(StrEnum):
    """Whether a window allows promotions or denies them. Where the two overlap, `deny` wins."""

    ALLOW = "allow"
    DENY = "deny"


@frozen(field_transformer=convert_enums)
class Window:
    """A period in which promotions are allowed or denied.

    A recurring window starts at each time of the cron expression `schedule`, and lasts `duration_seconds`. Any other
    window lasts from `start` until `end` (`from` and `to` in a manifest), which need a time zone. None is an open end.

    `time_zone` is the IANA name of the zone for `schedule` and for the times in messages.
    """

    kind: WindowKind
    schedule: str = ""
    duration_seconds: int = 0
    start: datetime | None = None
    end: datetime | None = None
    time_zone: str = "UTC"
    description: str = field(default="", converter=cleaned_description)


def midnight_warning(window: Window) -> tuple[str, str] | None:
    """Return a message and a remedy if the window ends at midnight UTC, as after a YAML tool has rewritten a date."""
    if window.end is None or (end := window.end.astimezone(UTC)).time() != time():
        return None
    message = f"a window ends at midnight UTC on {end.date()}, not at the end of that day in {window.time_zone}"
    message += "; a YAML tool may have rewritten a date"
    return message, f'write "{end.date()}" in quotes to include that day, or a time without an offset'


@frozen
class Calendar:
    """Windows that apply to many rollouts, such as a freeze of a whole cluster.

    `warning` describes a probable mistake in them. A calendar has no status, so the rollouts that it holds show it.
    """

    name: str
    windows: tuple[Window, ...]
    warning: str = ""
