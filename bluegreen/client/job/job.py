"""`ReleaseJob`, which follows one revision from `apply` to its report."""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import AbstractAsyncContextManager, suppress
from datetime import datetime
from typing import Any, Final

from attrs import evolve, field, frozen

from bluegreen.client.job import check as checks
from bluegreen.client.job.check import Check
from bluegreen.client.job.evidence import STOP_TEXTS, JobEvidence
from bluegreen.client.job.order import PlaceInOrder
from bluegreen.client.job.outcome import STALLED, SUPERSEDED, is_rolling_back, overruled_outcome
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.finish import NOT_DONE, Ending, Goal, Until, queued_abort_ending, runs_abort_hooks
from bluegreen.codec import dump_rollout
from bluegreen.core import commands
from bluegreen.core.check_gate import CheckGate, without_hold
from bluegreen.core.exit_code import Exit
from bluegreen.core.gates import PROMOTION
from bluegreen.core.record import (
    Degraded,
    Healthy,
    Paused,
    Promoting,
    Record,
    is_undo_target,
    owes_rollback,
    waits_aborted,
)
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.engine.clock import Clock
from bluegreen.engine.declaration import revision_to_apply, run_command, update_stored
from bluegreen.engine.engine import Engine, apply_with_hold, driver_of
from bluegreen.engine.status import supervisor_of
from bluegreen.errors import BackendError, CommandError, error_text
from bluegreen.ports import Stored

RETRY_DELAY_S: Final = 0.5
"""Seconds before retrying a transient backend error that does not specify its own delay."""
ROLLBACK_TIMEOUT_S: Final = 300.0
"""The default limit, in seconds, of the wait for a rollback."""
STOP_GRACE_S: Final = 10.0
"""Seconds that a stopped job allows for a write in progress."""

LAST_READ_S: Final = 6.0
"""The time limit, in seconds, for the observation that a stopped job makes for its report."""

type Wait = Callable[[StopSignal], Coroutine[Any, Any, Ending]]
"""Applies the rollout if needed, then passes observations to `ReleaseJob.ending` until the job ends or is stopped."""


class RolloutGone(CommandError):
    """Raised by a job's `connect` if the rollout is not stored."""


@frozen
class JobOptions:
    """How a job behaves. See `release` for `check`, `abort_on_stop`, `rollback_timeout_s` and `by`.

    `until` is the point at which the job ends. If it is None, the job ends as soon as the outcome is known. With
    `retry`, a revision that has failed or was rejected gets a new attempt. With `keeps_pause`, a passed check does not
    end the manual pause. With `requires_hooks`, a failed `afterRetirement` hook gives exit code 3.
    """

    by: str = ""
    check: Check | None = None
    abort_on_stop: bool = False
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S
    until: Until | None = None
    order: PlaceInOrder = field(factory=PlaceInOrder)
    retry: bool = False
    keeps_pause: bool = False
    requires_hooks: bool = False


