"""Releases a rollout that exists in the cluster as a Rollout object. Its controller does the work.

Only the object's status is read, so this works with Argo's controller too.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from attrs import evolve

from bluegreen.backends.dependencies import POLL_S
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import RolloutClient, RolloutStatus
from bluegreen.core.gate_names import AFTER_GATE_PREFIX, WINDOW_GATE
from bluegreen.core.record import Paused, Promoting
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.deployment.progress import ProgressOutput
from bluegreen.engine.job.end_condition import Ending, Until
from bluegreen.engine.job.evidence import JobEvidence, rollback_incomplete, stop_reason
from bluegreen.engine.job.exit_code import Exit
from bluegreen.engine.job.job import ROLLBACK_TIMEOUT_S, JobOptions, with_retries
from bluegreen.engine.job.outcome import ROLLBACK_INCOMPLETE, STALLED, SUPERSEDED, JobOutcome
from bluegreen.engine.job.report import ReleaseReport, ReleaseResult
from bluegreen.engine.job.signals import StopSignal
from bluegreen.engine.job.state import RolloutState
from bluegreen.errors import BackendError, BluegreenError, Conflict, PermanentBackendError
from bluegreen.views.text import WINDOW_HINT

FOLLOW_S: Final = 0.5
"""The interval, in seconds, at which the status of a Rollout object is read."""
ANSWER_S = 120.0
"""How long, in seconds, to wait for a controller to observe a change before assuming that none is running.

