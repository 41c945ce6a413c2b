"""Takes over rollouts from Argo's controller, in mid-release too: makes a record from the status that it left.

The revision with the live traffic keeps it, unless the release was aborted or superseded. No gate is skipped: the
result of Argo's analysis of this very revision counts, and so does the time that a pause has lasted; all else is asked
again. Nothing is scaled down early: the delay of each old revision starts again.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.workloads.revisions import ARGO_REVISION
from bluegreen.controller.status import RECORD
from bluegreen.controller.status.client_requests import BLUE_GREEN
from bluegreen.controller.status.parser import conditions_in, parse_time, status_in
from bluegreen.controller.status.phase import FROZEN, TIMED_OUT
from bluegreen.core import stored_text
from bluegreen.core.analysis import definition_of
from bluegreen.core.commands import noted
from bluegreen.core.decide.gates import gates_of
from bluegreen.core.gates import PROMOTION, Stage
from bluegreen.core.record import (
    Degraded,
    GateMemory,
    Healthy,
    Paused,
    PauseReason,
    Phase,
    Progressing,
    Promoting,
    Reason,
    Record,
)
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS

PROGRESSING: Final = "Progressing"
"""The condition that the controller in charge updates with each step."""


def latest_record(declared: Object, rollout: Rollout, record: Record | None, now: datetime) -> Record | None:
    """The record to continue from: `record`, which the object has; or one from its status, when it has none or Argo's
    controller was in charge since. None when the status says no more than the cluster shows anyway."""
    written = {one["type"]: str(one.get("lastUpdateTime", "")) for one in conditions_in(declared)}
    if record is not None and written.get(PROGRESSING, "") <= written.get(RECORD, ""):
        return record
    return record_from_argo(declared, rollout, now, attempts=record.attempt if record else 0)


def record_from_argo(declared: Object, rollout: Rollout, now: datetime, *, attempts: int = 0) -> Record | None:
    """A record of the state in which Argo's controller left a Rollout object, by its status; None before the first
    deployment has been live.

    Requests that Argo's controller has not carried out yet are not in it: `client_requests` finds them in the same
    status. Attempts are counted on from `attempts` and from Argo's revisions, since analysis runs are named by them.
    """
    notes = declared["metadata"].get("annotations") or {}
    revision = str(notes.get(ARGO_REVISION, ""))
    attempt = 1 + max(attempts, int(revision) if revision.isdecimal() and len(revision) < 10 else 0)
    old = _ArgoStatus(status_in(declared), rollout, now, attempt)
    if not (old.current and old.stable and old.has_been_live):
        return None
    record = Record(
        old.phase(),
        adopted=True,
        stable=old.stable,
        current=old.current,
        attempt=attempt,
        gates=tuple(old.gates()),
        proven=(old.stable,),
    )
    return noted(
        record, stored_text.ADOPTED, now, why=f"its status said {old.status.get('phase', 'nothing of its phase')}"
    )


@frozen
class _ArgoStatus:
    """A status as Argo's controller left it, and the attempt that continues from there."""

    status: Mapping[str, Any]
    rollout: Rollout
    now: datetime
    attempt: int

    @property
    def current(self) -> RevisionId:
        """The revision of the template that was last declared."""
        return RevisionId(self.status.get("currentPodHash", ""))

    @property
    def stable(self) -> RevisionId:
        """The revision that was last promoted in full."""
        return RevisionId(self.status.get("stableRS", ""))

    @property
    def active(self) -> str:
        """What the active Service selected; empty where its selector had no hash."""
        return str(self.status.get("blueGreen", {}).get("activeSelector", ""))

    @property
    def has_been_live(self) -> bool:
        """Argo calls the first revision stable before there is a pod of it, and healthy once it has the traffic."""
        return bool(self.active) or any(one["type"] == "Healthy" for one in self.status["conditions"])

    def phase(self) -> Phase:
        """The phase of the release. An abort counts once Argo's controller has acknowledged it."""
        conditions: list[Mapping[str, Any]] = self.status["conditions"]
        progress: Mapping[str, Any] = next((one for one in conditions if one["type"] == PROGRESSING), {})
        why = str(progress.get("message", ""))
        if self.current == self.stable:
            return Healthy(self.current, self.now)
        if aborted_at := self.status.get("abortedAt"):
            return Degraded(self.current, parse_time(aborted_at, self.now), Reason.ABORTED, why or "aborted")
        since = parse_time(progress.get("lastTransitionTime"), self.now)
        if progress.get("reason") == FROZEN:  # our own status, whose record was lost
            return Degraded(self.current, since, Reason.FROZEN, why, why)
        if self.active == self.current:
            if self._inconclusive_run(POST_ANALYSIS) is None:
                return Promoting(self.current, self.now)
            return Promoting(self.current, self.now, reason=PauseReason.INCONCLUSIVE, gate=POST_ANALYSIS)
        if progress.get("reason") == TIMED_OUT:
            return Degraded(self.current, since, Reason.PROGRESS_DEADLINE, why, why)
        return self._paused() or Progressing(self.current, self.now)

    def gates(self) -> Iterator[GateMemory]:
        """The gates that were asked already, with their answers."""
        phase = self.phase()
        ran = self._run_status(PRE_ANALYSIS)
        terminated = bool(ran.get("message"))  # then Argo calls it successful, too
        if ran.get("status") == AnalysisPhase.SUCCESSFUL and not terminated:
            yield self._answered(PRE_ANALYSIS, "yes", f"AnalysisRun {ran['name']} was successful")
        for gate in (PRE_ANALYSIS, POST_ANALYSIS):
            if run := self._inconclusive_run(gate):
                yield GateMemory(gate, self.current, self.attempt, self.now, run=run)
        if isinstance(phase, Paused) and phase.gate == PROMOTION:
            yield GateMemory(PROMOTION, self.current, self.attempt, phase.since)
        if isinstance(phase, Degraded) and phase.reason is Reason.ABORTED and self.active != self.current:
            for one in gates_of(self.rollout, Stage.ON_ABORT):
                yield self._answered(one.name, "yes", "the abort was over before")

    def _answered(self, gate: str, answer: str, why: str) -> GateMemory:
        return GateMemory(gate, self.current, self.attempt, self.now, answer, why)

    def _pauses(self) -> dict[str, str]:
        """When each pause began, by Argo's reason for it."""
        return {one.get("reason", ""): one.get("startTime", "") for one in self.status.get("pauseConditions", ())}

    def _paused(self) -> Paused | None:
        """The pause before the promotion, also one that a client has ended and Argo's controller has not yet."""
        if self._inconclusive_run(PRE_ANALYSIS):
            return Paused(self.current, self.now, PauseReason.INCONCLUSIVE, gate=PRE_ANALYSIS)
        pauses = self._pauses()
        strategy = self.rollout.strategy
        ended = self.status.get("controllerPause") and not pauses
        if BLUE_GREEN not in pauses and not ended:
            return None
        since = parse_time(pauses.get(BLUE_GREEN), self.now)
        if not strategy.auto_promotion_enabled:
            return Paused(self.current, since, PauseReason.PERSON, gate=PROMOTION)
        until = since + timedelta(seconds=strategy.auto_promotion_seconds)
        return Paused(self.current, since, PauseReason.CLOCK, gate=PROMOTION, until=until)

    def _run_status(self, gate: str) -> Mapping[str, str]:
        """The status of this gate's last analysis run, if that was about the current revision."""
        ran: Mapping[str, str] = self.status.get("blueGreen", {}).get(f"{gate}RunStatus", {})
        return ran if f"-{self.current}-" in ran.get("name", "") else {}

    def _inconclusive_run(self, gate: str) -> AnalysisRun | None:
        """This gate's run, if it was inconclusive: a person has to decide, as before."""
        strategy = self.rollout.strategy
        analysis = strategy.pre_promotion_analysis if gate == PRE_ANALYSIS else strategy.post_promotion_analysis
        ran = self._run_status(gate)
        if analysis is None or ran.get("status") != AnalysisPhase.INCONCLUSIVE:
            return None
        return AnalysisRun(
            gate,
            self.current,
            self.attempt,
            self.now,
            definition=definition_of(analysis),
            phase=AnalysisPhase.INCONCLUSIVE,
            message=f"so ended AnalysisRun {ran['name']}",
            finished_at=self.now,
        )
