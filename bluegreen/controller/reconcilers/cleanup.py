"""The base class for reconcilers that clean up Services and Istio routes after their Rollout stops using them.

It confirms with uncached reads that no Rollout still needs the object.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import CONFIG_MAP, REPLICA_SET, ROLLOUT_POLICY, ROLLOUTS, Kind, Object
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.backends.kubernetes.workloads.revisions import revision_of
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.errors import BackendError

SOON_S: Final = 0.2
"""Seconds between checks for whether scaled-down pods are gone."""
AGAIN_S: Final = 10.0
"""Seconds between checks while something else controls the pods. A change to their ReplicaSets triggers one at once."""


class CleanupReconciler:
    """Base class for a reconciler that cleans up one Service or VirtualService once no Rollout uses it.

    There is one instance for each object with the managed-by annotation, so thousands may be idle at once.
    """

    __slots__ = ("_key", "_shared", "marks")

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        self._key = key
        self._shared = shared
        self.marks: set[Mark] = set()
        """The cache entries that the last reconcile depended on."""

    @property
    def _api(self) -> Api:
        return self._shared.connection.api

    async def close(self) -> None:
        """Do nothing, because this reconciler holds no resources."""

    def _cache(self) -> CachedClient:
        """Return a client that reads from the informer cache, and records in `self.marks` which entries it reads.

        A change to any of those entries triggers another reconcile.
        """
        self.marks.clear()
        cache = CachedClient(self._shared.informers)
        cache.marks = self.marks
        return cache

    async def _policies(self, cache: Api) -> list[Object]:
        with suppress(NotInstalled):
            return (await cache.list(ROLLOUT_POLICY, self._key.namespace))[0]
        return []

    async def _is_kept(self, revision: str, rollouts: Collection[Object]) -> bool:
        """Return True if the revision has a ReplicaSet that is scaled above zero and is not about to be deleted.

        `rollouts` lists the existing Rollout objects. A ReplicaSet counts as about to be deleted if its owner is not
        among them, because Kubernetes will garbage-collect it. That does not apply to a ReplicaSet with no owner.

        As a side effect, any later change to a ReplicaSet in the namespace triggers another reconcile.
        """
        informer = self._shared.informers.of(REPLICA_SET)
        self.marks.update(informer.marks(self._key.namespace, ()))
        rollout_uids = {rollout["metadata"]["uid"] for rollout in rollouts}
        for replica_set in (await self._api.list(REPLICA_SET, self._key.namespace))[0]:
            owners = {owner["uid"] for owner in replica_set["metadata"].get("ownerReferences") or ()}
            if revision_of(replica_set) == revision and replica_set["spec"].get("replicas") and owners <= rollout_uids:
                return "deletionTimestamp" not in replica_set["metadata"]
        return False

    async def _has_configmap_record(self, owner: str) -> bool:
        """Return True if the rollout `owner` runs without a Rollout object, and keeps its record in a ConfigMap."""
        with suppress(NotFound):
            await self._api.get(CONFIG_MAP, self._key.namespace, record_name(owner))
            return True
        return False

    async def _rollouts(self) -> list[Object]:
        """List all Rollouts in the namespace with uncached reads.

        This includes both Argo's Rollout kind and bluegreen's, and Rollouts that other controller instances manage.
        """
        lists = await asyncio.gather(*map(self._list, ROLLOUTS))
        if all(rollouts is None for rollouts in lists):
            raise BackendError("cleanup is postponed: no Rollout CRD is installed, so Rollouts cannot be listed")
        return [rollout for rollouts in lists for rollout in rollouts or ()]

    async def _list(self, kind: Kind) -> list[Object] | None:
        """List the namespace's objects of a kind with an uncached read. Return None if its CRD is not installed.

        An API server that has just started can wrongly report a CRD as missing. So if the CRD is reported missing but
        the informer cache has seen this kind, `BackendError` is raised and the cleanup is retried later.
        """
        try:
            return (await self._api.list(kind, self._key.namespace))[0]
        except NotInstalled:
            informer = self._shared.informers.of(kind)
            if not isinstance(informer.refusal, NotInstalled) or any(informer.everywhere()):
                raise BackendError(f"the API server does not serve {kind.plural}.{kind.group} yet") from None
            return None
