"""Runs the controller as a process, with leader election, Events, metrics and logging."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from attrs import frozen

from bluegreen.backends import kubernetes
from bluegreen.backends.kubernetes.client.api import QPS, Api, RequestInterceptor, connect
from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.client.request_info import ApiRequest
from bluegreen.controller.controller import WORKERS, Controller
from bluegreen.controller.observability.event_recorder import EventRecorder
from bluegreen.controller.observability.http_server import PORT, serve
from bluegreen.controller.observability.log import RolloutLogger
from bluegreen.controller.observability.metrics import ControllerMetrics
from bluegreen.controller.observability.notification_configs import ConfigLocation
from bluegreen.controller.observability.notifications import STOP_S, ArgoNotifications
from bluegreen.controller.observability.release_durations import DurationTracker
from bluegreen.controller.observability.rollout_events import RolloutEvent, RolloutTracker
from bluegreen.controller.reconcilers.context import ObjectKey
from bluegreen.controller.runtime.leader_election import LASTS_S, LeaderElector
from bluegreen.controller.runtime.workqueue import WorkTiming
from bluegreen.core.conditions import compiled
from bluegreen.engine.events import Event
from bluegreen.errors import BackendError
from bluegreen.notifications.policy.notifier import shared_notify_queue

READS: Final = frozenset({"get", "list", "watch"})
log = logging.getLogger("bluegreen")


@frozen
class ManagerOptions:
    """The options of `bluegreen controller`.

    An empty `namespace` means all namespaces. `instance` is the instance ID, for clusters with several controllers.
    Controllers that share a namespace each need their own `lease_name`. An empty `metrics_address` means all addresses.
    """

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
    metrics_address: str = ""
    lease_name: str = "bluegreen-controller"
    lease_duration_s: float = LASTS_S
    notification_namespace: str = ""
    self_service_notifications: bool = False


class NotLeading(BackendError):
    """A write was refused because this process is not the leader, or cannot be sure that it is."""


class RequestCounter(RequestInterceptor):
    """Calls `on_request` with the verb, the resource and the response status of every API request."""

    def __init__(self, on_request: Callable[[str, str, int], None]) -> None:
        self._on_request = on_request

    def answered(self, ask: ApiRequest, status: int) -> None:
        """Report a completed API request (`ask`) and its HTTP status to the `on_request` callback."""
        self._on_request(ask.verb, ask.kind.plural, status)


class LeaderOnlyWrites(RequestCounter):
    """An API request interceptor that rejects writes unless this process is the leader when they are sent."""

    leads: Callable[[], bool] = staticmethod(lambda: False)

    def sends(self, ask: ApiRequest) -> None:
        """Check the API request `ask` before it is sent. Raise `NotLeading` for a write if this is not the leader."""
        if ask.verb not in READS and not self.leads():
            raise NotLeading(f"cannot {ask.verb} {ask.what}: this controller is not the leader")


class ControllerObserver:
    """Forwards the controller's events to the metrics, the log and Kubernetes Events, so that all three agree.

    Without a `recorder`, no Kubernetes Events are written.
    """

    def __init__(self, metrics: ControllerMetrics, recorder: EventRecorder | None = None) -> None:
        self._metrics = metrics
        self._logger = RolloutLogger()
        self._recorder = recorder
        self._trackers: dict[str, tuple[RolloutTracker, DurationTracker]] = {}
        """The trackers of each Rollout, by UID."""
        self.argo_notifications: ArgoNotifications | None = None

    def on_event(self, declared: Object, event: Event) -> None:
        """Pass an event from the engine of the Rollout object `declared` to the metrics, log and Kubernetes Events.

        This method never blocks.
        """
        metadata = declared["metadata"]
        uid = metadata["uid"]
        name = (metadata["namespace"], metadata["name"])
        tracker, durations = self._trackers[uid] = self._trackers.get(uid) or (RolloutTracker(), DurationTracker())
        rollout_events = tracker.on_event(event)
        self._metrics.on_event(name, event, tracker, rollout_events)
        for duration in durations.on_event(event, tracker):
            self._metrics.on_duration(duration)
        self._logger.on_event(name, event, tracker)
        if self.argo_notifications:
            self.argo_notifications.on_events(declared, rollout_events)
        if self._recorder:
            for rollout_event in rollout_events:
                self._recorder.record(declared, rollout_event)

    def record_event(self, declared: Object, event: RolloutEvent) -> None:
        """Count and record a Kubernetes Event that does not come from the engine."""
        self._metrics.count_event((declared["metadata"]["namespace"], declared["metadata"]["name"]), event)
        if self._recorder:
            self._recorder.record(declared, event)

    def on_reconciled(self, key: ObjectKey, timing: WorkTiming, error: Exception | None) -> None:
        """Record a finished reconcile in the metrics."""
        self._metrics.on_reconciled(key.kind, (key.namespace, key.name), timing, failed=error is not None)
        if self.argo_notifications:
            self.argo_notifications.on_reconciled(key)

    def on_forgotten(self, key: ObjectKey, uid: str) -> None:
        """Drop what is stored about an object that the controller no longer reconciles."""
        self._trackers.pop(uid, None)
        self._metrics.on_forgotten(key.kind, (key.namespace, key.name))
        if self.argo_notifications:
            self.argo_notifications.on_forgotten(key, uid)


async def run_manager(options: ManagerOptions) -> None:
    """Reconcile the cluster's Rollout objects until cancelled, then give up leadership.

    Raises `BackendError` if the cluster is unreachable or the metrics port is in use.
    """
    metrics = ControllerMetrics(options.lease_name)
    writes = LeaderOnlyWrites(metrics.on_request)
    connection = kubernetes.connection(
        context=options.context, kubeconfig=options.kubeconfig, qps=options.qps, burst=options.burst, interceptor=writes
    )
    events_connection = connect(
        context=options.context,
        kubeconfig=options.kubeconfig,
        qps=options.qps,
        burst=options.burst or 0,
        interceptor=RequestCounter(metrics.on_request),
    )
    async with connection as opened, events_connection as api, EventRecorder(api) as recorder:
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
        controller.on_forgotten = observer.on_forgotten
        argo = _argo_notifications(options, controller, opened.api, api, writes, metrics, observer)
        observer.argo_notifications = None if options.dry_run else argo
        server = serve(
            options.metrics_port,
            address=options.metrics_address,
            ready=controller.ready,
            alive=controller.alive,
            metrics=lambda: metrics.page(controller),
        )
        notify_queue = shared_notify_queue(STOP_S, metrics.on_notify)
        async with controller.watching(), server as port, argo.running(), notify_queue:
            log.info("serving metrics and health checks on port %d", port)
            # The first condition takes half a second, to build the evaluator's tables. Do that before any release.
            asyncio.get_running_loop().run_in_executor(None, compiled("result == 0").evaluate, {"result": 0})
            if options.leader_elect and not options.dry_run:
                await _lead_when_elected(options, writes, controller, metrics, argo.on_stopped_leading)
            writes.leads = lambda: not options.dry_run
            await controller.lead()


def _argo_notifications(
    options: ManagerOptions,
    controller: Controller,
    api: Api,
    events_api: Api,
    writes: LeaderOnlyWrites,
    metrics: ControllerMetrics,
    observer: ControllerObserver,
) -> ArgoNotifications:
    """Return the sender of Argo's notifications, and have `controller` report each status to it."""
    location = ConfigLocation.of(
        options.notification_namespace,
        api.namespace,
        options.namespace,
        self_service=options.self_service_notifications,
    )
    notifications = ArgoNotifications(
        api,
        events_api,
        controller.informers,
        location,
        leads=lambda: writes.leads(),  # noqa: PLW0108 - leader election replaces `writes.leads` later
        on_sent=metrics.on_notification,
        record_event=observer.record_event,
    )
    controller.on_status = notifications.on_status
    return notifications


