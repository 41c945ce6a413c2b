"""HAProxy, in front of the replicas: a backend for each revision that runs, and one map entry that says which is live.

    clients -> frontend -> use_backend, as the map says -> one of `backends` -> the replicas of one revision

All of it goes over the stats socket: nothing is reloaded. What the configuration must have is in docs/gateways.md.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping
from typing import Final

from attrs import evolve

from bluegreen.backends.gateways.haproxy import pools
from bluegreen.backends.gateways.haproxy.map_file import MapEntry, MapRoutes, RoutingMap
from bluegreen.backends.gateways.haproxy.pools import Pool
from bluegreen.backends.gateways.haproxy.runtime import Runtime, RuntimeConnection
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict
from bluegreen.ports.options import OptionReader, matching

_SOCKET: Final = matching(
    r"/\S+|(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_.-]+):\d{1,5}",
    "the address of HAProxy's stats socket",
    "use the path after `stats socket` in the configuration, or host:port",
)
_MAP: Final = matching(
    r"[^\s;\\]+", "the name of the map that HAProxy's frontends use", "copy it from map(...) in the configuration"
)


class HAProxy:
    """One HAProxy process. Its options: `socket`, the path of its stats socket, or `host:port`; `map`, the name of the
    map that its frontends ask; `backends`, which it may fill with replicas."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        self._runtime = Runtime(options.required("socket", _SOCKET))
        self._switch = RoutingMap(options.required("map", _MAP))
        self._backends = options.unique_names(
            "backends",
            r"[A-Za-z0-9_.:-]+",
            range(2, sys.maxsize),
            "a list of two or more HAProxy backends",
            "use their names from the configuration; three are usually enough, for example [shop-1, shop-2, shop-3]",
        )
        options.finish()
        self.name = layer.name
        self._has_preview = bool(layer.rollout.strategy.preview_service)

    async def observe(self) -> RouterState:
        async with self._runtime.connected() as haproxy:
            entry = await self._entry(haproxy)
            return self._state(entry.routes, entry.version, await self._pools(haproxy))

    async def prepare(self, targets: Collection[Target]) -> None:
        wanted = {one.revision: one.addresses for one in targets}
        async with self._runtime.connected() as haproxy:
            entry = await self._entry(haproxy)
            there = await self._pools(haproxy)
            new = _assigned(entry.routes, wanted, there)
            if new != entry.routes:
                await self._switch.write(haproxy, entry, new)
            shown = {new.active, new.preview}
            assigned = set(new.pools.values())
            for revision, name in new.pools.items():
                if revision in wanted:
                    await pools.fill(haproxy, there[name], wanted[revision], live=name in shown)
            for name in there.keys() - shown - assigned:
                await pools.fill(haproxy, there[name], (), live=False)
        if left := sorted(wanted.keys() - new.pools.keys()):
            message = f"no backend of HAProxy is free for revision {left[0]}: {', '.join(there)} have others"
            raise BackendError(f"{message} (add one to its configuration and to `backends`, or wait until one is gone)")

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        async with self._runtime.connected() as haproxy:
            entry = await self._entry(haproxy)
            if entry.version != if_version:
                raise Conflict(f"HAProxy's map {self._switch.name} changed since it was read")
            if not isinstance(revision, Nothing) and revision not in entry.routes.pools:
                raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
            await self._switch.write(haproxy, entry, entry.routes.pointed(slot, revision))

    async def _entry(self, haproxy: RuntimeConnection) -> MapEntry:
        """What the map says; a backend that is no longer among the options has no revision."""
        entry = await self._switch.read(haproxy)
        known = {one: name for one, name in entry.routes.pools.items() if name in self._backends}
        return evolve(entry, routes=evolve(entry.routes, pools=known))

    async def _pools(self, haproxy: RuntimeConnection) -> dict[str, Pool]:
        return {name: await pools.look(haproxy, name) for name in self._backends}

    def _state(self, routes: MapRoutes, version: str, there: Mapping[str, Pool]) -> RouterState:
        live = there.get(routes.active)
        waiting = [
            f"HAProxy sends nothing to {server.address} of revision {revision}: {server.status}"
            for revision, name in sorted(routes.pools.items())
            for server in there[name].servers
            if server.used and not server.up
        ]
        return RouterState(
            active=routes.shown(Slot.ACTIVE),
            version=version,
            preview=routes.shown(Slot.PREVIEW) if self._has_preview else None,
            converged=live is None or bool(live.up),
            prepared=frozenset(Target(one, there[name].up) for one, name in routes.pools.items()),
            drained=not any(one.sessions for one in there.values() if one is not live),
            in_flight=frozenset(
                one for one, name in routes.pools.items() if name != routes.active and there[name].sessions
            ),
            note="; ".join(waiting),
        )


def _assigned(routes: MapRoutes, wanted: Mapping[RevisionId, Collection[str]], there: Mapping[str, Pool]) -> MapRoutes:
    """The same slots, and a backend for each revision that is wanted or shown, as far as there are any.

    One that holds a revision's replicas already is its own, though the map does not say so: the map was lost, or edited
    by hand.
    """
    shown = {routes.active, routes.preview}
    kept = {one: name for one, name in routes.pools.items() if one in wanted or name in shown}
    free = sorted((one for one in there.values() if one.name not in kept.values()), key=lambda one: one.sessions)
    for revision in sorted(set(wanted) - set(kept)):
        mine = [one for one in free if one.holds(wanted[revision])] or [one for one in free if one.name not in shown]
        if mine:
            kept[revision] = mine[0].name
            free.remove(mine[0])
    return evolve(routes, pools=kept)
