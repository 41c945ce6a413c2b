"""The settings that restrict when a release may be promoted: windows and calendars."""

from __future__ import annotations

from datetime import datetime
from enum import StrEnum

from attrs import frozen

from bluegreen.core.spec.values import convert_enums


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
    description: str = ""


@frozen
class Calendar:
    """Windows that apply to many rollouts, such as a freeze of a whole cluster."""

    name: str
    windows: tuple[Window, ...]
