"""Prometheus metrics for each Rollout, AnalysisRun and analysis template.

These are the same gauges that Argo Rollouts exports, and counters for reconciles and Events.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, Final

from attrs import define, field

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.controller.analysis_runs.manifest import TYPES
from bluegreen.controller.observability.exposition import MetricsPage, ReconcileHistogram, format_labels, join_samples
from bluegreen.controller.observability.release_counter import ReleaseCounter
from bluegreen.controller.observability.rollout_events import RolloutEvent
from bluegreen.core.json_values import decoded
from bluegreen.core.runs import AnalysisPhase
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import JSON

type Name = tuple[str, str]
"""An object's namespace and name."""
type Row = tuple[str, ...]
"""One object's samples for several metrics, in the form that `MetricsPage.write` takes. An empty string means none."""

PHASES: Final = {
    "NewReplicaSetAvailable": "Completed",
    "RolloutPaused": "Paused",
    "ReplicaSetCreateError": "Error",
    "ProgressDeadlineExceeded": "Timeout",
    "RolloutAborted": "Abort",
    "RolloutFrozen": "Abort",
    "RevisionNotAvailable": "Error",
}
"""The `phase` label of `rollout_info` for each reason of the `Progressing` condition."""
_OLD_PHASES: Final = ("Completed", "Progressing", "Paused", "Timeout", "Error", "Abort")
_RUN_PHASES: Final = frozenset(map(str, AnalysisPhase))

ROLLOUT_GAUGES: Final = {
    "rollout_info": "The current phase of a rollout.",
    "rollout_info_replicas_available": "The available replicas of a rollout.",
    "rollout_info_replicas_unavailable": "The unavailable replicas of a rollout.",
    "rollout_info_replicas_desired": "The desired replicas of a rollout.",
    "rollout_info_replicas_updated": "The updated replicas of a rollout.",
    "rollout_phase": "The current phase of a rollout. Use rollout_info instead.",
}
RUN_GAUGES: Final = {
    "analysis_run_info": "The current phase of an analysis run.",
    "analysis_run_phase": "The current phase of an analysis run. Use analysis_run_info instead.",
    "analysis_run_metric_type": "The provider of a metric in an analysis run.",
    "analysis_run_metric_phase": "The current phase of a metric in an analysis run.",
}
TEMPLATE_GAUGES: Final = {
    "analysis_template_info": "An analysis template.",
    "analysis_template_metric_info": "A metric of an analysis template.",
}
VALUES_MAX: Final = 100
"""The maximum number of analysis metrics per rollout whose last value is exported."""


@define
class ObjectCounters:
    """The Prometheus metrics that accumulate for one Kubernetes object, such as its reconcile and Event counts."""

    reconciles: ReconcileHistogram = field(factory=ReconcileHistogram)
    errors: int = 0
    events: dict[tuple[str, str], int] = field(factory=dict[tuple[str, str], int])
    """The number of Events, by type and reason."""
    values: dict[tuple[str, str], float] = field(factory=dict[tuple[str, str], float])
    """The last measured values, by analysis and metric."""
    releases: ReleaseCounter | None = None
    """The number of releases by outcome, if the object is a Rollout."""
    notifications: dict[tuple[bool, str, str], int] = field(factory=dict[tuple[bool, str, str], int])
    """The number of notifications, by whether they failed, and by the type and reason of their Event."""
    sends: ReconcileHistogram | None = None

    def add_reconcile(self, seconds: float, *, failed: bool) -> None:
        """Count a reconcile of this duration."""
        self.reconciles.observe(seconds)
        self.errors += failed

    def add_event(self, event: RolloutEvent) -> None:
        """Count an Event, whether or not it is written to the API server."""
        key = "Warning" if event.warning else "Normal", event.reason
        self.events[key] = self.events.get(key, 0) + 1

    def add_notification(self, event: RolloutEvent | None, seconds: float, *, failed: bool) -> None:
        """Count a notification whose last try took this long. The reason is empty if no Event caused it."""
        key = failed, "Warning" if event and event.warning else "Normal", event.reason if event else ""
        self.notifications[key] = self.notifications.get(key, 0) + 1
        self.sends = self.sends or ReconcileHistogram()
        self.sends.observe(seconds)

    def set_value(self, outcome: Outcome) -> None:
        """Store the latest value of an analysis metric, for export as a gauge.

        `outcome` is the result of one measurement. If it has no numeric value, the previous value is removed.
        """
        key = outcome.key.run, outcome.key.metric
        value = None if outcome.error or outcome.no_data else _number(decoded(outcome.value))
        if value is None:
            self.values.pop(key, None)
        elif key in self.values or len(self.values) < VALUES_MAX:
            self.values[key] = value