class ReleaseJob:
    """Applies a rollout, runs the caller's check when the release waits for it, and decides when the job is done.

    The job does not reconcile. The caller passes it observations, from an engine in this process or from the backend.
    `connect` yields an engine through which the job saves its commands.
    """

    def __init__(
        self,
        rollout: Rollout,
        options: JobOptions,
        connect: Callable[[], AbstractAsyncContextManager[Engine]],
        clock: Clock,
    ) -> None:
        self.options = options
        self.evidence = JobEvidence(rollout, clock.now(), has_check=options.check is not None)
        self.check_error: Exception | None = None
        """The exception that the check raised, if any."""
        self.before: Stored | None = None
        """The stored state before the rollout was applied."""
        self.changed = False
        """Whether `apply` changed the stored rollout, or the job follows a command."""
        self.retried = ""
        """Why `apply` requested a new attempt of a failed revision, or "" if it did not."""
        self.wake: Callable[[], object] = lambda: None
        """Wakes the engine that reconciles in this process. It may not notice a save through its own record store."""
        self._connect = connect
        self._clock = clock
        self._attempt = 0
        """The attempt that this job started or joined. A stopped job aborts no other."""
        self._checks: dict[int, asyncio.Task[None]] = {}
        self._abort: asyncio.Task[None] | None = None
        self._abort_sent = asyncio.Event()
        self._promoted = False
        self._rollback_since: datetime | None = None
        self._ended = False

    # Starting and stopping.

    async def apply(self, engine: Engine) -> None:
        """Store the rollout, with a hold if the job has a check."""
        evidence = self.evidence
        rollout = evidence.rollout
        stored = await engine.backend.records.load()
        # Note the revision first, so that a job that is stopped during the save still knows what to abort.
        evidence.revision = await revision_to_apply(engine.backend, rollout, stored)
        self._join(self.before or stored, evidence.revision)
        declaration = await apply_with_hold(
            engine, rollout, self.options.by, hold=evidence.has_check, retry=self.options.retry
        )
        revision = evidence.revision = declaration.revision
        if declaration.rollout != declaration.before.rollout:  # otherwise an earlier try may have saved it
            self._join(declaration.before, revision)
        before = self.before or stored
        self.changed = before.rollout is not None and _as_stored(before.rollout) != _as_stored(declaration.rollout)
        failed = before.record if before.record and is_rolling_back(revision, before.record) else None
        if failed is not None and failed.interrupted:
            self.retried = "its last attempt was only interrupted"
        elif failed is not None and self.options.retry:
            self.retried = "a retry was requested"
        elif failed is not None and failed.request is None:
            evidence.failed_attempt = failed.attempt
        if self.retried:
            self._attempt += 1
            await run_command(driver_of(engine), lambda record, now: self._retry(record, revision, now))
        elif before.record and before.record.queued == revision:
            await run_command(driver_of(engine), lambda record, _now: _queued_again(record, self.options.retry))
        evidence.applied = True

    def follow_command(self, before: Stored, revision: RevisionId) -> None:
        """Follow the attempt that a command such as promote applies to, instead of applying the rollout."""
        self._join(before, revision)
        self.evidence.revision = revision
        self.changed = True

    def _retry(self, record: Record, revision: RevisionId, now: datetime) -> Record:
        return commands.retry(record, revision, self._by, now) if is_rolling_back(revision, record) else record

    def _join(self, before: Stored, revision: RevisionId) -> None:
        record = before.record
        self.before = before
        continues = record is not None and record.current == revision and record.request is None
        self._attempt = (record.attempt if record else 0) + (0 if continues else 1)
        self.evidence.was_stable = record is not None and record.stable == revision

    async def run(self, wait: Wait, stop: StopSignal, grace_s: float = STOP_GRACE_S) -> Ending:
        """Call `wait` until the job ends. If the job is stopped or cancelled first, abort as the options say.

        A stopped `wait` has `grace_s` seconds to return. A cancellation is raised again after the rollback. It has the
        report's summary as a note, like any error that occurs after the rollout was applied.
        """
        try:
            try:
                ending = await until_stopped(wait, stop, grace_s, lambda: self._note_stop(stop))
            except asyncio.CancelledError:
                await self._finish(wait, stop, grace_s)
                raise
            await self._finish(wait, stop, grace_s)
        except BaseException as error:
            if self.evidence.applied or self.evidence.stopped is not None:
                error.add_note(str(self.report()))
            raise
        finally:
            if tasks := [*self._checks.values(), *filter(None, [self._abort])]:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks, timeout=1.0)  # a check may ignore its cancellation
        return ending

    def _note_stop(self, stop: StopSignal) -> None:
        """Cancel the check and start the abort. A CI system may leave a job only a few seconds after its signal."""
        if stop.received is None:
            return
        self.evidence.stopped = stop.received
        self.evidence.timeout_s = stop.timeout_s
        for task in self._checks.values():
            task.cancel()
        if self.options.abort_on_stop and self.evidence.revision is not None and self._abort is None:
            self._abort = asyncio.create_task(self._abort_attempt(STOP_TEXTS[stop.received], interrupted=True))
            self._ended = False  # a job that has just ended at a pause now has a rollback to wait for

    async def _finish(self, wait: Wait, stop: StopSignal, grace_s: float) -> None:
        """If the job has not reached its end, wait for any rollback, and then observe once more for the report."""
        if self._ended:
            return
        self._note_stop(stop)
        if self._abort is not None:
            with StopSignal(self.options.rollback_timeout_s, stop.signals) as limit:
                with suppress(TimeoutError):
                    await asyncio.wait_for(self._abort_sent.wait(), STOP_GRACE_S)
                await until_stopped(wait, limit, grace_s, lambda: None)
        await self._observe_unless_ended()

    async def _observe_unless_ended(self) -> None:
        if self._ended or self.evidence.revision is None:
            return
        self.evidence.state = None
        try:
            async with asyncio.timeout(LAST_READ_S), self._connect() as engine:
                driver = driver_of(engine)
                observation = await driver.reader.observe()
                state = RolloutState(observation, self._clock.now(), await supervisor_of(driver), None)
            self.evidence.note(state, self._clock.now())
        except RolloutGone:
            self.evidence.deleted = self.evidence.applied
        except Exception as error:  # the report then says that the traffic is unknown
            self.evidence.last_error = error_text(error, LAST_READ_S)

    @property
    def needs_apply(self) -> bool:
        """Whether `apply` still has to be called. A stopped job applies nothing."""
        return not self.evidence.applied and self.evidence.stopped is None

    def report(self) -> ReleaseReport:
        """Return the report for the latest observation."""
        return self.evidence.report(self._clock.now())

    # Following.

    def ending(self, state: RolloutState) -> Ending:
        """Take note of an observation, start the check if it is due, and return whether the job can end."""
        for task in self._checks.values():
            if task.done() and not task.cancelled() and (error := task.exception()):
                raise error
        self.evidence.note(state, self._clock.now())
        ending = self._ending(state)
        self._ended = ending.code is not None
        if ending.code is Exit.PAUSED and state.decision:  # the supervisor may not have saved this pause yet
            seen = state.observation
            decided = RolloutState.after_step(seen.rollout, seen.snapshot, state.decision, state.at, state.driver)
            self.evidence.note(decided, self._clock.now())
        return ending

    def _ending(self, state: RolloutState) -> Ending:
        evidence = self.evidence
        record = state.observation.stored.record
        revision = evidence.revision
        if record is None or revision is None:
            return NOT_DONE
        outcome = evidence.outcome()
        if refusal := overruled_outcome(revision, state.observation.rollout, record, state.observation.snapshot):
            is_needed = state.driver == os.getpid() and evidence.stopped is None  # nothing else carries out the undo
            return Ending(None if is_needed else refusal.code, refusal.why, has_failed=True)
        if evidence.is_superseded and outcome is not None:
            if outcome.code is Exit.OK and evidence.stopped is None and owes_rollback(record):
                return NOT_DONE
            return Ending(outcome.code, outcome.why if outcome.reason == SUPERSEDED else "")
        if evidence.stopped is None and self._is_checking(state.observation.rollout, record, revision):
            return NOT_DONE
        if outcome is not None and outcome.reason == STALLED:
            self._abort_stalled(record, revision)
        if evidence.stopped is not None and waits_aborted(record, revision):
            return queued_abort_ending(state, evidence.stopped)
        is_unaborted = record.attempt < self._attempt or self._may_abort(record, revision)
        if self._abort is not None and is_unaborted:
            return Ending(Exit.BACKEND, evidence.last_error) if evidence.abort_failed else NOT_DONE
        overdue = self._is_rollback_overdue(revision, record)
        if outcome is None and overdue:
            return Ending(Exit.DEGRADED, "the rollback has not finished")
        if self.options.until is not None and evidence.stopped is None:
            is_check_due = self.options.until is Until.PAUSED and not evidence.is_verified
            until = Until.PROMOTED if is_check_due else self.options.until  # a pause before the check is no success
            goal = Goal(until, revision, is_unchanged=not (self.changed or self.retried))
            ending = goal.ending(state) if state.is_saved else NOT_DONE
            return self.options.order.ending(ending, state)
        if is_rolling_back(revision, record):  # wait for the routers, the onAbort hooks and the connections
            is_busy = record.asked or runs_abort_hooks(record) or owes_rollback(record)
            return Ending(outcome.code) if outcome is not None and (overdue or not is_busy) else NOT_DONE
        if evidence.stopped is None and owes_rollback(record):
            return NOT_DONE
        return Ending(outcome.code if outcome is not None else evidence.stopped)

    def _abort_stalled(self, record: Record, revision: RevisionId) -> None:
        """With `abort_on_stop`, abort a stalled attempt. It could otherwise recover and go live after the job ends."""
        if not self.options.abort_on_stop or self._abort is not None:
            return
        if isinstance(record.phase, Degraded) and self._may_abort(record, revision):
            self.evidence.stalled = True
            self._abort = asyncio.create_task(self._abort_attempt(record.phase.why, interrupted=False))

    def _is_rollback_overdue(self, revision: RevisionId, record: Record) -> bool:
        now = self._clock.now()
        self._rollback_since = (self._rollback_since or now) if is_rolling_back(revision, record) else None
        limit_s = self.options.rollback_timeout_s
        if limit_s is None or self._rollback_since is None:
            return False
        return (now - self._rollback_since).total_seconds() >= limit_s

    # The check.

    def _is_checking(self, rollout: Rollout, record: Record, revision: RevisionId) -> bool:
        """Start the check if the release has reached it. Return True if the job must wait for the check's effect."""
        check = self.options.check
        phase = record.phase
        if check is None or record.current != revision:
            return False
        task = self._checks.get(record.attempt)
        if record.waived() or is_rolling_back(revision, record):
            if task is not None and record.waived():
                task.cancel()
            return False
        gate = phase.gate if isinstance(phase, Paused) else ""
        if task is not None:
            return not task.done() or gate == CheckGate(revision).name or (gate == PROMOTION and self._promoted)
        held = gate == CheckGate(revision).name or (gate == PROMOTION and not rollout.strategy.auto_promotion_enabled)
        # If the promotion had begun before this job could hold it, the revision is tested late.
        if held or (isinstance(phase, Promoting | Healthy) and not self.evidence.is_verified):
            self._checks[record.attempt] = asyncio.create_task(self._check(check, revision, record.attempt))
            return True
        return False

    async def _check(self, check: Check, revision: RevisionId, attempt: int) -> None:
        why, self.check_error = await checks.run_check(check, revision)
        self.evidence.note_check(why)

        def result(record: Record, rollout: Rollout, now: datetime) -> Record:
            if not checks.is_open(record, revision, attempt):
                return record
            if why:
                return checks.failed(record, revision, self._by, now, why)
            self._promoted = not (rollout.strategy.auto_promotion_enabled or self.options.keeps_pause)
            return checks.passed(record, revision, self._by, now, promote=self._promoted)

        with suppress(RolloutGone):
            await self._save(result)

    # Commands.

    def _may_abort(self, record: Record, revision: RevisionId) -> bool:
        is_own = record.stable != revision and not is_undo_target(record, revision)
        return is_own and checks.is_open(record, revision, self._attempt)

    async def _abort_attempt(self, why: str, *, interrupted: bool) -> None:
        """Abort this job's attempt. If the attempt has not started yet, wait until it has.

        `interrupted` records that the revision is not at fault, so that the next job retries it.
        """
        revision = self.evidence.revision
        assert revision is not None  # checked by the callers
        started = False

        def abort(record: Record, _rollout: Rollout, now: datetime) -> Record:
            nonlocal started
            started = record.attempt >= self._attempt
            if record.queued != revision and not self._may_abort(record, revision):
                return record
            if interrupted:
                return commands.interrupt(record, revision, self._by, now, why=why)
            # A queued revision is another job's.
            return evolve(commands.abort(record, revision, self._by, now, why=why), called_off=record.called_off)

        while not started:
            try:
                await self._save(abort)
            except RolloutGone:
                pass  # the job's first save may still be in flight
            except Exception as error:
                self.evidence.abort_failed = True
                self.evidence.last_error = f"cannot abort the release: {error_text(error, 0)}"
                return
            finally:
                self._abort_sent.set()
            await asyncio.sleep(0.2)

    async def _save(self, command: Callable[[Record, Rollout, datetime], Record]) -> None:
        async def save() -> None:
            async with self._connect() as engine:

                def change(stored: Stored) -> tuple[Record | None, Rollout | None]:
                    rollout = stored.rollout or engine.rollout
                    return stored.record and command(stored.record, rollout, engine.clock.now()), stored.rollout

                await update_stored(driver_of(engine), change)

        await with_retries(save)
        self.wake()

    @property
    def _by(self) -> str:
        return self.options.by or "release"


