"""Converts a run to the AnalysisRun status that Argo's clients read, and back again to resume the run."""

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
"""The revision of a standalone run, which belongs to no Rollout."""
RETENTION: Final = 10
"""The number of measurements kept per metric, unless `measurementRetention` is set. This is Argo's default."""
_COUNTS: Final = ("count", "successful", "failed", "inconclusive", "error")
_ERROR_SINCE: Final = "errorSince"


def run_status(run: AnalysisRun, before: Mapping[str, Any], analysis: Analysis | None = None) -> dict[str, Any]:
    """Return the complete status of an AnalysisRun object.

    Measurements that only the previous status `before` has are kept, up to the retention limit in `analysis`.
    """
    previous = {result["name"]: result.get("measurements") or () for result in before.get("metricResults") or ()}
    retention = {metric.name: metric.retention for metric in analysis.metrics} if analysis else {}
    results = [
        _format_result(
            metric,
            _metric_phase(run, metric),
            _merge_measurements(previous.get(metric.name, ()), metric.measurements, retention.get(metric.name)),
        )
        for metric in run.metrics
    ]
    completion = {"message": run.message, "completedAt": run.finished_at and format_time(run.finished_at)}
    return {
        "phase": str(run.phase),
        "startedAt": format_time(run.started_at),
        **_without_empty({**completion, "metricResults": results}),
        "runSummary": _summary(run, dry_run=False),
        "dryRunSummary": _summary(run, dry_run=True),
    }


def run_from_status(body: Object, now: datetime) -> AnalysisRun:
    """Return the run that the status of a standalone AnalysisRun describes, or a new run if it has no status.

    The status may have been written by any controller. The measurements stay in the object, and `run_status` keeps
    them.
    """
    status: Mapping[str, Any] = body.get("status") or {}
    metrics = tuple(_parse_result(result, now) for result in status.get("metricResults") or ())
    return AnalysisRun(
        body["metadata"]["name"], NO_REVISION, 0, parse_time(status.get("startedAt"), now), metrics=metrics
    )


def phase_in(status: Mapping[str, Any]) -> AnalysisPhase:
    """Return the phase of a status or of a metric result, or Pending if it has no valid phase."""
    phase = status.get("phase")
    return AnalysisPhase(phase) if phase in set(AnalysisPhase) else AnalysisPhase.PENDING


def _metric_phase(run: AnalysisRun, result: MetricResult) -> AnalysisPhase:
    """Return the phase of a metric. It is Inconclusive if the run ended before the metric did."""
    return AnalysisPhase.INCONCLUSIVE if run.phase.is_terminal and not result.phase.is_terminal else result.phase


def _format_result(result: MetricResult, phase: AnalysisPhase, measurements: Sequence[Any]) -> dict[str, Any]:
    fields = {
        "message": result.message,
        "dryRun": result.dry_run,
        **{name: getattr(result, name) for name in _COUNTS},
        "consecutiveError": result.consecutive_error,
        "consecutiveSuccess": result.consecutive_success,
        "measurements": measurements,
        "metadata": _extra_state(result),
    }
    return {"name": result.name, "phase": str(phase), **_without_empty(fields)}


def _extra_state(result: MetricResult) -> dict[str, str]:
    """Return the state that is needed to resume the run and cannot be derived from Argo's counters."""
    state = {
        "taken": result.taken,
        "samples": result.samples,
        "passed": result.passed,
        "noData": result.consecutive_no_data,
    }
    implied = _implied_state(result.count, result.successful, result.error)
    fields = {key: str(value) for key, value in state.items() if value != implied[key]}
    return {**fields, **({_ERROR_SINCE: format_time(result.error_since)} if result.error_since else {})}


def _implied_state(count: int, successful: int, error: int) -> dict[str, int]:
    """Return the extra state that Argo's counters imply for a metric that always returned a value."""
    return {"taken": count + error, "samples": count, "passed": successful, "noData": 0}


def _merge_measurements(previous: Sequence[Any], new: Sequence[Measurement], limit: int | None) -> list[Any]:
    """Return the previous measurements that predate the new ones, then the new ones. Keep only the last `limit`."""
    limit = limit or max(RETENTION, len(previous))
    formatted = [_format_measurement(measurement) for measurement in new]
    first_start = formatted[0]["startedAt"] if formatted else "~"
    older = (entry for entry in previous if entry.get("finishedAt") and entry.get("startedAt", "") < first_start)
    return [*older, *formatted][-limit:]


def _format_measurement(measurement: Measurement) -> dict[str, Any]:
    times = {"startedAt": format_time(measurement.started_at), "finishedAt": format_time(measurement.finished_at)}
    metadata = (
        {"job-name": job} if (job := job_in(measurement.value)) else {}
    )  # Argo's plugin lists the Jobs of a run by it
    fields = {"message": measurement.why, "value": _format_value(measurement.value), "metadata": metadata}
    return {"phase": str(measurement.phase), **times, **_without_empty(fields)}


def _format_value(value: JSON) -> str:
    if value is None or isinstance(value, str):
        return value or ""
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _summary(run: AnalysisRun, *, dry_run: bool) -> dict[str, int]:
    phases = [_metric_phase(run, metric) for metric in run.metrics if metric.dry_run is dry_run]
    counts = {str(phase).lower(): phases.count(phase) for phase in AnalysisPhase if phase.is_terminal}
    return _without_empty({"count": len(phases), **counts})


def _without_empty(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields that are not empty. Argo omits empty fields."""
    return {name: value for name, value in fields.items() if value}


def _parse_result(result: Mapping[str, Any], now: datetime) -> MetricResult:
    counts: dict[str, Any] = {name: int(result.get(name, 0)) for name in _COUNTS}
    metadata: Mapping[str, str] = result.get("metadata") or {}
    implied = _implied_state(counts["count"], counts["successful"], counts["error"])
    state = {key: int(metadata.get(key, value)) for key, value in implied.items()}
    finish_times = [
        measurement["finishedAt"] for measurement in result.get("measurements") or () if measurement.get("finishedAt")
    ]
    return MetricResult(
        result["name"],
        phase=phase_in(result),
        message=result.get("message", ""),
        dry_run=result.get("dryRun", False),
        **counts,
        consecutive_error=int(result.get("consecutiveError", 0)),
        consecutive_success=int(result.get("consecutiveSuccess", 0)),
        taken=state["taken"],
        samples=state["samples"],
        passed=state["passed"],
        consecutive_no_data=state["noData"],
        error_since=parse_time(metadata[_ERROR_SINCE], now) if _ERROR_SINCE in metadata else None,
        last_finished_at=parse_time(finish_times[-1], now) if finish_times else None,
    )
