"""Observes the world: loads the record first, then reads all parts at once."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import TypeVar

from attrs import frozen

from bluegreen.core.snapshot import (
    ActionFailure,
    LayerSeen,
    Observed,
    RouterState,
    Snapshot,
    Unobserved,
    WorkloadsState,
    check_types,
)
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.errors import error_text, is_permanent, is_unexpected
from bluegreen.ports import Backend, Stored

T = TypeVar("T")

LOOK_TIMEOUT_S = 5.0
"""A part that does not answer within this time could not be observed."""


@frozen
class Observation:
    """What one look found: the record as stored, the rollout that counts, and the world."""

    stored: Stored
    rollout: Rollout
    snapshot: Snapshot


class WorldReader:
    """Looks at one rollout's world, and remembers since when a part of it could not be seen."""

    def __init__(self, rollout: Rollout, backend: Backend, clock: Clock, tasks: Tasks) -> None:
        self.rollout = rollout
        self._backend = backend
        self._clock = clock
        self._tasks = tasks
        self._blind: dict[str, Unobserved] = {}
        self._unexpected = UnexpectedErrors()

    async def look(self, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """Loads the record, and only then reads the world: a write saved later than the record is never mistaken.

        Raises what loading the record raises; a part of the world that cannot be read is `Unobserved` instead.
        """
        return await self.look_with(await self._backend.records.load(), troubles)

    async def look_with(self, stored: Stored, troubles: tuple[ActionFailure, ...] = ()) -> Observation:
        """Reads the world, for a record that was loaded before."""
        rollout = stored.rollout or self.rollout
        outcomes = self._tasks.outcomes()
        running = self._tasks.running()
        routers = self._backend.routers
        see = self._see
        observe = self._backend.workloads.observe
        async with asyncio.TaskGroup() as group:
            parts = [group.create_task(see(f"layer {one.name}", one.observe, RouterState)) for one in routers]
            workloads = await see("the workloads", lambda: observe(rollout), WorkloadsState)
        layers = tuple(LayerSeen(router.name, part.result()) for router, part in zip(routers, parts, strict=True))
        snapshot = Snapshot(
            workloads, layers, self._clock.started_at, outcomes=outcomes, running=running, troubles=troubles
        )
        return Observation(stored, rollout, snapshot)

    async def _see(self, what: str, reading: Callable[[], Awaitable[T]], due: type[T]) -> Observed[T] | Unobserved:
        started_at: datetime = self._clock.now()
        try:
            async with asyncio.timeout(LOOK_TIMEOUT_S):
                value = await reading()
            check_types(value, due)
        except Exception as error:
            self._unexpected.log(f"looking at {what}", error)
            since = self._blind[what].since if what in self._blind else started_at
            words = error_text(error, LOOK_TIMEOUT_S)
            unexpected = is_unexpected(error)
            self._blind[what] = Unobserved(since, words, permanent=is_permanent(error), unexpected=unexpected)
            return self._blind[what]
        self._blind.pop(what, None)
        return Observed(value, started_at)
