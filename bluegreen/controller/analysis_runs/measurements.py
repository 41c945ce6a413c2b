"""Reads measurements back from AnalysisRun objects for display, because a Rollout's status does not keep them."""

from __future__ import annotations

import json
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import ANALYSIS_RUN, HASH_LABEL, Object
from bluegreen.controller.analysis_runs.manifest import STAGES
from bluegreen.controller.analysis_runs.status import phase_in, run_from_status
from bluegreen.controller.status.parser import format_time, parse_time
from bluegreen.core.record import Record
from bluegreen.core.runs import AnalysisPhase, AnalysisRun, Measurement, ResultKind
from bluegreen.core.spec import JSON


async def with_measurements(api: Api, namespace: str, name: str, record: Record) -> Record:
    """Return the record of the Rollout object `name`, with the measurements of the current attempt restored.

    A metric stays as it is if its AnalysisRun is missing or lags behind the record. Raises `BackendError`.
    """
    if not any(gate.run for gate in record.gates):
        return record
    listed, _ = await api.list(ANALYSIS_RUN, namespace, labels=f"{HASH_LABEL}={record.current}")
    owned = [
        body for body in listed if any(owner["name"] == name for owner in body["metadata"].get("ownerReferences") or ())
    ]
    gates = (evolve(gate, run=_restored(gate.run, owned)) if gate.run else gate for gate in record.gates)
    return evolve(record, gates=tuple(gates))


def _restored(run: AnalysisRun, bodies: list[Object]) -> AnalysisRun:
    body = next((body for body in bodies if _is_object_of(body, run)), None)
    if body is None:
        return run
    written = run_from_status(body, run.started_at)
    entries = {result["name"]: result.get("measurements") or () for result in body["status"].get("metricResults") or ()}
    metrics = list(run.metrics)
    for index, result in enumerate(metrics):
        kept = entries.get(result.name, ())
        if written.metric(result.name).taken == result.taken and len(kept) > len(result.measurements):
            numbered = enumerate(kept, result.taken - len(kept))
            metrics[index] = evolve(result, measurements=tuple(_parse(*entry, run) for entry in numbered))
    return evolve(run, metrics=tuple(metrics))


def _is_object_of(body: Object, run: AnalysisRun) -> bool:
    """Return True if the object is for the same gate and started with the run. A retry has the same labels."""
    same_gate = body["metadata"]["labels"].get("rollout-type") == STAGES.get(run.name)
    return bool(same_gate and (body.get("status") or {}).get("startedAt") == format_time(run.started_at))


def _parse(number: int, entry: Mapping[str, Any], run: AnalysisRun) -> Measurement:
    phase = phase_in(entry)
    kind = ResultKind.ERROR if phase is AnalysisPhase.ERROR else ResultKind.VALUE
    started_at = _time(entry.get("startedAt"), run.started_at)
    finished_at = _time(entry.get("finishedAt"), started_at)
    return Measurement(number, phase, kind, entry.get("message", ""), started_at, finished_at, _value(entry))


def _time(text: object, default: datetime) -> datetime:
    """Return the time that the controller wrote, whatever the reader's clock says, or `default` if there is none."""
    latest = datetime.max.replace(tzinfo=UTC)
    moment = parse_time(text, latest)
    return default if moment == latest else moment


def _value(entry: Mapping[str, Any]) -> JSON:
    """Return the measured value. The object stores a string as it is, and any other value as JSON."""
    try:
        return json.loads(entry["value"], parse_constant=str) if entry.get("value") else None
    except ValueError, RecursionError:
        return entry["value"]
