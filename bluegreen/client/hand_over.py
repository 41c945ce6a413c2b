"""Releases a rollout that exists in the cluster as a Rollout object. Its controller does the work.

Only the object's status is read, so this works with Argo's controller too.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from typing import Final

from attrs import evolve

from bluegreen.backends.dependencies import POLL_S
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import RolloutClient, RolloutStatus
from bluegreen.client.job.evidence import JobEvidence, rollback_incomplete, stop_reason, unapplied_report
from bluegreen.client.job.job import ROLLBACK_TIMEOUT_S, JobOptions, with_retries
from bluegreen.client.job.outcome import (
    ROLLBACK_INCOMPLETE,
    STALLED,
    SUPERSEDED,
    JobOutcome,
    outcome_for,
    overruled_outcome,
)
from bluegreen.client.job.report import ReleaseReport
from bluegreen.client.output import ProgressOutput
from bluegreen.client.signals import StopSignal
from bluegreen.client.state import RolloutState
from bluegreen.client.stored.finish import Ending, Until
from bluegreen.controller.status.command_requests import INTERRUPT, REQUEST_PREFIX, CommandRequest, argo_fields
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.record import (
    Degraded,
    Healthy,
    Paused,
    PauseReason,
    Promoting,
    Reason,
    active_routes,
    is_given_up,
    is_undo_target,
    rejection_of,
)
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import Standing
from bluegreen.engine.follow import Countdown, PolledSource, follow
from bluegreen.errors import BackendError, BluegreenError, Conflict, PermanentBackendError
from bluegreen.views.results import ReleaseResult
from bluegreen.views.text import WINDOW_HINT

ANSWER_S = 120.0
"""How long, in seconds, to wait for a controller to observe a change before assuming that none is running.

