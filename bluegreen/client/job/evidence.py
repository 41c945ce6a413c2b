"""Collects a job's observations and check result, and builds its report from them."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

from attrs import define, evolve

from bluegreen.client.job.outcome import (
    CHECK_FAILED,
    ROLLBACK_INCOMPLETE,
    STALLED,
    SUPERSEDED,
    JobOutcome,
    check_gate_passed,
    is_rolling_back,
    outcome_of,
    traffic_text,
)
from bluegreen.client.job.report import ReleaseReport, UnwrittenReport
from bluegreen.client.state import RolloutState
from bluegreen.core.attempts import adopts
from bluegreen.core.exit_code import SIGNALLED, Exit
from bluegreen.core.outages import with_unknown_replicas
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.standing import confirmed_live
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
    - `stopped` is the exit code of the signal, cancellation or timeout that stopped the job.
    - `stalled` is True if the job aborted its attempt because that made no progress.
    - `abort_failed` is True if the abort could not be saved. `last_error` then says why.
    - `deleted` is True if the rollout was deleted after the job had applied it.
    - `state` is the latest observation, and `record` is the latest record in which the revision was the current one.
    """

    rollout: Rollout
    started_at: datetime
    has_check: bool = False
    revision: RevisionId | None = None
    applied: bool = False
    was_stable: bool = False
    failed_attempt: int | None = None
    stopped: Exit | None = None
    timeout_s: float | None = None
    stalled: bool = False
    abort_failed: bool = False
    deleted: bool = False
    state: RolloutState | None = None
    record: Record | None = None
    last_error: str = ""
    _noted_at: datetime | None = None
    _check_passed: bool = False
    _check_failure: str = ""
    _was_released: bool = False
    """Whether the last observation before the stop showed the revision as stable, with its routes confirmed."""

    def note(self, state: RolloutState, now: datetime) -> None:
        """Remember an observation that is current at `now`."""
        self._noted_at = now
        record = state.observation.stored.record
        if self.stopped is None:
            live = confirmed_live(state.observation.snapshot)
            self._was_released = bool(record and live and live == record.stable == self.revision)
        elif self._was_released:  # a stopped job connects again, and has no time to repeat the routers' probes
            state = _with_confirmed_routes(state, self.revision)
        self.state = state
        if record is not None and record.current == self.revision:
            self.record = record
            adopted = record.attempt == 1 and any(adopts(entry, self.revision) for entry in record.history)
            self.was_stable = self.was_stable or adopted

    def note_check(self, failure: str) -> None:
        """Remember why the job's check did not pass. `failure` is empty if it passed."""
        self._check_passed = not failure
        self._check_failure = failure

    @property
    def is_superseded(self) -> bool:
        """Whether the latest observation shows that another revision is declared."""
        workloads = self.state.observation.snapshot.workloads if self.state else None
        return isinstance(workloads, Observed) and workloads.value.template != self.revision

    @property
    def is_verified(self) -> bool:
        """Whether the revision passed the job's check, or needs none."""
        if not self.has_check or self.was_stable or self._check_passed or self._waiver:
            return True
        return self.record is not None and self.revision is not None and check_gate_passed(self.revision, self.record)

    @property
    def _waiver(self) -> str:
        waiver = self.record.waived() if self.record else None
        return waiver.why if waiver else ""

    def outcome(self) -> JobOutcome | None:
        """Return how the release has ended according to the latest observation, or None if it has not ended."""
        observation = self.state.observation if self.state else None
        if observation is None or observation.stored.record is None or self.revision is None:
            return None
        outcome = outcome_of(self.revision, observation.rollout, observation.stored.record, observation.snapshot)
        if outcome is None or outcome.reason == SUPERSEDED:
            return outcome
        if self.stopped is not None and outcome.reason == "paused":
            return None  # the job did not end at the pause, for example because the active revision lacks replicas
        if outcome.result is ReleaseResult.RELEASED:
            return self._released(outcome)
        outcome = evolve(outcome, why=with_unknown_replicas(outcome.why, observation.snapshot))
        if outcome.reason != "aborted":
            return outcome
        if self._check_failure or self.stalled:
            return evolve(outcome, reason=CHECK_FAILED if self._check_failure else STALLED)
        if self.stopped is not None and observation.stored.record.interrupted:
            return evolve(outcome, reason=stop_reason(self.stopped), code=self.stopped)
        return outcome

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
        observation = self.state.observation if self.state else None
        record = observation.stored.record if observation else None
        status = (
            "the rollout cannot be observed, so it is unknown where live traffic goes" if self.applied else _UNCONFIRMED
        )
        if self.revision is None:
            status = "nothing was applied"
        elif observation is not None and record is not None:
            traffic = traffic_text(observation.snapshot)
            message = with_unknown_replicas(record.phase.message, observation.snapshot)
            if is_rolling_back(self.revision, record):
                why = f"the rollback has not finished: {traffic}; {message}"
                return rollback_incomplete(why, self.stopped)
            message = f": {message}" if message else ""
            status = f"the rollout is {type(record.phase).__name__}{message}; {traffic}"
            if not self.applied:
                status = f"{_UNCONFIRMED}; {status}"
            elif record.called_off and record.called_off.revision == self.revision:
                status += "; the revision stays declared, but is not released"
            elif record.current != self.revision or record.request:
                status += "; the revision is declared, and is released as soon as an engine runs"
        if self.last_error:
            status += f"; {self.last_error}"
        if self.stopped is None:
            return JobOutcome(ReleaseResult.LATE, "unfinished", status, Exit.TIMED_OUT)
        prefix = (
            f"not released within {self.timeout_s:g} s" if self.stopped is Exit.TIMED_OUT else "the job was stopped"
        )
        return JobOutcome(ReleaseResult.LATE, stop_reason(self.stopped), f"{prefix}; {status}", self.stopped)

    def report(self, now: datetime) -> ReleaseReport:
        """Return the report of a job that ends at `now`."""
        if self.state is not None and (now - (self._noted_at or now)).total_seconds() > STALE_S:
            self.state = None
        outcome = self.outcome()
        if self.deleted:
            outcome = JobOutcome(ReleaseResult.REFUSED, "deleted", "the rollout was deleted", Exit.DEGRADED)
        elif outcome is None:
            outcome = self._unfinished()
        elif self.stopped is not None and outcome.reason == SUPERSEDED and not self.applied:
            why = "the job was stopped, and its rollout is not applied"
            outcome = JobOutcome(outcome.result, stop_reason(self.stopped), why, self.stopped)
        return self.report_of(outcome, now)

    def _is_old_failure(self, outcome: JobOutcome) -> bool:
        """Return True if the outcome is that of an attempt that had failed before the job began."""
        record = self.record
        is_failure = outcome.result is ReleaseResult.REFUSED and outcome.reason != SUPERSEDED
        return is_failure and record is not None and record.attempt == self.failed_attempt

    def report_of(self, outcome: JobOutcome, now: datetime, live: RevisionId | None = None) -> ReleaseReport:
        """Return the report with this outcome. `live` is the live revision, if it is known from another source."""
        revision = self.revision if self.applied or self.record else None
        if self._is_old_failure(outcome):
            outcome = evolve(outcome, why=f"{NOT_TRIED}: {outcome.why}")
        status = self.state.view() if self.state else None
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
            live=live or (confirmed_live(self.state.observation.snapshot) if self.state else None),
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


def _with_confirmed_routes(state: RolloutState, revision: RevisionId | None) -> RolloutState:
    """Return the state with each router confirmed that still routes live traffic to `revision`."""
    snapshot = state.observation.snapshot
    routers = tuple(
        evolve(router, seen=evolve(router.seen, value=evolve(router.seen.value, converged=True)))
        if isinstance(router.seen, Observed) and router.seen.value.active == revision
        else router
        for router in snapshot.layers
    )
    return evolve(state, observation=evolve(state.observation, snapshot=evolve(snapshot, layers=routers)))
