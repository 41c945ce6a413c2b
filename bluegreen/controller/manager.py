"""Runs the controller as a program: leader election, the controller itself, Events, metrics and log."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from attrs import frozen

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import QPS, RequestInterceptor, connect
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.controller import WORKERS, Controller
from bluegreen.controller.observability.event_recorder import EventRecorder
from bluegreen.controller.observability.http_server import PORT, serve
from bluegreen.controller.observability.log import RolloutLogger
from bluegreen.controller.observability.metrics import ControllerMetrics
from bluegreen.controller.observability.release_durations import DurationTracker
from bluegreen.controller.observability.rollout_events import RolloutTracker
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.controller.runtime.leader_election import LeaderElector
from bluegreen.controller.runtime.lru_dict import LruDict
from bluegreen.controller.runtime.workqueue import WorkTiming
from bluegreen.core.conditions import compiled
from bluegreen.engine.events import Event
from bluegreen.errors import BackendError

READS: Final = frozenset({"get", "list", "watch"})
TRACKED_MAX: Final = 1000
"""So many rollouts are tracked at once. For one that was dropped, its record says what was reported."""
log = logging.getLogger("bluegreen")


@frozen
class ManagerOptions:
    """The options of `bluegreen controller`. `namespace` "" means all; `instance` is the id of one of several
    controllers."""

    kubeconfig: str | None = None
    context: str | None = None
    namespace: str = ""
    instance: str = ""
    qps: float = QPS
    burst: int | None = None
    workers: int = WORKERS
    metrics_port: int = PORT
    leader_elect: bool = True
    dry_run: bool = False


class NotLeading(BackendError):
    """Another controller leads, or it is not known which one does: nothing is written."""


class RequestCounter(RequestInterceptor):
    """Calls `on_request` for each request to the API server, with its verb, the kind, and the status of the answer."""

    def __init__(self, on_request: Callable[[str, str, int], None]) -> None:
        self._on_request = on_request

    def answered(self, ask: ApiRequest, status: int) -> None:
        """Counts the request."""
        self._on_request(ask.verb, ask.kind.plural, status)


class LeaderOnlyWrites(RequestCounter):
    """Refuses every write while this process does not lead, however long ago it was decided."""

    leads: Callable[[], bool] = staticmethod(lambda: False)

    def sends(self, ask: ApiRequest) -> None:
        """Raises `NotLeading`."""
        if ask.verb not in READS and not self.leads():
            raise NotLeading(f"{ask.verb} {ask.what}: this controller does not lead")


class ControllerObserver:
    """Passes what a controller reports on to metrics, log and Events, so that all three say the same. Without a
    `recorder` there are no Events."""

    def __init__(self, metrics: ControllerMetrics, recorder: EventRecorder | None = None) -> None:
        self._metrics = metrics
        self._logger = RolloutLogger()
        self._recorder = recorder
        self._trackers: LruDict[str, tuple[RolloutTracker, DurationTracker]] = LruDict(TRACKED_MAX)

    def on_event(self, declared: Object, event: Event) -> None:
        """Takes an event of the engine of this Rollout object. Returns at once."""
        metadata = declared["metadata"]
        uid = metadata["uid"]
        name = (metadata["namespace"], metadata["name"])
        tracker, times = self._trackers.keep(uid, self._trackers.get(uid) or (RolloutTracker(), DurationTracker()))
        rollout_events = tracker.on_event(event)
        self._metrics.on_event(name, event, tracker, rollout_events)
        for duration in times.on_event(event, tracker):
            self._metrics.on_duration(duration)
        self._logger.on_event(name, event, tracker)
        if self._recorder:
            for one in rollout_events:
                self._recorder.record(declared, one)

    def on_reconciled(self, key: ObjectKey, timing: WorkTiming, error: Exception | None) -> None:
        """Takes the end of a reconcile."""
        self._metrics.on_reconciled(key.kind, (key.namespace, key.name), timing, failed=error is not None)


async def run_manager(options: ManagerOptions) -> None:
    """Reconciles the Rollout objects of a cluster until it is cancelled; then it gives up the lead.

    Raises `BackendError` when the cluster cannot be reached, or when the port for metrics is taken.
    """
    metrics = ControllerMetrics()
    writes = LeaderOnlyWrites(metrics.on_request)
    connection = kubernetes.connection(
        context=options.context, kubeconfig=options.kubeconfig, qps=options.qps, burst=options.burst, interceptor=writes
    )
    for_events = connect(
        context=options.context,
        kubeconfig=options.kubeconfig,
        interceptor=RequestCounter(metrics.on_request),
    )
    async with connection as opened, for_events as api, EventRecorder(api) as recorder:
        observer = ControllerObserver(metrics, recorder)
        controller = Controller(
            opened,
            namespace=options.namespace,
            instance=options.instance,
            workers=options.workers,
            dry_run=options.dry_run,
            on_event=observer.on_event,
            on_reconciled=observer.on_reconciled,
        )
        server = serve(
            options.metrics_port,
            ready=controller.ready,
            alive=controller.alive,
            metrics=lambda: metrics.page(controller),
        )
        async with controller.watching(), server as port:
            log.info("metrics and health are served on port %d", port)
            # The first condition takes half a second, while the evaluator makes its tables: no release waits for it.
            asyncio.get_running_loop().run_in_executor(None, compiled("result == 0").evaluate, {"result": 0})
            if options.leader_elect and not options.dry_run:
                await _lead_when_elected(options, writes, controller)
            writes.leads = lambda: not options.dry_run
            await controller.lead()


async def _lead_when_elected(options: ManagerOptions, writes: LeaderOnlyWrites, controller: Controller) -> None:
    """Has the controller lead whenever this process is elected. Leader election has a connection of its own, so that no
    rate limit delays it."""
    connection = kubernetes.connection(context=options.context, kubeconfig=options.kubeconfig)
    async with connection as own, LeaderElector(own.api, own.api.namespace, instance=options.instance) as elector:
        writes.leads = elector.leads
        controller.argo.renews_lease = elector.argo_renews
        while True:
            await elector.elected()
            leading = asyncio.create_task(controller.lead(), name="leading")
            lost = asyncio.create_task(elector.lost(), name="until the lead is lost")
            try:
                await asyncio.wait([leading, lost], return_when=asyncio.FIRST_COMPLETED)
            finally:
                lost.cancel()
                leading.cancel()
                with suppress(asyncio.CancelledError):
                    await leading
