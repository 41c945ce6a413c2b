"""Releases a VirtualService whose routes no Rollout switches any more: they lead to all revisions again.

The rules are those of `released_services`, but nothing is scaled down for it: it waits while other pods of revisions
run beside those that its routes lead to.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from contextlib import suppress

from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    HASH_LABEL,
    POD,
    ROLLOUT_POLICY,
    ROLLOUTS,
    VIRTUAL_SERVICE,
    Object,
    annotations_of,
    labels_of,
)
from bluegreen.backends.kubernetes.routers.istio import PointedRoutes
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.backends.kubernetes.workloads.pods import ready_since
from bluegreen.controller.declaration.spec_reader import rollout_name
from bluegreen.controller.reconcilers.cleanup import AGAIN_S, SOON_S, ReleasedObject
from bluegreen.errors import Conflict

log = logging.getLogger("bluegreen")


class RouteCleanup(ReleasedObject):
    """Reconciles one VirtualService with our annotation, with the methods of a `Reconciler`."""

    __slots__ = ()

    async def reconcile(self) -> float | None:
        """Releases the routes if that is due. Returns in how many seconds to requeue; None: only when something
        changes.

        Raises `BackendError` when the cluster refuses or does not answer.
        """
        cache = self._cache()
        there = self._shared.informers.of(VIRTUAL_SERVICE).get(self._key.namespace, self._key.name)
        if there is None or (owner := annotations_of(there).get(MANAGED_BY)) is None:
            return None
        for kind in ROLLOUTS:
            with suppress(NotFound):
                declared = await cache.get(kind, self._key.namespace, owner)
                if switches(declared, self._key.name, await self._policies(cache)):
                    return None
        try:
            return await self._release()
        except (Conflict, NotFound):
            return SOON_S

    async def _release(self) -> float | None:
        namespace = self._key.namespace
        name = self._key.name
        routes, rollouts, policies = await asyncio.gather(
            PointedRoutes.read(self._api, namespace, name), self._rollouts(), self._list(ROLLOUT_POLICY)
        )
        heirs = [one["metadata"]["name"] for one in rollouts if switches(one, name, policies or ())]
        if not routes.owner or routes.owner in heirs or await self._is_driven_alone(routes.owner):
            return None
        heir = min(heirs, default="")
        if not heir and await self._is_needed(routes, rollouts):
            return AGAIN_S
        await routes.release(to=heir)
        what = f"Rollout {heir} takes it over" if heir else "no Rollout names it, and it leads to all revisions"
        log.info("VirtualService %s, which was managed by Rollout %s: %s", self._key, routes.owner, what)
        return None

    async def _is_needed(self, routes: PointedRoutes, rollouts: list[Object]) -> bool:
        """Whether the routes keep customers from other revisions of the Rollout, with one that answers and stays."""
        found, _ = await self._api.list(POD, self._key.namespace, labels=HASH_LABEL)
        ours = [one for one in found if _is_of(one, routes.owner) and "deletionTimestamp" not in one["metadata"]]
        shown = [one for one in ours if labels_of(one)[HASH_LABEL] in routes.revisions]
        if len(shown) == len(ours) or not any(ready_since(one) for one in shown):
            return False
        return any([await self._is_kept(one, rollouts) for one in routes.revisions])


def switches(declared: Object, name: str, policies: Iterable[Object]) -> bool:
    """Whether a layer of the Rollout's policy is this VirtualService. One that is being deleted has none."""
    metadata = declared["metadata"]
    spec = declared.get("spec") or {}
    own = [spec.get("policy"), *(one.get("spec") for one in policies if rollout_name(one) == metadata["name"])]
    layers = [one.get("istio") or {} for policy in own if policy for one in policy.get("routers") or ()]
    named = ((one.get("virtualService") or {}).get("name") for one in layers)
    return "deletionTimestamp" not in metadata and name in named


def _is_of(pod: Object, rollout: str) -> bool:
    """Whether a pod is of a ReplicaSet of this Rollout, by its name."""
    owners = pod["metadata"].get("ownerReferences") or ()
    return any(one["name"] == f"{rollout}-{labels_of(pod)[HASH_LABEL]}" for one in owners)
