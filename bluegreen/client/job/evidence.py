"""Collects a job's observations and check result, and builds its report from them."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

from attrs import define, evolve

from bluegreen.client.client import Reading
from bluegreen.client.job.outcome import (
    CHECK_FAILED,
    ROLLBACK_INCOMPLETE,
    STALLED,
    SUPERSEDED,
    JobOutcome,
    is_rolling_back,
    outcome_of,
    traffic_text,
)
from bluegreen.client.job.report import ReleaseReport, UnwrittenReport
from bluegreen.client.state import RolloutState
from bluegreen.core.attempts import adopts
from bluegreen.core.check_gate import CheckGate
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.outages import with_unknown_replicas
from bluegreen.core.progress import progress_of
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.verdict import Ending
from bluegreen.views.analysis import gates_in
from bluegreen.views.report_content import ReportContent
from bluegreen.views.results import ReleaseResult

STOP_TEXTS: Final = {
    Exit.TIMED_OUT: "the job that applied the revision timed out",
    Exit.INTERRUPTED: "the job that applied the revision was cancelled",
    Exit.TERMINATED: "the job that applied the revision was terminated",
}
"""The reasons with which a stopped job aborts."""
STALE_S: Final = 10.0
"""The age, in seconds, above which an observation is too old for a report. The backend has failed since then."""
NOT_TRIED: Final = "this job tried nothing, because the revision had already failed or been rejected. Its last result"
_UNCONFIRMED: Final = (
    "the rollout may have been applied, but that was not confirmed. "
    "If it was applied, the release continues as soon as an engine reconciles the rollout"
)


@define
class JobEvidence:
    """The facts that a job has collected.

    - `revision` is the revision of `rollout`, once it is known. `applied` is True once the rollout is surely stored.
    - `was_stable` is True if the revision was the stable one before the job began.
    - `failed_attempt` is the attempt that had failed before the job began, if the job requested no new one.
    - `awaits_retry` is True while the job has yet to get a request for a new attempt through.
    - `stopped` is the exit code of the signal, cancellation or timeout that stopped the job.
    - `stalled` is why the attempt made no progress, if the job aborted it for that.
    - `has_aborted` is True if the job has sent an abort. With `abort_failed`, `last_error` says why it could not.
    - `is_withdrawn` is True if the job has withdrawn its pod template, whose release had not started.
    - `ending` is how the job has ended. The report has its exit code.
    - `reading` is the latest one, and `record` is the latest record in which the revision was the current one.
    - `state` is the observation that the report shows.
    """

    rollout: Rollout
    started_at: datetime
    has_check: bool = False
    revision: RevisionId | None = None
    applied: bool = False
    was_stable: bool = False
    failed_attempt: int | None = None
    awaits_retry: bool = False
    stopped: Exit | None = None
    timeout_s: float | None = None
    stalled: str = ""
    has_aborted: bool = False
    abort_failed: bool = False
    is_withdrawn: bool = False
    ending: Ending | None = None
    reading: Reading | None = None
    state: RolloutState | None = None
    record: Record | None = None
    last_error: str = ""
    _noted_at: datetime | None = None
    _check_passed: bool = False
    _check_failure: str = ""
    _was_released: bool = False
    """Whether the last observation before the stop showed the revision as stable, with its routes confirmed."""

    def note(self, reading: Reading, now: datetime) -> None:
        """Remember a reading that is current at `now`."""
        self._noted_at = now
        record = reading.record
        if self.stopped is None:
            live = reading.progress.serving.live if reading.progress else None
            self._was_released = bool(record and live and live == record.stable == self.revision)
        elif self._was_released:  # a stopped job connects again, and has no time to repeat the routers' probes
            reading = _with_confirmed_routes(reading, self.revision)
        self.reading = reading
        self.state = reading.state
        self._note_record(record)

    def note_state(self, state: RolloutState) -> None:
        """Remember an observation that only adds details to the report."""
        self.state = state
        self._note_record(state.observation.stored.record)

    def forget_reading(self) -> None:
        """Drop the latest reading, because the rollout may have changed since."""
        self.reading = None
        self.state = None

    def _note_record(self, record: Record | None) -> None:
        if record is not None and record.current == self.revision:
            self.record = record
            adopted = record.attempt == 1 and any(adopts(entry, self.revision) for entry in record.history)
            self.was_stable = self.was_stable or adopted

    def note_check(self, failure: str) -> None:
        """Remember why the job's check did not pass. `failure` is empty if it passed."""
        self._check_passed = not failure
        self._check_failure = failure

    @property
    def is_verified(self) -> bool:
        """Whether the revision passed the job's check, or needs none."""
        if not self.has_check or self.was_stable or self._check_passed or self._waiver:
            return True
        if self.record is None or self.revision is None:
            return False
        passed = (CheckGate(self.revision).name, self.revision, self.record.attempt, "yes")
        return any((gate.gate, gate.revision, gate.attempt, gate.answer) == passed for gate in self.record.gates)

    @property
    def _waiver(self) -> str:
        waiver = self.record.waived() if self.record else None
        return waiver.why if waiver else ""

    def outcome(self) -> JobOutcome | None:
        """Return how the release has ended according to the latest observation, or None if it has not ended."""
        reading = self.reading
        if reading is None or reading.record is None or reading.progress is None:
            return None
        outcome = None if self.awaits_retry else outcome_of(self.revision, reading.record, reading.progress)
        if outcome is None or outcome.reason == SUPERSEDED:
            return outcome
        if self.stopped is not None and outcome.reason == "paused":
            return None  # the job did not end at the pause, for example because the active revision lacks replicas
        if outcome.result is ReleaseResult.RELEASED:
            return self._released(outcome)
        outcome = evolve(outcome, why=self._with_unknown_replicas(outcome.why))
        if outcome.reason == STALLED and self.abort_failed:
            return evolve(outcome, why=f"{outcome.why}; {self.last_error}")
        if outcome.reason != "aborted":
            return outcome
        if self._check_failure:
            return evolve(outcome, reason=CHECK_FAILED)
        if self.stalled:  # Argo's status has no history, and does not repeat the reason of an abort
            return evolve(outcome, reason=STALLED, why=outcome.why if reading.record.history else self.stalled)
        if self.stopped is not None and self._was_interrupted(reading.record):
            return evolve(outcome, reason=stop_reason(self.stopped), code=self.stopped)
        return outcome

    def _was_interrupted(self, record: Record) -> bool:
        """Return True if the job's stop has caused the abort. Argo's status does not say who has aborted a release."""
        if record.called_off is not None and record.called_off.revision == self.revision:
            return record.called_off.interrupted
        return record.interrupted or (self.has_aborted and not record.history)

    def _with_unknown_replicas(self, message: str) -> str:
        return with_unknown_replicas(message, self.state.observation.snapshot) if self.state else message

    def _released(self, outcome: JobOutcome) -> JobOutcome | None:
        if not self.applied:  # the revision is live, but another one or another configuration may be declared
            return None
        if self.was_stable:
            return evolve(outcome, reason="already_live")
        if self._check_failure:
            why = f"{self._check_failure}, but the revision was already promoted: use abort or undo to roll back"
            return JobOutcome(ReleaseResult.WAITING, CHECK_FAILED, why, Exit.DEGRADED)
        if self._waiver:
            why = f"the check was skipped: {self._waiver}" if self.has_check and not self._check_passed else outcome.why
            return evolve(outcome, reason="gates_waived", why=why)
        if self.is_verified:
            return outcome
        why = "the revision is live, but it was promoted before this job could check it"
        reason = SUPERSEDED if self.stopped is None else stop_reason(self.stopped)
        return JobOutcome(ReleaseResult.LATE, reason, why, self.stopped or Exit.DEGRADED)

    def _unfinished(self) -> JobOutcome:
        """Return the outcome of a job that ends while its release or rollback is still in progress."""
        record = self.reading.record if self.reading else None
        progress = self.reading.progress if self.reading else None
        status = (
            "the rollout cannot be observed, so it is unknown where live traffic goes" if self.applied else _UNCONFIRMED
        )
        if self.revision is None and not self.applied:
            status = "nothing was applied"
        elif self.reading is not None and progress is None and record is not None:
            status = "no controller has acted on the latest change"
        elif self.revision is not None and record is not None and progress is not None:
            traffic = traffic_text(progress)
            message = self._with_unknown_replicas(record.phase.message)
            if is_rolling_back(self.revision, record) and not self.awaits_retry:
                why = f"the rollback has not finished: {traffic}; {message}"
                return rollback_incomplete(why, self.stopped)
            message = f": {message}" if message else ""
            status = f"the rollout is {type(record.phase).__name__}{message}; {traffic}"
            if progress.shortfall not in status:
                status += f"; {progress.shortfall}"
            if not self.applied:
                status = f"{_UNCONFIRMED}; {status}"
            elif record.current != self.revision or record.request:
                status += "; the revision is declared, and is released as soon as an engine runs"
        if self.last_error:
            status += f"; {self.last_error}"
        if self.stopped is None and self.ending is not None and self.ending.code is Exit.TIMED_OUT:
            return JobOutcome(ReleaseResult.LATE, stop_reason(Exit.TIMED_OUT), self.ending.reason, Exit.TIMED_OUT)
        if self.stopped is None and self.ending is not None and self.ending.code is Exit.PAUSED:
            return JobOutcome(ReleaseResult.WAITING, "paused", status, Exit.PAUSED)  # a dependency is overdue
        if self.stopped is None:
            return JobOutcome(ReleaseResult.LATE, "unfinished", status, Exit.TIMED_OUT)
        prefix = (
            f"not released within {self.timeout_s:g} s" if self.stopped is Exit.TIMED_OUT else "the job was stopped"
        )
        return JobOutcome(ReleaseResult.LATE, stop_reason(self.stopped), f"{prefix}; {status}", self.stopped)

    def withdrawal(self) -> JobOutcome:
        """Return the outcome of a job that has withdrawn its pod template."""
        why = "the controller has not started the release, so the earlier pod template is declared again"
        error = self.reading.progress.spec_error if self.reading and self.reading.progress else ""
        why += f": {error or 'check that the controller is running'}"
        if error and self.stopped is None:
            return JobOutcome(ReleaseResult.REFUSED, STALLED, why, Exit.DEGRADED)
        code = self.stopped or Exit.TIMED_OUT
        return JobOutcome(ReleaseResult.REFUSED, stop_reason(code), why, code)

    def final_outcome(self, now: datetime) -> JobOutcome:
        """Return the outcome of a job that ends at `now`."""
        if self.is_withdrawn:
            return self.withdrawal()
        if self.reading is not None and (now - (self._noted_at or now)).total_seconds() > STALE_S:
            self.forget_reading()
        ending = self.ending
        outcome = self.outcome()
        if ending is not None and ending.is_deleted:
            self.forget_reading()
            return JobOutcome(ReleaseResult.REFUSED, "deleted", "the rollout was deleted", Exit.DEGRADED)
        if ending is not None and ending.is_superseded and self.revision is None:
            return JobOutcome(ReleaseResult.REFUSED, SUPERSEDED, ending.reason, Exit.DEGRADED)
        if outcome is None:
            return self._unfinished()
        if self.stopped is not None and outcome.reason == SUPERSEDED and not self.applied:
            why = "the job was stopped, and its rollout is not applied"
            return JobOutcome(outcome.result, stop_reason(self.stopped), why, self.stopped)
        return outcome

    def report(self, now: datetime) -> ReleaseReport:
        """Return the report of a job that ends at `now`."""
        outcome = self.final_outcome(now)
        if self.ending is not None and self.ending.code is not None:
            outcome = evolve(outcome, code=self.ending.code)
        return self.report_of(outcome, now)

    def _is_old_failure(self, outcome: JobOutcome) -> bool:
        """Return True if the outcome is that of an attempt that had failed before the job began."""
        record = self.record
        is_failure = outcome.result is ReleaseResult.REFUSED and outcome.reason != SUPERSEDED
        return is_failure and record is not None and record.attempt == self.failed_attempt

    def report_of(self, outcome: JobOutcome, now: datetime) -> ReleaseReport:
        """Return the report with this outcome."""
        revision = self.revision if self.applied or self.record else None
        if self._is_old_failure(outcome):
            outcome = evolve(outcome, why=f"{NOT_TRIED}: {outcome.why}")
        # The supervisor may not have saved a pause yet.
        status = self.state.view(decided=outcome.result is ReleaseResult.WAITING) if self.state else None
        content = ReportContent(
            self.rollout.name,
            self.rollout.namespace,
            revision,
            outcome.result is ReleaseResult.RELEASED,
            outcome.result,
            outcome.reason,
            outcome.why,
            self.started_at,
            now,
            status,
            self.record,
            self.rollout,
        )
        return ReleaseReport(
            outcome.result,
            revision,
            outcome.why,
            reason=outcome.reason,
            exit_code=int(outcome.code),
            stopped=self.stopped in SIGNALLED or outcome.code in SIGNALLED,
            live=self.reading.progress.serving.live if self.reading and self.reading.progress else None,
            gates=gates_in(self.record),
            status=status,
            started_at=self.started_at,
            finished_at=now,
            outline=UnwrittenReport(content),
        )


