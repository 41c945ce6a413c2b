"""The `istio` router, which switches the routes of a VirtualService."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from functools import partial

from attrs import evolve

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, VIRTUAL_SERVICE, Object
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient
from bluegreen.backends.kubernetes.routers.istio.destinations import (
    RevisionDestinations,
    ServiceDestinations,
    SubsetDestinations,
)
from bluegreen.backends.kubernetes.routers.istio.gateways import gateway_problems
from bluegreen.backends.kubernetes.routers.istio.options import read
from bluegreen.backends.kubernetes.routers.istio.routes import SlotRoutes, hosts_of
from bluegreen.backends.kubernetes.routers.istio.validation import other_service_problems, problems
from bluegreen.backends.kubernetes.routers.marks import WITHOUT_CONTROLLER, Marker, route_marks, route_owners
from bluegreen.backends.kubernetes.routers.release_guard import ReleaseGuard
from bluegreen.backends.kubernetes.routers.service_settings import list_if_allowed
from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, Problem
from bluegreen.io.first_of import first_of


class IstioRouter:
    """Implements `Router` with a VirtualService. The constructor raises `SpecError` if the options are invalid.

    The API server knows neither when proxies apply a change (usually within a quarter of a second) nor which requests
    are in flight. So right after a switch, the router reports it as propagated and the old revision as drained. To wait
    for the proxies, configure a probe or a delay in the rollout's policy. Before a switch, `prepare` waits
    `settleSeconds` for the proxies to learn of a new revision.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api, caches: Informers, layer: RouterContext, marker: Marker = WITHOUT_CONTROLLER) -> None:
        self._options = read(layer)
        self.name = layer.name
        self._rollout = layer.rollout
        self._caches = caches
        self._marker = marker
        self._client = IstioClient(api, layer.rollout.namespace)
        rule = self._options.destination_rule
        root = self._options.root_service
        self._destinations: RevisionDestinations = (
            SubsetDestinations(self._client, rule)
            if rule
            else ServiceDestinations(api, layer.rollout.namespace, root, layer.rollout.name, marker)
        )
        self._guard = ReleaseGuard(api, layer.rollout, self._where)
        self._addresses: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastObserved("0")
        self._last_routes: SlotRoutes | None = None
        self._settled_at = 0.0

    async def observe(self) -> RouterState:
        # Take the version from the first read, so that any change after the later reads is newer than it.
        virtual_service, seen = await self._client.find(VIRTUAL_SERVICE, self._options.virtual_service)
        self._seen.observe(seen)
        slots = self._last_routes = await self._slot_routes(virtual_service)
        active = slots.shown(Slot.ACTIVE)
        reachable = slots.root.revisions
        lost = isinstance(active, str) and active not in reachable
        notes = [f"revision {active} is unreachable until its subset or Service is recreated"] if lost else []
        errors, is_incomplete = await self._guard.observe(
            active, reachable, lambda with_others: self._problems(slots, with_others=with_others)
        )
        warning = self._guard.note(errors)
        return RouterState(
            active=active,
            version=_version(slots),
            preview=slots.shown(Slot.PREVIEW) if self._options.has_preview else None,
            converged=not (lost or is_incomplete),
            prepared=frozenset(Target(revision, self._addresses.get(revision, ())) for revision in reachable),
            note="; ".join(filter(None, (*notes, warning))),
            _warning=warning,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        slots = await self._read()
        now = asyncio.get_running_loop().time
        # Routes use the revision's name. The addresses are kept only so that `observe` can report the same targets.
        self._addresses.update((target.revision, target.addresses) for target in targets)
        check = partial(self._release_problems, slots)
        admitted, refusal = await self._guard.admit(targets, _known(slots), check)
        wanted = {target.revision for target in admitted} | slots.used()
        if not wanted <= slots.root.revisions:
            self._settled_at = now() + self._rollout.policy.settle_seconds
        await self._destinations.ensure_only(wanted)
        # A proxy that receives a route together with its new destination returns 503 until it has resolved that.
        await asyncio.sleep(self._settled_at - now())
        if refusal:
            raise refusal

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        slots = self._last_routes
        empty = isinstance(revision, Nothing)
        if slots is None or _version(slots) != if_version or not (empty or revision in slots.root.revisions):
            slots = await self._read()
        if _version(slots) != if_version:
            raise Conflict(f"{self._where} changed since it was read")
        if not empty and revision not in slots.root.revisions:
            raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
        steps = slots.pointed(slot, revision)
        if not steps:
            raise BackendError(f"{self._where} has no preview route that points to the rollout: restore it")
        owners = route_owners(slots.virtual_service) | {slots.root.service: self._marker.value(self._rollout.name)}
        await self._client.patch(VIRTUAL_SERVICE, slots.virtual_service, *steps, notes=route_marks(owners))

    async def changed(self) -> None:
        name = self._options.virtual_service
        seen = self._seen.wait()
        await first_of(
            self._caches.newer(VIRTUAL_SERVICE, self._rollout.namespace, seen, name=name),
            self._destinations.changed(self._caches, seen),
        )

    async def _read(self) -> SlotRoutes:
        virtual_service, _ = await self._client.find(VIRTUAL_SERVICE, self._options.virtual_service)
        return await self._slot_routes(virtual_service)

    async def _slot_routes(self, virtual_service: Object | None) -> SlotRoutes:
        """Sort the VirtualService's routes into active and preview.

        Raises `PermanentBackendError` if there is no route to switch. Other problems raise it only until the first
        revision has a subset or Service, because they must not prevent a rollback.
        """
        virtual_service = self._client.required(VIRTUAL_SERVICE, self._options.virtual_service, virtual_service)
        slots = SlotRoutes.of(virtual_service, self._options, await self._destinations.read(hosts_of(virtual_service)))
        if not (slots.active and _known(slots)) and (errors := await self._problems(slots)):
            raise self._guard.refusal(errors)
        return slots

    async def _problems(self, slots: SlotRoutes, *, with_others: bool = False, is_new: bool = False) -> list[Problem]:
        """Return the problems of the VirtualService and its gateways, and optionally of the other VirtualServices."""
        errors = problems(slots.virtual_service, self._rollout, self._options, slots.root)
        others = await self._client.all(VIRTUAL_SERVICE) if with_others else []
        if isinstance(self._destinations, SubsetDestinations):
            rule = self._destinations.last_read
            errors += await gateway_problems(self._client.api, rule, slots, others, is_new=is_new)
        return errors + other_service_problems(others, self._rollout, self._options, slots.root)

    async def _release_problems(self, slots: SlotRoutes) -> list[Problem]:
        """Return every reason to refuse a new revision."""
        rules = await list_if_allowed(self._client.api, DESTINATION_RULE, self._client.namespace)
        slots = evolve(slots, root=slots.root.merged_with(rules))
        return await self._problems(slots, with_others=True, is_new=True) + await self._destinations.problems()

    @property
    def _where(self) -> str:
        return f"VirtualService {self._rollout.namespace}/{self._options.virtual_service}"


def _known(slots: SlotRoutes) -> frozenset[RevisionId]:
    """Return the revisions that have a subset or Service, or that the switched routes still point to."""
    return slots.root.revisions | {RevisionId(shown) for shown in map(slots.shown, Slot) if isinstance(shown, str)}


def _version(slots: SlotRoutes) -> str:
    return str(slots.virtual_service["metadata"]["resourceVersion"])
