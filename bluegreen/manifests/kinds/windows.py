"""Read release windows, and the ReleaseCalendar objects that apply them to many rollouts."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta, tzinfo
from enum import StrEnum
from typing import Final
from zoneinfo import ZoneInfo, available_timezones

from attrs import frozen

from bluegreen.core.spec import JSON, BlueGreen, Rollout, RolloutPolicy, Window, WindowKind
from bluegreen.core.spec.windows import Calendar, midnight_warning
from bluegreen.core.units import UnitError, duration_s
from bluegreen.errors import SpecError, nearest
from bluegreen.manifests.schema.fields import Field, Unreadable, items
from bluegreen.manifests.schema.object_meta import name_and_namespace
from bluegreen.manifests.schema.readers import any_text, anything, choice, string_map, text
from bluegreen.manifests.schema.table import STRING, FieldRow, FieldType, Table, list_of, reads, reads_table

NAME_LABEL: Final = "kubernetes.io/metadata.name"
"""The label that Kubernetes gives every namespace. Its value is the namespace's name."""
TIME_PATTERN: Final = (
    "^[0-9]{4}-[0-9]{2}-[0-9]{2}([T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]+)?)? ?(Z|[+-][0-9]{2}(:?[0-9]{2})?)?)?$"
)
TIME_EXAMPLES: Final = "use a value such as 2030-12-24, 2030-12-24T18:00 or 2030-12-24T18:00+01:00"
WINDOWS_DESCRIPTION: Final = "Periods in which promotions are allowed or denied. Rollbacks are never held."
_DATE_LENGTH: Final = len("2030-12-24")
_YAML_LOCAL_TIME: Final = re.compile("[0-9-]{10}([T ][0-9:]{8}([.][0-9]+)?)?")
"""A date or a time without an offset that YAML 1.1 reads as a timestamp in UTC. A time without seconds is a string."""
_IN_UTC: Final = re.compile(".*(Z|[+-]00(:?00)?)")


