"""What the rules of a route lead to: a Service for each revision, or fixed Services that take turns."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Protocol

from attrs import frozen

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Missing, NotFound
from bluegreen.backends.kubernetes.client.kinds import HASH_LABEL, SERVICE, Object, labels_of, new_write
from bluegreen.backends.kubernetes.routers.gateway_api.options import GatewayApiOptions
from bluegreen.backends.kubernetes.routers.revision_services import NO_REVISION, RevisionServices
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY, NO_PODS
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Nothing, Shown
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.errors import BackendError


@frozen
class Backends:
    """The Services that are the layer's, by name, and what each one selects.

    `root` is the Service that selects all revisions; empty where fixed ones take turns.
    """

    services: Mapping[str, Shown]
    root: str = ""

    def shown(self, name: str) -> Shown | None:
        """What a Service selects; None when it is not the layer's. One of a revision may be gone."""
        if name in self.services:
            return self.services[name]
        revision = name.removeprefix(f"{self.root}-")
        return RevisionId(revision) if self.root and revision != name else None

    def service_of(self, revision: RevisionId | Nothing) -> str:
        """The Service that selects it; empty when there is none."""
        return next((name for name, shown in self.services.items() if shown == revision), "")


class RevisionBackends(Protocol):
    """Gives each revision a Service."""

    async def read(self) -> Backends:
        """What there is, read live."""
        ...

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """These revisions have a Service, and others need none. `named` are the Services that rules lead to: they stay
        as they are."""
        ...

    async def changed(self, caches: Informers, version: str) -> None:
        """Returns when one of the Services may have changed after this resourceVersion."""
        ...


class ServiceForEach(RevisionServices):
    """`RevisionBackends` by a Service for each revision, beside the one that selects them all; with `has_preview`
    there is one that selects none."""

    def __init__(self, api: Api, rollout: Rollout, root: str, *, has_preview: bool) -> None:
        super().__init__(api, rollout.namespace, root, rollout.name)
        self._always = frozenset({NO_REVISION} if has_preview else ())

    async def read(self) -> Backends:
        """What there is, read live."""
        there = {f"{self._root}-{one}": NOTHING if one == NO_REVISION else one for one in await self.revisions()}
        return Backends({self._root: EVERYTHING, **there}, self._root)

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """Makes the Services of these revisions, and deletes those of others."""
        unnamed = {one for one in revisions if f"{self._root}-{one}" not in named}
        await self.ensure_only({*revisions, *self._always}, unnamed)


class Pools:
    """`RevisionBackends` by fixed Services, whose selectors are led to one revision after the other.

    For gateways that take minutes before they send requests to a new Service.
    """

    def __init__(self, api: Api, rollout: Rollout, names: Sequence[str]) -> None:
        self._api = api
        self._rollout = rollout
        self._names = names

    async def read(self) -> Backends:
        """What there is, read live."""
        return Backends({name: _selected(one) for name, one in (await self._services()).items()})

    async def ensure(self, revisions: Collection[RevisionId], named: Collection[str]) -> None:
        """Leads idle Services to the revisions that have none, and those that nobody needs to no pods."""
        services = await self._services()
        shown = {name: _selected(one) for name, one in services.items()}
        taken = dict[object, str]()  # those with traffic first: if two have one revision, the other is idle
        for name in sorted(self._names, key=lambda name: name not in named):
            if shown[name] in revisions:
                taken.setdefault(shown[name], name)
        idle = [name for name in self._names if name not in named and name not in taken.values()]
        for revision in sorted(set(revisions) - set(taken)):
            if not idle:
                those = ", ".join(f"{name} ({one})" for name, one in shown.items())
                raise BackendError(f"revision {revision} has to wait for one of the pools: {those}; or add another")
            await self._select(services[idle.pop(0)], revision)
        for name in idle:
            if isinstance(shown[name], str):
                await self._select(services[name], NO_PODS)

    async def _select(self, service: Object, revision: str) -> None:
        metadata = service["metadata"]
        notes = {**new_write(), MANAGED_BY: self._rollout.name}
        body = {
            "metadata": {"resourceVersion": metadata["resourceVersion"], "annotations": notes},
            "spec": {"selector": {**labels_of(self._rollout.template), HASH_LABEL: revision}},
        }
        await self._api.patch(SERVICE, self._rollout.namespace, metadata["name"], body)

    async def changed(self, caches: Informers, version: str) -> None:
        """Returns when one of the Services may have changed after this resourceVersion."""
        namespace = self._rollout.namespace
        await first_of(*(caches.newer(SERVICE, namespace, version, name=name) for name in self._names))

    async def _services(self) -> dict[str, Object]:
        return dict(zip(self._names, await asyncio.gather(*map(self._service, self._names)), strict=True))

    async def _service(self, name: str) -> Object:
        try:
            return await self._api.get(SERVICE, self._rollout.namespace, name)
        except NotFound as error:
            where = f"{self._rollout.namespace}/{name}"
            raise Missing(f"Service {where}, one of the pools, does not exist: create it") from error


def _selected(service: Object) -> Shown:
    selector = service["spec"].get("selector") or {}
    if not selector or selector.get(HASH_LABEL) == NO_PODS:
        return NOTHING
    return RevisionId(selector[HASH_LABEL]) if HASH_LABEL in selector else EVERYTHING


def backends_of(api: Api, rollout: Rollout, options: GatewayApiOptions) -> RevisionBackends:
    """What the options say."""
    if options.pools:
        return Pools(api, rollout, options.pools)
    return ServiceForEach(api, rollout, options.root_service, has_preview=options.has_preview)
