"""Metrics of each Rollout, AnalysisRun and template: Argo's gauges, read off the objects, and counters."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final, TypeAlias

from attrs import define, field

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.analysis_runs.manifest import TYPES
from bluegreen.controller.observability.exposition import MetricsPage, ReconcileHistogram, format_labels, join_samples
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.controller.runtime.lru_dict import LruDict
from bluegreen.core.json_values import decoded
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import JSON

Name: TypeAlias = tuple[str, str]
"""An object's namespace and name."""
Row: TypeAlias = tuple[str, ...]
"""An object's samples for several gauges, each as `MetricsPage.write` takes them; empty where it has none."""

PHASES: Final = {
    "NewReplicaSetAvailable": "Completed",
    "RolloutPaused": "Paused",
    "ReplicaSetCreateError": "Error",
    "ProgressDeadlineExceeded": "Timeout",
    "RolloutAborted": "Abort",
    "RolloutFrozen": "Abort",
}
"""The `phase` of `rollout_info`, by the reason of the condition `Progressing`."""
_OLD_PHASES: Final = ("Completed", "Progressing", "Paused", "Timeout", "Error", "Abort")
_RUN_PHASES: Final = frozenset(map(str, AnalysisPhase))

ROLLOUT_GAUGES: Final = {
    "rollout_info": "Which phase a rollout is in.",
    "rollout_info_replicas_available": "The available replicas of a rollout.",
    "rollout_info_replicas_unavailable": "The unavailable replicas of a rollout.",
    "rollout_info_replicas_desired": "The desired replicas of a rollout.",
    "rollout_info_replicas_updated": "The updated replicas of a rollout.",
    "rollout_phase": "As rollout_info, which is to be used instead.",
}
RUN_GAUGES: Final = {
    "analysis_run_info": "Which phase an analysis run is in.",
    "analysis_run_phase": "As analysis_run_info, which is to be used instead.",
    "analysis_run_metric_type": "What measures a metric of an analysis run.",
    "analysis_run_metric_phase": "Which phase a metric of an analysis run is in.",
}
TEMPLATE_GAUGES: Final = {
    "analysis_template_info": "An analysis template.",
    "analysis_template_metric_info": "A metric of an analysis template.",
}
COUNTED_MAX: Final = 100_000
"""Counters are kept for so many objects at most. Those of a deleted object go when the next page is written."""
VALUES_MAX: Final = 100
"""So many metrics of one rollout have their last value on the page."""


@define
class ObjectCounters:
    """What is counted of one object."""

    reconciles: ReconcileHistogram = field(factory=ReconcileHistogram)
    errors: int = 0
    events: dict[tuple[str, str], int] = field(factory=dict[tuple[str, str], int])
    """By type and reason."""
    values: dict[tuple[str, str], float] = field(factory=dict[tuple[str, str], float])
    """The last values, by analysis and metric."""

    def add_reconcile(self, seconds: float, *, failed: bool) -> None:
        """Counts a reconcile that took so long."""
        self.reconciles.observe(seconds)
        self.errors += failed

    def add_event(self, event: RolloutEvent) -> None:
        """Counts an Event, whether it is written or not."""
        key = "Warning" if event.warning else "Normal", event.reason
        self.events[key] = self.events.get(key, 0) + 1

    def set_value(self, outcome: Outcome) -> None:
        """Keeps what was measured, if it is a number."""
        key = outcome.key.run, outcome.key.metric
        value = None if outcome.error or outcome.no_data else _number(decoded(outcome.value))
        if value is None:
            self.values.pop(key, None)
        elif key in self.values or len(self.values) < VALUES_MAX:
            self.values[key] = value


class ObjectMetrics:
    """The metrics of all objects of a kind: gauges, which `row` reads off an object when it has changed, and counters,
    whose names begin with `prefix`."""

    def __init__(self, gauges: Mapping[str, str], row: Callable[[Object], Row], prefix: str = "") -> None:
        self._gauges = gauges
        self._row = row
        self._rows: dict[Name, tuple[CachedObject, Row]] = {}
        self._counted = {
            f"{prefix}_reconcile": ("histogram", "How long a reconcile takes, in seconds."),
            f"{prefix}_reconcile_error": ("counter", "How many reconciles have failed."),
            f"{prefix}_events_total": ("counter", "What happened, by the reason of its Event."),
            "bluegreen_analysis_value": ("gauge", "The last value that an analysis has measured."),
        }
        self._counters: LruDict[Name, ObjectCounters] = LruDict(COUNTED_MAX)

    def counters(self, name: Name) -> ObjectCounters:
        """The counters of one object, which start at 0."""
        return self._counters.keep(name, self._counters.get(name) or ObjectCounters())

    async def write(self, page: MetricsPage, objects: Iterable[CachedObject]) -> None:
        """Writes the metrics of these objects, and forgets those of all others."""
        # Each name once: Argo's group and ours may both have a Rollout of that name.
        there = {(one.namespace, one.name): one for one in objects}
        rows = dict[Name, tuple[CachedObject, Row]]()
        for name, one in there.items():
            known = self._rows.get(name)
            rows[name] = known if known and known[0] is one else (one, self._row(one.body))
            await page.pause()
        self._rows = rows
        for place, (gauge, about) in enumerate(self._gauges.items()):
            await page.write(gauge, "gauge", about, (row[place] for _, row in rows.values()))
        for gone in self._counters.keys() - rows.keys():
            del self._counters[gone]
        counted = list[Row]()
        for name, counters in list(self._counters.items()):
            counted.append(self._counter_row(*name, counters))
            await page.pause()
        for place, (metric, (kind, about)) in enumerate(self._counted.items()):
            await page.write(metric, kind, about, (row[place] for row in counted))

    def _counter_row(self, namespace: str, name: str, counters: ObjectCounters) -> Row:
        head = format_labels(namespace=namespace, name=name)
        (reconciles, _, events, values) = self._counted
        counts = (
            f'{{{head},type="{kind}",reason="{reason}"}} {count}' for (kind, reason), count in counters.events.items()
        )
        measured = (
            f"{{{head},{format_labels(analysis=analysis, metric=metric)}}} {value!r}"
            for (analysis, metric), value in counters.values.items()
        )
        return (
            counters.reconciles.samples(reconciles, head),
            f"{{{head}}} {counters.errors}" if counters.errors else "",
            join_samples(events, counts),
            join_samples(values, measured),
        )


