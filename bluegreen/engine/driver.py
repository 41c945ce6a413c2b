"""The driver: the loop that observes, decides, saves, acts and waits."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from datetime import datetime, timedelta

from attrs import frozen

from bluegreen.core.actions import Measure, RunHook
from bluegreen.core.decide import Decision, decide
from bluegreen.core.record import Healthy, Record
from bluegreen.core.snapshot import Observed, Outcome
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.act import Actor
from bluegreen.engine.clock import Clock
from bluegreen.engine.draft import Draft
from bluegreen.engine.events import (
    Decided,
    Event,
    Failed,
    Finished,
    Observer,
    Resting,
    Saved,
    SaveLost,
    SnapshotTaken,
    Transition,
)
from bluegreen.engine.observation import LOOK_TIMEOUT_S, Observation, WorldReader
from bluegreen.engine.tasks import Tasks
from bluegreen.engine.unexpected_errors import UnexpectedErrors
from bluegreen.engine.waiting import wait_for_change, watched
from bluegreen.errors import RecordConflict, RecordError, error_text
from bluegreen.ports import Backend

log = logging.getLogger("bluegreen")

POLL_BUSY_S = 1.0
POLL_SETTLED_S = 15.0
"""How often the world is looked at, at least: while something is under way in a world that cannot be watched; else."""

LOST_MAX = 8
"""Where the clocks of two engines differ, each may undo what the other did, as fast as both can. Who has lost so many
saves in a second looks once a second."""


@frozen
class Step:
    """One look, what was decided on it, and how soon to go on. `again_s` 0: at once, since the world has moved on.

    `contended`: it was saved over what somebody else had saved since the last save of this engine.
    """

    look: Observation
    decision: Decision
    again_s: float | None = None
    contended: bool = False

    @property
    def settled(self) -> bool:
        """Nothing is under way, and nothing is due."""
        record = self.decision.record
        busy = self.decision.actions or record.retained or record.outstanding
        return isinstance(record.phase, Healthy) and not busy

    @property
    def saw_all(self) -> bool:
        """No part of the world was unobserved. A watch of one that is says nothing, or says it without end."""
        snapshot = self.look.snapshot
        return all(
            isinstance(one, Observed) for one in (snapshot.workloads, *(layer.seen for layer in snapshot.layers))
        )

    def wait_s(self, now: datetime, *, watched: bool, missed_s: float = POLL_SETTLED_S) -> float:
        """Seconds until the next step is due at the latest. `watched`: whoever waits is told of changes, or expects
        none, and looks every `missed_s` seconds, in case one was missed."""
        if self.again_s == 0.0:
            return 0.0
        waits = [missed_s if watched else POLL_BUSY_S]
        if self.decision.wake_at is not None:
            waits.append((self.decision.wake_at - now).total_seconds())
        if self.again_s is not None:
            waits.append(self.again_s)
        return max(min(waits), 0.0)

    def due_s(self, now: datetime) -> float:
        """Seconds until the next step is due at the latest, for a queue of one's own: sooner is always right."""
        return self.wait_s(now, watched=self.settled and self.saw_all)

    @property
    def template(self) -> RevisionId | None:
        """The revision that was declared when the world was looked at; None when the workloads could not be seen."""
        seen = self.look.snapshot.workloads
        return seen.value.template if isinstance(seen, Observed) else None


