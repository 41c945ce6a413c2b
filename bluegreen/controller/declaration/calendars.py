"""Keeps the cluster's ReleaseCalendar objects in memory for the controller, and reads them again before a promotion.

Engine steps read the calendars from the API server, and decisions from the informer cache use the last result. An
informer would not do: for up to 30 seconds after the CRD is installed, the two would contradict each other.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable
from contextlib import asynccontextmanager, suppress
from datetime import datetime
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import CacheMiss, Mark
from bluegreen.backends.kubernetes.calendars import CalendarList, CalendarLister, wait_for_calendars
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.kinds import RELEASE_CALENDAR
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.errors import BackendError

CALENDARS: Final[Mark] = f"{RELEASE_CALENDAR.plural}.{RELEASE_CALENDAR.group} "
"""The mark of the rollouts that are reconciled when a calendar changes."""
UNAVAILABLE_S: Final = 30.0
"""Seconds between two reads while the CRD is missing or the permission is lacking."""
RETRY_S: Final = 5.0
"""Seconds until the next read after a failed read or watch."""
log = logging.getLogger("bluegreen")


class CalendarCache:
    """The calendars of all rollouts of a controller. `on_change` is called when a read has a new result."""

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api, on_change: Callable[[], None]) -> None:
        self._api = api
        self._lister = CalendarLister(api)
        self._on_change = on_change
        self._listed: CalendarList | None = None
        """The result of the last read, or None if it failed."""
        self._logged = ""
        self._reading = asyncio.Lock()
        self._reads = 0
        """The number of reads that have started."""
        self._succeeded = 0
        """The number of the last read that succeeded."""
        self._available = asyncio.Event()
        self._watch_timeout: asyncio.Timeout | None = None
        self._unread = set[str]()
        """The namespaces for which the last read failed. The cache must not contradict that."""

    async def __call__(self, rollout: Rollout) -> tuple[Calendar, ...]:
        """Return the rollout's calendars, from uncached reads. Raises `BackendError` if any is unknown."""
        try:
            listed = await self._refresh()
            error = listed.error()
            calendars = () if error else await listed.selected(self._api, rollout.namespace)
        except BaseException:  # the engine cancels a slow read
            self._unread.add(rollout.namespace)
            raise
        self._unread.discard(rollout.namespace)
        if error:
            raise error
        return calendars

    async def cached(self, cache: Api, rollout: Rollout, now: datetime) -> tuple[Calendar, ...] | Unobserved:
        """Return the rollout's calendars without an API request. Raises `BackendError` if that is not possible."""
        if isinstance(cache, CachedClient):
            cache.marks.add(CALENDARS)
        if self._listed is None or rollout.namespace in self._unread:
            raise CacheMiss("the release calendars have not been read")
        if error := self._listed.error():
            return Unobserved(now, str(error), permanent=True)
        return await self._listed.selected(cache, rollout.namespace)

    @asynccontextmanager
    async def watching(self) -> AsyncGenerator[None]:
        """Keep the calendars up to date while the block is open."""
        task = asyncio.create_task(self._watch(), name="watch releasecalendars")
        try:
            yield
        finally:
            task.cancel()
            await asyncio.wait([task])

    async def _watch(self) -> None:
        while True:
            try:
                if version := (await self._refresh()).version:
                    await self._wait_for_change(version)
                else:
                    self._available.clear()
                    with suppress(TimeoutError):
                        async with asyncio.timeout(UNAVAILABLE_S):
                            await self._available.wait()
            except Exception as error:
                if not isinstance(error, BackendError):
                    log.exception("the watch on releasecalendars failed and will be restarted")
                await asyncio.sleep(RETRY_S)

    async def _wait_for_change(self, version: str) -> None:
        """Wait until a calendar changes, or a read is forbidden: a watch does not report the permission's return."""
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(None) as self._watch_timeout:
                    await wait_for_calendars(self._api, version)
        finally:
            self._watch_timeout = None

    async def _refresh(self) -> CalendarList:
        """Return the result of a read that started after this call. Concurrent callers share one read."""
        before = self._reads
        async with self._reading:
            if self._succeeded > before and self._listed is not None:
                return self._listed
            self._reads += 1
            previous = self._listed
            try:
                listed = await self._lister.read()
            except BaseException:
                self._listed = None
                raise
            self._listed = listed
            self._succeeded = self._reads
        if listed.version:
            self._available.set()
        elif self._watch_timeout and not self._watch_timeout.expired():
            self._watch_timeout.reschedule(0)
        if listed != previous:
            self._log(listed)
            self._on_change()
        return listed

    def _log(self, listed: CalendarList) -> None:
        message = str(listed.error() or "")
        if message and message != self._logged:
            log.warning("promotions are held because the release calendars cannot be read: %s", message)
        self._logged = message
