"""Runs a release until the command can exit. If another process is reconciling the rollout, only watches it."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial

from attrs import define, evolve, field

from bluegreen.client.backend_settings import backend_settings
from bluegreen.client.client import Judge
from bluegreen.client.file_calendars import JobCalendars
from bluegreen.client.output import ProgressOutput, show_retry
from bluegreen.client.program_routers import absent_routers, forget_routers, warn_of_removal
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.reading import StoredReading
from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle
from bluegreen.client.stores.given import GivenBackendRollout
from bluegreen.client.stores.observe import RolloutReader
from bluegreen.core.actions import Retire
from bluegreen.core.exit_code import Exit
from bluegreen.core.python_gates import with_code_of
from bluegreen.core.spec import Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.core.verdict import NOT_DONE, Ending
from bluegreen.engine.clock import Clock
from bluegreen.engine.engine import Engine, driver_of
from bluegreen.engine.events import Acted, Decided, Event, Failed, Resting, Saved, SaveLost, SnapshotTaken
from bluegreen.engine.follow import FOLLOW_S, PolledSource, follow
from bluegreen.errors import DriverBusy, RecordConflict, RecordError, driver_words
from bluegreen.io.file_watch import FileWatch
from bluegreen.io.version import installation_problem
from bluegreen.notifications.policy.notifier import shared_notify_queue


@define
class CommandSession:
    """Reconciles a rollout until `judge` ends the wait. Without a judge, only `stop` or a deletion does.

    If another process is already reconciling the rollout, this one only watches, and takes over if that exits. `save`
    is called once, at the start, to save a command. While this process reconciles, it obeys `calendars` in addition to
    the installed ones. `ending` is the result for the latest observation.
    """

    handle: RolloutHandle
    screen: ProgressOutput
    stop: StopSignal
    judge: Judge | None
    save: Callable[[Engine], Awaitable[None]] | None = None
    calendars: tuple[Calendar, ...] = ()
    ending: Ending = NOT_DONE
    wake: Callable[[], object] = lambda: None
    """Wakes the engine that this process runs, if there is one."""
    _watched: int | str | None = None
    _waits_for: str = ""
    _declared_routers: set[str] = field(factory=set[str])

    @shared_notify_queue()
    async def run(self, rollout: Rollout) -> Ending:
        """Return the ending of the wait. Connection errors other than `DriverBusy` propagate."""
        handle = self.handle
        while self.save is not None or await handle.exists():
            self.ending = NOT_DONE
            reconciled = None
            try:
                reconciled = await self.reconcile(rollout)
            except DriverBusy as busy:
                if self.save is not None and await handle.is_being_deleted():
                    raise
                await self.watch(rollout, busy.driver)
            except RecordError:
                if self.save is not None or await handle.exists():
                    raise
                break
            if await handle.is_being_deleted():
                continue
            stored = await handle.stored()
            rollout = with_code_of(rollout, stored.rollout) if stored.rollout else rollout
            # A command saved after the last observation must be handled before exiting, or nothing would act on it.
            seen = reconciled.observation.stored if reconciled else None
            unseen = seen is not None and (stored.record, rollout) != (seen.record, seen.rollout)
            if self.ending.code is not None and not unseen:
                return self.ending
            if self.stop.received is not None:
                return Ending(self.stop.received, self.ending.reason)
        return Ending(Exit.DEGRADED, f"{handle.name} was deleted while this command was running", is_deleted=True)

    async def reconcile(self, rollout: Rollout) -> RolloutState | None:
        """Run the engine until the command is done or stopped, must connect again, or the rollout is being deleted.

        Returns the state after the engine's last step. Raises `DriverBusy` if another process reconciles the rollout.
        """
        is_endless = self.judge is None and self.save is None
        steps = SupervisorSource(self.handle, rollout, self.screen, is_endless=is_endless)

        async def judge(state: RolloutState | None) -> Ending | None:
            if steps.is_outdated:
                return NOT_DONE
            if state is not None:
                await self._note(state, is_shown=True)
            return self.ending if await self.handle.is_being_deleted() else self.ending.if_final()

        async with self.handle.connect_as_driver(rollout) as opened:
            backend = evolve(opened, _calendars=JobCalendars(opened, self.calendars)) if self.calendars else opened
            if self._watched is not None:
                previous = driver_words(self._watched)
                self.screen.echo(f"{self.handle.name} is no longer run by {previous}. This command takes over.")
                self._watched = None
            engine = Engine(rollout, backend, observers=[steps])
            may_drop = isinstance(self.handle, GivenBackendRollout)  # that program has chosen the routers
            if absent := await absent_routers(engine, self.screen, self._declared_routers, may_drop=may_drop):
                if not is_endless:  # `serve` must keep restarting replicas
                    raise absent[0].error()
                engine = Engine(rollout, evolve(backend, routers=(*backend.routers, *absent)), observers=[steps])
            if self.save is None and not await self.handle.exists():
                return None  # its deletion has freed the Lease, and a new engine would declare it again
            self._declared_routers.update(router.name for router in backend.routers)
            # This process takes the measurements, so `apply` checks that it has the providers.
            async with engine.tasks:
                await self._save_once(engine)
            self.wake = driver_of(engine).wake.set
            if self.stop.received is not None:
                return None
            async with engine:
                await follow(steps, judge, self.stop)
            if self.ending.code is not None and steps.unread:  # a stopping engine finishes the step that it has begun
                await self._note(steps.unread, is_shown=True)
            if steps.is_outdated:  # otherwise the next process would take a removed router for a program's
                connected = {router.name for router in rollout.policy.routers}
                await forget_routers(engine, connected - await _stored_routers(engine))
        return steps.rested

    async def watch(self, rollout: Rollout, driver: int | str | None) -> None:
        """Print the progress of a rollout that another process, identified by `driver`, is reconciling.

        Returns when that process exits, this command is done or stopped, or the rollout is being deleted.
        """

        async def read() -> RolloutState | None:
            return None if await self.handle.is_being_deleted() else await reader.read()

        async def judge(state: RolloutState | None) -> Ending | None:
            if state is None:
                return NOT_DONE
            await self._note(state, is_shown=False)
            return self.ending if state.driver is None else self.ending.if_final()

        async with self.handle.connect(rollout) as backend:
            engine = Engine(rollout, backend)
            self._declared_routers |= await _stored_routers(engine)
            await self._save_once(engine)
            if driver != self._watched:
                name = self.handle.name
                self.screen.detail(f"{name} is already run by {driver_words(driver)}. This command shows its progress.")
                self._watched = driver
            reader = RolloutReader(self.handle, rollout, backend)
            with suppress(NoSuchRollout):  # the caller reports the deletion
                await follow(PolledSource(read), judge, self.stop, partial(show_retry, self.screen))

    async def _save_once(self, engine: Engine) -> None:
        if self.save is not None:
            routers = await _stored_routers(engine)
            await self.save(engine)
            self.save = None
            warn_of_removal(self.screen, routers - {router.name for router in engine.rollout.policy.routers})

    async def _note(self, state: RolloutState, *, is_shown: bool) -> None:
        """Update `ending` from an observation, and print what the command waits for."""
        ending = await self.judge(StoredReading.of(state)) if self.judge is not None else NOT_DONE
        if ending.code is not None or not is_shown:
            self.screen.show(state.view(decided=ending.code is not None))
        if state.decision is None:
            return
        shown = self.screen.last.message if self.screen.last else ""
        if ending.code is None and ending.reason not in ("", self._waits_for, shown):
            self._waits_for = ending.reason
            self.screen.note(f"Waiting: {ending.reason}")
        self.ending = ending


async def _stored_routers(engine: Engine) -> set[str]:
    rollout = (await engine.backend.records.load()).rollout or engine.rollout
    return {router.name for router in rollout.policy.routers}


class SupervisorSource:
    """Observes the engine that a command runs. It prints every step, and is the `ViewSource` of the completed ones.

    A goal may depend on the time, so the state of an idle engine is read again every `FOLLOW_S`. A supervisor without a
    goal (`is_endless`) sleeps until the rollout's files change, or until it must connect again or exit.
    """

    def __init__(self, handle: RolloutHandle, connected: Rollout, screen: ProgressOutput, *, is_endless: bool) -> None:
        self.rested: RolloutState | None = None
        """The state after the last completed step."""
        self.unread: RolloutState | None = None
        """That state, until it has been read."""
        self.is_outdated = False
        """Whether settings have changed that a backend reads only when it connects."""
        self._handle = handle
        self._connected = connected
        self._screen = screen
        self._is_endless = is_endless
        self._observed: SnapshotTaken | None = None
        self._decided: RolloutState | None = None
        self._is_idle = False
        self._error: RecordError | None = None
        self._news: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def __call__(self, event: Event) -> None:
        """Handle one engine event. A failed action needs no case, because it is in the next snapshot's `troubles`."""
        self._is_idle = isinstance(event, Resting)
        state = self._decided
        match event:
            case SnapshotTaken():
                self._observed = event
                self._decided = None
            case Decided(decision) if seen := self._observed:
                self._decided = RolloutState.after_step(seen.rollout, seen.snapshot, decision, seen.at, os.getpid())
            case Saved(record) if state and record is state.observation.stored.record:
                self._screen.show(state.view())
            case Acted(Retire() as action) if state and state.decision and action in state.decision.actions:
                self._decided = state.after_scale_down(action)
            case SaveLost():
                self._decided = None
            case Resting() if state:
                self._screen.show(state.view())
                self.rested = self.unread = state
                self.is_outdated |= backend_settings(state.observation.rollout) != backend_settings(self._connected)
                if self.is_outdated or not self._is_endless:
                    self._wake()
            case Failed(_, error, action=None):
                self._decided = None  # The last observation is no longer current.
                if isinstance(error, RecordError) and not isinstance(error, RecordConflict):
                    self._error = error  # `read` raises it, and the caller prints it
                    self._wake()
                else:
                    causes = (str(error) or type(error).__name__, installation_problem())
                    self._screen.failure(f"error: {'; '.join(filter(None, causes))}")

    def _wake(self) -> None:
        if not self._news.done():
            self._news.set_result(None)

    async def read(self) -> RolloutState | None:
        """Return None while the engine is busy with a step. Raises `RecordError` if the record is unusable."""
        if self._error is not None:
            raise self._error
        self._news = asyncio.get_running_loop().create_future()
        if state := self.unread:
            self.unread = None
            return state
        return evolve(self._decided, at=Clock().now()) if self._is_idle and self._decided else None

    async def changed(self) -> None:
        with FileWatch(self._handle.watched_paths() if self._is_endless else ()) as files:
            await asyncio.wait([self._news], timeout=FOLLOW_S)
            if not await self._handle.is_being_deleted():  # that may have begun before the watch
                await asyncio.wait([self._news, files.changed], return_when=asyncio.FIRST_COMPLETED)
