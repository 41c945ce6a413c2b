"""Observes a rollout without changing it, and computes what its engine would decide next."""

from __future__ import annotations

from datetime import datetime

from attrs import field, frozen

from bluegreen.engine.job.end_condition import NOT_DONE, Ending, Goal, ending_of
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.core.decide import Decision, decide
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.observation import Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.job.state import RolloutState
from bluegreen.ports import Backend
from bluegreen.views.rollout import RolloutView, view_of


class RolloutReader:
    """Observes one rollout repeatedly over an open backend connection."""

    def __init__(self, handle: RolloutHandle, rollout: Rollout, backend: Backend) -> None:
        self._handle = handle
        self._clock = Clock()
        self._world = WorldReader(rollout, backend, self._clock, Tasks(backend, self._clock, lambda _outcome: None))

    async def read(self) -> RolloutState:
        """Observe the rollout once, and return its state. An error while loading the record is raised to the caller."""
        observation = await self._world.observe()
        driver = await self._handle.driver()
        return RolloutState(observation, self._clock.now(), driver)


async def read_state(handle: RolloutHandle) -> RolloutState:
    """Connect to the rollout's backend and observe the rollout once."""
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        return await RolloutReader(handle, rollout, backend).read()
