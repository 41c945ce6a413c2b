"""The gate that runs an analysis before or after a promotion."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import assert_never

from attrs import evolve, field, frozen

from bluegreen.core.analysis.run import Progress, RunContext, advance, definition_of
from bluegreen.core.gates import Answer, CannotSay, No, OnDeadline, Release, Stage, WaitUntil, Yes
from bluegreen.core.record import PauseReason
from bluegreen.core.release_variables import image_fields
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.spec import Analysis, OnFailure


@frozen
class AnalysisGate:
    """A gate that passes if its analysis succeeds, and fails if the analysis fails or ends in an error.

    If the analysis is inconclusive, the gate waits for an operator. A revision that has the live traffic must not keep
    it unjudged, so if the cause is missing data, the gate then fails after the rollout's progress deadline.
    """

    name: str
    stage: Stage
    analysis: Analysis
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Return whether the analysis has passed or failed, or else which measurements to take next.

        An operator's approval passes the gate regardless of the result. A new analysis run starts if the declared
        analysis has changed, or if an operator requests one after an inconclusive run.
        """
        run = self._run(release, now)
        if release.approval:
            why = f"approved by {release.approval.by}"
            overridden = f" (the analysis was {run.phase})" if run.phase.is_terminal else ""
            return Yes(why + overridden, run.ended(now, why))
        context = RunContext(release.revision, release.stable, release.rollout.template)
        progress = advance(self.analysis, run, release.outcomes, context, now)
        run = progress.run
        match run.phase:
            case AnalysisPhase.SUCCESSFUL:
                return Yes(run.message, run)
            case AnalysisPhase.FAILED:
                return No(run.message, run)
            case AnalysisPhase.ERROR:
                return No(f"measurement error: {run.message}", run)
            case AnalysisPhase.INCONCLUSIVE:
                return self._inconclusive(release, run, now)
            case AnalysisPhase.PENDING | AnalysisPhase.RUNNING:
                images = image_fields(release.images, release.stable_images)
                tasks = tuple(evolve(task, release=images) for task in progress.tasks)
                return self._measuring(evolve(progress, tasks=tasks))
            case _:
                assert_never(run.phase)

    def _run(self, release: Release, now: datetime) -> AnalysisRun:
        """Return this gate's stored analysis run, or a new run.

        A new run starts if none is stored, if the stored run was suspended, if the declared analysis changed, or if a
        human operator requested a rerun.
        """
        run = release.run
        definition = definition_of(self.analysis)
        is_current = run is not None and run.definition == definition and run.again >= release.again
        if run is not None and is_current and not run.suspended:
            return run
        number = run.number + 1 if run else 0
        return AnalysisRun(self.name, release.revision, release.attempt, now, number, definition, again=release.again)

    def _measuring(self, progress: Progress) -> Answer:
        several = len(self.analysis.metrics) > 1
        counts = [
            f"{result.name} " * several + f"{result.count} of {metric.wanted}"
            for result, metric in zip(progress.run.metrics, self.analysis.metrics, strict=True)
        ]
        problems = [
            result.message
            for result in progress.run.metrics
            if result.failed or result.consecutive_error or result.inconclusive or result.consecutive_no_data
        ]
        reason = f"analysis running, {', '.join(counts)} measurements" + (
            f" ({'; '.join(problems)})" if problems else ""
        )
        if progress.when is not None:
            return WaitUntil(progress.when, reason, progress.tasks, run=progress.run)
        return CannotSay(reason, progress.tasks, run=progress.run)

    def _inconclusive(self, release: Release, run: AnalysisRun, now: datetime) -> Answer:
        options = f"Use promote to measure again, approve --gate {self.name} to continue, or abort to roll back"
        reason = f"analysis inconclusive: {run.message}. {options}"
        if run.finished_at is None or not self._has_time_limit(release, run):
            return CannotSay(reason, pause=PauseReason.INCONCLUSIVE, run=run)
        seconds = release.rollout.progress_deadline_seconds
        when = run.finished_at + timedelta(seconds=seconds)
        if now >= when:
            return No(f"{run.message}; no operator decided within {seconds} s (progressDeadlineSeconds)", run)
        reason += f". Otherwise the analysis fails at {when:%H:%M:%S} UTC"
        return WaitUntil(when, reason, pause=PauseReason.INCONCLUSIVE, run=run)

    def _has_time_limit(self, release: Release, run: AnalysisRun) -> bool:
        """Return True if an inconclusive run lacks data, and a failure would take live traffic from the revision."""
        may_roll_back = release.stable is not None and release.rollout.policy.on_failure is not OnFailure.FREEZE
        return self.stage is Stage.POST_PROMOTION and may_roll_back and run.lacks_data
