"""The controller's Prometheus metrics. Argo's metrics keep their names and labels, so its dashboards still work."""

from __future__ import annotations

import os
from collections.abc import Iterable
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any, Final

from prometheus_client import CollectorRegistry, Counter, Gauge, Histogram, ProcessCollector, generate_latest

from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    ROLLOUTS,
    Kind,
)
from bluegreen.controller.controller import Controller
from bluegreen.controller.observability.exposition import MetricsPage, format_labels
from bluegreen.controller.observability.object_metrics import (
    ROLLOUT_GAUGES,
    RUN_GAUGES,
    TEMPLATE_GAUGES,
    Name,
    ObjectMetrics,
    rollout_row,
    run_row,
    template_row,
)
from bluegreen.controller.observability.release_counter import ReleaseCounter
from bluegreen.controller.observability.release_durations import Duration
from bluegreen.controller.observability.rollout_events import RolloutEvent, RolloutTracker
from bluegreen.controller.runtime.workqueue import WorkQueue, WorkTiming
from bluegreen.core.actions import Ensure, Forget, Point, Prepare, Retire
from bluegreen.core.events import EntryAdded
from bluegreen.core.record import EntryKind
from bluegreen.engine.events import Acted, Decided, Event, Finished, Saved
from bluegreen.notifications.delivery import DeliveryResult

RELEASE_S: Final = (30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800)
PROGRESSION_S: Final = (30, 60, 120, 300, 600, 900, 1800, 3600)
PAUSE_S: Final = (0, 60, 300, 600, 1800, 3600, 7200, 14400, 28800)
SWITCH_S: Final = (0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 30, 60, 120)
WORKQUEUE_S: Final = tuple(10.0**power for power in range(-8, 4))


class ControllerMetrics:
    """All Prometheus metrics of one controller, in a separate registry.

    The metrics of a Rollout or other Kubernetes object are removed when that object is deleted.
    """

    def __init__(self, lease_name: str = "bluegreen-controller") -> None:
        self._lease_name = lease_name
        self._rollouts = ObjectMetrics(ROLLOUT_GAUGES, rollout_row, "rollout")
        self._runs = ObjectMetrics(RUN_GAUGES, run_row, "analysis_run")
        self._templates = ObjectMetrics(TEMPLATE_GAUGES, template_row)
        self._registry = registry = CollectorRegistry()
        ProcessCollector(registry=registry)
        self._workqueue = WorkqueueMetrics("Rollouts", registry)

        def histogram(name: str, help_text: str, label: str, buckets: tuple[float, ...]) -> Histogram:
            return Histogram(name, help_text, [label] if label else [], buckets=buckets, registry=registry)

        self._durations = {
            "rollout": histogram("rollout_duration_seconds", "Total duration of a release.", "status", RELEASE_S),
            "progression": histogram(
                "rollout_progression_duration_seconds",
                "Duration of a release, excluding manual pauses.",
                "status",
                PROGRESSION_S,
            ),
            "manual_pause": histogram(
                "rollout_manual_pause_duration_seconds", "Time a release spent in manual pauses.", "status", PAUSE_S
            ),
            "switch": histogram(
                "bluegreen_switch_seconds",
                "Time from the decision to switch traffic on a router until the switch has taken effect.",
                "direction",
                SWITCH_S,
            ),
            "rollback": histogram(
                "bluegreen_rollback_seconds", "Time from an abort until all traffic is rolled back.", "", SWITCH_S
            ),
        }
        self._decisions = Counter(
            "bluegreen_decisions", "Number of times that the next step of a rollout was decided.", registry=registry
        )
        self._writes = Counter(
            "bluegreen_writes",
            "Number of writes by type: saves of a rollout's record, and changes to workloads and routers.",
            ["what"],
            registry=registry,
        )
        self._requests = Counter(
            "controller_clientset_k8s_request",
            "Number of requests to the API server.",
            ["kind", "verb", "status_code"],
            registry=registry,
        )
        memory = Gauge(
            "go_memstats_heap_alloc_bytes", "Resident memory of this process, for Argo's dashboard.", registry=registry
        )
        memory.set_function(resident_bytes)
        info = Gauge("argo_rollouts_controller_info", "Version of this controller.", ["version"], registry=registry)
        info.labels(_version()).set(1)

    def on_event(
        self, name: Name, event: Event, tracker: RolloutTracker, rollout_events: Iterable[RolloutEvent]
    ) -> None:
        """Update the metrics for one engine event of the rollout `name`.

        `rollout_events` are the Kubernetes Events that `tracker` has derived from that event. They are counted too.
        """
        counters = self._rollouts.counters(name)
        for rollout_event in rollout_events:
            counters.add_event(rollout_event)
        counters.releases = counters.releases or ReleaseCounter()
        counters.releases.on_event(event)
        match event:
            case Decided():
                self._decisions.inc()
            case Saved():
                self._writes.labels("record").inc()
                added = (change.entry for change in tracker.record_events if isinstance(change, EntryAdded))
                if any(entry.kind is EntryKind.STARTED for entry in added):
                    counters.values.clear()
            case Acted(Ensure() | Retire() | Forget() | Prepare() | Point() as action):
                self._writes.labels(type(action).__name__.lower()).inc()
            case Finished(outcome) if outcome.key.metric:
                counters.set_value(outcome)
            case _:
                pass

    def count_event(self, name: Name, event: RolloutEvent) -> None:
        """Count a Kubernetes Event of the rollout `name` that does not come from its engine."""
        self._rollouts.counters(name).add_event(event)

    def on_notification(self, name: Name, event: RolloutEvent | None, result: DeliveryResult) -> None:
        """Count one of Argo's notifications for the rollout `name`. `event` is the Event that caused it, if any."""
        self._rollouts.counters(name).add_notification(event, result.duration_s, failed=bool(result.error))

    def on_notify(self, name: Name, event: str, result: DeliveryResult) -> None:
        """Count a message of the policy's `notify` for the rollout `name`. The reason is the name of its event."""
        is_warning = event not in ("approvalNeeded", "completed")
        self.on_notification(name, RolloutEvent(event, "", warning=is_warning), result)

    def on_duration(self, duration: Duration) -> None:
        """Add a measured duration, such as that of a release or a traffic switch, to its Prometheus histogram."""
        histogram = self._durations[duration.what]
        (histogram.labels(duration.label) if duration.label else histogram).observe(duration.seconds)

    def on_reconciled(self, kind: Kind, name: Name, timing: WorkTiming, *, failed: bool) -> None:
        """Count a reconcile. Rollouts and AnalysisRuns are also counted per object."""
        if kind in (*ROLLOUTS, ANALYSIS_RUN):
            metrics = self._runs if kind is ANALYSIS_RUN else self._rollouts
            counters = metrics.counters(name)
            counters.add_reconcile(timing.took_s, failed=failed)
            if kind in ROLLOUTS:  # an idle rollout has no engine events, but needs its zeros before its next release
                counters.releases = counters.releases or ReleaseCounter()
        self._workqueue.on_done(timing, failed=failed)

    def on_forgotten(self, kind: Kind, name: Name) -> None:
        """Drop the counters of an object that the controller no longer reconciles."""
        if kind in (*ROLLOUTS, ANALYSIS_RUN):
            (self._runs if kind is ANALYSIS_RUN else self._rollouts).forget(name)

    def on_elected(self) -> None:
        """Drop the counters from an earlier term as leader. Another leader has counted the releases since then."""
        self._rollouts.forget_all()

    def on_request(self, verb: str, kind: str, status: int) -> None:
        """Count an API request. `verb` is an RBAC verb such as `get`, and `kind` is a plural such as `rollouts`."""
        self._requests.labels(kind, verb.capitalize(), str(status)).inc()

    async def page(self, controller: Controller) -> bytes:
        """Return the metrics page for Prometheus.

        With ten thousand rollouts, the first page takes a second and later pages a fraction of that. Other tasks keep
        running in the meantime.
        """
        page = MetricsPage()
        objects = controller.managed_objects
        await self._rollouts.write(page, objects(*ROLLOUTS))
        await self._runs.write(page, objects(ANALYSIS_RUN))
        await self._templates.write(page, objects(ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE))
        await self._workqueue.write(page, controller.queue)
        leads = f"{{{format_labels(name=self._lease_name)}}} {int(controller.leads)}"
        await page.write("leader_election_master_status", "gauge", "1 if this controller is the leader.", [leads])
        standby = (f"{{{format_labels(namespace=namespace)}}} 1" for namespace in controller.argo.at_work())
        await page.write(
            "bluegreen_standby", "gauge", "1 for each namespace skipped because Argo Rollouts is active there.", standby
        )
        return page.finish(generate_latest(self._registry))