def unapplied_report(rollout: Rollout, stopped: Exit) -> ReleaseReport:
    """Return the report of a job that a signal stopped before it changed anything."""
    now = datetime.now(UTC)
    return JobEvidence(rollout, now, stopped=stopped).report(now)


def stop_reason(code: Exit) -> str:
    """Return the report's reason for a job that was stopped with this exit code."""
    return "timed_out" if code is Exit.TIMED_OUT else "cancelled"


def rollback_incomplete(why: str, stopped: Exit | None) -> JobOutcome:
    """Return the outcome of a job that ends during a rollback. The failure takes precedence over a timeout."""
    code = Exit.DEGRADED if stopped is None or stopped is Exit.TIMED_OUT else stopped
    return JobOutcome(ReleaseResult.LATE, ROLLBACK_INCOMPLETE, why, code)


def _with_confirmed_routes(reading: Reading, revision: RevisionId | None) -> Reading:
    """Return the reading with each router confirmed that still routes live traffic to `revision`."""
    state = reading.state
    if state is None or reading.record is None:
        return reading
    snapshot = state.observation.snapshot
    routers = tuple(
        evolve(router, seen=evolve(router.seen, value=evolve(router.seen.value, converged=True)))
        if isinstance(router.seen, Observed) and router.seen.value.active == revision
        else router
        for router in snapshot.layers
    )
    seen = evolve(state.observation, snapshot=evolve(snapshot, layers=routers))
    progress = progress_of(seen.rollout, reading.record, seen.snapshot, state.at)
    return evolve(reading, progress=progress, state=evolve(state, observation=seen))
