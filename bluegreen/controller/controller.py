"""The controller: watches the Rollout objects of a cluster, and reconciles each whenever something about it changes."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable, Iterable, Iterator, Mapping
from contextlib import asynccontextmanager
from typing import Final, TypeAlias

from bluegreen import deprecated_names
from bluegreen.backends.kubernetes import Connection
from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.cache.informer import CacheLags, Informer, Informers, Mark
from bluegreen.backends.kubernetes.client.kinds import (
    ANALYSIS_RUN,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    ENDPOINT_SLICE,
    INSTANCE,
    OWN_ROLLOUT,
    POD,
    REPLICA_SET,
    ROLLOUT,
    ROLLOUT_POLICY,
    ROLLOUTS,
    SERVICE,
    VIRTUAL_SERVICE,
    Kind,
    Object,
    annotations_of,
)
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.controller.argo.canary import is_canary
from bluegreen.controller.argo.presence import ArgoPresence
from bluegreen.controller.declaration.spec_reader import SpecReader
from bluegreen.controller.reconcilers.analysis_run import StandaloneRun, needs_no_reconcile
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey, OnEvent
from bluegreen.controller.reconcilers.dependents import Dependents
from bluegreen.controller.reconcilers.rollout.dry_run import DryRun
from bluegreen.controller.reconcilers.rollout.expectations import NONE, PUT_OFF_S, Expectations
from bluegreen.controller.reconcilers.rollout.next_move import STALE_CACHE_S
from bluegreen.controller.reconcilers.rollout.reconciler import Reconciler
from bluegreen.controller.reconcilers.route_cleanup import RouteCleanup
from bluegreen.controller.reconcilers.service_cleanup import ServiceCleanup, owner_in
from bluegreen.controller.runtime.workqueue import WorkQueue, WorkTiming
from bluegreen.controller.status.record_condition import has_record
from bluegreen.engine.clock import Clock
from bluegreen.engine.events import Failed
from bluegreen.errors import BackendError

RELEASED: Final[Mapping[Kind, type[ServiceCleanup | RouteCleanup]]] = {
    SERVICE: ServiceCleanup,
    VIRTUAL_SERVICE: RouteCleanup,
}
"""What is released when no Rollout names it any more."""
RECONCILED: Final = (*ROLLOUTS, ANALYSIS_RUN, *RELEASED)
"""The kinds whose objects are reconciled."""
WATCHED: Final = (
    ROLLOUT_POLICY,
    ANALYSIS_TEMPLATE,
    CLUSTER_ANALYSIS_TEMPLATE,
    REPLICA_SET,
    ENDPOINT_SLICE,
    POD,
    *RECONCILED,
)
"""The kinds that nearly every rollout depends on. They have to be in the cache before anything is decided."""
WORKERS: Final = 32
STAGGER_S: Final = 0.003
"""A new leader reconciles releases in progress first, and healthy rollouts at this interval, so slowly that whatever
changes meanwhile does not wait for them."""
log = logging.getLogger("bluegreen")

AnyReconciler: TypeAlias = Reconciler | DryRun | StandaloneRun | ServiceCleanup | RouteCleanup
OnReconciled: TypeAlias = Callable[[ObjectKey, WorkTiming, Exception | None], None]


def _ignore(*_: object) -> None:
    """Do nothing. This is the default callback."""


def _requests_abort(rollout: CachedObject) -> bool:
    """Return True if `status.abort` is set. Such a Rollout is reconciled before all others."""
    return _status_field(rollout, "abort") is True


def _is_healthy(rollout: CachedObject) -> bool:
    """Return True if `status.phase` is Healthy."""
    return _status_field(rollout, "phase") == "Healthy"


def _status_field(cached: CachedObject, name: str) -> object:
    """Return a top-level field of a cached object's status, or None if the field is missing."""
    # This runs for every watch event. Most Rollouts have no `abort` key anywhere, and need not be parsed.
    if f'"{name}"' not in cached.text:
        return None
    status = cached.body.get("status")
    return status.get(name) if isinstance(status, dict) else None


