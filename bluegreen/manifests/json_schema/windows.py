"""The schema of release windows, and of a ReleaseCalendar."""

from __future__ import annotations

from typing import Final

from bluegreen.core.spec import WindowKind
from bluegreen.manifests.json_schema.shapes import list_of, map_of, object_of, one_of, string
from bluegreen.manifests.kinds.windows import LabelOperator

_WINDOW: Final = object_of(
    "A period. Set either schedule and duration, or from and to.",
    {
        "kind": one_of("Whether promotions are allowed only in this period, or denied in it. deny wins.", WindowKind),
        "schedule": string("A cron expression with five fields, for the starts of a recurring window."),
        "duration": string("How long a recurring window lasts, such as 30m or 8h."),
        "from": string("The first date or time, such as 2030-12-24 or 2030-12-24T18:00."),
        "to": string("The end. A date without a time includes that day. Default: no end."),
        "timeZone": string("The IANA time zone of schedule, and of from and to without an offset. Default: UTC."),
        "description": string("The reason for the window, which a waiting rollout shows."),
    },
    required=["kind"],
)
WINDOWS: Final = list_of("Periods in which promotions are allowed or denied. Rollbacks are never held.", _WINDOW)
_REQUIREMENT: Final = object_of(
    "",
    {
        "key": string("The key of a label."),
        "operator": one_of("How the label is compared.", LabelOperator),
        "values": list_of("The values for In and NotIn.", string()),
    },
    required=["key", "operator"],
)
CALENDAR_SPEC: Final = object_of(
    "Release windows for all rollouts of a cluster or a machine.",
    {
        "windows": WINDOWS,
        "namespaceSelector": object_of(
            "The namespaces that the calendar applies to. Default: all.",
            {
                "matchLabels": map_of("Labels that the namespace must have.", string()),
                "matchExpressions": list_of("Conditions that the namespace's labels must meet.", _REQUIREMENT),
            },
        ),
    },
    required=["windows"],
)
