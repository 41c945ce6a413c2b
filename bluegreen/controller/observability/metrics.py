"""The controller's metrics: Argo's, by their names and labels, so that its alerts and dashboards work; and our own."""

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
from bluegreen.controller.observability.release_durations import Duration
from bluegreen.controller.observability.rollout_events import RolloutEvent, RolloutTracker
from bluegreen.controller.runtime.workqueue import WorkQueue, WorkTiming
from bluegreen.core import stored_text
from bluegreen.core.actions import Ensure, Forget, Point, Prepare, Retire
from bluegreen.engine.events import Acted, Decided, Event, Finished, Saved

RELEASE_S: Final = (30, 60, 120, 300, 600, 1200, 1800, 3600, 7200, 14400, 28800)
PROGRESSION_S: Final = (30, 60, 120, 300, 600, 900, 1800, 3600)
PAUSE_S: Final = (0, 60, 300, 600, 1800, 3600, 7200, 14400, 28800)
SWITCH_S: Final = (0.1, 0.25, 0.5, 1, 2, 3, 5, 10, 30, 60, 120)
WORKQUEUE_S: Final = tuple(10.0**power for power in range(-8, 4))


class ControllerMetrics:
    """All metrics of one controller, in a registry of its own. Those of an object end with it."""

    def __init__(self) -> None:
        self._rollouts = ObjectMetrics(ROLLOUT_GAUGES, rollout_row, "rollout")
        self._runs = ObjectMetrics(RUN_GAUGES, run_row, "analysis_run")
        self._templates = ObjectMetrics(TEMPLATE_GAUGES, template_row)
        self._registry = registry = CollectorRegistry()
        ProcessCollector(registry=registry)
        self._workqueue = WorkqueueMetrics("Rollouts", registry)

        def histogram(name: str, about: str, label: str, buckets: tuple[float, ...]) -> Histogram:
            return Histogram(name, about, [label] if label else [], buckets=buckets, registry=registry)

        self._durations = {
            "rollout": histogram("rollout_duration_seconds", "From start to end of a release.", "status", RELEASE_S),
            "progression": histogram(
                "rollout_progression_duration_seconds", "The same, without waiting for people.", "status", PROGRESSION_S
            ),
            "manual_pause": histogram(
                "rollout_manual_pause_duration_seconds", "How long a release waited for people.", "status", PAUSE_S
            ),
            "switch": histogram(
                "bluegreen_switch_seconds", "From the decision until a layer has followed.", "direction", SWITCH_S
            ),
            "rollback": histogram(
                "bluegreen_rollback_seconds", "From an abort until all traffic is back.", "", SWITCH_S
            ),
        }
        self._decisions = Counter("bluegreen_decisions", "Decisions on a look at the world.", registry=registry)
        self._writes = Counter("bluegreen_writes", "What was written, by its purpose.", ["what"], registry=registry)
        self._requests = Counter(
            "controller_clientset_k8s_request",
            "Calls to the API server.",
            ["kind", "verb", "status_code"],
            registry=registry,
        )
        memory = Gauge(
            "go_memstats_heap_alloc_bytes", "Memory of this process, for Argo's dashboard.", registry=registry
        )
        memory.set_function(resident_bytes)
        info = Gauge("argo_rollouts_controller_info", "The running version.", ["version"], registry=registry)
        info.labels(_version()).set(1)

    def on_event(
        self, name: Name, event: Event, tracker: RolloutTracker, rollout_events: Iterable[RolloutEvent]
    ) -> None:
        """Counts an event of this rollout's engine, and the Kubernetes Events that `tracker` has derived from it."""
        counters = self._rollouts.counters(name)
        for one in rollout_events:
            counters.add_event(one)
        match event:
            case Decided():
                self._decisions.inc()
            case Saved():
                self._writes.labels("record").inc()
                if any(one.what == stored_text.STARTED for one in tracker.new_entries):
                    counters.values.clear()
            case Acted(Ensure() | Retire() | Forget() | Prepare() | Point() as action):
                self._writes.labels(type(action).__name__.lower()).inc()
            case Finished(outcome) if outcome.key.metric:
                counters.set_value(outcome)
            case _:
                pass

    def on_duration(self, duration: Duration) -> None:
        """Counts a duration."""
        histogram = self._durations[duration.what]
        (histogram.labels(duration.label) if duration.label else histogram).observe(duration.seconds)

    def on_reconciled(self, kind: Kind, name: Name, timing: WorkTiming, *, failed: bool) -> None:
        """Counts a reconcile: by its object if that is a Rollout, or an AnalysisRun."""
        if kind in (*ROLLOUTS, ANALYSIS_RUN):
            metrics = self._runs if kind is ANALYSIS_RUN else self._rollouts
            metrics.counters(name).add_reconcile(timing.took_s, failed=failed)
        self._workqueue.on_done(timing, failed=failed)

    def on_request(self, verb: str, kind: str, status: int) -> None:
        """Counts a call to the API server: `verb` as a Role has it (`get`), `kind` in the plural (`rollouts`)."""
        self._requests.labels(kind, verb.capitalize(), str(status)).inc()

    async def page(self, controller: Controller) -> bytes:
        """The page that Prometheus reads. With ten thousand rollouts the first one takes a second, and later ones a
        fraction of that; other tasks run meanwhile."""
        page = MetricsPage()
        objects = controller.managed_objects
        await self._rollouts.write(page, objects(*ROLLOUTS))
        await self._runs.write(page, objects(ANALYSIS_RUN))
        await self._templates.write(page, objects(ANALYSIS_TEMPLATE, CLUSTER_ANALYSIS_TEMPLATE))
        await self._workqueue.write(page, controller.queue)
        leads = f'{{name="bluegreen-controller"}} {int(controller.leads)}'
        await page.write("leader_election_master_status", "gauge", "Whether this controller leads.", [leads])
        standby = (f"{{{format_labels(namespace=one)}}} 1" for one in controller.argo.at_work())
        await page.write("bluegreen_standby", "gauge", "What is left to Argo Rollouts' controller.", standby)
        return page.finish(generate_latest(self._registry))


