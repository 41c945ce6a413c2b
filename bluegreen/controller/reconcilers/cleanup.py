"""The base class for reconcilers that clean up Services and Istio routes after their Rollout stops using them.

It confirms with uncached reads that no Rollout still needs the object.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from contextlib import suppress
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Mark
from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import (
    CONFIG_MAP,
    HASH_LABEL,
    POD,
    REPLICA_SET,
    ROLLOUT_LABEL,
    ROLLOUT_POLICY,
    ROLLOUTS,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.configmap_records import record_name
from bluegreen.backends.kubernetes.workloads.revisions import revision_of
from bluegreen.controller.argo.canary import is_canary
from bluegreen.controller.reconcilers.context import Dependencies, ObjectKey
from bluegreen.controller.reconcilers.shared_listing import Declared
from bluegreen.controller.runtime.cached_client import CachedClient
from bluegreen.controller.status.parser import parse_time, status_in
from bluegreen.errors import BackendError

SOON_S: Final = 0.2
"""Seconds between checks for whether scaled-down pods are gone."""
AGAIN_S: Final = 10.0
"""Seconds between checks while something else controls the pods. A change to their ReplicaSets triggers one at once."""
RESTORE_S: Final = 600.0
"""Seconds after a Service or route was created during which its Rollout and ReplicaSets may still be restored."""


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

    def follow(self, _rollout: Object, /) -> bool:
        """Note a change of a Rollout. Return False if the change also needs a reconcile."""
        return False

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

    async def _is_used_by_owner(self, owner: str, uses: Callable[[Object, Collection[Object]], bool]) -> bool:
        """Return True if an uncached read finds a Rollout named `owner` for which `uses(rollout, policies)` is true.

        The cache lacks the Rollouts of other controller instances. This check spares their objects a full list.
        """
        for kind in ROLLOUTS:
            with suppress(NotFound, NotInstalled):
                rollout = await self._api.get(kind, self._key.namespace, owner)
                if uses(rollout, ()) or uses(rollout, await self._policies(CachedClient(self._shared.informers))):
                    return True
        return False

    def _restore_wait_s(self, body: Object) -> float | None:
        """Return the seconds until an object is too old to be part of a running restore, or None if it already is."""
        now = self._shared.clock.now()
        left_s = RESTORE_S - (now - parse_time(body["metadata"].get("creationTimestamp"), now)).total_seconds()
        return left_s if left_s > 0 else None

    async def _is_kept(self, revision: str, owner: str, rollouts: Collection[Object]) -> bool:
        """Return True if the revision has a ReplicaSet that is scaled above zero and is not about to be deleted."""
        labels = f"{HASH_LABEL}={revision}"
        return revision in await self._kept_revisions(owner, rollouts, labels) or self._runs_in_workload(labels)

    def _runs_in_workload(self, labels: str) -> bool:
        """Return True if these are pods of a `workloadRef` workload, whose ReplicaSet has no revision label itself."""
        informers = self._shared.informers
        for pod in informers.of(POD).select(self._key.namespace, parse_selector(labels)):
            for reference in pod["metadata"].get("ownerReferences") or ():
                replica_set = informers.of(REPLICA_SET).get(self._key.namespace, reference["name"])
                if replica_set and replica_set["spec"].get("replicas") and revision_of(replica_set) is None:
                    return True
        return False

    async def _kept_revisions(self, owner: str, rollouts: Collection[Object], labels: str = "") -> set[str]:
        """Return the revisions whose ReplicaSets are scaled above zero and are not about to be deleted.

        `labels` selects the ReplicaSets, by default those of the Rollout `owner`. `rollouts` lists the existing Rollout
        objects. A ReplicaSet counts as about to be deleted if its owner is not among them, because Kubernetes will
        garbage-collect it. That does not apply to a ReplicaSet with no owner.

        As a side effect, any later change to a ReplicaSet of `owner` triggers another reconcile.
        """
        namespace = self._key.namespace
        own = f"{ROLLOUT_LABEL}={owner}"
        self.marks.update(self._shared.informers.of(REPLICA_SET).marks(namespace, parse_selector(own)))
        rollout_uids = {rollout["metadata"]["uid"] for rollout in rollouts}
        kept = set[str]()
        for replica_set in (await self._api.list(REPLICA_SET, namespace, labels=labels or own))[0]:
            metadata = replica_set["metadata"]
            owners = {reference["uid"] for reference in metadata.get("ownerReferences") or ()}
            if replica_set["spec"].get("replicas") and owners <= rollout_uids and "deletionTimestamp" not in metadata:
                kept.add(revision_of(replica_set) or "")
        return kept

    async def _has_configmap_record(self, owner: str) -> bool:
        """Return True if the rollout `owner` runs without a Rollout object, and keeps its record in a ConfigMap."""
        with suppress(NotFound):
            await self._api.get(CONFIG_MAP, self._key.namespace, record_name(owner))
            return True
        return False

    async def _declared(self) -> Declared:
        """List all Rollouts and policies in the namespace, with uncached reads that concurrent cleanups share.

        This includes both Argo's Rollout kind and bluegreen's, and Rollouts that other controller instances manage.
        """
        return await self._shared.listing.read(self._key.namespace, self._list_declared)

    async def _list_declared(self) -> Declared:
        policies, *lists = await asyncio.gather(*map(self._list, (ROLLOUT_POLICY, *ROLLOUTS)))
        if all(rollouts is None for rollouts in lists):
            raise BackendError("cleanup is postponed: no Rollout CRD is installed, so Rollouts cannot be listed")
        return Declared([rollout for rollouts in lists for rollout in rollouts or ()], policies or [])

    async def _list(self, kind: Kind) -> list[Object] | None:
        """List the namespace's objects of a kind with an uncached read. Return None if its CRD is not installed.

        An API server that has just started can wrongly report a CRD as missing. So if the CRD is reported missing but
        the informer cache has seen this kind, `BackendError` is raised and the cleanup is retried later.
        """
        try:
            return (await self._api.list(kind, self._key.namespace, keep=_reduced))[0]
        except NotInstalled:
            informer = self._shared.informers.of(kind)
            if not isinstance(informer.refusal, NotInstalled) or any(informer.everywhere()):
                raise BackendError(f"the API server does not serve {kind.plural}.{kind.group} yet") from None
            return None


def _reduced(body: Object) -> Object:
    """Drop the large parts of a Rollout or policy that no cleanup reads, such as the pod template and the record."""
    metadata = {key: value for key, value in body["metadata"].items() if key not in ("annotations", "managedFields")}
    spec = {key: value for key, value in (body.get("spec") or {}).items() if key != "template"}
    needs_record = is_canary(body) or "deletionTimestamp" in metadata
    status = status_in(body) if needs_record else {**status_in(body), "conditions": []}
    return {"metadata": metadata, "spec": spec, "status": status}
