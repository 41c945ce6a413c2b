"""Looking at a rollout without driving it: what is there, and what whoever drives would do next."""

from __future__ import annotations

from datetime import datetime

from attrs import field, frozen

from bluegreen.cli.end_condition import GOES_ON, Ending, Goal, ending_of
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
    """One look at a rollout. `decision` is what a driver would make of it; None: nothing is recorded."""

    look: Observation
    at: datetime
    driver: int | str | None
    decision: Decision | None = field(init=False)

    @decision.default
    def _decide(self) -> Decision | None:
        record = self.look.stored.record
        return decide(self.look.rollout, record, self.look.snapshot, self.at) if record is not None else None

    def view(self, ending: Ending = GOES_ON) -> RolloutView:
        """The view of it, with what is recorded; where a command ends, with the record on which it ends."""
        decided = self.decision is not None and ending.code is not None
        record = self.decision.record if self.decision and decided else self.look.stored.record
        return view_of(self.look.rollout, record, self.look.snapshot, self.at, self.driver)

    def ending(self, goal: Goal) -> Ending:
        """How a command with this goal ends on this look."""
        if self.decision is None or (self.driver is not None and not self._noticed(self.decision.record)):
            return GOES_ON
        return ending_of(goal, self.look.rollout, self.decision, self.look.snapshot, self.at)

    def _noticed(self, decided: Record) -> bool:
        """Whoever drives has come as far, so that the next command finds what this one ends with."""
        stored = self.look.stored.record

        def state(record: Record) -> tuple[object, ...]:
            return (type(record.phase), record.current, record.stable, record.attempt, record.request)

        return stored is not None and state(stored) == state(decided)


class RolloutReader:
    """Looks at one rollout as often as it is asked."""

    def __init__(self, handle: RolloutHandle, rollout: Rollout, backend: Backend) -> None:
        self._handle = handle
        self._clock = Clock()
        self._looker = WorldReader(rollout, backend, self._clock, Tasks(backend, self._clock, lambda _outcome: None))

    async def look(self) -> RolloutState:
        """One look. Raises what loading the record raises."""
        look = await self._looker.look()
        driver = await self._handle.driver()
        return RolloutState(look, self._clock.now(), driver)


async def look_at(handle: RolloutHandle) -> RolloutState:
    """One look at a rollout."""
    rollout = await handle.declared()
    async with handle.connect(rollout) as backend:
        return await RolloutReader(handle, rollout, backend).look()