class WorkqueueMetrics:
    """The metrics of a workqueue, under the names that every Kubernetes controller has for them."""

    def __init__(self, name: str, registry: CollectorRegistry) -> None:
        self._name = name

        def histogram(what: str, about: str) -> Histogram:
            return Histogram(f"workqueue_{what}", about, ["name"], buckets=WORKQUEUE_S, registry=registry).labels(name)

        def counter(what: str, about: str) -> Counter:
            return Counter(f"workqueue_{what}", about, ["name"], registry=registry).labels(name)

        self._adds = counter("adds", "How many keys were taken from the queue.")
        self._retries = counter("retries", "How many keys were queued again after a failure.")
        self._waited = histogram("queue_duration_seconds", "How long a key waits in the queue.")
        self._worked = histogram("work_duration_seconds", "How long the work on a key takes.")

    def on_done(self, timing: WorkTiming, *, failed: bool) -> None:
        """Counts a key that was done."""
        self._adds.inc()
        self._waited.observe(timing.waited_s)
        self._worked.observe(timing.took_s)
        if failed:
            self._retries.inc()

    async def write(self, page: MetricsPage, queue: WorkQueue[Any]) -> None:
        """Writes the gauges of the queue as it is now."""
        in_hand_s = queue.in_hand_s()
        for what, about, value in (
            ("depth", "How many keys are due.", queue.due()),
            ("unfinished_work_seconds", "How long all work in progress has taken so far.", sum(in_hand_s)),
            ("longest_running_processor_seconds", "The same of the oldest alone.", max(in_hand_s, default=0.0)),
        ):
            await page.write(f"workqueue_{what}", "gauge", about, [f'{{name="{self._name}"}} {value}'])


def resident_bytes() -> float:
    """The memory of this process that is in RAM; 0 where the system does not say."""
    try:
        return int(Path("/proc/self/statm").read_text().split()[1]) * os.sysconf("SC_PAGESIZE")
    except OSError:
        return 0


def _version() -> str:
    try:
        return version("bluegreen")
    except PackageNotFoundError:
        return "unknown"
