"""What is shared by those who release an object that a Rollout has pointed: live looks at who may still need it."""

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
"""How often it is checked whether pods that were scaled down have gone."""
AGAIN_S: Final = 10.0
"""The same while others decide about them. A change of their ReplicaSets is heard of at once."""


class ReleasedObject:
    """An object with our annotation. There are thousands at rest."""

    __slots__ = ("_key", "_shared", "marks")

    def __init__(self, key: ObjectKey, shared: Dependencies) -> None:
        self._key = key
        self._shared = shared
        self.marks: set[Mark] = set()
        """What the last look at the cache depended on."""

    @property
    def _api(self) -> Api:
        return self._shared.connection.api

    async def close(self) -> None:
        """Does nothing: nothing is open."""

    def _cache(self) -> CachedClient:
        """A new look at the cache, of which `marks` tells."""
        self.marks.clear()
        cache = CachedClient(self._shared.informers)
        cache.marks = self.marks
        return cache

    async def _policies(self, cache: Api) -> list[Object]:
        with suppress(NotInstalled):
            return (await cache.list(ROLLOUT_POLICY, self._key.namespace))[0]
        return []

    async def _is_kept(self, revision: str, rollouts: Collection[Object]) -> bool:
        """Whether a revision's ReplicaSet is to stay. Those of a Rollout that is gone are deleted after it, unless it
        has left them to themselves. When one changes, the Service is reconciled."""
        informer = self._shared.informers.of(REPLICA_SET)
        self.marks.update(informer.marks(self._key.namespace, ()))
        there = {one["metadata"]["uid"] for one in rollouts}
        for one in (await self._api.list(REPLICA_SET, self._key.namespace))[0]:
            owners = {owner["uid"] for owner in one["metadata"].get("ownerReferences") or ()}
            if revision_of(one) == revision and one["spec"].get("replicas") and owners <= there:
                return "deletionTimestamp" not in one["metadata"]
        return False

    async def _is_driven_alone(self, owner: str) -> bool:
        """Whether the annotation names a rollout that is driven without a Rollout object, and has its record beside."""
        with suppress(NotFound):
            await self._api.get(CONFIG_MAP, self._key.namespace, record_name(owner))
            return True
        return False

    async def _rollouts(self) -> list[Object]:
        """All Rollouts of the namespace, of both kinds and of all controllers, read live."""
        found = await asyncio.gather(*map(self._list, ROLLOUTS))
        if all(one is None for one in found):
            raise BackendError("the cluster knows no Rollouts: it cannot say that none names a Service")
        return [one for some in found for one in some or ()]

    async def _list(self, kind: Kind) -> list[Object] | None:
        """All objects of a kind in the namespace, read live; None when it is not installed. A server that has just
        started says so too, but not of a kind that the cache has had."""
        try:
            return (await self._api.list(kind, self._key.namespace))[0]
        except NotInstalled:
            informer = self._shared.informers.of(kind)
            if not isinstance(informer.refusal, NotInstalled) or any(informer.everywhere()):
                raise BackendError(f"the API server does not know the {kind.plural} of {kind.group} yet") from None
            return None
