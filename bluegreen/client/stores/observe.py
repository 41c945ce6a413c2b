"""Observes a rollout without changing it, and computes what its engine would decide next."""

from __future__ import annotations

from bluegreen.client.state import RolloutState
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.observation import Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.errors import BluegreenError
from bluegreen.ports import Backend, Stored
from bluegreen.views.rollout import RolloutView


class RolloutReader:
    """Observes one rollout repeatedly over an open backend connection."""

    def __init__(self, handle: RolloutHandle, rollout: Rollout, backend: Backend) -> None:
        self._handle = handle
        self._clock = Clock()
        self._world = WorldReader(rollout, backend, self._clock, Tasks(backend, self._clock, lambda _outcome: None))

    async def read(self) -> RolloutState:
        """Observe the rollout once, and return its state. An error while loading the record is raised to the caller.

        Raises `NoSuchRollout` if the rollout has been deleted, which would otherwise look like lost or unsaved state.
        """
        try:
            observation = await self._world.observe()
        except BluegreenError:
            await self._require_rollout()
            raise
        if observation.stored.rollout is None or await self._handle.is_being_deleted():
            await self._require_rollout()
        driver = await self._handle.driver()
        return RolloutState(observation, self._clock.now(), driver)

    async def _require_rollout(self) -> None:
        if not await self._handle.exists():
            raise NoSuchRollout(f"rollout {self._handle.name} was deleted")

    async def preview(self, record: Record) -> Observation:
        """Observe the rollout as if `record`, and the rollout that this reader was given, were stored."""
        return await self._world.observe_with(Stored("", record, self._world.rollout))


async def read_state(handle: RolloutHandle) -> RolloutState:
    """Connect to the rollout's backend and observe the rollout once."""
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        return await RolloutReader(handle, rollout, backend).read()


class Inspection:
    """Reads a rollout for display, through `handle`. A rollout without a controller needs no more than that."""

    def __init__(self, handle: RolloutHandle) -> None:
        self.handle = handle

    async def check_controller(self, *, wait: bool) -> None:
        """Find out if the controller is not responding. With `wait`, give it the time that it has to answer."""

    def completed(self, view: RolloutView) -> RolloutView:
        """Return the view with what only a controller shows."""
        return view

    async def view(self) -> RolloutView:
        """Observe the rollout once. Before that, give its controller a moment to answer."""
        await self.check_controller(wait=True)
        return self.completed((await read_state(self.handle)).view())