class LabelOperator(StrEnum):
    """The operators of a Kubernetes label selector."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"


@frozen
class LabelRequirement:
    """One condition of a namespace selector."""

    key: str
    operator: LabelOperator
    values: tuple[str, ...] = ()

    def holds(self, labels: Mapping[str, str]) -> bool:
        """Return True if the labels meet this condition."""
        found = labels.get(self.key) in self.values if self.values else self.key in labels
        return found == (self.operator in (LabelOperator.IN, LabelOperator.EXISTS))


@frozen
class DeclaredCalendar:
    """A ReleaseCalendar. An empty `selector` selects all namespaces. `body` is the object as it was written."""

    calendar: Calendar
    selector: tuple[LabelRequirement, ...]
    body: Mapping[str, JSON]

    def needs_labels(self, namespace: str) -> bool:
        """Return True if the namespace's name alone does not decide whether the calendar applies to it."""
        by_name = [term.holds({NAME_LABEL: namespace}) for term in self.selector if term.key == NAME_LABEL]
        return all(by_name) and len(by_name) < len(self.selector)

    def selects(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return True if the calendar applies to a namespace with this name and these labels."""
        return all(term.holds({**labels, NAME_LABEL: namespace}) for term in self.selector)


def parse_time(value: str, zone: tzinfo, *, is_end: bool = False) -> datetime:
    """Parse a date, or a date and time, and return it in UTC. A value without an offset is a local time in `zone`.

    A date means the start of that day, or with `is_end` the start of the next day. Raises `ValueError` if the value is
    invalid. A time beyond the range of `datetime` becomes its first or last time, which validation then refuses.
    """
    if not re.fullmatch(TIME_PATTERN, value):
        raise ValueError("not a date or a time")
    try:
        parsed = datetime.fromisoformat(value[: _DATE_LENGTH + 1] + value[_DATE_LENGTH + 1 :].replace(" ", ""))
        if is_end and len(value) == _DATE_LENGTH:
            parsed += timedelta(days=1)
        return parsed.replace(tzinfo=parsed.tzinfo or zone, microsecond=0).astimezone(UTC)
    except OverflowError:
        return datetime.max.replace(tzinfo=UTC) if value.startswith("9") else datetime.min.replace(tzinfo=UTC)


@reads(STRING)
def _duration(at: Field) -> int:
    if not isinstance(at.value, str):
        at.type_error("a duration", "use a value such as 30m or 8h")
    try:
        seconds = duration_s(at.value)
    except UnitError as error:
        if at.value.isdecimal():
            at.fail(str(error), "add a unit, as in 30m or 8h")
        if re.fullmatch("[1-9][0-9]{4,}d", at.value):
            at.fail("the duration is too long", "for a long period, use from and to instead of a schedule")
        days = re.fullmatch("([0-9]{1,4})d", at.value)
        at.fail(str(error), f"write {int(days[1]) * 24}h" if days else error.remedy)
    if seconds < 1:
        at.fail("a window must last at least one second", "use a value such as 30m or 8h")
    return round(seconds)


@reads(STRING)
def _time_zone(at: Field) -> str:
    name = text(at)
    try:
        ZoneInfo(name)
    except LookupError, ValueError, OSError:
        near = _similar_zone(name) if at.problems.may_search() else ""
        remedy = f"did you mean {near}?" if near else "use a region name such as Europe/Berlin, or UTC"
        at.type_error("an IANA time zone", remedy)
    return name


def _similar_zone(name: str) -> str:
    """Return the region that `name` misspells, or "".

    Other similar names are hours apart: CEST and EST, GMT+2 and Etc/GMT+2, or Asia/Bangalore and Asia/Singapore.
    """
    regions = (zone for zone in sorted(available_timezones()) if "/" in zone and not zone.startswith("Etc/"))
    near = nearest(name, dict.fromkeys(regions))
    return near if nearest(name.rpartition("/")[2], {near.rpartition("/")[2]: None}) else ""


def _time(at: Field, zone: str, *, is_end: bool) -> datetime | None:
    if at.value is None:
        return None
    with suppress(ValueError):
        return parse_time(str(at.value), ZoneInfo(zone), is_end=is_end)
    with suppress(Unreadable):
        at.type_error("a date or a time", TIME_EXAMPLES)
    return None


_local_time = FieldType(anything, STRING)
"""A time that `_window` parses, once it knows the time zone."""


@reads_table(
    FieldRow(
        "kind",
        choice(WindowKind),
        "Whether promotions are allowed only in this period, or denied in it. deny wins.",
        required=("a window needs a kind", "write kind: allow or kind: deny"),
    ),
    FieldRow("schedule", text, "A cron expression with five fields, for the starts of a recurring window."),
    FieldRow(
        "duration",
        _duration,
        "How long a recurring window lasts, such as 30m or 8h.",
        attribute="duration_seconds",
        default="",
    ),
    FieldRow("from", _local_time, "The first date or time, such as 2030-12-24 or 2030-12-24T18:00.", attribute="start"),
    FieldRow("to", _local_time, "The end. A date without a time includes that day.", attribute="end", default="no end"),
    FieldRow("timeZone", _time_zone, "The IANA time zone of schedule, and of from and to without an offset."),
    FieldRow("description", any_text, "The reason for the window, which a waiting rollout shows."),
    model=Window,
    description="A period. Set either schedule and duration, or from and to.",
)
def _window(at: Field, table: Table) -> Window:
    values = table(at)
    zone = values.get("timeZone", Window(values["kind"]).time_zone)
    values["from"] = _time(at.child("from"), zone, is_end=False)
    values["to"] = _time(at.child("to"), zone, is_end=True)
    if not at.valid:
        raise Unreadable
    window = Window(**table.attributes(values))
    if window.end is not None and window.end <= datetime.now(UTC):
        effect = "has no effect" if window.kind is WindowKind.DENY else "allows no more promotions"
        at.child("to").warn(
            f"this window is over, so it {effect}", "remove it, or change its dates", rule="window-over"
        )
    _warn_of_unquoted_dates(at)
    if warning := _rewritten_end(at, window):
        at.child("to").warn(*warning, rule="window-midnight-utc")
    return window


def _warn_of_unquoted_dates(window: Field) -> None:
    for at in (window.child("from"), window.child("to")):
        if _YAML_LOCAL_TIME.fullmatch(str(at.value)) and at.document.is_unquoted(at.path):
            message = "tools such as kustomize rewrite an unquoted date as a time in UTC, which can move the window"
            at.warn(message, f'write "{at.value}" in quotes', rule="window-unquoted-date")


def _rewritten_end(at: Field, window: Window) -> tuple[str, str] | None:
    """Return the window's `midnight_warning` if its `to` is written in UTC, although it has a `timeZone`."""
    is_suspect = at.child("timeZone").value and _IN_UTC.fullmatch(str(at.child("to").value))
    return midnight_warning(window) if is_suspect else None


@reads(list_of(_window).schema)
def windows(at: Field) -> tuple[Window, ...]:
    """Read a list of windows. `Rollout` validates the values."""
    read = items(at, _window)
    if len(read) < len(at.value):
        raise Unreadable  # later errors would have the wrong index
    return read


@reads(windows.schema)
def policy_windows(at: Field) -> tuple[Window, ...]:
    """Read a policy's windows, and warn about a `deny` without an end. In a calendar, that is an ordinary freeze."""
    read = windows(at)
    for index, window in enumerate(read):
        if window.kind is WindowKind.DENY and not window.schedule and window.end is None:
            message = "this deny window has no end, so once it is active, every promotion needs an override"
            remedy = "add to, or a schedule and a duration; for a temporary hold, use bluegreen freeze"
            at.descend((index,)).warn(message, remedy, rule="window-never-ends")
    return read


@reads_table(
    FieldRow("key", text, "The key of a label.", required=("the key of a label is required", "")),
    FieldRow("operator", choice(LabelOperator), "How the label is compared.", required=("an operator is required", "")),
    FieldRow("values", list_of(any_text), "The values for In and NotIn."),
)
def _requirement(at: Field, table: Table) -> LabelRequirement:
    term = LabelRequirement(**table(at))
    needs_values = term.operator in (LabelOperator.IN, LabelOperator.NOT_IN)
    if needs_values != bool(term.values):
        at.child("values").fail(f"the operator {term.operator} {'needs' if needs_values else 'takes no'} values")
    return term


@reads_table(
    FieldRow("matchLabels", string_map, "Labels that the namespace must have."),
    FieldRow("matchExpressions", list_of(_requirement), "Conditions that the namespace's labels must meet."),
)
def _selector(at: Field, table: Table) -> tuple[LabelRequirement, ...]:
    values = table(at)
    labels = (LabelRequirement(key, LabelOperator.IN, (value,)) for key, value in values.get("matchLabels", {}).items())
    return (*labels, *values.get("matchExpressions", ()))


CALENDAR = Table(
    FieldRow(
        "windows",
        windows,
        WINDOWS_DESCRIPTION,
        required=("a calendar needs windows", "write windows: [{kind: deny, from: DATE, to: DATE}]"),
    ),
    FieldRow("namespaceSelector", _selector, "The namespaces that the calendar applies to.", default="all"),
    description="Release windows for all rollouts of a cluster or a machine.",
)


def calendar(at: Field) -> DeclaredCalendar:
    """Read a ReleaseCalendar document, and report its errors. The result is incomplete if there are any."""
    name, _ = name_and_namespace(at)
    spec = at.child("spec")
    try:
        values = CALENDAR(spec)
    except Unreadable:
        return DeclaredCalendar(Calendar(name, ()), (), at.value)
    try:
        Rollout("any", BlueGreen("any"), policy=RolloutPolicy(windows=values["windows"]))
    except SpecError as error:
        for problem in error.problems:
            spec.descend(problem.path[2:]).error(problem.message, problem.remedy)
    warnings = map(_rewritten_end, spec.child("windows").children(), values["windows"], strict=False)
    warning = next(filter(None, warnings), ())
    read = Calendar(name, values["windows"], ": ".join(warning))
    return DeclaredCalendar(read, values.get("namespaceSelector", ()), at.value)
