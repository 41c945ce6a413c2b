"""Manages the Services that a Gateway API route points to.

Either each revision gets its own Service, or a fixed set of Services (`pools`) is reused for new revisions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, SERVICE, Object, labels_of, new_write
from bluegreen.backends.kubernetes.routers.gateway_api.options import GatewayApiOptions
from bluegreen.backends.kubernetes.routers.marks import Marker
from bluegreen.backends.kubernetes.routers.revision_services import NO_REVISION, RevisionServices, revision_behind
from bluegreen.backends.kubernetes.routers.service_selector import NO_PODS
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Nothing, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError
from bluegreen.io.first_of import first_of


@frozen
class Backends:
    """The router's Services by name, with what each one selects.

    `root` is the Service that selects all revisions. It is empty when the router reuses a fixed set of Services (the
    `pools` option). `foreign` has the suffixes of other Services that are named like a per-revision Service.
    """

    services: Mapping[str, Shown]
    root: str = ""
    foreign: frozenset[str] = frozenset()

    def shown(self, name: str) -> Shown | None:
        """Return which revision the Service `name` selects, or None if this router does not manage that Service.

        Per-revision Services are named after the Service that selects all revisions. If that is `shop`, the name
        `shop-08cd02b6cb` gives a revision, even if that Service was deleted. `shop-admin` is no revision.
        """
        if name in self.services:
            return self.services[name]
        return revision_behind(name, self.root, foreign=self.foreign)

    @property
    def revisions(self) -> frozenset[RevisionId]:
        """The revisions that have a Service."""
        return frozenset(RevisionId(shown) for shown in self.services.values() if isinstance(shown, str))

    def service_of(self, revision: RevisionId | Nothing) -> str:
        """Return the name of the Service that selects the revision, or an empty string."""
        return next((name for name, shown in self.services.items() if shown == revision), "")


class RevisionBackends(Protocol):
    """Provides a Service for each revision."""

    async def read(self, named: Collection[str]) -> Backends:
        """Return the router's Services, and what each selects. `named` are the Services that rules refer to."""
        ...

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """Make sure that each of `revisions` has a Service, and free or delete the Services of other revisions.

        `named` lists the Services that the route's rules currently use, so that traffic through them is not disturbed.
        """
        ...

    async def changed(self, caches: Informers, version: str) -> None:
        """Wait until one of the router's Services may have changed since the resourceVersion `version`."""
        ...


class ServiceForEach(RevisionServices):
    """Creates a separate Service for each revision, modelled on the user's Service `root`.

    `root` selects the pods of all revisions.
    With `has_preview`, it also creates a Service that selects no pods, for use while there is no preview revision.
    """

    def __init__(self, api: Api, rollout: Rollout, root: str, marker: Marker, *, has_preview: bool) -> None:
        super().__init__(api, rollout.namespace, root, rollout.name, marker)
        self._always = frozenset({NO_REVISION} if has_preview else ())

    async def read(self, named: Collection[str]) -> Backends:
        """Return the router's existing Services, and which revision each one selects."""
        revisions = await self.revisions()
        services = {
            f"{self._root}-{revision}": NOTHING if revision == NO_REVISION else revision for revision in revisions
        }
        return Backends({self._root: EVERYTHING, **services}, self._root, await self.foreign(named, revisions))

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """Create a Service for each of `revisions`, and delete the other revisions' Services that no rule refers to."""
        unnamed = {revision for revision in revisions if f"{self._root}-{revision}" not in named}
        in_use = {revision for revision in await self.revisions() if f"{self._root}-{revision}" in named}
        await self.ensure_only({*revisions, *in_use, *self._always}, unnamed)


class Pools:
    """Implements `RevisionBackends` with fixed Services, whose selectors are moved from revision to revision.

    This is for gateways that take minutes to start sending requests to a new Service.
    """

    def __init__(self, api: Api, rollout: Rollout, names: Sequence[str], marker: Marker) -> None:
        self._api = api
        self._rollout = rollout
        self._names = names
        self._marker = marker

    async def read(self, named: Collection[str]) -> Backends:
        """Return the router's existing Services, and which revision each one selects."""
        return Backends({name: _selected(service) for name, service in (await self._services()).items()})

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """Assign a free Service from the fixed set (`pools`) to each of `revisions` that has no Service yet.

        Free Services that are left over get a selector that matches no pods. A Service in `named` currently gets
        requests, so it is never treated as free.
        """
        services = await self._services()
        shown = {name: _selected(service) for name, service in services.items()}
        taken = dict[object, str]()  # Services with traffic come first, so a duplicate without traffic is idle
        for name in sorted(services, key=lambda name: name not in named):
            if shown[name] in revisions:
                taken.setdefault(shown[name], name)
        idle = [name for name in services if name not in named and name not in taken.values()]
        for revision in sorted(set(revisions) - set(taken)):
            if not idle:
                pools = ", ".join(f"{name} ({selected})" for name, selected in shown.items())
                raise BackendError(
                    f"no Service in the router's `pools` option is free for revision {revision}: {pools}; "
                    "wait until an old revision is scaled down, or add a Service to `pools`"
                )
            await self._select(services[idle.pop(0)], revision)
        for name in idle:
            if isinstance(shown[name], str):
                await self._select(services[name], NO_PODS)

    async def _select(self, service: Object, revision: str) -> None:
        metadata = service["metadata"]
        self._marker.check(self._rollout.name, service)
        annotations = {**new_write(), **self._marker.mark_switched(self._rollout, service)}
        body = {
            "metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": annotations},
            "spec": {"selector": {**labels_of(self._rollout.template), HASH_LABEL: revision}},
        }
        await self._api.patch(SERVICE, self._rollout.namespace, metadata["name"], body)

    async def changed(self, caches: Informers, version: str) -> None:
        """Wait until one of the router's Services may have changed since the resourceVersion `version`."""
        namespace = self._rollout.namespace
        await first_of(*(caches.newer(SERVICE, namespace, version, name=name) for name in self._names))

    async def _services(self) -> dict[str, Object]:
        """Return the Services that exist. A missing one is reported by `validation`, and must not stop a rollback."""
        services = await asyncio.gather(*map(self._service, self._names))
        return {name: service for name, service in zip(self._names, services, strict=True) if service}

    async def _service(self, name: str) -> Object | None:
        try:
            return await self._api.get(SERVICE, self._rollout.namespace, name)
        except NotFound:
            return None


def _selected(service: Object) -> Shown:
    selector = service["spec"].get("selector") or {}
    if not selector or selector.get(HASH_LABEL) == NO_PODS:
        return NOTHING
    return RevisionId(selector[HASH_LABEL]) if HASH_LABEL in selector else EVERYTHING


def backends_of(api: Api, rollout: Rollout, options: GatewayApiOptions, marker: Marker) -> RevisionBackends:
    """Return the object that provides each revision's Service: from the `pools` option if set, or newly created."""
    if options.pools:
        return Pools(api, rollout, options.pools, marker)
    return ServiceForEach(api, rollout, options.root_service, marker, has_preview=options.has_preview)
