"""An Application Load Balancer of Google Cloud, switched in its URL map.

    clients -> host rule -> path matcher -> one of `backendServices` -> the replicas of one revision

Each revision that runs has a backend service, whose health Google checks before any traffic moves. What Google must
have is in docs/gateways.md.

Where to read on: `url_map` (what is written, and why no fingerprint comes again), `services` (replicas and their
health), `options`, `client`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from bluegreen.backends.gateways.common.pools import assign, require_all
from bluegreen.backends.gateways.google_cloud.client import ComputeClient
from bluegreen.backends.gateways.google_cloud.options import read
from bluegreen.backends.gateways.google_cloud.services import MOVING_S, STEADY_S, BackendServices
from bluegreen.backends.gateways.google_cloud.url_map import UrlMap, pointed, remembered, remembering, shown, warmed
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class GoogleCloud:
    """One URL map. Its options: `urlMap`; `pathMatcher` and `previewPathMatcher`, which are the slots;
    `backendServices`, which it may fill with replicas."""

    def __init__(self, layer: RouterContext) -> None:
        self._options = read(layer.options)
        self.name = layer.name
        self._compute = ComputeClient(self._options, layer.secrets)
        self._services = BackendServices(self._compute, self._options.scope, self._options.services)

    async def close(self) -> None:
        """Closes the connections to Google."""
        await self._compute.close()

    async def changed(self) -> None:
        """Returns when it is time to look again: Google tells nobody of changes."""
        await asyncio.sleep(MOVING_S if self._services.moving else STEADY_S)

    async def observe(self) -> RouterState:
        self._compute.throttle.check()
        url_map = await self._map()
        services = await self._services.look()
        matcher = url_map.matcher(self._options.active)
        preview = self._options.preview
        having = remembered(matcher)
        active = shown(matcher, having)
        up = {having[one.name]: one.up for one in services if one.name in having}
        waiting = (
            f"Google Cloud has not found {address} of revision {having[one.name]} healthy"
            for one in services
            for address, healthy in sorted(one.addresses.items())
            if one.name in having and not healthy
        )
        return RouterState(
            active=active,
            version=url_map.fingerprint,
            preview=shown(url_map.matcher(preview), having) if preview else None,
            converged=not isinstance(active, str) or bool(up.get(RevisionId(active))),
            prepared=frozenset(Target(revision, addresses) for revision, addresses in up.items()),
            note="; ".join(waiting),
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        self._compute.throttle.check()
        await self._compute.finish_changes()
        wanted = {one.revision: one.addresses for one in targets}
        url_map = await self._map()
        there = await self._services.there()
        matcher = url_map.matcher(self._options.active)
        before = remembered(matcher)
        slots = [matcher, *([url_map.matcher(self._options.preview)] if self._options.preview else [])]
        having = assign(before, wanted, [shown(one, before) for one in slots], there)
        if not before:
            _refuse_used(there, {one for each in targets for one in each.addresses})
        warm = warmed(matcher, self._urls)
        if having != before or warm != matcher:
            await self._write(url_map.changed(remembering(warm, having)))
        for name, addresses in there.items():
            revision = having.get(name)
            if revision is None or revision in wanted:
                await self._services.fill(name, addresses, wanted[revision] if revision else ())
        require_all(having, wanted, "backend service", "backendServices")

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        url_map = await self._map()
        if url_map.fingerprint != if_version:
            raise Conflict("the URL map changed since it was read")
        name = self._options.active if slot is Slot.ACTIVE else self._options.preview
        if not name:
            raise PermanentBackendError(f"layer {self.name} has no preview", remedy="write previewPathMatcher: NAME")
        matcher = url_map.matcher(name)
        active = url_map.matcher(self._options.active)
        having = remembered(active)
        to = revision if isinstance(revision, Nothing) else next((one for one in having if having[one] == revision), "")
        if not to:
            raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
        new = pointed(matcher, self._urls, to)
        if slot is Slot.ACTIVE:
            return await self._write(url_map.changed(remembering(new, having)))
        await self._write(url_map.changed(new, remembering(active, having)))

    async def _map(self) -> UrlMap:
        await self._compute.finish_changes(self._options.url_map)
        return UrlMap.read(await self._compute.get(self._options.url_map))

    async def _write(self, changes: dict[str, object]) -> None:
        await self._compute.change("PATCH", self._options.url_map, changes)

    @property
    def _urls(self) -> list[str]:
        return [f"{self._options.scope}/backendServices/{one}" for one in self._options.services]


def _refuse_used(there: dict[str, frozenset[str]], ours: Collection[str]) -> None:
    """Before the services are ours: what is there without any replica of ours is somebody else's."""
    if used := next((name for name, one in there.items() if one and not one & set(ours)), None):
        raise PermanentBackendError(
            f"the backend service {used} has endpoints that are not of this rollout: {min(there[used])}",
            remedy="name backend services that nothing else uses, or detach them",
        )
