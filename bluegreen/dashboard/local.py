"""Reads the rollouts of this machine for the dashboard."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Final

from bluegreen.backends.local.state.calendars import CalendarFiles
from bluegreen.backends.local.state.state_dir import place
from bluegreen.client.stores.base import RolloutHandle, RolloutStore
from bluegreen.client.stores.observe import read_state
from bluegreen.dashboard.rows import OutageTimes, RolloutRow, error_message, row_of_view, unreadable_row
from bluegreen.dashboard.source import READ_TIMEOUT_S, RolloutListing, RolloutSource, hold_lines

_CONCURRENT_READS: Final = 8


class LocalSource(RolloutSource):
    """Observes every rollout of a store on each request, as `bluegreen list` does."""

    def __init__(self, store: RolloutStore, state_dir: Path | None) -> None:
        self._store = store
        self._calendars = CalendarFiles(place(state_dir, "any").state_dir)
        self._slots = asyncio.Semaphore(_CONCURRENT_READS)
        self.outages = OutageTimes()

    @property
    def where(self) -> str:
        return self._store.where

    async def listing(self) -> RolloutListing:
        try:
            handles = await self._store.all()
        except Exception as error:
            return RolloutListing(self.where, (), (f"Cannot list the rollouts: {error_message(error)}",))
        return RolloutListing(self.where, tuple(await asyncio.gather(*map(self._row, handles))), holds=self.holds(""))

    def holds(self, namespace: str) -> tuple[str, ...]:
        try:
            calendars, errors = self._calendars.all()
        except Exception as error:
            return (f"cannot read the release calendars: {error_message(error)}",)
        return hold_lines((*calendars, *map(str, errors)), namespace)

    async def find(self, namespace: str, name: str) -> RolloutHandle | None:
        handles = await self._store.all()
        return next((handle for handle in handles if (handle.namespace, handle.plain) == (namespace, name)), None)

    async def _row(self, handle: RolloutHandle) -> RolloutRow:
        try:
            async with self._slots, asyncio.timeout(READ_TIMEOUT_S):
                state = await read_state(handle)
            return self.outages.dated(row_of_view(state.view(), state.observation.stored.record), state.at)
        except Exception as error:  # one rollout must not hide the others
            return unreadable_row(handle.namespace, handle.plain, error)
