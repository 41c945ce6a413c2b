"""The router `service`: a Service's selector says which revision has its traffic."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.cache.label_selector import parse_selector
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Missing, NotFound
from bluegreen.backends.kubernetes.client.kinds import (
    ENDPOINT_SLICE,
    HASH_LABEL,
    POD,
    SERVICE,
    SERVICE_LABEL,
    Object,
    new_write,
)
from bluegreen.backends.kubernetes.routers.service_selector import (
    MANAGED_BY,
    NO_PODS,
    UnusableService,
    declared_selector,
    endpoint_problem,
    selected_revision,
)
from bluegreen.backends.last_look import LastLook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, Problem, SpecError

NO_VERSION: Final = ""
"""Of a preview Service that cannot be switched."""


class ServiceRouter:
    """Keeps the promises of `Router` over the rollout's active and preview Service.

    `options` may name others, `{active: NAME, preview: NAME}`, so that several Services are promoted as one. An active
    Service that is gone or unusable is an error; a preview Service like that holds nothing up. Nobody can see from here
    which connections are open: `drained` is always true, and `drain.minSeconds` is the time that old requests get.
    """

    def __init__(self, api: Api, caches: Informers, layer: RouterContext) -> None:
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._rollout = layer.rollout
        self._services = services_of(layer)
        self._versions = dict.fromkeys(self._services.values(), "0")
        """Each Service's resourceVersion, or the one at which there was none."""
        self._slices = ""
        """The version of the EndpointSlices that were not up to date with it; empty when they are."""
        self._seen = LastLook((self._versions, self._slices))

    async def observe(self) -> RouterState:
        try:
            return await self._look()
        finally:
            self._seen.look((dict(self._versions), self._slices))

    async def _look(self) -> RouterState:
        service, preview = await self._both()
        shows = selected_revision(service, self._rollout)
        version = service["metadata"]["resourceVersion"]
        # Once in force it stays so, whatever its pods do.
        key = (self._rollout.namespace, self._services[Slot.ACTIVE])
        in_force = self._caches.in_force
        known, showed = in_force.get(key, ("", shows))
        problem = "" if version == known else await self._convergence_problem(shows)
        # A cache that has had another revision in force has followed the switch. Else it may not have left this one.
        if not problem and (self._api.live or showed != shows):
            in_force[key] = version, shows
        note = "; ".join(filter(None, (problem, preview[2])))
        return RouterState(shows, version, *preview[:2], converged=not problem, note=note)

    async def _both(self) -> tuple[Object, tuple[Shown | None, str | None, str]]:
        """The active Service, and what the preview slot shows: requested side by side, since a release may wait."""
        if not self._api.live or Slot.PREVIEW not in self._services:
            return await self._get(Slot.ACTIVE), await self._preview()
        looking = asyncio.create_task(self._preview())
        try:
            return await self._get(Slot.ACTIVE), await looking
        finally:
            looking.cancel()

    async def prepare(self, targets: Collection[Target]) -> None:
        """Does nothing: a Service reaches whatever pods its selector names."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        name = self._services[slot]
        if if_version == NO_VERSION:
            _, _, wrong = await self._preview()
            raise BackendError(wrong) if wrong else Conflict(f"Service {name} has changed since it was looked at")
        notes = {**new_write(), MANAGED_BY: self._rollout.name}
        selected = NO_PODS if isinstance(revision, Nothing) else revision
        selector = {**declared_selector(self._rollout, name), HASH_LABEL: selected}
        body = {"metadata": {"resourceVersion": if_version, "annotations": notes}, "spec": {"selector": selector}}
        await self._api.patch(SERVICE, self._rollout.namespace, name, body)

    async def changed(self) -> None:
        newer = self._caches.newer
        namespace = self._rollout.namespace
        versions, slices = self._seen.wait()
        waits = [newer(SERVICE, namespace, version, name=name) for name, version in versions.items()]
        if slices:
            labels = f"{SERVICE_LABEL}={self._services[Slot.ACTIVE]}"
            waits.append(newer(ENDPOINT_SLICE, namespace, slices, labels=labels))
        await first_of(*waits)

    async def _get(self, slot: Slot) -> Object:
        namespace = self._rollout.namespace
        name = self._services[slot]
        try:
            service = await self._api.get(SERVICE, namespace, name)
        except NotFound as error:
            found, self._versions[name] = await self._api.list(SERVICE, namespace, fields=f"metadata.name={name}")
            if not found:
                what = f"the {slot} Service {namespace}/{name} does not exist"
                raise Missing(f"{what}: create it, and it is pointed again") from error
            service = found[0]
        self._versions[name] = service["metadata"]["resourceVersion"]
        return service

    async def _convergence_problem(self, shows: Shown) -> str:
        """What keeps the active slot from having converged, in words; empty when nothing does."""
        self._slices = ""
        if not isinstance(shows, str):
            return ""
        namespace = self._rollout.namespace
        name = self._services[Slot.ACTIVE]
        slices, version = await self._caches.lists.labelled(self._api, ENDPOINT_SLICE, namespace, SERVICE_LABEL, name)
        labels = f"{HASH_LABEL}={shows}"
        wanted = self._rollout.replicas > 0
        known = self._caches.synced(POD, namespace) if self._api.live else None
        # The pods only say which revision an address is of, and that stays: a cache can lack one, but not be wrong.
        if known and not endpoint_problem(slices, list(known.select(namespace, parse_selector(labels))), wanted=wanted):
            return ""
        pods, _ = await self._api.list(POD, namespace, labels=labels)
        if why := endpoint_problem(slices, pods, wanted=wanted):
            self._slices = version
            return f"Service {name}: {why}"
        return ""

    async def _preview(self) -> tuple[Shown | None, str | None, str]:
        """What the preview slot shows, its version, and what is wrong with its Service, in words."""
        if Slot.PREVIEW not in self._services:
            return None, None, ""
        try:
            service = await self._get(Slot.PREVIEW)
            return selected_revision(service, self._rollout), service["metadata"]["resourceVersion"], ""
        except NotFound as error:
            return NOTHING, NO_VERSION, str(error)
        except UnusableService as error:
            return Foreign(str(error)), NO_VERSION, str(error)


def services_of(layer: RouterContext) -> Mapping[Slot, str]:
    """The Services' names, by slot; no preview where there is none. Raises `SpecError`."""
    strategy = layer.rollout.strategy
    found = layer.options or {Slot.ACTIVE: strategy.active_service, Slot.PREVIEW: strategy.preview_service or None}
    wrong = [Problem((key,), "unknown: a service has active and preview") for key in found if key not in set(Slot)]
    names = {slot: found[slot] for slot in Slot if found.get(slot) is not None}
    for slot, name in names.items():
        if not isinstance(name, str) or not name:
            wrong.append(Problem((slot,), f"{name!r} is not the name of a Service"))
    if Slot.ACTIVE not in names:
        wrong.append(Problem((Slot.ACTIVE,), "missing: which Service has the live traffic?", "write active: NAME"))
    others = [one.options.get(Slot.ACTIVE) for one in layer.rollout.policy.routers if one.kind == "service"]
    if Slot.PREVIEW in names and names[Slot.PREVIEW] in (names.get(Slot.ACTIVE), strategy.active_service, *others):
        wrong.append(Problem((Slot.PREVIEW,), "this Service has live traffic", "name another, or none"))
    if wrong:
        raise SpecError(wrong)
    return names
