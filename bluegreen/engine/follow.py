"""The one loop that waits for an outcome.

`follow` reads views from a source, and passes each to a function that decides whether the wait is over. The source is
an engine in this process (`EngineSource`), or whatever another process or a controller has stored (`PolledSource`).
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol, overload

from attrs import define, field

from bluegreen.errors import BackendError

if TYPE_CHECKING:  # commands that only read do not load the engine
    from bluegreen.engine.driver import Driver


FOLLOW_S: Final = 0.5
"""Seconds between two reads by a command that follows another process or a controller."""
POLL_INTERVAL_S: Final = 0.2
"""Seconds between two reads by an engine that is not running."""
RETRY_DELAY_S: Final = 0.5
"""Seconds before retrying a transient backend error that does not specify its own delay."""


class ViewSource[V](Protocol):
    """A stream of views of one rollout. Both methods may be cancelled, so they must not write."""

    async def read(self) -> V:
        """Return the latest view."""

    async def changed(self) -> None:
        """Wait until there may be a newer view than the last one that was read."""


class Stop(Protocol):
    """The part of `StopSignal` that this module uses."""

    @property
    def received(self) -> object:
        """None until the wait must stop."""

    async def or_[V](self, other: asyncio.Future[V]) -> object:
        """Wait until `other` is done or the wait must stop."""

    async def sleep(self, seconds: float) -> object:
        """Sleep, and return None. Return a true value at once if the wait must stop."""


type ErrorReport = Callable[[BackendError], None]


async def with_retries[T](
    call: Callable[[], Awaitable[T]], report: ErrorReport | None = None, stop: Stop | None = None
) -> T:
    """Await `call()` and return its result. After a transient backend error, `report` it and try again.

    That error is raised if `stop` comes first.
    """
    while True:
        try:
            return await call()
        except BackendError as error:
            if error.permanent:
                raise
            if report is not None:
                report(error)
            if await (stop or asyncio).sleep(error.retry_after_s or RETRY_DELAY_S):
                raise


@overload
async def follow[V, R](source: ViewSource[V], judge: Callable[[V], Awaitable[R | None]]) -> R: ...
@overload
async def follow[V, R](
    source: ViewSource[V], judge: Callable[[V], Awaitable[R | None]], stop: Stop, report: ErrorReport | None = None
) -> R | None: ...


async def follow[V, R](
    source: ViewSource[V],
    judge: Callable[[V], Awaitable[R | None]],
    stop: Stop | None = None,
    report: ErrorReport | None = None,
) -> R | None:
    """Pass each view to `judge`, and return its first result that is not None. Return None if `stop` comes first.

    A stop interrupts a read, but never `judge`, which may be writing. A view that the source already has is judged
    even after a stop. A wait that can be stopped outlasts transient errors of the source, and passes them to `report`.
    Other errors propagate.
    """

    async def next_view() -> V:
        await source.changed()
        return await source.read()

    read = source.read
    while True:
        if stop is None:
            view = await read()  # in this task, so that no step of an engine can slip in between
        else:
            reading = asyncio.create_task(with_retries(read, report))
            try:
                await stop.or_(reading)
            finally:
                if reading.cancel():
                    await asyncio.wait([reading])  # the caller may close the connection next
            if reading.cancelled():
                return None
            view = reading.result()
        result = await judge(view)
        if result is not None or (stop is not None and stop.received):
            return result
        read = next_view


@define
class PolledSource[V]:
    """Calls `fetch` every `interval_s` seconds. `last` is the latest view, and is also the first if it is given."""

    fetch: Callable[[], Awaitable[V]]
    last: V | None = None
    interval_s: float = FOLLOW_S
    _is_due: bool = field(default=False, init=False)

    async def read(self) -> V:
        if self.last is None or self._is_due:
            self.last = await self.fetch()
            self._is_due = False
        return self.last

    async def changed(self) -> None:
        await asyncio.sleep(self.interval_s)
        self._is_due = True


@define
class EngineSource[V]:
    """Calls `fetch` after each step of a running engine, and at least every `recheck_s` seconds if that is given.

    While the engine is not running, it polls. It raises `RecordError` if the engine finds the record unusable.
    """

    driver: Driver
    fetch: Callable[[], Awaitable[V]]
    recheck_s: float | None = None
    _done: int = field(default=0, init=False)

    async def read(self) -> V:
        self._done = self.driver.done
        return await self.fetch()

    async def changed(self) -> None:
        if not self.driver.is_running:
            await asyncio.sleep(POLL_INTERVAL_S)
        elif self.driver.done == self._done:
            with suppress(TimeoutError):
                async with asyncio.timeout(self.recheck_s):
                    await self.driver.next()


class Countdown:
    """A time limit that a `judge` checks, such as the time that a controller has to answer."""

    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self.restart()

    def restart(self) -> None:
        """Allow the whole time again."""
        self._ends_s = asyncio.get_running_loop().time() + self._seconds

    @property
    def is_over(self) -> bool:
        """Whether the time has passed."""
        return asyncio.get_running_loop().time() > self._ends_s
