"""Converts between bluegreen's analysis runs and the `status` of an AnalysisRun object, in Argo's format.

The status is written for Argo's clients, and read back to resume a run.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.jobs.metric import job_in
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
    """Return the complete status of the AnalysisRun object for `run`.

    `before` is the object's previous status. Its older measurements are kept, because `run` may hold only the latest
    ones. `analysis` gives the maximum number of measurements to keep for each metric.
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
    """Rebuild an analysis run from the status of a standalone AnalysisRun object, so that it can be resumed.

    Returns a new run if `body` has no status. The status may have been written by any controller. Past measurements are
    not loaded. They stay in the object, and `run_status` keeps them when it builds the next status.
    """
    status: Mapping[str, Any] = body.get("status") or {}
    metrics = tuple(_parse_result(result, now) for result in status.get("metricResults") or ())
    return AnalysisRun(
        body["metadata"]["name"], NO_REVISION, 0, parse_time(status.get("startedAt"), now), metrics=metrics
    )


def phase_in(status: Mapping[str, Any]) -> AnalysisPhase:
    """Return the `phase` of an AnalysisRun's status or of one of its metric results.

    A missing or invalid phase counts as Pending.
    """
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
    """Return the values that are needed to resume a metric, but that Argo's AnalysisRun status has no field for.

    An example is the number of consecutive measurements without data. A value is left out if it can be derived from
    Argo's counters (`count`, `successful` and `error`).
    """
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
    """Return the defaults for the counters that bluegreen needs for a metric, but that Argo's status lacks.

    One such counter is the number of measurements that returned data. The defaults assume that every measurement did.
    They are computed from Argo's counters `count`, `successful` and `error`. A counter is stored in the AnalysisRun
    status only if it differs from its default.
    """
    return {"taken": count + error, "samples": count, "passed": successful, "noData": 0}


def _merge_measurements(previous: Sequence[Any], new: Sequence[Measurement], limit: int | None) -> list[Any]:
    """Return a metric's `previous` measurements, from the AnalysisRun's status, followed by the `new` ones.

    To avoid duplicates, a previous measurement is dropped if it is unfinished, or if it did not start before the first
    new one. Only the last `limit` measurements are returned.
    """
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
