"""The interface through which the dashboard reads rollouts."""

from __future__ import annotations

from typing import Final, Protocol

from attrs import frozen

from bluegreen.core.record import Record
from bluegreen.dashboard.rows import RolloutRow
from bluegreen.deployment.stores.base import RolloutHandle

READ_TIMEOUT_S: Final = 15.0
"""Seconds after which a read is reported as failed."""


@frozen
class RolloutListing:
    """All rollouts that the user can see.

    `where` names the place. Each of `problems` means that rows may be missing or out of date. `notes` name what the
    user has no permission to see.
    """

    where: str
    rows: tuple[RolloutRow, ...]
    problems: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


class RolloutSource(Protocol):
    """The rollouts of a state directory or a cluster."""

    @property
    def where(self) -> str:
        """The place, for the header of each page."""

    async def listing(self) -> RolloutListing:
        """Return the current rows. A failure is part of the result, and is not raised."""

    async def find(self, namespace: str, name: str) -> RolloutHandle | None:
        """Return a handle to the rollout, or None if there is no such rollout."""

    def watched_row(self, handle: RolloutHandle) -> RolloutRow | None:
        """Return the rollout's row if it is known without a request. It needs fewer permissions than an observation."""
        return None

    async def with_measurements(self, handle: RolloutHandle, record: Record) -> Record:
        """Return the record with the measurements that are stored outside it. Raises `BackendError`."""
        return record