That covers a change of leader, and a slow write of the status.
"""
OBSERVE_S: Final = 5.0
"""How long, in seconds, one call of `observe` may take."""
_CALLED_OFF: Final = "the job was stopped, and its release was aborted before it started"
_NOT_ABORTED: Final = (
    "the release could not be aborted, because the controller or the API server did not answer. "
    "It continues when they are back: use undo to withdraw it"
)
_DELETED: Final = JobOutcome(ReleaseResult.REFUSED, "deleted", "the Rollout was deleted", Exit.DEGRADED)


class HandOver:
    """Applies a Rollout object, and follows its status until the release ends.

    `observe` reads the controller's record, which adds the gates to the report, and the rollout's dependencies.
    """

    def __init__(
        self,
        client: RolloutClient,
        document: Object,
        rollout: Rollout,
        options: JobOptions,
        observe: Callable[[], Awaitable[RolloutState]] | None = None,
    ) -> None:
        self._client = client
        self._document = document
        self._options = options
        self._observe = observe
        self._evidence = JobEvidence(rollout, datetime.now(UTC))
        self._declared: RolloutStatus | None = None
        self._status: RolloutStatus | None = None
        self._shown = ""
        self._was_seen = False
        self._aborted_at: RolloutStatus | None = None
        """The status at which this job aborted the release."""
        self._rollback_since_s: float | None = None
        self._at_gate: tuple[str, float, RolloutState | None] = ("", 0.0, None)
        """The `after` gate at which the dependencies were last read, the time of that read, and its result."""
        self._is_read_late = False
        self._is_retry_due = False

    async def run(self, progress: ProgressOutput, stop: StopSignal) -> tuple[Ending, ReleaseReport]:
        """Release the rollout, and return the exit code for `bluegreen run` with the report."""
        name = self._evidence.rollout.name
        if stop.received is not None and stop.received in SIGNALLED:
            return Ending(stop.received), unapplied_report(self._evidence.rollout, stop.received)
        progress.echo(
            f"{name} is a Rollout object in the cluster, so a controller runs the release. Watching its progress."
        )
        self._declared = await self._client.declare(self._document)
        record = self._declared.record
        self._is_retry_due = self._options.retry or (record is not None and record.interrupted)
        if record is not None and is_given_up(record) and not self._is_retry_due:
            self._evidence.failed_attempt = record.attempt
        return await self._follow(progress, stop)

    async def follow_command(
        self, revision: RevisionId, progress: ProgressOutput, stop: StopSignal
    ) -> tuple[Ending, ReleaseReport]:
        """Follow the release that a command such as promote applies to. The document is the object before it."""
        self._declared = evolve(RolloutStatus.of(self._document), template=None, digest="")  # it may be another job's
        self._evidence.revision = revision
        return await self._follow(progress, stop)

    async def _follow(self, progress: ProgressOutput, stop: StopSignal) -> tuple[Ending, ReleaseReport]:
        name = self._evidence.rollout.name
        self._evidence.applied = True
        try:
            outcome = await self._until_outcome(progress, stop) or await self._stopped(progress, stop, stop.received)
        except asyncio.CancelledError as cancelled:
            cancelled.add_note((await self._stopped(progress, stop, Exit.INTERRUPTED)).why)
            raise
        if outcome is _DELETED or (self._status and self._is_called_off(self._status)):
            progress.echo(f"{name}: {outcome.why}")
        elif self._observe is not None:
            with suppress(BluegreenError, TimeoutError):
                async with asyncio.timeout(OBSERVE_S):
                    self._evidence.note(await self._observe(), datetime.now(UTC))
        live = confirmed_live(self._status) if self._status else None
        paused = outcome.code is Exit.PAUSED and self._options.until is Until.PAUSED
        return Ending(Exit.OK if paused else outcome.code), self._evidence.report_of(outcome, datetime.now(UTC), live)

    async def _until_outcome(
        self, progress: ProgressOutput, stop: StopSignal, stopped: Exit | None = None
    ) -> JobOutcome | None:
        """Return the outcome, or None if `stop` comes first. If the job was `stopped`, abort an unfinished release."""
        source = PolledSource(partial(with_retries, self._client.status))
        return await follow(source, partial(self._judge, progress, stopped, Countdown(ANSWER_S)), stop)

    async def _judge(
        self, progress: ProgressOutput, stopped: Exit | None, answer: Countdown, status: RolloutStatus | None
    ) -> JobOutcome | None:
        """Show a status and act on it. Return the outcome if the job ends with it."""
        assert self._declared is not None  # set by `run`
        status = self._status = status if status and status.uid == self._declared.uid else None
        if status is None:
            return _DELETED
        if status.awaits_retry:
            status = evolve(status, seen=False)
        may_retry = self._is_retry_due and status.seen and not stopped
        if may_retry and await self._retry(status):
            return None
        self._note(progress, status)
        await self._read_dependencies(status)
        outcome = self._outcome(status, stopped)
        if outcome is None and (refusal := await self._overruled(status, progress)):
            return refusal
        if self._must_abort(status, outcome, stopped):
            try:
                await self._abort(status, stopped)
            except PermanentBackendError as error:
                if stopped or outcome is None:
                    raise
                return _not_aborted(outcome, error, progress)
        elif outcome is not None and outcome.reason != ROLLBACK_INCOMPLETE:
            return self._with_cause(outcome, status, stopped)
        if self._is_rollback_overdue(outcome):
            return _incomplete(status, stopped)
        if status.hook_wait:  # the controller does not start a release meanwhile
            answer.restart()
        if self._was_seen or not answer.is_over:
            return None
        name = self._evidence.rollout.name
        why = f"No controller has observed Rollout {name}. Start the controller, or delete the Rollout."
        why = _NOT_ABORTED if stopped else why
        progress.echo(why)
        code = stopped or Exit.TIMED_OUT
        return JobOutcome(ReleaseResult.LATE, stop_reason(code), why, code)

    async def _retry(self, status: RolloutStatus) -> bool:
        """Request a new attempt if the revision had failed before this job. Return False if it needs none."""
        assert self._declared is not None  # set by `run`
        had_failed = self._declared.aborted and status.current == self._declared.current
        phase = status.record.phase if status.record else None
        is_rejected = self._options.retry and isinstance(phase, Degraded) and phase.reason is Reason.REJECTED
        is_needed = status.aborted and (had_failed or is_rejected) and not self._is_superseded(status)
        try:
            if is_needed:
                await self._client.retry(status)
            self._is_retry_due = False
        except BackendError as error:
            if error.permanent:  # otherwise the next status shows whether to try again
                raise
        return is_needed

    def _note(self, progress: ProgressOutput, status: RolloutStatus) -> None:
        """Remember the revision of this job's release, and show its progress."""
        name = self._evidence.rollout.name
        line = self._shown
        if status.seen and not self._is_superseded(status):
            self._was_seen = True
            self._evidence.revision = RevisionId(status.current) if status.current else self._evidence.revision
            line = f"{name}: {status.phase}" + (f": {status.message}" if status.message else "")
            if status.held and status.phase != "Degraded":
                line = paused_line(name, status.held)
            if status.phase == "Paused" and (shortage := _shortage_text(status)):
                line = f"{name}: Paused, and {shortage}"
        elif not status.seen and status.hook_wait:
            line = f"{name}: {status.hook_wait}"
        if line != self._shown:
            self._shown = line
            progress.echo(line)

    async def _read_dependencies(self, status: RolloutStatus) -> None:
        """Observe the rollout with its dependencies while it is paused at an `after` gate, at most every `POLL_S`."""
        gate = status.held.gate if status.held else ""
        last_gate, read_s, state = self._at_gate
        clock = asyncio.get_running_loop().time
        is_fresh = gate == last_gate and clock() < read_s + POLL_S
        if self._observe is None or not gate.startswith(AFTER_GATE_PREFIX) or is_fresh:
            return
        limit = asyncio.timeout(OBSERVE_S)
        with suppress(BluegreenError, TimeoutError):  # the last result still counts
            async with limit:
                state = await self._observe()
        self._is_read_late = limit.expired()
        self._at_gate = (gate, clock(), state)

    def _is_superseded(self, status: RolloutStatus) -> bool:
        declared = self._declared
        assert declared is not None  # set by `run`
        if status.template is not None and status.template == declared.template:
            return False
        if status.digest and declared.digest and status.digest != declared.digest:
            return True
        # The digest is unknown if the workload cannot be read, and revisions of earlier versions can share it.
        revision = self._evidence.revision
        return status.seen and revision is not None and status.current not in ("", revision)

    def _outcome(self, status: RolloutStatus, stopped: Exit | None) -> JobOutcome | None:
        if self._is_superseded(status):
            revision = self._evidence.revision
            if status.record and is_undo_target(status.record, revision):
                return None  # it completes whatever is declared meanwhile
            is_accepted = status.record is not None and not rejection_of(status.record, revision)
            if is_accepted and revision and status.stable == confirmed_live(status) == revision:
                return outcome_for(Standing.RELEASED, None, "")
            result = ReleaseResult.REFUSED if status.active != self._evidence.revision else ReleaseResult.LATE
            return JobOutcome(result, SUPERSEDED, "another pod template was applied to the Rollout", Exit.DEGRADED)
        if not status.seen:
            if stopped and self._is_called_off(status):
                return JobOutcome(ReleaseResult.REFUSED, stop_reason(stopped), _CALLED_OFF, stopped)
            if stopped and status.record and is_undo_target(status.record, status.current):  # nothing is to be aborted
                return JobOutcome(ReleaseResult.LATE, stop_reason(stopped), status.hook_wait, stopped)
            return None
        standing = status.standing
        if standing is Standing.WAITING and _has_completed_return(status):
            standing = Standing.RELEASED
        # A stalled release is Degraded before the abort too, so its phase does not show that the controller has acted.
        is_unanswered = status.aborted and self._aborted_at is not None and status.is_stalled
        if standing is Standing.ROLLING_BACK or is_unanswered:
            return _incomplete(status, None)
        if standing is Standing.RELEASED and self._options.order.has_dependents and status.has_old_replicas:
            return outcome_for(standing, None, status.message) if stopped else None
        if standing not in (Standing.WAITING, Standing.TIMED_PAUSE):
            return outcome_for(standing, status.record, status.message)
        if status.lacks_replicas and not stopped:  # as without a controller, a pause is no result during an outage
            return None
        if self._will_resume(status) and self._options.until is not Until.PAUSED:
            return None
        why = status.record.phase.message if status.record else ""
        return outcome_for(Standing.WAITING, None, why or status.message)

    async def _overruled(self, status: RolloutStatus, progress: ProgressOutput) -> JobOutcome | None:
        """Return the refusal if an `undo` in progress keeps this job's template out. Argo's fields do not show that."""
        is_undoing = status.record is not None and is_undo_target(status.record, status.current)
        is_waiting = not (status.seen or self._evidence.revision or self._is_retry_due)
        if self._observe is None or not (is_undoing and is_waiting):
            return None
        with suppress(BluegreenError, TimeoutError):
            async with asyncio.timeout(OBSERVE_S):
                seen = (await self._observe()).observation
            workloads = seen.snapshot.workloads
            if isinstance(workloads, Observed) and seen.stored.record:
                revision = workloads.value.template
                if outcome := overruled_outcome(revision, seen.rollout, seen.stored.record, seen.snapshot):
                    self._evidence.revision = revision
                    progress.echo(f"{seen.rollout.name}: {outcome.why}")
                    return outcome
        return None

    def _will_resume(self, status: RolloutStatus) -> bool:
        """Return True if a pause ends without an operator: by a timer, or because a dependency makes progress."""
        if status.held is None:  # the status does not show `autoPromotionSeconds`
            return self._evidence.rollout.strategy.auto_promotion_enabled and status.pause == PauseReason.PERSON
        if status.standing is Standing.TIMED_PAUSE:
            return True
        return self._options.order.waits_at(status.held.gate, self._at_gate[2], is_late=self._is_read_late)

    def _is_rollback_overdue(self, outcome: JobOutcome | None) -> bool:
        now_s = asyncio.get_running_loop().time()
        if outcome is not None and outcome.reason == ROLLBACK_INCOMPLETE:
            self._rollback_since_s = now_s if self._rollback_since_s is None else self._rollback_since_s
        elif self._status is not None and not self._status.aborted:
            self._rollback_since_s = None
        return self._rollback_since_s is not None and now_s - self._rollback_since_s >= self._rollback_limit_s

    @property
    def _rollback_limit_s(self) -> float:
        limit_s = self._options.rollback_timeout_s
        return ROLLBACK_TIMEOUT_S if limit_s is None else limit_s

    def _must_abort(self, status: RolloutStatus, outcome: JobOutcome | None, stopped: Exit | None) -> bool:
        if not status.seen:
            is_waiting = outcome is None and bool(status.queued) and self._evidence.revision in (None, status.queued)
            return stopped is not None and is_waiting and not _has_request(status)
        if status.record and is_undo_target(status.record, status.current):
            return False
        is_open = outcome is None or outcome.reason in (STALLED, "paused")
        wanted = stopped is not None or (self._options.abort_on_stop and status.is_stalled)
        is_unfinished = status.stable != status.current and not status.aborted
        return wanted and is_open and is_unfinished

    def _is_called_off(self, status: RolloutStatus) -> bool:
        """Return True if this job's revision was aborted while it waited.

        Until the controller has answered this job's request, `queued` may be the revision of an earlier job.
        """
        is_answered = self._aborted_at is not None and not _has_request(status)
        return is_answered and bool(status.queued) and status.called_off == status.queued

    async def _abort(self, status: RolloutStatus, stopped: Exit | None) -> None:
        """Request an abort. After a conflict or a transient error, the next status shows whether to try again."""
        try:
            if status.record is None:  # Argo's controller knows only the field
                await self._client.abort(status)
            else:
                command = INTERRUPT if stopped else "abort"
                revision = status.current if status.seen else status.queued
                request = CommandRequest(
                    secrets.token_hex(4), command, revision, status.record.attempt, by=self._options.by
                )
                fields = argo_fields(request, status.record)
                await self._client.add_condition(status, request.condition(datetime.now(UTC)), fields)
        except Conflict:
            return
        except BackendError as error:
            if error.permanent:
                raise
        self._aborted_at = status

    def _with_cause(self, outcome: JobOutcome, status: RolloutStatus, stopped: Exit | None) -> JobOutcome:
        """Return the outcome with the reason that a job without a controller would give."""
        assert self._declared is not None  # set by `run`
        if outcome.result is ReleaseResult.RELEASED and self._declared.stable == status.current:
            return evolve(outcome, reason="already_live")
        if outcome.result is ReleaseResult.RELEASED and status.record and status.record.waived():
            return evolve(outcome, reason="gates_waived")
        if outcome.reason == "aborted" and status.record is None and status.analysis_failed:
            return evolve(outcome, reason="gate_failed")
        if outcome.reason != "aborted" or self._aborted_at is None:
            return outcome
        if self._aborted_at.seen and self._aborted_at.is_stalled:
            return evolve(outcome, reason=STALLED, why=self._aborted_at.message)
        return evolve(outcome, reason=stop_reason(stopped), code=stopped) if stopped else outcome

    async def _stopped(self, progress: ProgressOutput, stop: StopSignal, code: Exit | None) -> JobOutcome:
        assert code is not None  # `follow` returns None only after a stop
        if not self._options.abort_on_stop:
            rolling_back = self._status is not None and self._rollback_since_s is not None
            return _incomplete(self._status, code) if rolling_back else _continued(self._status, code)
        with StopSignal(self._rollback_limit_s, stop.signals) as limit:
            try:
                outcome = await self._until_outcome(progress, limit, code)
            except PermanentBackendError as error:
                return _not_aborted(_continued(self._status, code), error, progress)
        if outcome is None and self._rollback_since_s is not None:
            return _incomplete(self._status, code)
        if outcome is None:
            why = "the rollback was not confirmed" if self._aborted_at else _NOT_ABORTED
            progress.echo(f"warning: {why}")
            return JobOutcome(ReleaseResult.LATE, ROLLBACK_INCOMPLETE, why, code)
        return outcome