def _number(value: JSON) -> float | None:
    if isinstance(value, list) and len(value) == 1:
        value = value[0]
    return float(value) if isinstance(value, int | float) and not isinstance(value, bool) else None


def rollout_row(one: Object) -> Row:
    """The samples of a Rollout for `ROLLOUT_GAUGES`."""
    head = _head(one)
    phase = phase_of(one)
    status = one.get("status") or {}
    spec = one.get("spec") or {}
    strategy = next((name for name in ("blueGreen", "canary") if name in (spec.get("strategy") or {})), "none")
    there = status.get("replicas") or 0
    ready = status.get("availableReplicas") or 0
    wanted = spec.get("replicas")
    old = (f'{{{head},strategy="{strategy}",phase="{each}"}} {int(each == phase)}' for each in _OLD_PHASES)
    return (
        f'{{{head},strategy="{strategy}",traffic_router="",phase="{phase}"}} 1',
        f"{{{head}}} {ready}",
        f"{{{head}}} {there - ready}",
        f"{{{head}}} {1 if wanted is None else wanted}",
        f"{{{head}}} {status.get('updatedReplicas') or 0}",
        join_samples("rollout_phase", old),
    )


def phase_of(rollout: Object) -> str:
    """The phase that Argo's `rollout_info` has, which alerts and dashboards query."""
    conditions = {one["type"]: one for one in (rollout.get("status") or {}).get("conditions") or ()}
    if conditions.get("InvalidSpec", {}).get("status") == "True":
        return "InvalidSpec"
    progressing = conditions.get("Progressing", {})
    return PHASES.get(progressing.get("reason", ""), "Error" if progressing.get("status") == "False" else "Progressing")


def run_row(one: Object) -> Row:
    """The samples of an AnalysisRun for `RUN_GAUGES`."""
    head = _head(one)
    status = one.get("status") or {}
    results = {result["name"]: result for result in status.get("metricResults") or ()}
    types = list[str]()
    phases = list[str]()
    for name, kind in _metrics(one):
        labels = f"{head},{format_labels(metric=name, type=kind)}"
        result = results.get(name, {})
        types.append(f"{{{labels}}} 1")
        phases += _phase_samples(f'{labels},dry_run="{str(bool(result.get("dryRun"))).lower()}"', result)
    return (
        f'{{{head},phase="{_run_phase(status)}"}} 1',
        join_samples("analysis_run_phase", _phase_samples(head, status)),
        join_samples("analysis_run_metric_type", types),
        join_samples("analysis_run_metric_phase", phases),
    )


def template_row(one: Object) -> Row:
    """The samples of an AnalysisTemplate or ClusterAnalysisTemplate for `TEMPLATE_GAUGES`."""
    head = _head(one)
    metrics = (f"{{{head},{format_labels(type=kind, metric=name)}}} 1" for name, kind in _metrics(one))
    return f"{{{head}}} 1", join_samples("analysis_template_metric_info", metrics)


def _head(one: Object) -> str:
    return format_labels(namespace=one["metadata"].get("namespace", ""), name=one["metadata"]["name"])


def _run_phase(status: Mapping[str, Any]) -> str:
    """The phase if it is a known one: anybody may write a status, and a label must not take just any value."""
    return status.get("phase", "") if status.get("phase") in _RUN_PHASES else ""


def _phase_samples(head: str, status: Mapping[str, Any]) -> Iterator[str]:
    """A sample for each phase; for a run that is over only that of its own phase, which saves most of them."""
    phase = AnalysisPhase(_run_phase(status) or "Pending")
    return (
        f'{{{head},phase="{each}"}} {int(each is phase)}' for each in ((phase,) if phase.is_terminal else AnalysisPhase)
    )


def _metrics(one: Object) -> Iterator[tuple[str, str]]:
    """The name and type of each metric. Names are unique, since Prometheus would reject the whole page otherwise."""
    metrics = (one.get("spec") or {}).get("metrics") or ()
    for name, provider in {metric["name"]: metric.get("provider") or {} for metric in metrics}.items():
        yield name, next((TYPES[key] for key in provider if key in TYPES), "Unknown Provider")
