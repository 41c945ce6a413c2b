"""The task in which one backend is open and its engine runs.

An engine's task group cancels the task that has entered it when one of its own tasks fails. That must not be the task
of the caller, which serves other rollouts too, or may have ended long ago.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractAsyncContextManager
from typing import Any, Final

from bluegreen.core.spec import Rollout
from bluegreen.engine.engine import Engine, driver_of
from bluegreen.engine.events import Observer
from bluegreen.ports import Backend

DECISION_TIMEOUT_S: Final = 10.0
"""Seconds that `apply` waits for the first decision. A rollout whose steps fail must not block its operator."""


class EngineHost:
    """Opens a backend, awaits `prepare` with its engine, and runs that engine until `stop` is called."""

    def __init__(
        self,
        rollout: Rollout,
        opening: AbstractAsyncContextManager[Backend],
        observers: Iterable[Observer],
        prepare: Callable[[Engine], Awaitable[None]] | None,
    ) -> None:
        self.opened_with = rollout
        self.engine: Engine | None = None
        """The engine, while it runs."""
        self._started: asyncio.Future[Engine] = asyncio.Future()
        self._stopping: asyncio.Future[None] = asyncio.Future()
        self.task = asyncio.create_task(self._run(opening, observers, prepare), name=f"engine of {rollout.name}")

    async def started(self) -> Engine:
        """Wait until the engine runs, and return it. Errors from opening the backend and from `prepare` propagate."""
        outcomes: list[asyncio.Future[Any]] = [self._started, self.task]
        try:
            await asyncio.wait(outcomes, return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            self.task.cancel()
            await asyncio.gather(self.task, return_exceptions=True)
            raise
        if not self._started.done():
            self.task.result()
        return self._started.result()

    @property
    def is_stopping(self) -> bool:
        """Whether `stop` has been called."""
        return self._stopping.done()

    async def stop(self) -> None:
        """Stop the engine after its current step, and wait until the backend is closed."""
        if not self.is_stopping:
            self._stopping.set_result(None)
        await asyncio.wait([self.task])

    async def _run(
        self,
        opening: AbstractAsyncContextManager[Backend],
        observers: Iterable[Observer],
        prepare: Callable[[Engine], Awaitable[None]] | None,
    ) -> None:
        async with opening as backend:
            engine = Engine(self.opened_with, backend, observers=observers)
            driver = driver_of(engine)
            driver.idleness.is_enabled = True
            driver.decision_timeout_s = DECISION_TIMEOUT_S
            if prepare is not None:
                async with engine.tasks:  # so that `apply` requires the metric providers
                    await prepare(engine)
            async with engine:
                self.engine = engine
                self._started.set_result(engine)
                try:
                    ends = [end for end in (self._stopping, driver.loop_task) if end is not None]
                    await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
                finally:
                    self.engine = None
                    driver.is_discarded = True
