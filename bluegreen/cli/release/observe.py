"""Observes a rollout without changing it, and computes what its engine would decide next."""

from __future__ import annotations

from datetime import datetime

from attrs import field, frozen

from bluegreen.cli.end_condition import NOT_DONE, Ending, Goal, ending_of
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.core.decide import Decision, decide
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.observation import Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.ports import Backend
from bluegreen.views.rollout import RolloutView, view_of


@frozen
class RolloutState:
    """One observation of a rollout. `decision` is what the engine would do next, or None if there is no record."""

    observation: Observation
    at: datetime
    driver: int | str | None
    decision: Decision | None = field(init=False)

    @decision.default
    def _decide(self) -> Decision | None:
        observation = self.observation
        record = observation.stored.record
        return decide(observation.rollout, record, observation.snapshot, self.at) if record is not None else None

    def view(self, ending: Ending = NOT_DONE) -> RolloutView:
        """Return the rollout's state for display.

        While the CLI command is still waiting, the state comes from the stored record. Once `ending` has an exit code,
        the state comes from the record that the engine would save next. The exit code is based on that same record, so
        the final output agrees with the exit code.
        """
        decided = self.decision is not None and ending.code is not None
        record = self.decision.record if self.decision and decided else self.observation.stored.record
        return view_of(self.observation.rollout, record, self.observation.snapshot, self.at, self.driver)

    def ending(self, goal: Goal) -> Ending:
        """Decide from this observation whether a command that waits for `goal` can exit, and with which exit code."""
        if self.decision is None or (self.driver is not None and not self._is_saved(self.decision.record)):
            return NOT_DONE
        return ending_of(goal, self.observation.rollout, self.decision, self.observation.snapshot, self.at)

    def _is_saved(self, decided: Record) -> bool:
        """Return True if the stored record has caught up with `decided`, the record that this CLI process computed.

        Another process reconciles the rollout and saves the record. A CLI command waits for that save before it exits,
        so that the user's next command does not see an older state. Only the phase, the revisions, the attempt and the
        pending user request are compared.
        """
        stored = self.observation.stored.record

        def state(record: Record) -> tuple[object, ...]:
            return (type(record.phase), record.current, record.stable, record.attempt, record.request)

        return stored is not None and state(stored) == state(decided)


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
