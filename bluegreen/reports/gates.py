"""Lists the gates and metrics of the reported attempt, each with a verdict, including those that never ran."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from enum import StrEnum
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.analysis.gate import AnalysisGate
from bluegreen.core.analysis.run import definition_of
from bluegreen.core.check_gate import check_gate_named
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.gate_order import declared_restrictions, gates_of
from bluegreen.core.gates import Gate, HookGate, Stage
from bluegreen.core.record import (
    EntryKind,
    Healthy,
    Record,
    WaiverKind,
    elapsed,
    has_ended,
)
from bluegreen.core.retirement import failed_hook, scheduled
from bluegreen.core.runs import AnalysisPhase, AnalysisRun, Measurement, MetricResult
from bluegreen.core.spec import Metric
from bluegreen.views.analysis import GateView, gates_in, measurement_counts, waits_at
from bluegreen.views.hooks import follows_attempt, hook_name, hooks_in
from bluegreen.views.report_content import ReportContent


class Grade(StrEnum):
    """The verdict on a gate, a metric or a measurement, as a report words it."""

    PASSED = "Passed"
    FAILED = "Failed"
    ERROR = "Error"
    INCONCLUSIVE = "Inconclusive"
    IGNORED = "Ignored"  # It did not pass, but that did not block the release.
    PENDING = "Pending"
    STOPPED = "Stopped"  # It started, but the attempt or the analysis ended before it had a result.
    SKIPPED = "Skipped"
    UPCOMING = "Upcoming"  # Only on the dashboard. A report is final, so it lists such a gate as skipped.


PROBLEMS: Final = (Grade.FAILED, Grade.ERROR, Grade.INCONCLUSIVE)
NOT_REACHED: Final = "the release has not reached this gate"
_GRADES: Final = {
    AnalysisPhase.SUCCESSFUL: Grade.PASSED,
    AnalysisPhase.FAILED: Grade.FAILED,
    AnalysisPhase.ERROR: Grade.ERROR,
    AnalysisPhase.INCONCLUSIVE: Grade.INCONCLUSIVE,
}
_STAGES: Final = {
    Stage.PRE_PREVIEW: "before the preview",
    Stage.PRE_PROMOTION: "before promotion",
    Stage.POST_PROMOTION: "after promotion",
    Stage.ON_ABORT: "after an abort",
    Stage.POST_RETIREMENT: "after retirement",
}


@frozen
class MetricSection:
    """One metric of an analysis. The conditions are empty if the metric has none, or if they are no longer known."""

    name: str
    grade: Grade
    why: str
    success_condition: str = ""
    failure_condition: str = ""
    counts: str = ""
    measurements: tuple[Measurement, ...] = ()
    seconds: float = 0.0

    @property
    def conditions(self) -> tuple[tuple[str, str], ...]:
        """The conditions that are set, each with a label."""
        labelled = (("Success condition", self.success_condition), ("Failure condition", self.failure_condition))
        return tuple((label, condition) for label, condition in labelled if condition)


@frozen
class GateSection:
    """One gate. `stage` is a phrase such as `before promotion`, or empty if the gate is no longer declared."""

    name: str
    stage: str
    grade: Grade
    why: str
    seconds: float = 0.0
    metrics: tuple[MetricSection, ...] = ()
    is_waived: bool = False


def grade_of(measurement: Measurement) -> Grade:
    """Return the verdict on one measurement."""
    return Grade.SKIPPED if measurement.skipped else _GRADES.get(measurement.phase, Grade.PENDING)


def gate_sections(content: ReportContent, record: Record | None) -> tuple[GateSection, ...]:
    """Return the gates in evaluation order. `record` is the record of the attempt, or None if it never started."""
    rollout = content.rollout
    declared = {gate.name: gate for stage in Stage for gate in gates_of(rollout, stage)} if rollout else {}
    restrictions = {gate.name for gate in declared_restrictions(rollout)} if rollout else set[str]()
    evaluated = {gate.name: gate for gate in gates_in(record)}
    sections = list[GateSection]()
    for name in _ordered_names(declared, evaluated):
        check = check_gate_named(name)
        if check and check.revision != content.revision:
            continue  # a hold that an earlier job left behind, which passes every other revision
        gate = declared.get(name) or check
        is_waived = _is_waived(record, gate, is_restriction=name in restrictions)
        if record and name in evaluated:
            section = _evaluated(content, record, evaluated[name], gate)
        else:
            section = _never_ran(name, gate, _why_skipped(record, gate, is_waived=is_waived))
        section = evolve(section, is_waived=is_waived and section.grade in (Grade.SKIPPED, Grade.STOPPED))
        # The check gate's own name differs in every release, and test viewers track a test case by its name.
        sections.append(evolve(section, name=name.partition("/")[0]) if check else section)
    return tuple(sections)


def _ordered_names(declared: Mapping[str, Gate], evaluated: Mapping[str, GateView]) -> list[str]:
    """Return the names of all gates. The window gate of a calendar is not declared, but has a place in the order."""
    names = list({**declared, **evaluated})
    if WINDOW_GATE in evaluated and WINDOW_GATE not in declared:
        earlier = [
            gate
            for gate in declared.values()
            if gate.stage is Stage.PRE_PREVIEW or (gate.stage is Stage.PRE_PROMOTION and not hook_name(gate.name))
        ]
        names.remove(WINDOW_GATE)
        names.insert(len(earlier), WINDOW_GATE)
    return names


def _is_waived(record: Record | None, gate: Gate | None, *, is_restriction: bool) -> bool:
    """Return True if the attempt has a waiver that covers this gate."""
    waiver = record.waived() if record else None
    if waiver is None or gate is None or gate.stage in (Stage.ON_ABORT, Stage.POST_RETIREMENT):
        return False
    if waiver.kind is WaiverKind.FIRST_DEPLOYMENT and gate.stage is Stage.PRE_PREVIEW:
        return False
    if isinstance(gate, HookGate) and gate.hook.always:
        return False
    is_preview_hook = isinstance(gate, HookGate) and gate.stage is Stage.PRE_PREVIEW
    if is_preview_hook and record and not record.is_return:
        return gate.name in (*waiver.passed_hooks, *waiver.failed_hooks)
    return not is_restriction or waiver.kind is WaiverKind.FAST_TRACK


def _why_skipped(record: Record | None, gate: Gate | None, *, is_waived: bool) -> str:
    if record is None:
        return "the release has not started"
    if gate and gate.stage == Stage.ON_ABORT:
        return "runs only after an abort"
    if gate and gate.stage == Stage.POST_RETIREMENT and isinstance(record.phase, Healthy):
        return _why_not_run_after_retirement(record, gate)
    if is_waived and (waiver := record.waived()):
        return f"waived{f' by {waiver.by}' if waiver.by else ''}: {waiver.why}"
    if isinstance(record.phase, Healthy):
        return "not evaluated in this attempt"
    return "the release ended before this gate" if has_ended(record) else NOT_REACHED


def _why_not_run_after_retirement(record: Record, gate: Gate) -> str:
    if gate.name not in scheduled(record):
        return "not due in this release"
    if failure := failed_hook(record):
        return f"{failure.gate} failed"
    return "not started: it runs once only the stable revision is left"


def _never_ran(name: str, gate: Gate | None, why: str) -> GateSection:
    declared = gate.analysis.metrics if isinstance(gate, AnalysisGate) else ()
    metrics = tuple(
        MetricSection(metric.name, Grade.SKIPPED, why, metric.success_condition, metric.failure_condition)
        for metric in declared
    )
    return GateSection(name, _STAGES[gate.stage] if gate else "", Grade.SKIPPED, why, metrics=metrics)


def _evaluated(content: ReportContent, record: Record, view: GateView, gate: Gate | None) -> GateSection:
    grade, why = _gate_verdict(content, record, view)
    metrics = tuple[MetricSection, ...]()
    if run := view.run:
        # Conditions that were edited after the run did not produce its verdicts, so they are left out.
        same = isinstance(gate, AnalysisGate) and definition_of(gate.analysis) == run.definition
        declared = gate.analysis.metrics if same and isinstance(gate, AnalysisGate) else ()
        by_name = {metric.name: metric for metric in declared}
        metrics = tuple(_metric(run, result, by_name.get(result.name), view) for result in run.metrics)
    seconds = elapsed(view.asked_at, _ended_at(content, record, view)).total_seconds()
    return GateSection(view.name, _STAGES[gate.stage] if gate else "", grade, why, seconds, metrics)


def _gate_verdict(content: ReportContent, record: Record, view: GateView) -> tuple[Grade, str]:
    if check_gate_named(view.name) and content.reason == "check_failed":
        return Grade.FAILED, content.why  # also if the gate was approved before the check ended
    if view.answer == "no":
        return Grade.FAILED, view.why
    if view.answer == "yes":
        hook = hooks_in(record).get(view.name)
        hook_failed = hook is not None and hook.outcome is not None and not hook.succeeded
        ignored = hook_failed or any(memory.gate == view.name and memory.late for memory in record.gates)
        return Grade.IGNORED if ignored else Grade.PASSED, view.why
    if follows_attempt(view.name):
        return Grade.PENDING, "the hook has not finished"
    if view.is_stopped or content.reason == "superseded":
        return Grade.STOPPED, "the release moved on or ended before this gate had a result"
    why = record.phase.message.removeprefix(f"{view.name}: ") if waits_at(record, view.name) else "no result yet"
    return Grade.INCONCLUSIVE if view.run and view.run.phase is AnalysisPhase.INCONCLUSIVE else Grade.PENDING, why


def _ended_at(content: ReportContent, record: Record, view: GateView) -> datetime:
    """Return when the gate got its result, or else when it was stopped or last observed."""
    if view.run and view.run.finished_at:
        return view.run.finished_at
    results = (EntryKind.GATE_PASSED, EntryKind.GATE_FAILED)
    for entry in reversed(record.history):
        if entry.kind in results and entry.gate == view.name and entry.at >= view.asked_at:
            return entry.at
    if view.answer == "yes":
        return view.asked_at  # the history has dropped the entry, so the duration is unknown
    if not has_ended(record):
        return content.finished_at
    outlasts_attempt = not view.answer and not view.is_stopped
    return content.status.at if outlasts_attempt and content.status else record.phase.since


def _metric(run: AnalysisRun, result: MetricResult, declared: Metric | None, gate: GateView) -> MetricSection:
    grade = _GRADES.get(result.phase, Grade.PENDING)
    why = result.message.removeprefix(f"metric {result.name}").lstrip(": ") or "no measurement yet"
    if result.cut_short:
        grade = Grade.STOPPED
    elif grade in PROBLEMS and result.dry_run:
        grade = Grade.IGNORED
        why = f"{result.phase} in a dry run: {why}"
    elif grade in PROBLEMS and gate.answer == "yes":
        grade = Grade.IGNORED
        why = f"{result.phase}, but {gate.why}: {why}"
    counts = measurement_counts(result)
    if (kept := len(result.measurements)) < result.taken:
        counts += f"; values are kept for the last {kept}" if kept else "; their values are not available"
    return MetricSection(
        result.name,
        grade,
        why,
        declared.success_condition if declared else "",
        declared.failure_condition if declared else "",
        counts,
        result.measurements,
        elapsed(run.started_at, result.last_finished_at or run.started_at).total_seconds(),
    )
