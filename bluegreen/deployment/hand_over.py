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

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.rollout_client import RolloutClient, RolloutStatus
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.deployment.progress import ProgressOutput
from bluegreen.engine.job.end_condition import Ending, Until
from bluegreen.engine.job.evidence import JobEvidence, stop_reason
from bluegreen.engine.job.exit_code import Exit
from bluegreen.engine.job.job import JobOptions, with_retries
from bluegreen.engine.job.outcome import STALLED, SUPERSEDED, JobOutcome
from bluegreen.engine.job.report import ReleaseReport, ReleaseResult
from bluegreen.engine.job.signals import StopSignal
from bluegreen.engine.job.state import RolloutState
from bluegreen.errors import BluegreenError, Conflict, PermanentBackendError

FOLLOW_S: Final = 0.5
"""The interval, in seconds, at which the status of a Rollout object is read."""
ANSWER_S = 30.0
"""How long, in seconds, to wait for a controller to observe a change before assuming that none is running."""


class HandOver:
    """Applies a Rollout object, and follows its status until the release ends.

    `observe` reads the controller's record, which adds the gates to the report.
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
        self._template: object = None
        self._status: RolloutStatus | None = None
        self._shown = ""

    async def run(self, progress: ProgressOutput, stop: StopSignal) -> tuple[Ending, ReleaseReport]:
        """Release the rollout, and return the exit code for `bluegreen run` with the report."""
        name = self._evidence.rollout.name
        progress.echo(
            f"{name} is a Rollout object in the cluster, so a controller runs the release. Watching its progress."
        )
        self._template = (await self._client.declare(self._document)).template
        self._evidence.applied = True
        try:
            outcome = await self._follow(progress, stop) or await self._stopped(progress, stop, stop.received)
        except asyncio.CancelledError as cancelled:
            cancelled.add_note((await self._stopped(progress, stop, Exit.INTERRUPTED)).why)
            raise
        if self._observe is not None:
            with suppress(BluegreenError, TimeoutError):
                async with asyncio.timeout(5):
                    self._evidence.note(await self._observe(), datetime.now(UTC))
        live = RevisionId(self._status.active) if self._status and self._status.active else None
        paused = outcome.code is Exit.PAUSED and self._options.until is Until.PAUSED
        return Ending(Exit.OK if paused else outcome.code), self._evidence.report_of(outcome, datetime.now(UTC), live)

    async def _follow(self, progress: ProgressOutput, stop: StopSignal, *, abort: bool = False) -> JobOutcome | None:
        """Return the outcome, or None if `stop` comes first. With `abort`, abort the release unless it has ended."""
        name = self._evidence.rollout.name
        deadline_s = asyncio.get_running_loop().time() + ANSWER_S
        while True:
            reading = asyncio.create_task(with_retries(self._client.status))
            try:
                await stop.or_(reading)
            finally:
                reading.cancel()
            if not reading.done():
                return None
            status = self._status = reading.result()
            line = f"{name}: {status.phase}" + (f": {status.message}" if status.message else "")
            if status.seen and line != self._shown:
                self._shown = line
                progress.echo(line)
            outcome = self._outcome(status)
            is_open = outcome is None or outcome.reason in (STALLED, "paused")
            if abort and is_open and status.seen and not status.aborted and status.stable != status.current:
                with suppress(Conflict):
                    await self._client.abort(status)
            elif outcome is not None:
                return outcome
            if not status.seen and asyncio.get_running_loop().time() > deadline_s:
                why = f"No controller has observed Rollout {name}. Start the controller, or delete the Rollout."
                progress.echo(why)
                return JobOutcome(ReleaseResult.LATE, "timed_out", why, Exit.TIMED_OUT)
            if await stop.sleep(FOLLOW_S) is not None:
                return None

    def _outcome(self, status: RolloutStatus) -> JobOutcome | None:
        evidence = self._evidence
        if status.template != self._template:
            result = ReleaseResult.REFUSED if status.active != evidence.revision else ReleaseResult.LATE
            return JobOutcome(result, SUPERSEDED, "another pod template was applied to the Rollout", Exit.DEGRADED)
        if not status.seen:
            return None
        evidence.revision = RevisionId(status.current) if status.current else None
        if status.phase == "Healthy":
            return JobOutcome(ReleaseResult.RELEASED, "released", status.message, Exit.OK)
        if status.phase == "Paused" and not self._is_timed_pause(status):
            return JobOutcome(ReleaseResult.WAITING, "paused", status.message, Exit.PAUSED)
        if status.phase != "Degraded":
            return None
        if not status.aborted:
            return JobOutcome(ReleaseResult.LATE, STALLED, status.message, Exit.DEGRADED)
        if status.stable and status.active != status.stable:
            return JobOutcome(ReleaseResult.LATE, "rollback_incomplete", status.message, Exit.DEGRADED)
        return JobOutcome(ReleaseResult.REFUSED, "aborted", status.message, Exit.DEGRADED)

    def _is_timed_pause(self, status: RolloutStatus) -> bool:
        """Return True if the job waits for this pause, because `autoPromotionSeconds` will end it."""
        automatic = self._evidence.rollout.strategy.auto_promotion_enabled and status.pause == "BlueGreenPause"
        return automatic and self._options.until is not Until.PAUSED

    async def _stopped(self, progress: ProgressOutput, stop: StopSignal, code: Exit | None) -> JobOutcome:
        assert code is not None  # `_follow` returns None only after a stop
        why = "the job was stopped, and the controller continues the release"
        if not self._options.abort_on_stop:
            return JobOutcome(ReleaseResult.LATE, stop_reason(code), why, code)
        with StopSignal(self._options.rollback_timeout_s, stop.signals) as limit:
            try:
                outcome = await self._follow(progress, limit, abort=True)
                while outcome and outcome.reason == "rollback_incomplete" and not await limit.sleep(FOLLOW_S):
                    outcome = await self._follow(progress, limit)
            except PermanentBackendError as error:
                progress.echo(f"warning: cannot abort the release: {error}")
                return JobOutcome(ReleaseResult.LATE, stop_reason(code), f"{why}; cannot abort it: {error}", code)
        if outcome is None:
            return JobOutcome(ReleaseResult.LATE, "rollback_incomplete", "the rollback was not confirmed", code)
        return evolve(outcome, reason=stop_reason(code), code=code) if outcome.reason == "aborted" else outcome
