"""Runs a release until the command can exit. If another process is reconciling the rollout, only watches it."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from datetime import datetime
from typing import TypeAlias

from attrs import define

from bluegreen.core.decide import Decision
from bluegreen.core.python_gates import with_code_of
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.deployment.observe import RolloutReader
from bluegreen.deployment.progress import ProgressOutput
from bluegreen.deployment.stores.base import RolloutHandle
from bluegreen.engine import Engine
from bluegreen.engine.events import Decided, Event, Failed, Resting, Saved, SaveLost, SnapshotTaken
from bluegreen.engine.job.end_condition import NOT_DONE, EndCondition, Ending, release_failed
from bluegreen.engine.job.exit_code import Exit
from bluegreen.engine.job.job import ReleaseJob
from bluegreen.engine.job.signals import StopSignal
from bluegreen.engine.job.state import RolloutState
from bluegreen.errors import DriverBusy, RecordConflict, RecordError, driver_words
from bluegreen.io.file_watch import FileWatch
from bluegreen.notifications.policy.notifier import shared_notify_queue
from bluegreen.views.rollout import view_of

FOLLOW_S = 0.5
"""The interval, in seconds, at which a follower observes the rollout and a supervisor rechecks time-based goals."""

SaveCommand: TypeAlias = Callable[[Engine], Awaitable[EndCondition]]
"""A function that saves a command and returns the goal to wait for."""


class ProgressObserver:
    """An engine observer that prints a rollout's progress and detects when the command can exit.

    - `ended` is a future for the exit code. Its result is None if the rollout's backend settings have changed, so that
      the caller must reconnect.
    - `ending` says whether the latest observation lets the command exit, and with which code.
    - `failed` is True if the release had failed at the latest observation.

    `goal` is the state that the command waits for. If it is None, the observer never produces an exit code.
    """

    def __init__(self, screen: ProgressOutput, goal: EndCondition | None, connected: Rollout) -> None:
        self.ended: asyncio.Future[Exit | None] = asyncio.get_running_loop().create_future()
        self.ending = NOT_DONE
        self.failed = False
        self.last: tuple[Record, Rollout] | None = None
        self._goal = goal
        self._screen = screen
        self._connected = connected
        self._observation: SnapshotTaken | None = None
        self._decision: Decision | None = None
        self._idle = False
        self._waits_for = ""

    def __call__(self, event: Event) -> None:
        """Handle one engine event."""
        self._idle = isinstance(event, Resting)
        match event:
            case SnapshotTaken():
                self._observation = event
                self._decision = None
            case Decided(decision):
                self._decision = decision
            case Saved(record) if self._decision is not None and record is self._decision.record:
                self._show()
            case SaveLost():
                self._decision = None
            case Resting():
                self._show()
                self.check_goal(self._observation.at if self._observation else None)
            case Failed(_, error, action=None):
                self._decision = None  # The last observation is no longer current.
                self._report_failure(error)
            case _:  # A failed action appears in the next snapshot's `troubles`.
                pass

    def _report_failure(self, error: Exception) -> None:
        if isinstance(error, RecordError) and not isinstance(error, RecordConflict) and not self.ended.done():
            self.ended.set_exception(error)
        self._screen.failure(f"error: {str(error) or type(error).__name__}")

    def _show(self, now: datetime | None = None) -> None:
        observation = self._observation
        decision = self._decision
        if observation is None or decision is None:
            return
        self.last = (decision.record, observation.rollout)
        self._screen.show(
            view_of(observation.rollout, decision.record, observation.snapshot, now or observation.at, os.getpid())
        )

    def check_goal(self, now: datetime | None) -> None:
        """Check whether the command can exit, based on the latest observation. Do nothing while the engine is busy."""
        observation = self._observation
        decision = self._decision
        if observation is None or decision is None or now is None or not self._idle:
            return
        if _settings(observation.rollout) != _settings(self._connected):
            self._end(None)
        elif self._goal is not None:
            state = RolloutState.after_step(observation.rollout, observation.snapshot, decision, now, os.getpid())
            ending = self._goal.ending(state)
            if ending.code is not None:
                self._show(now)
            self._conclude(ending, release_failed(decision.record, observation.snapshot))

    def on_state(self, state: RolloutState) -> None:
        """Print the state of a rollout that another process is reconciling, and check whether the command can exit."""
        ending = self._goal.ending(state) if self._goal is not None else NOT_DONE
        self._screen.show(state.view(decided=ending.code is not None))
        if state.decision is not None:
            self._conclude(ending, release_failed(state.decision.record, state.observation.snapshot))

    def _conclude(self, ending: Ending, failed: bool) -> None:
        shown = self._screen.last.message if self._screen.last else ""
        if ending.code is None and ending.reason not in ("", self._waits_for, shown):
            self._waits_for = ending.reason
            self._screen.note(f"Waiting: {ending.reason}")
        self.ending = ending
        self.failed = failed
        if ending.code is not None:
            self._end(ending.code)

    def _end(self, code: Exit | None) -> None:
        if not self.ended.done():
            self.ended.set_result(code)


def _settings(rollout: Rollout) -> object:
    """Return the parts of the rollout's spec that a backend reads only once, when it connects.

    If they change, the command must connect to the backend again.
    """
    strategy = rollout.strategy
    return (rollout.policy, rollout.services, strategy.active_service, strategy.preview_service)


@shared_notify_queue()
async def run_or_follow(
    handle: RolloutHandle,
    rollout: Rollout,
    screen: ProgressOutput,
    stop: StopSignal,
    goal: EndCondition | None,
    *,
    save: SaveCommand | None = None,
) -> Ending:
    """Reconcile the rollout until it reaches `goal`, and return the exit code with its reason.

    If another process is already reconciling the rollout, only watch it, and take over if that process exits. A signal
    or a timeout (`stop`) ends the wait early, with its own exit code.

    `save` is an optional callback that is called once, at the start. It saves a user's command, such as promote, and
    returns the goal to wait for. Connection errors other than `DriverBusy` propagate.
    """
    session = CommandSession(handle, screen, stop, goal, save)
    while session.save is not None or await handle.exists():
        try:
            watch = await session.reconcile(rollout)
        except DriverBusy as busy:
            if session.save is not None and await handle.is_being_deleted():
                raise
            watch = await session.follow(rollout, busy.driver)
        if await handle.is_being_deleted():
            continue
        stored = await handle.stored()
        rollout = with_code_of(rollout, stored.rollout) if stored.rollout else rollout
        # A command saved after the last observation must be handled before exiting, or nothing would act on it.
        unseen = watch.last is not None and (stored.record, rollout) != watch.last
        if watch.ending.code is not None and not unseen:
            return watch.ending
        if stop.received is not None:
            timed_out = stop.received is Exit.TIMED_OUT
            return Ending(Exit.DEGRADED if timed_out and watch.failed else stop.received, watch.ending.reason)
    return Ending(Exit.DEGRADED, f"{handle.name} was deleted while this command was running")


@define
class CommandSession:
    """The state of one CLI command while it waits for a release, whether it reconciles the rollout or only watches."""

    handle: RolloutHandle
    screen: ProgressOutput
    stop: StopSignal
    goal: EndCondition | None
    save: SaveCommand | None
    followed: int | str | None = None

    async def reconcile(self, rollout: Rollout) -> ProgressObserver:
        """Run the engine until the command is done or stopped, or the rollout is being deleted.

        Raises `DriverBusy` if another process is already reconciling the rollout.
        """
        async with self.handle.connect_as_driver(rollout) as backend:
            if self.followed is not None:
                previous = driver_words(self.followed)
                self.screen.echo(f"{self.handle.name} is no longer run by {previous}. This command takes over.")
                self.followed = None
            saver = Engine(rollout, backend)
            async with saver.tasks:  # This process takes the measurements, so `apply` checks that it has the providers.
                watch = await self._begin(rollout, saver)
            async with Engine(rollout, backend, observers=[watch]) as engine:
                if isinstance(self.goal, ReleaseJob):
                    self.goal.wake = engine._driver.wake.set
                await self._wait_until_ended(watch, engine)
        if watch.ended.done():
            watch.ended.result()  # Raises if the record is unusable.
        return watch

    async def _wait_until_ended(self, watch: ProgressObserver, engine: Engine) -> None:
        """Wait until the command is done or stopped, or the rollout is being deleted.

        A goal may depend on the time, so it is polled. A command without one sleeps until the rollout's files change.
        """
        while not (watch.ended.done() or self.stop.received):
            with FileWatch(self.handle.watched_paths() if self.goal is None else ()) as files:
                if await self.handle.is_being_deleted():
                    return
                await self.stop.or_(watch.ended, FOLLOW_S)
                if not (files.changed.done() or watch.ended.done()):
                    watch.ended.add_done_callback(files.wake)
                    await self.stop.or_(files.changed)
                    watch.ended.remove_done_callback(files.wake)
            watch.check_goal(engine.clock.now())

    async def follow(self, rollout: Rollout, driver: int | str | None) -> ProgressObserver:
        """Print the progress of a rollout that another process, identified by `driver`, is reconciling.

        Returns when that process exits, this command is done or stopped, or the rollout is being deleted.
        """
        if driver != self.followed:
            self.screen.echo(
                f"{self.handle.name} is already run by {driver_words(driver)}. This command shows its progress."
            )
            self.followed = driver
        async with self.handle.connect(rollout) as backend:
            watch = await self._begin(rollout, Engine(rollout, backend))
            reader = RolloutReader(self.handle, rollout, backend)
            while not (self.stop.received or await self.handle.is_being_deleted()):
                state = await reader.read()
                watch.on_state(state)
                if watch.ended.done() or state.driver is None:
                    break
                await self.stop.sleep(FOLLOW_S)
        return watch

    async def _begin(self, rollout: Rollout, engine: Engine) -> ProgressObserver:
        """Save the user's command, such as promote, unless it is saved already. Return a new progress printer."""
        if self.save is not None:
            self.goal = await self.save(engine)
            self.save = None
        return ProgressObserver(self.screen, self.goal, rollout)