def paused_line(name: str, phase: Paused | Promoting) -> str:
    """Describe what a release waits for. The message in the status of a paused Rollout does not say."""
    hint = f"\n{WINDOW_HINT}" if phase.gate == WINDOW_GATE and phase.until else ""
    return f"{name}: {type(phase).__name__} ({phase.reason}): {phase.message}{hint}"


def confirmed_live(status: RolloutStatus) -> RevisionId | None:
    """Return the live revision, if the status confirms it. Its fields describe one router, and its record all."""
    # Once the release is complete, the record may still have the last state of a router that was removed.
    routes = active_routes(status.record) if status.record and status.standing is not Standing.RELEASED else ()
    is_split = any(route.on != status.active for route in routes)
    return None if is_split or status.lacks_replicas or not status.active else RevisionId(status.active)


def _shortage_text(status: RolloutStatus) -> str:
    """Say that live traffic lacks replicas, or return "". The message in the status of a paused Rollout does not."""
    if status.record is None or not status.lacks_replicas:
        return ""
    return ": ".join(filter(None, ("the live revision lacks replicas", status.record.phase.message)))


def _has_completed_return(status: RolloutStatus) -> bool:
    """Return True if a rollback has completed. With `spec.paused`, Argo's phase stays Paused even then."""
    record = status.record
    if record is None or not record.is_return:
        return False
    return isinstance(record.phase, Healthy) and status.active == record.current


def _has_request(status: RolloutStatus) -> bool:
    return any(condition["type"].startswith(REQUEST_PREFIX) for condition in status.conditions)


def _continued(status: RolloutStatus | None, code: Exit) -> JobOutcome:
    why = "the job was stopped, and the controller continues the release"
    if status and (shortage := _shortage_text(status)):
        why += f"; {shortage}"
    return JobOutcome(ReleaseResult.LATE, stop_reason(code), why, code)


def _not_aborted(outcome: JobOutcome, error: PermanentBackendError, progress: ProgressOutput) -> JobOutcome:
    progress.echo(f"warning: cannot abort the release: {error}")
    return evolve(outcome, why=f"{outcome.why}; cannot abort it: {error}")


def _incomplete(status: RolloutStatus | None, stopped: Exit | None) -> JobOutcome:
    why = "the rollback has not finished" + (f": {status.message}" if status and status.message else "")
    return rollback_incomplete(why, stopped)
