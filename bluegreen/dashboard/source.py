"""The interface through which the dashboard reads rollouts."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Protocol

from attrs import frozen

from bluegreen.client.stores.base import RolloutHandle
from bluegreen.client.stores.calendars import hold_line
from bluegreen.core.record import Record
from bluegreen.dashboard.buttons import Button
from bluegreen.dashboard.rows import OutageTimes, RolloutRow
from bluegreen.manifests.kinds.windows import DeclaredCalendar

READ_TIMEOUT_S: Final = 15.0
"""Seconds after which a read is reported as failed."""


@frozen
class RolloutListing:
    """All rollouts that the user can see.

    `where` names the place. Each of `problems` means that rows may be missing or out of date. `notes` name what the
    user has no permission to see. `holds` are the freezes and calendars that hold promotions now.
    """

    where: str
    rows: tuple[RolloutRow, ...]
    problems: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    holds: tuple[str, ...] = ()


class RolloutSource(Protocol):
    """The rollouts of a state directory or a cluster."""

    outages: OutageTimes

    @property
    def where(self) -> str:
        """The place, for the header of each page."""

    async def listing(self) -> RolloutListing:
        """Return the current rows. A failure is part of the result, and is not raised."""

    async def find(self, namespace: str, name: str) -> RolloutHandle | None:
        """Return a handle to the rollout, or None if there is no such rollout."""

    def holds(self, namespace: str) -> tuple[str, ...]:
        """Return why calendars hold promotions in a namespace now, or in any namespace if it is empty."""

    def watched_row(self, handle: RolloutHandle) -> RolloutRow | None:
        """Return the rollout's row if it is known without a request. It needs fewer permissions than an observation."""
        return None

    def silence(self, handle: RolloutHandle) -> str:
        """Return why the rollout's controller is not responding, or an empty string."""
        return ""

    async def refusal(self, handle: RolloutHandle, button: Button) -> str:
        """Return why the user may not use a button, or an empty string if that is allowed or unknown."""
        return ""

    async def with_measurements(self, handle: RolloutHandle, record: Record) -> Record:
        """Return the record with the measurements that are stored outside it. Raises `BackendError`."""
        return record


def hold_lines(calendars: Iterable[DeclaredCalendar | str], namespace: str) -> tuple[str, ...]:
    """Return a line for each calendar that holds promotions now. A string is the error of an invalid calendar.

    If `namespace` is not empty, calendars that cannot apply to it are left out.
    """
    lines = list[str]()
    for entry in calendars:
        if isinstance(entry, str):
            lines.append(f"a calendar is invalid: {entry}")
        elif line := hold_line(entry):
            if entry.selector and (not namespace or entry.needs_labels(namespace)):
                lines.append(f"{line}, in the namespaces that this calendar selects")
            elif entry.selects(namespace, {}):
                lines.append(line)
    return tuple(sorted(lines))
