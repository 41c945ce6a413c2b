"""The release calendars of a machine or a cluster, and the freezes among them."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final, Protocol

from attrs import frozen

from bluegreen.core.spec import JSON
from bluegreen.errors import PermanentBackendError

if TYPE_CHECKING:
    from bluegreen.manifests.kinds.windows import DeclaredCalendar

FREEZE: Final = "bluegreen-freeze"
"""The name of the calendar that `freeze` creates. The freeze of one namespace is `bluegreen-freeze.NAMESPACE`."""
FREEZE_LABEL: Final = "bluegreen.dev/freeze"
"""The label of the calendars that `freeze` creates. `freeze` and `unfreeze` change no others."""


@frozen
class Freeze:
    """A freeze that holds promotions now. `until` is None if it has no end."""

    why: str
    until: datetime | None

    def __str__(self) -> str:
        ending = f"until {self.until:%a %Y-%m-%d %H:%M:%S} UTC" if self.until else "with no end"
        return f"{ending}: {self.why}"

    def outlasts(self, other: Freeze) -> bool:
        """Return True if this freeze ends later than the other."""
        return other.until is not None and (self.until is None or self.until > other.until)


INVALID_FREEZE: Final = Freeze("its calendar is invalid or unreadable", None)
"""Stands for a freeze that cannot be read, because that holds promotions too."""


def active_freeze(declared: DeclaredCalendar) -> Freeze | None:
    """Return the freeze that a calendar describes, or None if it is over."""
    from bluegreen.core.restrictions.windows import closure

    closed = closure((declared.calendar,), datetime.now(UTC))
    return Freeze(closed.window.description, closed.until) if closed else None


def freeze_name(namespace: str | None) -> str:
    """Return the name of the freeze of one namespace, or of the freeze of all rollouts."""
    return f"{FREEZE}.{namespace}" if namespace else FREEZE


def freeze_object(namespace: str | None, why: str, until: datetime | None) -> dict[str, JSON]:
    """Return the ReleaseCalendar of a freeze. It has no start, so it also holds a process whose clock is behind."""
    window = {"kind": "deny", "description": why, **({"to": until.isoformat()} if until else {})}
    selector = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}} if namespace else {}
    return {
        "apiVersion": "bluegreen.dev/v1alpha1",
        "kind": "ReleaseCalendar",
        "metadata": {"name": freeze_name(namespace), "labels": {FREEZE_LABEL: "true"}},
        "spec": {"windows": [window], **selector},
    }


def hold_line(declared: DeclaredCalendar) -> str:
    """Return why a calendar allows no promotion now, and until when. Return "" if it allows them."""
    from bluegreen.core.restrictions.windows import closure

    closed = closure((declared.calendar,), datetime.now(UTC))
    if closed is None:
        return ""
    until = f" until {closed.local_time(closed.until)}" if closed.until else ""
    return f"promotion is {closed.reason}{until}{closed.warning}"


class CalendarStore(Protocol):
    """The place where calendars are stored."""

    async def all(self, namespace: str | None) -> tuple[list[DeclaredCalendar], list[str]]:
        """Return the calendars that may apply to a namespace, or to any, and the errors of those that are invalid."""

    async def labels(self, namespace: str) -> Mapping[str, str] | None:
        """Return the labels that calendars select a namespace by, or None if they cannot be read."""
        return {}

    async def freeze(self, name: str) -> Freeze | None:
        """Return the freeze with this name, or None if there is none or it is over."""

    async def save_freeze(self, body: Mapping[str, JSON], check: Callable[[Freeze], None]) -> Freeze | None:
        """Store a freeze, and return the active one that it replaces. `check` gets that one first, and may raise.

        No other freeze can be saved between the check and the write.
        """

    async def remove(self, name: str) -> bool:
        """Remove a calendar. Return False if there is none."""


class LocalCalendarStore(CalendarStore):
    """The calendars in a state directory."""

    def __init__(self, state_dir: Path | None) -> None:
        from bluegreen.backends.local.state.calendars import CalendarFiles  # the local backend needs Linux
        from bluegreen.backends.local.state.state_dir import place

        self._files = CalendarFiles(place(state_dir, "any").state_dir)

    async def all(self, namespace: str | None) -> tuple[list[DeclaredCalendar], list[str]]:
        calendars, errors = self._files.all()
        selected = [entry for entry in calendars if namespace is None or entry.selects(namespace, {})]
        return selected, [str(error) for error in errors]

    async def freeze(self, name: str) -> Freeze | None:
        return self._freeze(name)

    async def save_freeze(self, body: Mapping[str, JSON], check: Callable[[Freeze], None]) -> Freeze | None:
        with self._files.locked():
            if existing := self._freeze(body["metadata"]["name"]):
                check(existing)
            self._files.save(body)
        return existing

    def _freeze(self, name: str) -> Freeze | None:
        try:
            return next(filter(None, map(active_freeze, self._files.saved(name))), None)
        except PermanentBackendError:
            return INVALID_FREEZE

    async def save(self, body: Mapping[str, JSON]) -> None:
        """Store a calendar, in place of the one with the same name."""
        with self._files.locked():
            self._files.save(body)

    async def remove(self, name: str) -> bool:
        return self._files.remove(name)

    def files_with(self, name: str) -> list[Path]:
        """Return the files that declare a calendar with this name, including those that `save` did not write."""
        return self._files.files_with(name)