async def _lead_when_elected(
    options: ManagerOptions,
    writes: LeaderOnlyWrites,
    controller: Controller,
    metrics: ControllerMetrics,
    on_stopped: Callable[[], None],
) -> None:
    """Run the controller whenever this process is the leader, and call `on_stopped` after each term.

    Leader election uses its own connection, so that no rate limit delays it.
    """
    connection = kubernetes.connection(context=options.context, kubeconfig=options.kubeconfig)
    async with (
        connection as election,
        LeaderElector(
            election.api,
            election.api.namespace,
            name=options.lease_name,
            instance=options.instance,
            lasts_s=options.lease_duration_s,
        ) as elector,
    ):
        writes.leads = elector.leads
        controller.lease = f"{election.api.namespace}/{options.lease_name}"
        controller.argo.renews_lease = elector.argo_renews
        while True:
            await elector.elected()
            metrics.on_elected()
            leading = asyncio.create_task(controller.lead(), name="leading")
            lost = asyncio.create_task(elector.lost(), name="waiting for loss of leadership")
            try:
                await asyncio.wait([leading, lost], return_when=asyncio.FIRST_COMPLETED)
            finally:
                lost.cancel()
                leading.cancel()
                with suppress(asyncio.CancelledError):
                    await leading
                on_stopped()
