"""Driving a rollout, or following the process that drives it, until what a command was asked for is true."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import TypeAlias

from attrs import define

from bluegreen.cli.end_condition import GOES_ON, Ending, Goal, ending_of, refused
from bluegreen.cli.exit_codes import Exit
from bluegreen.cli.output.screen import Screen
from bluegreen.cli.release.observe import RolloutReader, RolloutState
from bluegreen.cli.signals import StopSignal
from bluegreen.cli.stores.base import RolloutHandle
from bluegreen.core.decide import Decision
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.engine import Engine
from bluegreen.engine.events import Decided, Event, Failed, Resting, Saved, SaveLost, SnapshotTaken
from bluegreen.errors import DriverBusy, RecordDamaged, RecordFromTheFuture, driver_words
from bluegreen.ports import Backend
from bluegreen.views.rollout import view_of

FOLLOW_S = 0.5
"""How often a follower looks at the rollout, and a driver whether time alone ends the command."""

Ask: TypeAlias = Callable[[Engine], Awaitable[Goal]]
"""Saves what a command asks for, and says when that is reached."""


class ProgressObserver:
    """Shows a rollout's progress, and tells when the command may end. An engine that drives is observed with it.

    `ended` is done then; with None when the backend has to be connected again, since its settings changed. `ending` is
    how the command would end by the last look, and `refused` whether the release had failed by then. With `goal` None
    it never ends by itself.
    """

    def __init__(self, screen: Screen, goal: Goal | None, connected: Rollout) -> None:
        self.ended: asyncio.Future[Exit | None] = asyncio.get_running_loop().create_future()
        self.ending = GOES_ON
        self.refused = False
        self.last: tuple[Record, Rollout] | None = None
        self._goal = goal
        self._screen = screen
        self._connected = connected
        self._look: SnapshotTaken | None = None
        self._decision: Decision | None = None
        self._resting = False
        self._waits_for = ""

    def __call__(self, event: Event) -> None:
        """Takes one event of the engine."""
        self._resting = isinstance(event, Resting)
        match event:
            case SnapshotTaken():
                self._look = event
                self._decision = None
            case Decided(decision):
                self._decision = decision
            case Saved(record) if self._decision is not None and record is self._decision.record:
                self._show()
            case SaveLost():
                self._decision = None
            case Resting():
                self._show()
                self.judge(self._look.at if self._look else None)
            case Failed(what, error, action=None):
                self._failed(what, error)
            case _:  # an action that failed is in the next look, as trouble
                pass

    def _failed(self, what: str, error: Exception) -> None:
        if isinstance(error, RecordDamaged | RecordFromTheFuture) and not self.ended.done():
            self.ended.set_exception(error)
        self._screen.failure(f"{what}: {str(error) or type(error).__name__}")

    def _show(self, now: datetime | None = None) -> None:
        look = self._look
        decision = self._decision
        if look is None or decision is None:
            return
        self.last = (decision.record, look.rollout)
        self._screen.show(view_of(look.rollout, decision.record, look.snapshot, now or look.at, os.getpid()))

    def judge(self, now: datetime | None) -> None:
        """Whether the command may end by the last look, now that it is so late. Only while the engine rests."""
        look = self._look
        decision = self._decision
        if look is None or decision is None or now is None or not self._resting:
            return
        if _settings(look.rollout) != _settings(self._connected):
            self._end(None)
        elif self._goal is not None:
            ending = ending_of(self._goal, look.rollout, decision, look.snapshot, now)
            if ending.code is not None:
                self._show(now)
            self._conclude(ending, refused(decision.record, look.snapshot))

    def saw(self, sight: RolloutState) -> None:
        """Takes a look at a rollout that another process drives."""
        ending = sight.ending(self._goal) if self._goal is not None else GOES_ON
        self._screen.show(sight.view(ending))
        if sight.decision is not None:
            self._conclude(ending, refused(sight.decision.record, sight.look.snapshot))

    def _conclude(self, ending: Ending, refused: bool) -> None:
        shown = self._screen.last.message if self._screen.last else ""
        if ending.code is None and ending.why not in ("", self._waits_for, shown):
            self._waits_for = ending.why
            self._screen.note(f"waiting: {ending.why}")
        self.ending = ending
        self.refused = refused
        if ending.code is not None:
            self._end(ending.code)

    def _end(self, code: Exit | None) -> None:
        if not self.ended.done():
            self.ended.set_result(code)


def _settings(rollout: Rollout) -> object:
    """What a backend is connected with and cannot change afterwards."""
    strategy = rollout.strategy
    return (rollout.policy, rollout.services, strategy.active_service, strategy.preview_service)


async def drive_or_follow(
    handle: RolloutHandle,
    rollout: Rollout,
    screen: Screen,
    stop: StopSignal,
    goal: Goal | None,
    *,
    ask: Ask | None = None,
) -> Ending:
    """Drives the rollout, or follows the process that does, and takes over when that one ends.

    `ask` saves a command first, once, and names the goal. Returns how it ended by `end_condition`, or the exit code of
    the signal that ended it. Raises what connecting raises, but for `DriverBusy`.
    """
    pursuit = Pursuit(handle, screen, stop, goal, ask)
    while pursuit.ask is not None or await handle.exists():
        try:
            watch = await pursuit.drive(rollout)
        except DriverBusy as busy:
            if pursuit.ask is not None and await handle.is_doomed():
                raise
            watch = await pursuit.follow(rollout, busy.driver)
        if await handle.is_doomed():
            continue
        stored = await handle.stored()
        rollout = stored.rollout or rollout
        unseen = watch.last is not None and (stored.record, stored.rollout) != watch.last
        if watch.ending.code is not None and not unseen:  # what was saved after the last look would wait in vain
            return watch.ending
        if stop.received is not None:
            late = stop.received is Exit.TIMED_OUT
            return Ending(Exit.DEGRADED if late and watch.refused else stop.received, watch.ending.why)
    return Ending(Exit.DEGRADED, f"{handle.name} was deleted meanwhile")


@define
class Pursuit:
    """A command on its way to its goal, now as the driver, now behind another one."""

    handle: RolloutHandle
    screen: Screen
    stop: StopSignal
    goal: Goal | None
    ask: Ask | None
    followed: int | str | None = None

    async def drive(self, rollout: Rollout) -> ProgressObserver:
        """Until the command may end, or has to, or the rollout is being deleted. Raises `DriverBusy`."""
        async with self.handle.connect_as_driver(rollout) as backend:
            if self.followed is not None:
                gone = f"{driver_words(self.followed)} drives {self.handle.name} no more"
                self.screen.say(f"{gone}; it is driven from here")
                self.followed = None
            watch = await self._begin(rollout, backend)
            async with Engine(rollout, backend, observers=[watch]) as engine:
                while not (watch.ended.done() or self.stop.received or await self.handle.is_doomed()):
                    await self.stop.or_(watch.ended, FOLLOW_S)
                    watch.judge(engine.clock.now())
        if watch.ended.done():
            watch.ended.result()  # raises where the record cannot be used
        return watch

    async def follow(self, rollout: Rollout, driver: int | str | None) -> ProgressObserver:
        """The same behind this driver, or until nobody drives any more."""
        if driver != self.followed:
            self.screen.say(f"{driver_words(driver)} drives {self.handle.name}; following it")
            self.followed = driver
        async with self.handle.connect(rollout) as backend:
            watch = await self._begin(rollout, backend)
            onlooker = RolloutReader(self.handle, rollout, backend)
            while not (self.stop.received or await self.handle.is_doomed()):
                sight = await onlooker.look()
                watch.saw(sight)
                if watch.ended.done() or sight.driver is None:
                    break
                await self.stop.sleep(FOLLOW_S)
        return watch

    async def _begin(self, rollout: Rollout, backend: Backend) -> ProgressObserver:
        """Saves what was asked for, if that has not been done yet."""
        if self.ask is not None:
            self.goal = await self.ask(Engine(rollout, backend))
            self.ask = None
        return ProgressObserver(self.screen, self.goal, rollout)
