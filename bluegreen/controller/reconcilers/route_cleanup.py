"""Cleans up an Istio VirtualService that no Rollout uses any more, so that it routes to all revisions again.

The cleanup is postponed as long as it would send traffic to pods of a revision that the routes currently exclude.
`service_cleanup` does the same for Services. Unlike that module, this one never scales anything down.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from contextlib import suppress

from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT_LABEL,
    ROLLOUTS,
    VIRTUAL_SERVICE,
    Object,
    labels_of,
)
from bluegreen.backends.kubernetes.routers.istio import PointedRoutes
from bluegreen.backends.kubernetes.routers.marks import marked_rollout
from bluegreen.controller.declaration.spec_reader import rollout_name
from bluegreen.controller.reconcilers.cleanup import AGAIN_S, SOON_S, CleanupReconciler
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.errors import Conflict

log = logging.getLogger("bluegreen")


class RouteCleanup(CleanupReconciler):
    """Reconciles one Istio VirtualService that a Rollout has marked with its managed-by annotation.

    Once no Rollout uses the VirtualService, its routes are reset to reach all revisions. The controller calls this
    class through the same methods as a Rollout's `Reconciler`.
    """

    __slots__ = ("_has_seen_owner",)

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        super().__init__(key, shared)
        self._has_seen_owner = False
        """If False, the VirtualService may have been restored from a backup before its Rollout."""

    async def reconcile(self) -> float | None:
        """Clean up the routes if no Rollout uses them.

        Returns the seconds until the next reconcile, or None to wait for a change. Raises `BackendError` if the API
        server rejects a request or does not respond.
        """
        cache = self._cache()
        body = self._shared.informers.of(VIRTUAL_SERVICE).get(self._key.namespace, self._key.name)
        if body is None or not (owner := marked_rollout(body)):
            return None
        for kind in ROLLOUTS:
            with suppress(NotFound):
                declared = await cache.get(kind, self._key.namespace, owner)
                self._has_seen_owner = True
                if uses_virtual_service(declared, self._key.name, await self._policies(cache)):
                    return None
        name = self._key.name
        if await self._is_used_by_owner(owner, lambda rollout, policies: uses_virtual_service(rollout, name, policies)):
            return None
        try:
            return await self._clean_up(body)
        except (Conflict, NotFound):
            return SOON_S

    async def _clean_up(self, body: Object) -> float | None:
        namespace = self._key.namespace
        name = self._key.name
        routes = await PointedRoutes.read(self._api, namespace, name)
        declared = await self._declared()
        rollouts = declared.rollouts
        users = [
            rollout["metadata"]["name"]
            for rollout in rollouts
            if uses_virtual_service(rollout, name, declared.policies)
        ]
        if not routes.owner or routes.owner in users or await self._has_configmap_record(routes.owner):
            return None
        successor = min(users or await self._standalone_users(routes), default="")
        if not (successor or self._has_seen_owner) and (wait_s := self._restore_wait_s(body)):
            return wait_s
        if not successor and await self._is_needed(routes, rollouts):
            return AGAIN_S
        await routes.release(to=successor)
        if successor:
            log.info("VirtualService %s passes from Rollout %s to Rollout %s", self._key, routes.owner, successor)
        else:
            log.info(
                "VirtualService %s now routes to all revisions, because Rollout %s no longer uses it",
                self._key,
                routes.owner,
            )
        return None

    async def _standalone_users(self, routes: PointedRoutes) -> list[str]:
        """Return the rollouts without a Rollout object that have a revision in the routes."""
        names = set[str]()
        for revision in sorted(routes.revisions):
            labels = f"{ROLLOUT_LABEL},{HASH_LABEL}={revision}"
            replica_sets, _ = await self._api.list(REPLICA_SET, self._key.namespace, labels=labels)
            names.update(labels_of(replica_set)[ROLLOUT_LABEL] for replica_set in replica_sets)
        return [name for name in names - {routes.owner} if await self._has_configmap_record(name)]

    async def _is_needed(self, routes: PointedRoutes, rollouts: list[Object]) -> bool:
        """Return True if the routes must stay pinned to their revisions for now.

        That is the case if both of these hold:

        - Another revision has pods or wants replicas, which would get traffic after a cleanup.
        - A revision that the routes point to has a ReplicaSet that wants replicas and is not about to be deleted.
        """
        if not any([await self._is_kept(revision, routes.owner, rollouts) for revision in routes.revisions]):
            return False
        listed, _ = await self._api.list(POD, self._key.namespace, labels=HASH_LABEL)
        pods = [pod for pod in listed if _belongs_to(pod, routes.owner) and "deletionTimestamp" not in pod["metadata"]]
        running = {labels_of(pod)[HASH_LABEL] for pod in pods} | await self._kept_revisions(routes.owner, rollouts)
        return not running.issubset(routes.revisions)


def uses_virtual_service(declared: Object, name: str, policies: Iterable[Object]) -> bool:
    """Return True if a router in the Rollout's policy uses this VirtualService. A terminating Rollout uses none."""
    metadata = declared["metadata"]
    spec = declared.get("spec") or {}
    specs = [spec.get("policy"), *(body.get("spec") for body in policies if rollout_name(body) == metadata["name"])]
    routers = [router.get("istio") or {} for policy in specs if policy for router in policy.get("routers") or ()]
    names = ((router.get("virtualService") or {}).get("name") for router in routers)
    return "deletionTimestamp" not in metadata and name in names


def _belongs_to(pod: Object, rollout: str) -> bool:
    """Return True if the pod belongs to a ReplicaSet of this Rollout, judging by the ReplicaSet's name."""
    owners = pod["metadata"].get("ownerReferences") or ()
    return any(owner["name"] == f"{rollout}-{labels_of(pod)[HASH_LABEL]}" for owner in owners)