def _queued_again(record: Record, retry: bool) -> Record:
    """Return the record without the abort of the queued revision, with `retry` or if only a stopped job caused it."""
    is_withdrawn = record.queued and record.called_off and (retry or record.called_off.interrupted)
    return evolve(record, called_off=None) if is_withdrawn else record


def _as_stored(rollout: Rollout) -> object:
    """Return the stored form of a rollout as values, not as text, in which a manifest's 30 would differ from 30.0."""
    return json.loads(dump_rollout(without_hold(rollout)))


async def until_stopped(wait: Wait, stop: StopSignal, grace_s: float, on_stop: Callable[[], None]) -> Ending:
    """Return the result of `wait(stop)`. On a stop, call `on_stop`, and cancel `wait` after `grace_s` seconds."""
    task = asyncio.create_task(wait(stop))
    try:
        await stop.or_(task)
    except asyncio.CancelledError:
        stop.receive(Exit.INTERRUPTED)
        raise
    finally:
        try:
            if not task.done():
                on_stop()
                await asyncio.wait([task], timeout=grace_s)
        finally:
            task.cancel()
            await asyncio.gather(task, return_exceptions=True)
    return Ending(stop.received) if task.cancelled() else task.result()


async def with_retries[T](call: Callable[[], Awaitable[T]]) -> T:
    """Await `call()` and return its result, trying again after each transient backend error."""
    while True:
        try:
            return await call()
        except BackendError as error:
            if error.permanent:
                raise
            await asyncio.sleep(error.retry_after_s or RETRY_DELAY_S)