class WorkqueueMetrics:
    """The metrics of a work queue, under the standard names of Kubernetes controllers."""

    def __init__(self, name: str, registry: CollectorRegistry) -> None:
        self._name = name

        def histogram(suffix: str, help_text: str) -> Histogram:
            return Histogram(f"workqueue_{suffix}", help_text, ["name"], buckets=WORKQUEUE_S, registry=registry).labels(
                name
            )

        def counter(suffix: str, help_text: str) -> Counter:
            return Counter(f"workqueue_{suffix}", help_text, ["name"], registry=registry).labels(name)

        self._adds = counter("adds", "Number of objects taken from the work queue to be reconciled.")
        self._retries = counter("retries", "Number of objects requeued after a failed reconcile.")
        self._waited = histogram("queue_duration_seconds", "Time an object waits for a worker once it is due.")
        self._worked = histogram("work_duration_seconds", "Time taken to reconcile an object from the work queue.")

    def on_done(self, timing: WorkTiming, *, failed: bool) -> None:
        """Update the work queue metrics after one object from the queue has been reconciled."""
        self._adds.inc()
        self._waited.observe(timing.waited_s)
        self._worked.observe(timing.took_s)
        if failed:
            self._retries.inc()

    async def write(self, page: MetricsPage, queue: WorkQueue[Any]) -> None:
        """Add the work queue's gauges to the metrics page: its depth, and the time spent on reconciles in progress."""
        in_progress_s = queue.in_hand_s()
        for suffix, help_text, value in (
            ("depth", "Number of objects in the work queue that are due for a reconcile.", queue.due()),
            ("unfinished_work_seconds", "Total time spent so far on reconciles in progress.", sum(in_progress_s)),
            (
                "longest_running_processor_seconds",
                "Time spent so far on the longest-running reconcile in progress.",
                max(in_progress_s, default=0.0),
            ),
        ):
            await page.write(f"workqueue_{suffix}", "gauge", help_text, [f'{{name="{self._name}"}} {value}'])


def resident_bytes() -> float:
    """Return the resident memory of this process in bytes, or 0 if the system does not report it."""
    try:
        return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")
    except OSError:
        return 0


def _version() -> str:
    try:
        return version("bluegreen")
    except PackageNotFoundError:
        return "unknown"