That covers a change of leader, and a slow write of the status.
"""
OBSERVE_S: Final = 5.0
"""How long, in seconds, one call of `observe` may take."""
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

    async def run(self, progress: ProgressOutput, stop: StopSignal) -> tuple[Ending, ReleaseReport]:
        """Release the rollout, and return the exit code for `bluegreen run` with the report."""
        name = self._evidence.rollout.name
        if stop.received in (Exit.INTERRUPTED, Exit.TERMINATED):
            why = "the job was stopped; nothing was applied"
            outcome = JobOutcome(ReleaseResult.LATE, stop_reason(stop.received), why, stop.received)
            return Ending(outcome.code), self._evidence.report_of(outcome, datetime.now(UTC))
        progress.echo(
            f"{name} is a Rollout object in the cluster, so a controller runs the release. Watching its progress."
        )
        self._declared = await self._client.declare(self._document)
        self._evidence.applied = True
        try:
            outcome = await self._follow(progress, stop) or await self._stopped(progress, stop, stop.received)
        except asyncio.CancelledError as cancelled:
            cancelled.add_note((await self._stopped(progress, stop, Exit.INTERRUPTED)).why)
            raise
        if outcome is _DELETED:
            progress.echo(f"{name}: {outcome.why}")
        elif self._observe is not None:
            with suppress(BluegreenError, TimeoutError):
                async with asyncio.timeout(OBSERVE_S):
                    self._evidence.note(await self._observe(), datetime.now(UTC))
        live = RevisionId(self._status.active) if self._status and self._status.active else None
        paused = outcome.code is Exit.PAUSED and self._options.until is Until.PAUSED
        return Ending(Exit.OK if paused else outcome.code), self._evidence.report_of(outcome, datetime.now(UTC), live)

    async def _follow(
        self, progress: ProgressOutput, stop: StopSignal, stopped: Exit | None = None
    ) -> JobOutcome | None:
        """Return the outcome, or None if `stop` comes first. If the job was `stopped`, abort an unfinished release."""
        name = self._evidence.rollout.name
        deadline_s = asyncio.get_running_loop().time() + ANSWER_S
        while await self._read(progress, stop):
            status = self._status
            if status is None:
                return _DELETED
            await self._read_dependencies(status)
            outcome = self._outcome(status, stopped)
            if self._must_abort(status, outcome, stopped):
                try:
                    await self._abort(status)
                except PermanentBackendError as error:
                    if stopped or outcome is None:
                        raise
                    return _not_aborted(outcome, error, progress)
            elif outcome is not None and outcome.reason != ROLLBACK_INCOMPLETE:
                return self._with_cause(outcome, stopped)
            if self._is_rollback_overdue(outcome):
                return _incomplete(status, stopped)
            # The controller does not start a release while it runs a hook.
            deadline_s = asyncio.get_running_loop().time() + ANSWER_S if status.runs_retirement_hook else deadline_s
            if not self._was_seen and asyncio.get_running_loop().time() > deadline_s:
                why = f"No controller has observed Rollout {name}. Start the controller, or delete the Rollout."
                progress.echo(why)
                code = stopped or Exit.TIMED_OUT
                return JobOutcome(ReleaseResult.LATE, stop_reason(code), why, code)
            if await stop.sleep(FOLLOW_S) is not None:
                break
        return None

    async def _read(self, progress: ProgressOutput, stop: StopSignal) -> bool:
        """Read and show the status, which is None for a deleted Rollout. Return False if `stop` comes first."""
        assert self._declared is not None  # set by `run`
        reading = asyncio.create_task(with_retries(self._client.status))
        try:
            await stop.or_(reading)
        finally:
            reading.cancel()
        if not reading.done():
            return False
        status = reading.result()
        status = self._status = status if status and status.uid == self._declared.uid else None
        if status and status.seen and not self._is_superseded(status):
            self._was_seen = True
            self._evidence.revision = RevisionId(status.current) if status.current else self._evidence.revision
            line = f"{self._evidence.rollout.name}: {status.phase}" + (f": {status.message}" if status.message else "")
            if status.held and status.phase != "Degraded":
                line = paused_line(self._evidence.rollout.name, status.held)
            self._show(progress, line)
        elif status and not status.seen and status.runs_retirement_hook:
            self._show(progress, f"{self._evidence.rollout.name}: waiting for an afterRetirement hook to finish")
        return True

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

    def _show(self, progress: ProgressOutput, line: str) -> None:
        if line != self._shown:
            self._shown = line
            progress.echo(line)

    def _is_superseded(self, status: RolloutStatus) -> bool:
        declared = self._declared
        assert declared is not None  # set by `run`
        if status.template is not None and status.template == declared.template:
            return False
        if status.digest and declared.digest and status.digest != declared.digest:
            return True
        # The digest is unknown if the workload cannot be read, and it ignores fields that are false or zero.
        revision = self._evidence.revision
        return status.seen and revision is not None and status.current not in ("", revision)

    def _outcome(self, status: RolloutStatus, stopped: Exit | None) -> JobOutcome | None:
        if self._is_superseded(status):
            result = ReleaseResult.REFUSED if status.active != self._evidence.revision else ReleaseResult.LATE
            return JobOutcome(result, SUPERSEDED, "another pod template was applied to the Rollout", Exit.DEGRADED)
        if not status.seen:
            return None
        if status.aborted:
            if self._is_rolled_back(status):
                return JobOutcome(ReleaseResult.REFUSED, "aborted", status.message, Exit.DEGRADED)
            return _incomplete(status, None)
        if status.phase == "Healthy":
            waits = self._options.order.has_dependents and status.has_old_replicas and stopped is None
            return None if waits else JobOutcome(ReleaseResult.RELEASED, "released", status.message, Exit.OK)
        if status.held and status.phase != "Degraded":
            will_pass = status.held.until is not None or self._options.order.waits_at(
                status.held.gate, self._at_gate[2], is_late=self._is_read_late
            )
            waits = will_pass and self._options.until is not Until.PAUSED
            return None if waits else JobOutcome(ReleaseResult.WAITING, "paused", status.held.message, Exit.PAUSED)
        if status.phase == "Paused" and not self._is_timed_pause(status):
            return JobOutcome(ReleaseResult.WAITING, "paused", status.message, Exit.PAUSED)
        if status.phase == "Degraded":
            return JobOutcome(ReleaseResult.LATE, STALLED, status.message, Exit.DEGRADED)
        return None

    def _is_rolled_back(self, status: RolloutStatus) -> bool:
        """Return True if the controller has acted on the abort. `abort` is set before the phase and traffic change."""
        unanswered = self._aborted_at is not None and _is_stalled(status)
        return status.phase == "Degraded" and not unanswered and status.stable in ("", status.active)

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
        is_open = outcome is None or outcome.reason in (STALLED, "paused")
        wanted = stopped is not None or (self._options.abort_on_stop and _is_stalled(status))
        return wanted and is_open and status.seen and not status.aborted and status.stable != status.current

    async def _abort(self, status: RolloutStatus) -> None:
        """Request an abort. After a conflict or a transient error, the next status shows whether to try again."""
        try:
            await self._client.abort(status)
        except Conflict:
            return
        except BackendError as error:
            if error.permanent:
                raise
        self._aborted_at = status

    def _with_cause(self, outcome: JobOutcome, stopped: Exit | None) -> JobOutcome:
        """If this job aborted the release, return the outcome with the reason for that."""
        if outcome.reason != "aborted" or self._aborted_at is None:
            return outcome
        if _is_stalled(self._aborted_at):
            return evolve(outcome, reason=STALLED, why=self._aborted_at.message)
        return evolve(outcome, reason=stop_reason(stopped), code=stopped) if stopped else outcome

    def _is_timed_pause(self, status: RolloutStatus) -> bool:
        """Return True if the job waits for this pause, because `autoPromotionSeconds` will end it."""
        automatic = self._evidence.rollout.strategy.auto_promotion_enabled and status.pause == "BlueGreenPause"
        return automatic and self._options.until is not Until.PAUSED

    async def _stopped(self, progress: ProgressOutput, stop: StopSignal, code: Exit | None) -> JobOutcome:
        assert code is not None  # `_follow` returns None only after a stop
        if not self._options.abort_on_stop:
            rolling_back = self._status is not None and self._rollback_since_s is not None
            return _incomplete(self._status, code) if rolling_back else _continued(code)
        with StopSignal(self._rollback_limit_s, stop.signals) as limit:
            try:
                outcome = await self._follow(progress, limit, code)
            except PermanentBackendError as error:
                return _not_aborted(_continued(code), error, progress)
        if outcome is None and self._rollback_since_s is not None:
            return _incomplete(self._status, code)
        return outcome or JobOutcome(ReleaseResult.LATE, ROLLBACK_INCOMPLETE, "the rollback was not confirmed", code)


def paused_line(name: str, phase: Paused | Promoting) -> str:
    """Describe what a release waits for. The message in the status of a paused Rollout does not say."""
    hint = f"\n{WINDOW_HINT}" if phase.gate == WINDOW_GATE and phase.until else ""
    return f"{name}: {type(phase).__name__} ({phase.reason}): {phase.message}{hint}"


def _is_stalled(status: RolloutStatus) -> bool:
    """Return True if the release makes no progress, but would continue if the cause went away."""
    return status.phase == "Degraded" and status.message.startswith(("ProgressDeadlineExceeded", "BackendError"))


def _continued(code: Exit) -> JobOutcome:
    why = "the job was stopped, and the controller continues the release"
    return JobOutcome(ReleaseResult.LATE, stop_reason(code), why, code)


def _not_aborted(outcome: JobOutcome, error: PermanentBackendError, progress: ProgressOutput) -> JobOutcome:
    progress.echo(f"warning: cannot abort the release: {error}")
    return evolve(outcome, why=f"{outcome.why}; cannot abort it: {error}")


def _incomplete(status: RolloutStatus | None, stopped: Exit | None) -> JobOutcome:
    why = "the rollback has not finished" + (f": {status.message}" if status and status.message else "")
    return rollback_incomplete(why, stopped)
