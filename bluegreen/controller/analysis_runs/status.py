"""The status of an AnalysisRun object, as Argo's clients read it: made from a run, and read back to continue one."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.jobs import job_in
from bluegreen.controller.status.parser import format_time, parse_time
from bluegreen.core.runs import AnalysisPhase, AnalysisRun, Measurement, MetricResult
from bluegreen.core.spec import JSON, Analysis, RevisionId

NO_REVISION: Final = RevisionId("")
"""The revision of a run that belongs to no Rollout."""
RETENTION: Final = 10
"""So many measurements of a metric are kept unless `measurementRetention` says otherwise, as in Argo."""
_COUNTS: Final = ("count", "successful", "failed", "inconclusive", "error")
_ERROR_SINCE: Final = "errorSince"


def run_status(run: AnalysisRun, before: Mapping[str, Any], analysis: Analysis | None = None) -> dict[str, Any]:
    """The whole status. It keeps measurements that only the status `before` has, as many as `analysis` says."""
    known = {one["name"]: one.get("measurements") or () for one in before.get("metricResults") or ()}
    kept = {one.name: one.retention for one in analysis.metrics} if analysis else {}
    results = [
        _result(
            one, _phase(run, one), _merge_measurements(known.get(one.name, ()), one.measurements, kept.get(one.name))
        )
        for one in run.metrics
    ]
    over = {"message": run.message, "completedAt": run.finished_at and format_time(run.finished_at)}
    return {
        "phase": str(run.phase),
        "startedAt": format_time(run.started_at),
        **_filled({**over, "metricResults": results}),
        "runSummary": _summary(run, dry_run=False),
        "dryRunSummary": _summary(run, dry_run=True),
    }


def run_from_status(one: Object, now: datetime) -> AnalysisRun:
    """The run that the status of a standalone AnalysisRun describes, whoever wrote that; a new run where there is none.
    The measurements stay in the object, where `run_status` keeps them."""
    status: Mapping[str, Any] = one.get("status") or {}
    metrics = tuple(_metric(found, now) for found in status.get("metricResults") or ())
    return AnalysisRun(
        one["metadata"]["name"], NO_REVISION, 0, parse_time(status.get("startedAt"), now), metrics=metrics
    )


def phase_in(status: Mapping[str, Any]) -> AnalysisPhase:
    """The phase in a status, or in one of its metric results; Pending where there is none."""
    found = status.get("phase")
    return AnalysisPhase(found) if found in set(AnalysisPhase) else AnalysisPhase.PENDING


def _phase(run: AnalysisRun, one: MetricResult) -> AnalysisPhase:
    """The phase of a metric: Inconclusive if the run was ended before the metric was."""
    return AnalysisPhase.INCONCLUSIVE if run.phase.is_terminal and not one.phase.is_terminal else one.phase


def _result(one: MetricResult, phase: AnalysisPhase, measurements: Sequence[Any]) -> dict[str, Any]:
    fields = {
        "message": one.message,
        "dryRun": one.dry_run,
        **{name: getattr(one, name) for name in _COUNTS},
        "consecutiveError": one.consecutive_error,
        "consecutiveSuccess": one.consecutive_success,
        "measurements": measurements,
        "metadata": _own_state(one),
    }
    return {"name": one.name, "phase": str(phase), **_filled(fields)}


def _own_state(one: MetricResult) -> dict[str, str]:
    """What Argo's counts do not say, and has to be known to continue the run."""
    own = {
        "taken": one.taken,
        "samples": one.samples,
        "passed": one.passed,
        "noData": one.consecutive_no_data,
    }
    usual = _usual(one.count, one.successful, one.error)
    fields = {key: str(value) for key, value in own.items() if value != usual[key]}
    return {**fields, **({_ERROR_SINCE: format_time(one.error_since)} if one.error_since else {})}


def _usual(count: int, successful: int, error: int) -> dict[str, int]:
    """The same for a metric that had a value each time, for which Argo's counts say it all."""
    return {"taken": count + error, "samples": count, "passed": successful, "noData": 0}


def _merge_measurements(known: Sequence[Any], new: Sequence[Measurement], kept: int | None) -> list[Any]:
    """The known measurements up to the first new one, then the new ones; the last `kept` of them."""
    kept = kept or max(RETENTION, len(known))
    found = [_measurement(one) for one in new]
    begin = found[0]["startedAt"] if found else "~"
    return [*(one for one in known if one.get("finishedAt") and one.get("startedAt", "") < begin), *found][-kept:]


def _measurement(one: Measurement) -> dict[str, Any]:
    times = {"startedAt": format_time(one.started_at), "finishedAt": format_time(one.finished_at)}
    metadata = {"job-name": job} if (job := job_in(one.value)) else {}  # Argo's plugin lists the Jobs of a run by it
    fields = {"message": one.why, "value": _text(one.value), "metadata": metadata}
    return {"phase": str(one.phase), **times, **_filled(fields)}


def _text(value: JSON) -> str:
    if value is None or isinstance(value, str):
        return value or ""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _summary(run: AnalysisRun, *, dry_run: bool) -> dict[str, int]:
    phases = [_phase(run, one) for one in run.metrics if one.dry_run is dry_run]
    counts = {str(phase).lower(): phases.count(phase) for phase in AnalysisPhase if phase.is_terminal}
    return _filled({"count": len(phases), **counts})


def _filled(fields: Mapping[str, Any]) -> dict[str, Any]:
    """The fields that are not empty: Argo leaves the others out."""
    return {name: one for name, one in fields.items() if one}


def _metric(found: Mapping[str, Any], now: datetime) -> MetricResult:
    counts: dict[str, Any] = {name: int(found.get(name, 0)) for name in _COUNTS}
    own_state: Mapping[str, str] = found.get("metadata") or {}
    usual = _usual(counts["count"], counts["successful"], counts["error"])
    own = {key: int(own_state.get(key, value)) for key, value in usual.items()}
    ended = [one["finishedAt"] for one in found.get("measurements") or () if one.get("finishedAt")]
    return MetricResult(
        found["name"],
        phase=phase_in(found),
        message=found.get("message", ""),
        dry_run=found.get("dryRun", False),
        **counts,
        consecutive_error=int(found.get("consecutiveError", 0)),
        consecutive_success=int(found.get("consecutiveSuccess", 0)),
        taken=own["taken"],
        samples=own["samples"],
        passed=own["passed"],
        consecutive_no_data=own["noData"],
        error_since=parse_time(own_state[_ERROR_SINCE], now) if _ERROR_SINCE in own_state else None,
        last_finished_at=parse_time(ended[-1], now) if ended else None,
    )