class ObjectMetrics:
    """The Prometheus gauges and counters of all Kubernetes objects of one kind, such as Rollouts.

    `row` is a function that computes an object's gauge samples. Its result is reused until the object changes. The
    counter names start with `prefix`.
    """

    def __init__(self, gauges: Mapping[str, str], row: Callable[[Object], Row], prefix: str = "") -> None:
        self._gauges = gauges
        self._row = row
        self._rows: dict[Name, tuple[CachedObject, Row]] = {}
        self._counter_metrics = {
            f"{prefix}_reconcile": ("histogram", "Duration of a reconcile, in seconds."),
            f"{prefix}_reconcile_error": ("counter", "Number of failed reconciles."),
            f"{prefix}_events_total": ("counter", "Number of Events, by type and reason."),
            "bluegreen_analysis_value": ("gauge", "The last value that an analysis measured."),
            "bluegreen_releases_total": ("counter", "Number of releases, by outcome."),
            "notification_send_success": ("counter", "Number of notifications that were delivered."),
            "notification_send_error": ("counter", "Number of notifications that could not be delivered."),
            "notification_send": ("histogram", "Duration of the last try to send a notification, in seconds."),
        }
        self._counters: dict[Name, ObjectCounters] = {}

    def counters(self, name: Name) -> ObjectCounters:
        """Return the counters of one object. New counters start at 0."""
        return self._counters.get(name) or self._counters.setdefault(name, ObjectCounters())

    def forget(self, name: Name) -> None:
        """Drop the counters of an object, without waiting for the next scrape."""
        self._counters.pop(name, None)

    def forget_all(self) -> None:
        """Drop the counters of all objects."""
        self._counters.clear()

    async def write(self, page: MetricsPage, objects: Iterable[CachedObject]) -> None:
        """Add the metrics of `objects` to `page`, the response to a Prometheus scrape.

        The stored metrics of all other objects are discarded.
        """
        # Export each name once: Argo's API group and bluegreen's may both have a Rollout with the same name.
        by_name = {(cached.namespace, cached.name): cached for cached in objects}
        rows = dict[Name, tuple[CachedObject, Row]]()
        for name, cached in by_name.items():
            previous = self._rows.get(name)
            rows[name] = previous if previous and previous[0] is cached else (cached, self._row(cached.body))
            await page.pause()
        self._rows = rows
        for index, (gauge, help_text) in enumerate(self._gauges.items()):
            await page.write(gauge, "gauge", help_text, (row[index] for _, row in rows.values()))
        for deleted in self._counters.keys() - rows.keys():
            del self._counters[deleted]
        counter_rows = list[Row]()
        for name, counters in list(self._counters.items()):
            counter_rows.append(self._counter_row(*name, counters))
            await page.pause()
        for index, (metric, (kind, help_text)) in enumerate(self._counter_metrics.items()):
            await page.write(metric, kind, help_text, (row[index] for row in counter_rows))

    def _counter_row(self, namespace: str, name: str, counters: ObjectCounters) -> Row:
        object_labels = format_labels(namespace=namespace, name=name)
        (reconciles, _, events, values, releases, delivered, undelivered, sends) = self._counter_metrics
        counts = (
            f'{{{object_labels},type="{kind}",reason="{reason}"}} {count}'
            for (kind, reason), count in counters.events.items()
        )
        measured = (
            f"{{{object_labels},{format_labels(analysis=analysis, metric=metric)}}} {value!r}"
            for (analysis, metric), value in counters.values.items()
        )
        notified = {False: list[str](), True: list[str]()}
        for (failed, kind, reason), count in counters.notifications.items():
            notified[failed].append(f'{{{object_labels},type="{kind}",reason="{reason}"}} {count}')
        return (
            counters.reconciles.samples(reconciles, object_labels),
            f"{{{object_labels}}} {counters.errors}" if counters.errors else "",
            join_samples(events, counts),
            join_samples(values, measured),
            join_samples(releases, counters.releases.samples(object_labels)) if counters.releases else "",
            join_samples(delivered, notified[False]),
            join_samples(undelivered, notified[True]),
            counters.sends.samples(sends, object_labels) if counters.sends else "",
        )


def _number(value: JSON) -> float | None:
    if isinstance(value, list) and len(value) == 1:
        value = value[0]
    return float(value) if isinstance(value, int | float) and not isinstance(value, bool) else None


