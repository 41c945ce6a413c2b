"""Limits the cleanups of a controller with an instance ID to the objects of its own Rollouts and of deleted ones.

Such a controller watches Rollouts by label. Its cache cannot tell a deleted Rollout from one that belongs to another
controller, or whose label has just been changed. An uncached read of the Rollout can.
"""

from __future__ import annotations

from contextlib import suppress

from bluegreen.backends.kubernetes.cache.entry import CachedObject
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    DEPLOYMENT,
    INSTANCE,
    ROLLOUTS,
    VIRTUAL_SERVICE,
    Kind,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.routers.marks import (
    ARGO_MARK,
    OWN_MARK,
    ROUTE_OWNERS,
    marked_rollout,
    route_owner_names,
)
from bluegreen.backends.kubernetes.workloads.workload_ref import PAUSED_BY
from bluegreen.controller.reconcilers.cleanup import CleanupReconciler
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.reconcilers.deployment_cleanup import DeploymentCleanup
from bluegreen.controller.reconcilers.route_cleanup import RouteCleanup
from bluegreen.controller.reconcilers.service_cleanup import ServiceCleanup

AnyCleanup = ServiceCleanup | RouteCleanup | DeploymentCleanup


def owners_of(kind: Kind, body: Object) -> set[str]:
    """Return the names of the rollouts that have changed a Service, a VirtualService or a Deployment."""
    if kind is VIRTUAL_SERVICE:
        return route_owner_names(body)
    return {annotations_of(body).get(PAUSED_BY, "") if kind is DEPLOYMENT else marked_rollout(body)} - {""}


def cached_owner(kind: Kind, cached: CachedObject) -> str:
    """Return one owner in the annotations that `owners_of` reads. Searching the JSON text is faster than parsing it."""
    keys = (PAUSED_BY,) if kind is DEPLOYMENT else (ARGO_MARK, OWN_MARK, ROUTE_OWNERS)
    values = (cached.text.partition(f'"{key}":"')[2].partition('"')[0] for key in keys)
    return next(filter(None, values), "").rpartition("=")[2]


class InstanceCleanup(CleanupReconciler):
    """Runs the cleanup of one object, unless all of the object's Rollouts belong to other controllers.

    `create` makes the reconciler that does the cleanup. `instance` is this controller's instance ID.
    """

    __slots__ = ("_cleanup", "_create", "_instance")

    def __init__(self, key: ObjectKey, shared: Dependencies, create: type[AnyCleanup], instance: str) -> None:
        super().__init__(key, shared)
        self._create = create
        self._instance = instance
        self._cleanup: AnyCleanup | None = None

    async def reconcile(self) -> float | None:
        """Clean up the object if necessary. Return the seconds until the next reconcile, or None."""
        informers = self._shared.informers
        namespace = self._key.namespace
        body = informers.of(self._key.kind).get(namespace, self._key.name)
        owners = owners_of(self._key.kind, body) if body else ()
        if owners and not any(informers.of(kind).has(namespace, owner) for kind in ROLLOUTS for owner in owners):
            self.marks = {informers.of(kind).mark(namespace, owner) for kind in ROLLOUTS for owner in owners}
            if all([await self._belongs_to_another(owner) for owner in owners]):
                self._cleanup = None  # what it remembers about the Rollout would go out of date
                return None
        self._cleanup = self._cleanup or self._create(self._key, self._shared)
        try:
            return await self._cleanup.reconcile()
        finally:
            self.marks = self._cleanup.marks

    def follow(self, rollout: Object, /) -> bool:
        """Pass a change of a Rollout on to the cleanup."""
        return self._cleanup is not None and self._cleanup.follow(rollout)

    async def _belongs_to_another(self, owner: str) -> bool:
        for kind in ROLLOUTS:
            with suppress(NotFound):
                rollout = await self._api.get(kind, self._key.namespace, owner)
                return labels_of(rollout).get(INSTANCE, "") != self._instance
        return False