@deprecated_names.members(minded="managed_objects", following="watching")
class Controller:
    """Reconciles the Rollout objects that belong to it. `watching` keeps the cache up to date, and `lead` acts.

    `namespace` "" means all. `workers` is the maximum of concurrent reconciles. With `dry_run` it only logs what it
    would do. `on_event` is called with each event of a rollout's engine, and `on_reconciled` after each reconcile,
    with the error
    that ended it.
    """

    @deprecated_names.parameters(heard="on_event", turned="on_reconciled")
    def __init__(
        self,
        opened: Connection,
        *,
        namespace: str = "",
        instance: str = "",
        workers: int = WORKERS,
        dry_run: bool = False,
        on_event: OnEvent = _ignore,
        on_reconciled: OnReconciled = _ignore,
        clock: Clock | None = None,
    ) -> None:
        self._connection = opened
        self._instance = instance
        self._workers = workers
        self._on_event = on_event
        self._on_reconciled = on_reconciled
        self._dry_run = dry_run
        self.queue = WorkQueue[ObjectKey]()
        self.leads = False
        """Whether it reconciles now, and not in a dry run."""
        self._kinds = ROLLOUTS if dry_run else RECONCILED
        self._reconcilers: dict[ObjectKey, AnyReconciler] = {}
        self._uids: dict[ObjectKey, str] = {}
        self._dependents = Dependents()
        self._changed_meanwhile: dict[ObjectKey, CachedObject] = {}
        self._canaries = set[str]()
        """The canary rollouts that the log has mentioned."""
        self._clock = clock or Clock()
        self._informers = Informers(opened.api, namespace, self._on_change)
        self.argo = ArgoPresence(opened.api, self._rollouts_of_argos_kind, self._clock)

    @asynccontextmanager
    async def watching(self) -> AsyncGenerator[None]:
        """Watches the cluster, and keeps what it has in the cache, while the block lasts."""
        async with self._informers:
            for kind in WATCHED:
                self._informers.of(kind)
            yield

    def ready(self) -> bool:
        """Whether the cache has synced, so that this process could lead."""
        return all(self._informers.of(kind).known.is_set() for kind in WATCHED)

    def alive(self) -> bool:
        """Whether it still watches the cluster. It does while the API server is away."""
        return self._informers.alive()

    def managed_objects(self, *kinds: Kind) -> Iterator[CachedObject]:
        """All objects of these kinds, without Rollouts of other controllers; none while this one does not lead."""
        for informer in [self._informers.of(kind) for kind in kinds] if self.leads else []:
            for one in informer.everywhere():
                if informer.kind not in ROLLOUTS or (one.label or "") == self._instance:
                    yield one

    async def lead(self) -> None:
        """Reconciles all rollouts until it is cancelled."""
        for kind in WATCHED:
            await self._informers.of(kind).known.wait()
        self._enqueue_all()
        specs = SpecReader()
        enqueue = self.queue.add
        busy = self.queue.is_behind
        connection = Connection(self._connection.api, self._informers)
        shared = Dependencies(connection, self._informers, specs, self._clock, self._on_event, enqueue, busy=busy)
        self.leads = not self._dry_run
        try:
            free = asyncio.Semaphore(self._workers)
            async with asyncio.TaskGroup() as group:
                while await free.acquire():
                    key = await self.queue.take()
                    group.create_task(self._work(key, shared)).add_done_callback(lambda _: free.release())
        finally:
            self.leads = False
            reconcilers = self._reconcilers
            self._reconcilers = {}
            self._dependents = Dependents()
            await asyncio.gather(*(one.close() for one in reconcilers.values()), return_exceptions=True)

    async def _work(self, key: ObjectKey, shared: Dependencies) -> None:
        again_s = None
        error = None
        try:
            again_s = await self._reconcile(key, shared)
        except CacheLags:
            again_s = STALE_CACHE_S
        except Exception as failed:
            error = failed
            again_s = failed.retry_after_s if isinstance(failed, BackendError) else None
        finally:
            timing = self.queue.done(key, again_s, failed=error is not None)
            if changed := self._changed_meanwhile.pop(key, None):
                self._on_own_change(key, changed)
        self._report(key, timing, error)

    def _report(self, key: ObjectKey, timing: WorkTiming, error: Exception | None) -> None:
        """Calls the observers. Whatever goes wrong in them, the rollouts are reconciled."""
        try:
            self._on_reconciled(key, timing, error)
            if error and key.kind in RELEASED:
                log.warning("%s %s is not released yet: %s", key.kind.name, key, error)
            elif error and (body := self._informers.of(key.kind).get(key.namespace, key.name)):
                typed = {
                    "apiVersion": key.kind.version,
                    "kind": key.kind.name,
                    **body,
                }  # objects in a list have neither
                self._on_event(typed, Failed("look, decide and save", error, timing.again_s or 0.0))
        except Exception:
            log.exception("an observer failed")

    async def _reconcile(self, key: ObjectKey, shared: Dependencies) -> float | None:
        body = self._informers.of(key.kind).get(key.namespace, key.name)
        if body is None or not self._owns(key.kind, body):
            await self._forget(key)
            return None
        uid = body["metadata"]["uid"]
        if self._uids.get(key, uid) != uid:  # it was deleted and created again
            await self._forget(key)
        self._uids[key] = uid
        if (wait_s := await self._stand_by(key, body)) is not None:
            await self._close(key)
            return wait_s
        reconciler = self._reconcilers.get(key) or self._reconcilers.setdefault(key, self._new(key, shared))
        before = set(reconciler.marks)
        try:
            return await reconciler.reconcile()
        finally:
            self._dependents.update(key, before, reconciler.marks)

    async def _stand_by(self, key: ObjectKey, body: Object) -> float | None:
        """For how long the object is left to Argo's controller; None: it is this one's."""
        if self._dry_run or key.kind is OWN_ROLLOUT:
            return None
        return await self.argo.stand_by(body) if key.kind is ROLLOUT else self.argo.wait_s(key.namespace)

    def _rollouts_of_argos_kind(self, namespace: str) -> Iterator[Object]:
        found = self._informers.of(ROLLOUT).select(namespace, ())
        return (one for one in found if self._owns(ROLLOUT, one))

    def _new(self, key: ObjectKey, shared: Dependencies) -> AnyReconciler:
        if key.kind is ANALYSIS_RUN:
            return StandaloneRun(key, shared)
        if released := RELEASED.get(key.kind):
            return released(key, shared)
        return DryRun(key, shared) if self._dry_run else Reconciler(key, shared)

    def _owns(self, kind: Kind, body: Object) -> bool:
        if kind in RELEASED:
            return MANAGED_BY in annotations_of(body)
        if "deletionTimestamp" in body["metadata"]:
            return False
        labels = body["metadata"].get("labels") or {}
        if labels.get(INSTANCE, "") != self._instance:
            return False
        if not is_canary(body) or has_record(body):
            return True
        name = f"{body['metadata']['namespace']}/{body['metadata']['name']}"
        if name not in self._canaries:
            self._canaries.add(name)
            log.info("%s: its strategy is canary, and it is left alone", name)
        return False

    async def _forget(self, key: ObjectKey) -> None:
        self.queue.drop(key)  # first, since an object of the same name may be created and enqueued while this waits
        self._uids.pop(key, None)
        await self._close(key)

    async def _close(self, key: ObjectKey) -> None:
        if reconciler := self._reconcilers.pop(key, None):
            self._dependents.update(key, reconciler.marks, set())
            await reconciler.close()

    def _enqueue(self, kind: Kind, one: CachedObject, after_s: float = 0.0) -> None:
        key = ObjectKey(kind, one.namespace, one.name)
        if key not in self._reconcilers and (
            (kind is ANALYSIS_RUN and needs_no_reconcile(one)) or (kind in RELEASED and not owner_in(one))
        ):
            return
        self.queue.add(key, after_s, urgent=kind in ROLLOUTS and _requests_abort(one))

    def _enqueue_all(self) -> None:
        """What is in progress at once, also Services whose Rollout is gone; the others one by one."""
        resting = 0
        rollouts = set[tuple[str, str]]()
        for kind in self._kinds:
            for one in self._informers.of(kind).everywhere():
                if kind in ROLLOUTS:
                    rollouts.add((one.namespace, one.name))
                if kind in RELEASED:
                    rests = (one.namespace, owner_in(one)) in rollouts
                else:
                    rests = kind in ROLLOUTS and _is_healthy(one)
                resting += rests
                self._enqueue(kind, one, STAGGER_S * resting if rests else 0.0)

    def _on_change(self, informer: Informer, one: CachedObject, marks: Iterable[Mark]) -> None:
        if informer.kind in self._kinds:
            key = ObjectKey(informer.kind, one.namespace, one.name)
            if self.queue.is_out(key):  # the watch may bring a write back before its answer comes
                self._changed_meanwhile[key] = one
            else:
                self._on_own_change(key, one)
        for key in self._dependents.of(marks):
            expected = self._expectations(key).has_revision(informer, one, key.name)
            self.queue.add(key, PUT_OFF_S if expected else 0.0)

    def _on_own_change(self, key: ObjectKey, one: CachedObject) -> None:
        self._enqueue(key.kind, one, PUT_OFF_S if one.version == self._expectations(key).version else 0.0)

    def _expectations(self, key: ObjectKey) -> Expectations:
        reconciler = self._reconcilers.get(key)
        return reconciler.expectations if isinstance(reconciler, Reconciler) else NONE