class Driver:
    """Takes steps, remembers the last one, and tells whoever waits for one."""

    def __init__(self, rollout: Rollout, backend: Backend, observers: Iterable[Observer], clock: Clock) -> None:
        self.backend = backend
        self.clock = clock
        self.last: Step | None = None
        self.failure: Exception | None = None
        self.last_error = ""
        self.tasks = Tasks(backend, clock, self._task_finished)
        self.looker = WorldReader(rollout, backend, clock, self.tasks)
        self._actor = Actor(backend, clock, self.tasks, self.emit)
        self._observers = tuple(observers)
        self._unexpected = UnexpectedErrors()
        self.wake = asyncio.Event()
        self.missed_s = POLL_SETTLED_S
        """How often it looks at a world that tells it of changes, in case one was missed."""
        ports = (backend.workloads, backend.records, *backend.routers)
        self._all_watched = all(watched(port) for port in ports)
        self._version: str | None = None
        self.ended = False
        self.begun = 0
        """The number of the last step that was begun."""
        self.done = 0
        """The number of the last step that was taken to its end."""
        self._stepped = asyncio.Condition()
        self._stopping = False
        self._lost_at_s: list[float] = []

    async def step(self, draft: Draft | None = None) -> Step:
        """One look, decide, save, act; a `draft` takes the place of the first two.

        Raises `RecordConflict` when somebody else saved first (nothing was done), what loading the record raises, and
        `RuntimeError` when a gate has work to do and `tasks` was not entered.
        """
        self.begun += 1
        number = self.begun
        look = draft.look if draft else await self.looker.look(self._actor.troubles())
        now = self.clock.now()
        before = look.stored.record
        self.emit(SnapshotTaken(before, look.snapshot, now, look.rollout))
        decision = draft.decision if draft else decide(look.rollout, before, look.snapshot, now)
        if any(isinstance(one, Measure | RunHook) for one in decision.actions):
            self.tasks.require_home()
        for what, error in decision.errors:
            self._unexpected.log(what, error)
        self.emit(Decided(decision, now))
        saved_at_s = self.clock.uptime_s()
        saves = decision.record is not before or look.stored.rollout is None or look.stored.unsaved
        contended = saves and self._version not in (None, look.stored.version)
        checking = asyncio.create_task(self._confirm(draft)) if draft and draft.needs_live_look else None
        try:
            if saves:
                await self._save(look, decision)
            confirmed = checking is None or await checking
        finally:
            if checking:
                checking.cancel()
        self.tasks.acknowledge(look.snapshot.outcomes)
        lost_a_write = not confirmed or await self._actor.carry_out(look.rollout, decision.actions, saved_at_s)
        step = Step(look, decision, 0.0 if lost_a_write else self._actor.again_in_s(), contended)
        async with self._stepped:
            self.last = step
            self.done = number
            self.failure = None
            self._stepped.notify_all()
        return step

    async def _confirm(self, draft: Draft) -> bool:
        return draft.is_confirmed_by(await self.looker.look_with(draft.look.stored, self._actor.troubles()))

    async def _save(self, look: Observation, decision: Decision) -> None:
        try:
            version = await self.backend.records.save(decision.record, look.rollout, if_version=look.stored.version)
        except RecordConflict as lost:
            self.emit(SaveLost(lost))
            raise
        self._version = version
        self.saved(look.stored.record, decision.record, version)

    async def run(self) -> None:
        """Steps and rests until `stop`. No failure ends it: it is told to the observers, and tried again."""
        try:
            await self._step_and_rest()
        finally:
            async with self._stepped:
                self.ended = True
                self._stepped.notify_all()

    async def _step_and_rest(self) -> None:
        setbacks = 0
        while not self._stopping:
            watching = False
            try:
                step = await self.step()
                self.last_error = ""
                setbacks = setbacks + 1 if step.again_s == 0.0 or step.contended else 0
                watching = step.saw_all and setbacks < 2  # two that undo each other's saves would never rest
                wait_s = self._wait_s(step)
            except RecordConflict:
                setbacks = setbacks + 1
                wait_s = 0.0
                if self._is_contended():
                    wait_s = POLL_BUSY_S
            except Exception as error:
                self.last_error = error_text(error, LOOK_TIMEOUT_S)
                self._unexpected.log("a look, or the decision on it,", error)
                setbacks += 1
                wait_s = min(0.25 * 2 ** min(setbacks, 10), POLL_SETTLED_S)
                self.emit(Failed("look, decide and save", error, wait_s))
                await self._note_failure(error)
            if setbacks > 1:
                wait_s = max(wait_s, min(0.01 * 2 ** min(setbacks, 10), 1.0))
            self.emit(Resting(self.clock.now() + timedelta(seconds=wait_s)))
            if not self._stopping:
                await wait_for_change(self.backend if watching else None, self.wake, wait_s)

    def _is_contended(self) -> bool:
        """Too many saves were lost within the last second for anything but two engines that undo each other's work."""
        now_s = self.clock.uptime_s()
        self._lost_at_s = [*(at_s for at_s in self._lost_at_s if now_s - at_s < 1.0), now_s]
        return len(self._lost_at_s) > LOST_MAX

    def begin(self) -> None:
        """`run` may be called, also once more after it has ended."""
        self._stopping = self.ended = False

    def stop(self) -> None:
        """Ends `run` after the step in hand."""
        self._stopping = True
        self.wake.set()

    async def _note_failure(self, error: Exception) -> None:
        """Whoever waits is told when the record itself cannot be used: that will not pass by waiting."""
        if isinstance(error, RecordError):
            async with self._stepped:
                self.failure = error
                self._stepped.notify_all()

    def _wait_s(self, step: Step) -> float:
        watched = self._all_watched and step.saw_all and not step.contended
        watched = watched or (step.settled and step.saw_all)
        return step.wait_s(self.clock.now(), watched=watched, missed_s=self.missed_s)

    # For those who wait for a step.

    async def next(self) -> None:
        """Returns after the next step, or when there will be none. Raises what makes further steps useless."""
        done = self.done
        async with self._stepped:
            await self._stepped.wait_for(lambda: self.done != done or self.ended or self.failure is not None)
        if self.failure:
            raise self.failure

    async def included(self, seen: Callable[[Step], bool]) -> None:
        """Returns after a step that began after this call, and of which `seen` is true; at once when there is no driver
        any more. Raises as `next` does."""
        before = self.begun  # the step in hand may have loaded the record before
        self.wake.set()
        while not self.ended and (self.done <= before or self.last is None or not seen(self.last)):
            await self.next()

    # Telling.

    def saved(self, before: Record | None, after: Record, version: str) -> None:
        """Tells the observers that a record is durable, and that it goes over to another phase if it does."""
        self.emit(Saved(after, version))
        if before is None or type(before.phase) is not type(after.phase):
            self.emit(Transition(before.phase if before else None, after.phase, self.clock.now()))

    def emit(self, event: Event) -> None:
        """Tells the observers. What one of them raises is logged and changes nothing."""
        for observer in self._observers:
            try:
                observer(event)
            except Exception:
                log.exception("an observer failed")

    def _task_finished(self, outcome: Outcome) -> None:
        self.emit(Finished(outcome))
        self.wake.set()
