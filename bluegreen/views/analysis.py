"""What `get` and `history` show of gates and analysis runs."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from enum import StrEnum
from typing import Any, Final

import attrs
from attrs import frozen

from bluegreen.core.json_values import encoded
from bluegreen.core.record import RECOVERING, Degraded, Record
from bluegreen.core.runs import AnalysisRun, MetricResult
from bluegreen.core.spec import JSON

LAST = 3
"""So many measurements of a metric are shown as text, the newest; JSON has all that are recorded."""

_SHOWN: Final = attrs.filters.include(
    *["name", "revision", "attempt", "phase", "message", "started_at", "finished_at", "metrics"],
    *["dry_run", "taken", "successful", "failed", "inconclusive", "error", "samples", "measurements"],
    *["number", "came", "why", "value", "labels", "skipped"],
)
"""The fields of a run, of its metrics and of their measurements that `-o json` has."""


@frozen
class GateView:
    """One gate of the current attempt. `answer` is `yes`, `no`, or empty while there is none."""

    name: str
    answer: str
    why: str
    asked_at: datetime
    run: AnalysisRun | None = None

    def data(self) -> dict[str, JSON]:
        """The gate as JSON values."""
        data = attrs.asdict(self, recurse=False, value_serializer=plain)
        return {**data, "run": run_data(self.run) if self.run else None}


def gates_in(record: Record | None) -> tuple[GateView, ...]:
    """The gates of the current attempt, in the order in which they were first asked."""
    if record is None:
        return ()
    record = _without_what_ended(record)
    mine = [one for one in record.gates if (one.revision, one.attempt) == (record.current, record.attempt)]
    return tuple(
        GateView(one.gate, one.answer, one.why, one.asked_at, one.run)
        for one in sorted(mine, key=lambda one: one.asked_at)
    )


def runs_in(record: Record) -> tuple[AnalysisRun, ...]:
    """Every recorded analysis run, of this attempt and of earlier ones, the oldest first."""
    record = _without_what_ended(record)
    known = (*record.runs, *(one.run for one in record.gates if one.run))
    return tuple(sorted(known, key=lambda one: one.started_at))


def as_it_ended(run: AnalysisRun) -> AnalysisRun:
    """The run, with no metric that is still running once the run is over: it ended with it."""
    if not run.phase.is_terminal:
        return run
    metrics = (one if one.phase.is_terminal else attrs.evolve(one, phase=run.phase) for one in run.metrics)
    return attrs.evolve(run, metrics=tuple(metrics))


def _without_what_ended(record: Record) -> Record:
    """The record with no run in it that still waits for a verdict after its release was given up."""
    phase = record.phase
    given_up = isinstance(phase, Degraded) and phase.reason not in RECOVERING
    return record.ended_runs(phase.since, "its release was given up") if given_up else record


def run_data(run: AnalysisRun) -> dict[str, JSON]:
    """An analysis run as strict JSON values: NaN is `{"$float": "NaN"}`, times are ISO 8601."""
    run = as_it_ended(run)
    data = attrs.asdict(run, filter=_SHOWN, value_serializer=plain)
    del data["number"]  # of the run: its name says it
    for shown, metric in zip(data["metrics"], run.metrics, strict=True):
        shown["query"] = encoded(metric.query)
    return {**data, "name": run.id}


def plain(_instance: Any, _field: Any, value: Any) -> Any:
    """A `value_serializer` for JSON and YAML: times become ISO 8601, members of an enumeration plain texts."""
    if isinstance(value, datetime):
        return value.isoformat()
    return str(value) if isinstance(value, StrEnum) else value


def counts(metric: MetricResult) -> str:
    """Its measurements by result: `3 measured: 2 successful, 1 failed`."""
    kinds = {
        "successful": metric.successful,
        "failed": metric.failed,
        "inconclusive": metric.inconclusive,
        "in error": metric.error,
    }
    found = ", ".join(f"{number} {kind}" for kind, number in kinds.items() if number)
    return f"{metric.taken} measured" + (f": {found}" if found else "")


def new_measurements(before: AnalysisRun | None, after: AnalysisRun | None) -> Iterator[str]:
    """A line for each measurement that is in `after` and not in `before`."""
    known = {
        (metric.name, one.number)
        for metric in (before.metrics if before and after and before.id == after.id else ())
        for one in metric.measurements
    }
    for metric in after.metrics if after else ():
        for one in metric.measurements:
            if (metric.name, one.number) not in known:
                yield f"{metric.name} {one.number + 1}: {one.phase}: {one.why}"
