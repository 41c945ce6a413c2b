"""The router `istio`: a VirtualService whose routes lead to one revision."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import VIRTUAL_SERVICE, Object
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient
from bluegreen.backends.kubernetes.routers.istio.destinations import (
    RevisionDestinations,
    ServiceDestinations,
    SubsetDestinations,
)
from bluegreen.backends.kubernetes.routers.istio.options import read
from bluegreen.backends.kubernetes.routers.istio.routes import SlotRoutes
from bluegreen.backends.kubernetes.routers.istio.validation import problems
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.backends.last_look import LastLook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class IstioRouter:
    """Keeps the promises of `Router`. Raises `SpecError` when the options are wrong.

    The API server does not know when proxies follow (within a quarter of a second, mostly), nor what is in flight: a
    look says that it has converged and drained, and leaves the rest to a probe, or to the policy's delays. `prepare`
    gives them `settleSeconds` to hear of a new revision.
    """

    def __init__(self, api: Api, caches: Informers, layer: RouterContext) -> None:
        self._options = read(layer)
        self.name = layer.name
        self._rollout = layer.rollout
        self._caches = caches
        self._client = IstioClient(api, layer.rollout.namespace)
        rule = self._options.destination_rule
        root = self._options.root_service
        self._destinations: RevisionDestinations = (
            SubsetDestinations(self._client, rule)
            if rule
            else ServiceDestinations(api, layer.rollout.namespace, root, layer.rollout.name)
        )
        self._asked: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastLook("0")
        self._last_look: SlotRoutes | None = None
        self._known_at = 0.0

    async def observe(self) -> RouterState:
        # What comes first gives the version: whatever is read later, and changes later, is newer.
        found, seen = await self._client.find(VIRTUAL_SERVICE, self._options.virtual_service)
        self._seen.look(seen)
        slots = self._last_look = await self._look(found)
        active = slots.shown(Slot.ACTIVE)
        there = slots.root.revisions
        lost = isinstance(active, str) and active not in there
        return RouterState(
            active=active,
            version=_version(slots),
            preview=slots.shown(Slot.PREVIEW) if self._options.has_preview else None,
            converged=not lost,
            prepared=frozenset(Target(one, self._asked.get(one, ())) for one in there),
            note=f"revision {active} cannot be reached until it is prepared anew" if lost else "",
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        slots = await self._read()
        now = asyncio.get_running_loop().time
        wanted = {target.revision for target in targets} | slots.used()
        if not wanted <= slots.root.revisions:
            self._known_at = now() + self._rollout.policy.settle_seconds
        await self._destinations.ensure_only(wanted)
        # A revision is reached by its name. The addresses are kept to be compared with what was asked for.
        self._asked.update((target.revision, target.addresses) for target in targets)
        # A proxy that hears of a route together with what it leads to answers 503 until it has looked that up.
        await asyncio.sleep(self._known_at - now())

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        slots = self._last_look
        empty = isinstance(revision, Nothing)
        if slots is None or _version(slots) != if_version or not (empty or revision in slots.root.revisions):
            slots = await self._read()
        if _version(slots) != if_version:
            raise Conflict(f"{self._where} changed since it was read")
        if not empty and revision not in slots.root.revisions:
            raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
        notes = {MANAGED_BY: self._rollout.name}  # by which it is released when no Rollout names it any more
        await self._client.patch(VIRTUAL_SERVICE, slots.virtual_service, *slots.pointed(slot, revision), notes=notes)

    async def changed(self) -> None:
        kind = self._client.kind(VIRTUAL_SERVICE)
        name = self._options.virtual_service
        seen = self._seen.wait()
        await first_of(
            self._caches.newer(kind, self._rollout.namespace, seen, name=name),
            self._destinations.changed(self._caches, seen),
        )

    async def _read(self) -> SlotRoutes:
        found, _ = await self._client.find(VIRTUAL_SERVICE, self._options.virtual_service)
        return await self._look(found)

    async def _look(self, found: Object | None) -> SlotRoutes:
        """What the VirtualService shows. Raises `PermanentBackendError` when it cannot be this layer."""
        there = self._client.needed(VIRTUAL_SERVICE, self._options.virtual_service, found)
        root = await self._destinations.read()
        if wrong := problems(there, self._rollout, self._options, root):
            what = "; ".join(str(evolve(one, remedy="")) for one in wrong)
            raise PermanentBackendError(f"{self._where}: {what}", remedy="; ".join({one.remedy: 1 for one in wrong}))
        return SlotRoutes.of(there, self._options, root)

    @property
    def _where(self) -> str:
        return f"VirtualService {self._rollout.namespace}/{self._options.virtual_service}"


def _version(slots: SlotRoutes) -> str:
    return str(slots.virtual_service["metadata"]["resourceVersion"])
