"""`Job`, which makes one request of a rollout and follows it to its end. Every command and library call is one.

A job that asks for a release leaves none to chance. Unless the user opts out, it aborts its own attempt when it is
stopped, and before it reports a failure from which the attempt could recover.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from functools import partial
from typing import Any, Final

from attrs import evolve, frozen

from bluegreen.client.client import Applied, JobClient, Reading, Request, RolloutGone
from bluegreen.client.job.check import Check, CheckRunner
from bluegreen.client.job.evidence import STOP_TEXTS, JobEvidence
from bluegreen.client.job.limits import WaitLimits
from bluegreen.client.job.outcome import is_rolling_back
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.output import ProgressOutput, show_retry
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.operator_command import Command, CommandName
from bluegreen.core.progress import Progress
from bluegreen.core.record import Degraded, Reason, Record, has_ended, is_given_up, is_undo_target, waits_aborted
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.verdict import NOT_DONE, Ending, Goal, Until, verdict
from bluegreen.engine.clock import Clock
from bluegreen.engine.follow import with_retries
from bluegreen.errors import BackendError, BluegreenError, CommandError, error_text

ROLLBACK_TIMEOUT_S: Final = 300.0
"""The default limit, in seconds, of the wait for a rollback."""
STOP_GRACE_S: Final = 10.0
"""Seconds that a stopped job allows for a write in progress."""
LAST_READ_S: Final = 6.0
"""The time limit, in seconds, for the reading that a stopped job makes for its report."""
_NOT_ABORTED: Final = (
    "nothing was aborted, because the controller or the backend did not answer. "
    "Whatever is declared continues when they are back. To withdraw a release that is not a rollback, use undo"
)
_UNFINISHED_ROLLBACK: Final = "timed out before the rollback and any onAbort hooks had finished"
_UNCONFIRMED_ROLLBACK: Final = "live traffic may still be on the aborted revision"

type Wait = Callable[[StopSignal], Coroutine[Any, Any, Ending]]


@frozen
class JobOptions:
    """How a job behaves. See `release` for `check`, `abort_on_stop`, `rollback_timeout_s` and `by`.

    With `retry`, a revision that has failed or was rejected gets a new attempt. With `keeps_pause`, a passed check does
    not end the manual pause. `goal` is what the job waits for. The job adds its revision.
    """

    by: str = ""
    check: Check | None = None
    abort_on_stop: bool = False
    rollback_timeout_s: float | None = ROLLBACK_TIMEOUT_S
    goal: Goal = Goal()  # noqa: RUF009 (it is frozen)
    retry: bool = False
    keeps_pause: bool = False


class Job:
    """Follows a rollout through its client until the goal of `options`. `rollout` is what `apply` declares.

    A job that sends another command calls `note_request`. Without either, it follows whichever revision is declared.
    """

    def __init__(
        self,
        client: JobClient,
        rollout: Rollout,
        options: JobOptions,
        output: ProgressOutput,
        clock: Clock | None = None,
    ) -> None:
        self._clock = clock or Clock()
        self.options = options
        self.goal = options.goal
        self.evidence = JobEvidence(rollout, self._clock.now(), has_check=options.check is not None)
        self.check = CheckRunner(options.check, client, self.evidence, self._by, keeps_pause=options.keeps_pause)
        self.applied: Applied | None = None
        """What the job's request has found and changed."""
        self._client = client
        self._output = output
        self._limits = WaitLimits(options.rollback_timeout_s, self._clock)
        self._may_retry = False
        self._attempt: int | None = None
        """The attempt that this job started or joined. It aborts no other."""
        self._abort: asyncio.Task[None] | None = None
        self._abort_sent = asyncio.Event()
        self._is_ended = False

    @property
    def _by(self) -> str:
        return self.options.by or "release"

    # The request.

    async def apply(self) -> None:
        """Declare the rollout, with a hold if the job has a check."""
        rollout = self.evidence.rollout
        self._note(self.applied or await self._client.foresee(rollout))
        applied = await self._client.apply(
            rollout, self.options.by, hold=self.evidence.has_check, retry=self.options.retry
        )
        self._note(applied)
        self._may_retry = True
        self.goal = evolve(self.goal, is_unchanged=not applied.is_changed)
        if applied.revision is not None:
            await self._retry_if_due(await self._client.record())
        self.evidence.applied = True

    def note_request(self, before: Record | None, revision: RevisionId) -> None:
        """Follow the release of `revision`, for which a command was sent. `before` is the record before it."""
        self._note(Applied(revision, before))
        self.evidence.applied = True

    def _note(self, applied: Applied) -> None:
        self.applied = applied
        self.goal = evolve(self.goal, revision=applied.revision)
        self.evidence.revision = applied.revision
        self.evidence.was_stable = applied.before is not None and applied.before.stable == applied.revision

    async def _retry_if_due(self, record: Record | None) -> bool:
        """Request a new attempt if the revision had failed before this job. Return True if one was requested."""
        revision = self.goal.revision
        if not self._may_retry or revision is None:
            return False
        if record is None or record.current != revision:
            return False
        before = self.applied.before if self.applied else None
        had_failed = before is not None and is_rolling_back(revision, before) and before.attempt == record.attempt
        is_rejected = isinstance(record.phase, Degraded) and record.phase.reason is Reason.REJECTED
        is_failed = is_rolling_back(revision, record) and (had_failed or is_rejected)
        is_due = is_failed and (record.interrupted or self.options.retry)
        if is_due:
            self.evidence.awaits_retry = True
            with suppress(CommandError):  # an operator was faster
                await self._client.request(Command("retry", revision, by=self._by))
            self.evidence.awaits_retry = False
            self.evidence.forget_reading()
            why = "its last attempt was only interrupted" if record.interrupted else "a retry was requested"
            self._output.echo(f"Retrying revision {revision}, because {why}")
            self.goal = evolve(self.goal, is_unchanged=False)
        elif is_failed and had_failed:
            self.evidence.failed_attempt = record.attempt
            self._output.echo(f"Revision {revision} is not tried again without retry. Its last result follows")
        self._may_retry = False
        return is_due

    # Running and stopping.

    async def run(self, stop: StopSignal, request: Request | None = None, grace_s: float = STOP_GRACE_S) -> Ending:
        """Make the request, and wait until the job ends. If it is stopped or cancelled first, abort as the options say.

        A stopped wait has `grace_s` seconds to return. A cancellation is raised again after the rollback. It has the
        report's summary as a note, like any error that occurs after the request.
        """
        wait = partial(self._wait, request)
        try:
            try:
                ending = await _until_stopped(wait, stop, grace_s, lambda: self._note_stop(stop))
            except asyncio.CancelledError:
                await self._finish(wait, stop, grace_s)
                raise
            await self._finish(wait, stop, grace_s)
            if ending.code is Exit.TIMED_OUT and stop.received is None:
                await self._abort_unanswered()
        except BaseException as error:
            if self.evidence.applied or self.evidence.stopped is not None:
                error.add_note(str(self.report()))
            raise
        finally:
            if tasks := [*self.check.tasks.values(), *filter(None, [self._abort])]:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks, timeout=1.0)  # a check may ignore its cancellation
        self.evidence.ending = self._final(ending)
        return self.evidence.ending

    def report(self) -> ReleaseReport:
        """Return the report for the latest reading."""
        return self.evidence.report(self._clock.now())

    async def _wait(self, request: Request | None, stop: StopSignal) -> Ending:
        evidence = self.evidence

        def follow() -> Coroutine[Any, Any, Ending]:
            is_due = not evidence.applied and evidence.stopped is None
            return self._client.follow(self.goal, self._judge, self._output, stop, request if is_due else None)

        def on_error(error: BackendError) -> None:
            if request is not None and evidence.revision is None and not evidence.applied:
                raise error  # until the first save, giving up is harmless
            show_retry(self._output, error)

        if request is not None and not evidence.applied and stop.received in SIGNALLED:
            return Ending(stop.received)
        try:
            ending = await with_retries(follow, on_error, stop)
        except BackendError as error:
            if error.permanent or stop.received is None:
                raise
            return Ending(stop.received, str(error))
        if ending.is_deleted or ending.is_superseded:  # a client may know that without a reading
            evidence.ending = ending
            self._is_ended = True
        return ending

    def _note_stop(self, stop: StopSignal) -> None:
        """Cancel the check and start the abort. A CI system may leave a job only a few seconds after its signal."""
        if stop.received is None:
            return
        self.evidence.stopped = stop.received
        self.evidence.timeout_s = stop.timeout_s
        self._may_retry = False
        for task in self.check.tasks.values():
            task.cancel()
        has_asked = self.evidence.revision is not None or self.evidence.applied
        if self.options.abort_on_stop and has_asked and self._abort is None:
            self._start_abort("interrupt", STOP_TEXTS[stop.received])
            self._is_ended = False  # a job that has just ended at a pause now has a rollback to wait for

    async def _finish(self, wait: Wait, stop: StopSignal, grace_s: float) -> None:
        """If the job was stopped before its end, wait for any rollback, and then read once more for the report."""
        if self.options.abort_on_stop:
            with suppress(BluegreenError, TimeoutError):  # the report then says that the release continues
                async with asyncio.timeout(STOP_GRACE_S):
                    self.evidence.is_withdrawn = await self._client.withdraw()
        if self._is_ended or stop.received is None:
            return
        self._note_stop(stop)
        if self.evidence.is_withdrawn:
            return
        if self._abort is not None:
            with StopSignal(self.options.rollback_timeout_s, stop.signals) as limit:
                await self._wait_until_abort_is_sent()
                await _until_stopped(wait, limit, grace_s, lambda: None)
        await self._read_for_report()

    async def _abort_unanswered(self) -> None:
        """Send an abort after a request that no controller has answered, which one would carry out later."""
        if self.options.abort_on_stop and self._abort is None and not self.evidence.is_withdrawn:
            self._start_abort("interrupt", STOP_TEXTS[Exit.TIMED_OUT])
            await self._wait_until_abort_is_sent()

    async def _wait_until_abort_is_sent(self) -> None:
        with suppress(TimeoutError):
            await asyncio.wait_for(self._abort_sent.wait(), STOP_GRACE_S)

    async def _read_for_report(self) -> None:
        if self._is_ended or self.applied is None or self.goal.rollback:
            return
        self.evidence.forget_reading()
        try:
            async with asyncio.timeout(LAST_READ_S):
                self.evidence.note(await self._client.read(), self._clock.now())
        except RolloutGone:
            if self.evidence.applied:
                self.evidence.ending = Ending(Exit.DEGRADED, "the rollout was deleted", is_deleted=True)
        except Exception as error:  # the report then says that the traffic is unknown
            self.evidence.last_error = error_text(error, LAST_READ_S)
        record = self.evidence.reading.record if self.evidence.reading else None
        may_continue = not self.evidence.has_aborted and (record is None or self._needs_abort(record))
        if self._abort is not None and self.evidence.applied and may_continue:
            self.evidence.last_error = "; ".join(filter(None, (self.evidence.last_error, _NOT_ABORTED)))

    def _final(self, ending: Ending) -> Ending:
        """Return the ending of the job, given that of its first wait."""
        evidence = self.evidence
        if evidence.ending is not None and evidence.ending.is_deleted:
            return evidence.ending
        if evidence.is_withdrawn:
            withdrawal = evidence.withdrawal()
            return Ending(withdrawal.code, withdrawal.why)
        if evidence.stopped is None and ending.code is Exit.TIMED_OUT and evidence.has_aborted:
            return evolve(ending, reason=f"{ending.reason} An abort was requested too, so the release will stop.")
        if evidence.stopped is None or (self._is_ended and self._abort is None):
            outcome = evidence.outcome()
            is_unchecked = ending.code is Exit.OK and outcome is not None and outcome.code is Exit.DEGRADED
            return Ending(Exit.DEGRADED, outcome.why) if outcome and is_unchecked and evidence.has_check else ending
        if self._abort is not None:
            return self._after_abort(evidence.stopped)
        code = (evidence.reading or Reading(None)).stop_code(self.goal, evidence.stopped)
        unfinished = _UNFINISHED_ROLLBACK if code is Exit.DEGRADED else _UNCONFIRMED_ROLLBACK
        return Ending(code, ending.reason or (unfinished if self.goal.rollback else ""))

    def _after_abort(self, stopped: Exit) -> Ending:
        """Return the ending of a job that aborts on a stop. It has succeeded if only the scale-down was left."""
        outcome = self.evidence.final_outcome(self._clock.now())
        reading = self.evidence.reading
        if outcome.code is not Exit.OK or not (reading and reading.record and reading.progress):
            return Ending(outcome.code, outcome.why if outcome.is_late else "")
        if self.goal.until is Until.RETIRED and reading.progress.awaits_hooks:
            return Ending(stopped, "the afterRetirement hooks have not finished")
        ending = verdict(Goal(revision=self.goal.revision), reading.record, reading.progress)
        return ending.if_final() or Ending(stopped, ending.reason)

    # Judging.

    async def _judge(self, reading: Reading) -> Ending:
        """Take note of a reading, act on it, and return whether the job can end."""
        self.check.raise_error()
        progress = reading.progress
        declared = progress.declared if progress and not progress.spec_error else None  # it would be an earlier one
        if self.applied is not None and self.applied.revision is None and declared is not None:
            self._note(evolve(self.applied, revision=declared))
        self.evidence.note(reading, self._clock.now())
        ending = await self._ending(reading)
        self._is_ended = ending.code is not None
        return ending

    async def _ending(self, reading: Reading) -> Ending:
        record = reading.record
        progress = reading.progress
        stopped = self.evidence.stopped
        if self.evidence.abort_failed:
            return Ending(Exit.BACKEND if stopped else Exit.DEGRADED, self.evidence.last_error)
        if record is None:
            return NOT_DONE
        if progress is None:
            has_no_release = self.goal.is_unchanged and has_ended(record)  # so no rollback will follow a stop
            return Ending(stopped) if has_no_release else NOT_DONE
        is_retry_awaited = self._may_retry and self.options.retry and progress.overruled
        if is_retry_awaited or await self._retry_if_due(record):
            return NOT_DONE
        if self._attempt is None and record.current == self.goal.revision and not has_ended(record):
            self._attempt = record.attempt if record.request is None else None
        ending = reading.ending(self._current_goal())
        if ending.is_superseded or (ending.code is not None and progress.overruled):
            return ending
        if stopped is None and self.check.is_awaited(reading):
            return NOT_DONE
        cannot_start = progress.overruled or (progress.spec_error and record.current != self.goal.revision)
        if self._needs_abort(record) and not cannot_start:
            if ending.code is Exit.DEGRADED and self.options.abort_on_stop and self._abort is None:
                self._give_up(record, progress)
            if self._abort is not None:  # Argo discards the abort of a release within its rollback window
                return self._limits.ending(record, is_rolling_back=True) or NOT_DONE
        revision = self.goal.revision
        is_returning = revision is not None and (is_rolling_back(revision, record) or waits_aborted(record, revision))
        has_nothing_to_await = self._abort is not None and not is_returning
        if ending.code is None and stopped is not None and has_nothing_to_await:
            return Ending(stopped, ending.reason)
        is_unfinished = is_returning and not self.goal.rollback and self.evidence.outcome() is None
        return ending.if_final() or self._limits.ending(record, is_rolling_back=is_unfinished) or ending

    def _current_goal(self) -> Goal:
        if self.evidence.stopped is not None and self._abort is not None:
            return Goal(revision=self.goal.revision)  # the rollback, without any scale-down
        is_check_due = self.goal.until is Until.PAUSED and not self.evidence.is_verified
        return evolve(self.goal, until=Until.PROMOTED) if is_check_due else self.goal  # no success before the check

    # Aborting.

    def _give_up(self, record: Record, progress: Progress) -> None:
        """Abort an attempt that could otherwise recover, and go live after the job has reported its failure."""
        if isinstance(record.phase, Degraded):
            self.evidence.stalled = record.phase.why
            is_at_fault = record.phase.reason is Reason.PROGRESS_DEADLINE  # otherwise the next job tries it again
            self._start_abort("give-up" if is_at_fault else "interrupt", record.phase.why)
        elif progress.spec_error:
            self._start_abort("interrupt", "the Rollout's spec is invalid")

    def _needs_abort(self, record: Record) -> bool:
        """Return True if the job's release is unfinished, or has yet to start.

        A return is never aborted, because that would leave the traffic on the revision that is being undone.
        """
        revision = self.goal.revision
        if waits_aborted(record, revision) or is_undo_target(record, revision):
            return False
        if record.current != revision or record.request is not None:
            return self._attempt is None
        is_own = self._attempt in (None, record.attempt) and record.stable != revision and not record.is_return
        return is_own and not has_ended(record)

    def _start_abort(self, name: CommandName, why: str) -> None:
        self._abort = asyncio.create_task(self._abort_attempt(name, why))

    async def _abort_attempt(self, name: CommandName, why: str) -> None:
        """Abort this job's attempt whenever it needs that, until the job ends. It may not have started yet."""
        while True:
            try:
                record = await with_retries(self._client.record)
                revision = self.goal.revision
                if record and revision and self._needs_abort(record):
                    can_abort = record.current == revision and (record.request is None or is_given_up(record))
                    if can_abort or record.queued == revision:
                        command = Command(name, revision, record.attempt, reason=why, by=self._by)
                        await with_retries(partial(self._client.request, command))
                        self.evidence.has_aborted = True
            except CommandError:
                pass  # the record has changed, or the job's first save is still in flight
            except Exception as error:
                self.evidence.abort_failed = True
                self.evidence.last_error = f"cannot abort the release: {error_text(error, 0)}"
                return
            finally:
                self._abort_sent.set()
            await asyncio.sleep(1.0 if self.evidence.has_aborted else 0.2)


async def _until_stopped(wait: Wait, stop: StopSignal, grace_s: float, on_stop: Callable[[], None]) -> Ending:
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