def rollout_row(body: Object) -> Row:
    """Return the Prometheus samples of the Rollout object `body`, for each gauge in `ROLLOUT_GAUGES`."""
    object_labels = _object_labels(body)
    phase = phase_of(body)
    status = body.get("status") or {}
    spec = body.get("spec") or {}
    strategy = next((name for name in ("blueGreen", "canary") if name in (spec.get("strategy") or {})), "none")
    replicas = status.get("replicas") or 0
    available = status.get("availableReplicas") or 0
    desired = spec.get("replicas")
    phase_samples = (
        f'{{{object_labels},strategy="{strategy}",phase="{candidate}"}} {int(candidate == phase)}'
        for candidate in _OLD_PHASES
    )
    return (
        f'{{{object_labels},strategy="{strategy}",traffic_router="",phase="{phase}"}} 1',
        f"{{{object_labels}}} {available}",
        f"{{{object_labels}}} {replicas - available}",
        f"{{{object_labels}}} {1 if desired is None else desired}",
        f"{{{object_labels}}} {status.get('updatedReplicas') or 0}",
        join_samples("rollout_phase", phase_samples),
    )


def phase_of(rollout: Object) -> str:
    """Return the `phase` label of Argo's `rollout_info` metric, which alerts and dashboards query."""
    conditions = {condition["type"]: condition for condition in (rollout.get("status") or {}).get("conditions") or ()}
    if conditions.get("InvalidSpec", {}).get("status") == "True":
        return "InvalidSpec"
    progressing = conditions.get("Progressing", {})
    return PHASES.get(progressing.get("reason", ""), "Error" if progressing.get("status") == "False" else "Progressing")


def run_row(body: Object) -> Row:
    """Return the Prometheus samples of the AnalysisRun object `body`, for each gauge in `RUN_GAUGES`."""
    object_labels = _object_labels(body)
    status = body.get("status") or {}
    results = {result["name"]: result for result in status.get("metricResults") or ()}
    types = list[str]()
    phases = list[str]()
    for name, kind in _metrics(body):
        labels = f"{object_labels},{format_labels(metric=name, type=kind)}"
        result = results.get(name, {})
        types.append(f"{{{labels}}} 1")
        phases += _phase_samples(f'{labels},dry_run="{str(bool(result.get("dryRun"))).lower()}"', result)
    return (
        f'{{{object_labels},phase="{_run_phase(status)}"}} 1',
        join_samples("analysis_run_phase", _phase_samples(object_labels, status)),
        join_samples("analysis_run_metric_type", types),
        join_samples("analysis_run_metric_phase", phases),
    )


def template_row(body: Object) -> Row:
    """Return the Prometheus samples of the analysis template `body`, for each gauge in `TEMPLATE_GAUGES`."""
    object_labels = _object_labels(body)
    metrics = (f"{{{object_labels},{format_labels(type=kind, metric=name)}}} 1" for name, kind in _metrics(body))
    return f"{{{object_labels}}} 1", join_samples("analysis_template_metric_info", metrics)


def _object_labels(body: Object) -> str:
    return format_labels(namespace=body["metadata"].get("namespace", ""), name=body["metadata"]["name"])


def _run_phase(status: Mapping[str, Any]) -> str:
    """Return an AnalysisRun's phase for use as a metric label, or an empty string if it is not a known phase.

    Users can write anything into a status, and arbitrary values would make the label's cardinality unbounded.
    """
    return status.get("phase", "") if status.get("phase") in _RUN_PHASES else ""


def _phase_samples(object_labels: str, status: Mapping[str, Any]) -> Iterator[str]:
    """Return one Prometheus sample for each analysis phase: 1 for the phase in `status`, and 0 for the others.

    If the phase is final, the samples with 0 are omitted. Most runs are finished, so this keeps the output small.
    """
    phase = AnalysisPhase(_run_phase(status) or "Pending")
    return (
        f'{{{object_labels},phase="{candidate}"}} {int(candidate is phase)}'
        for candidate in ((phase,) if phase.is_terminal else AnalysisPhase)
    )


def _metrics(body: Object) -> Iterator[tuple[str, str]]:
    """Yield the name and provider type of each analysis metric in the spec of an AnalysisRun or analysis template.

    Each name is yielded only once, because Prometheus rejects a scrape that contains duplicate samples.
    """
    metrics = (body.get("spec") or {}).get("metrics") or ()
    for name, provider in {metric["name"]: metric.get("provider") or {} for metric in metrics}.items():
        yield name, next((TYPES[key] for key in provider if key in TYPES), "Unknown Provider")
