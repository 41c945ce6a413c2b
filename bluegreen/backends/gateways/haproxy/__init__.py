"""The `haproxy` router. Each running revision has an HAProxy backend, and one map entry selects the live one.

    clients -> frontend -> use_backend, from the map -> one of `backends` -> the replicas of one revision

All changes go through the stats socket, so HAProxy is never reloaded.
See docs/reference/routers/proxies.md for the required HAProxy configuration.
"""

from __future__ import annotations

import sys
from collections.abc import Collection, Mapping
from typing import Final

from attrs import evolve

from bluegreen.backends.gateways.haproxy import pools
from bluegreen.backends.gateways.haproxy.map_file import MapEntry, MapRoutes, RoutingMap
from bluegreen.backends.gateways.haproxy.pools import Pool
from bluegreen.backends.gateways.haproxy.preservation import HAProxyRules
from bluegreen.backends.gateways.haproxy.runtime import Runtime, RuntimeConnection
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Nothing, RouterState, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.options import OptionReader, matching

_SOCKET: Final = matching(
    r"/\S+|(\[[0-9a-fA-F:.]+\]|[A-Za-z0-9_.-]+):\d{1,5}",
    "the address of HAProxy's stats socket",
    "use the path after `stats socket` in the configuration, or host:port",
)
_MAP: Final = matching(
    r"[^\s;\\]+",
    "the name of the map that HAProxy's frontends use",
    "copy the name from map(...) in HAProxy's configuration",
)


class HAProxy:
    """A router for one HAProxy process.

    Options: `socket` is the path or `host:port` of the stats socket. `map` is the name of the map that the frontends
    use. `backends` lists the backends that the router may fill with replicas.
    """

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        self._runtime = Runtime(options.required("socket", _SOCKET))
        self._map = RoutingMap(options.required("map", _MAP))
        self._backends = options.unique_names(
            "backends",
            r"[A-Za-z0-9_.:-]+",
            range(2, sys.maxsize),
            "a list of two or more HAProxy backends",
            "use the backend names from HAProxy's configuration, such as [shop-1, shop-2, shop-3]; "
            "three are usually enough",
        )
        options.finish()
        self.name = layer.name
        self._has_preview = bool(layer.rollout.strategy.preview_service)
        self._seen: dict[RevisionId, str] = {}
        """The backend of each revision that was in the map, most recently active first. HAProxy can lose its map."""

    async def observe(self) -> RouterState:
        async with self._runtime.connected() as haproxy:
            entry, backends = await self._read(haproxy)
            stragglers = list[str]()
            if entry.routes.older:  # rules for newer revisions do not count, because a rollback must converge
                stragglers = (await HAProxyRules.read(haproxy, self._map, entry, backends)).stragglers(entry.routes)
            return self._state(entry.routes, entry.version, backends, stragglers)

    async def prepare(self, targets: Collection[Target]) -> None:
        desired = {target.revision: target.addresses for target in targets}
        async with self._runtime.connected() as haproxy:
            entry, backends = await self._read(haproxy)
            self._seen = {revision: name for revision, name in self._seen.items() if revision in desired}
            user_rules = await HAProxyRules.read(haproxy, self._map, entry, backends)
            new = self._assign(entry.routes, desired, backends, backends)
            known = {
                revision: addresses
                for revision, addresses in desired.items()
                if revision in self._seen or (revision in new.pools and backends[new.pools[revision]].holds(addresses))
            }
            slots = list(Slot) if self._has_preview else [Slot.ACTIVE]
            try:
                if known != desired:
                    for name in self._backends:  # raises for a backend that has been removed
                        await pools.read(haproxy, name)
                    user_rules.require_safe_release(entry.routes, backends, slots)
            except PermanentBackendError:
                if self._may_have_lost_live_revision(entry, desired.keys()):
                    usable = user_rules.takeover_backends(entry.routes, backends, slots)
                    new = self._assign(entry.routes, desired, backends, usable)
                else:
                    new = self._assign(entry.routes, known, backends, backends)
                await self._apply(haproxy, entry, new, desired, backends, keep=backends.keys())
                if desired.keys() - new.pools.keys():
                    raise
            else:
                keep = {rule.backend for rule in user_rules.rules}
                await self._apply(haproxy, entry, new, desired, backends, keep=keep)
        if unassigned := sorted(desired.keys() - new.pools.keys()):
            message = (
                f"no HAProxy backend is free for revision {unassigned[0]}: other revisions use {', '.join(backends)}"
            )
            remedy = (
                "add a backend to HAProxy's configuration and to the router option `backends`, "
                "or wait until an old revision is scaled down"
            )
            raise BackendError(f"{message} ({remedy})")

    def _may_have_lost_live_revision(self, entry: MapEntry, running: Collection[RevisionId]) -> bool:
        """Return True if the router cannot tell a first release from a restart of HAProxy without saved state.

        That is the case if the map is unchanged since HAProxy started, no running revision is active, and this
        process remembers no revision that the map lacks.
        """
        remembered = (self._seen.keys() & running) - entry.routes.pools.keys()
        return entry.generation == 0 and entry.routes.shown(Slot.ACTIVE) not in running and not remembered

    def _assign(
        self,
        routes: MapRoutes,
        desired: Mapping[RevisionId, Collection[str]],
        backends: Mapping[str, Pool],
        usable: Collection[str],
    ) -> MapRoutes:
        """Return `routes` with an HAProxy backend assigned to each revision that is `desired` or gets traffic.

        The active and preview routes are unchanged. If the map was lost or edited manually, a revision gets the backend
        that contains its replicas, or else the one that it had. Otherwise it gets a free one of `usable`, if any.
        """
        shown = {routes.active, routes.preview}
        kept = {revision: name for revision, name in routes.pools.items() if revision in desired or name in shown}
        for revision in dict.fromkeys((*self._seen, *sorted(desired))):
            if revision in kept or revision not in desired:
                continue
            free = [name for name in backends if name not in kept.values()]
            candidates = [name for name in free if backends[name].holds(desired[revision])]
            idle_first = sorted(usable, key=lambda name: backends[name].sessions)
            candidates += [
                name for name in (self._seen.get(revision, ""), *idle_first) if name in free and name not in shown
            ]
            if candidates:
                kept[revision] = candidates[0]
        return evolve(routes, pools=kept)

    async def _apply(
        self,
        haproxy: RuntimeConnection,
        entry: MapEntry,
        new: MapRoutes,
        desired: Mapping[RevisionId, Collection[str]],
        backends: Mapping[str, Pool],
        *,
        keep: Collection[str],
    ) -> None:
        """Write the `new` assignment, fill its backends with the `desired` addresses, and empty the unused backends.

        A backend in `keep` is emptied only if the map assigned it to a revision, because its servers may be the user's.
        """
        if new != entry.routes:
            await self._map.write(haproxy, entry, new)
            self._seen.update(new.pools)
        shown = {new.active, new.preview}
        errors = list[PermanentBackendError]()
        for revision, name in new.pools.items():
            if revision in desired:
                try:
                    await pools.fill(haproxy, backends[name], desired[revision], live=name in shown)
                except PermanentBackendError as error:  # the live revision may be one of the others
                    errors.append(error)
        if errors:
            raise errors[0]
        for name in backends.keys() - shown - set(new.pools.values()):
            if name not in keep or name in entry.routes.pools.values():
                await pools.fill(haproxy, backends[name], (), live=False)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        async with self._runtime.connected() as haproxy:
            entry, _ = await self._read(haproxy)
            if entry.version != if_version:
                raise Conflict(f"HAProxy's map {self._map.name} changed since it was read")
            if not isinstance(revision, Nothing) and revision not in entry.routes.pools:
                raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
            await self._map.write(haproxy, entry, entry.routes.pointed(slot, revision))

    async def _read(self, haproxy: RuntimeConnection) -> tuple[MapEntry, dict[str, Pool]]:
        """Read the current routing from HAProxy's map, and the state of the router's backends.

        The map records which HAProxy backend holds each revision. Backends that are not listed in the router's
        `backends` option, or no longer exist, are dropped from that assignment.
        """
        entry = await self._map.read(haproxy)
        backends = dict[str, Pool]()
        errors = list[PermanentBackendError]()
        for name in self._backends:
            try:
                backends[name] = await pools.read(haproxy, name)
            except PermanentBackendError as error:
                errors.append(error)
        known = {revision: name for revision, name in entry.routes.pools.items() if name in backends}
        active = {revision: name for revision, name in known.items() if name == entry.routes.active}
        self._seen = active | self._seen | known
        if errors and not self._seen:  # otherwise the remaining backends must stay usable for a rollback
            raise errors[0]
        return evolve(entry, routes=evolve(entry.routes, pools=known)), backends

    def _state(
        self, routes: MapRoutes, version: str, backends: Mapping[str, Pool], stragglers: list[str]
    ) -> RouterState:
        live = backends.get(routes.active)
        waiting = [
            f"HAProxy is not routing to {server.address} of revision {revision}: {server.status}"
            for revision, name in sorted(routes.pools.items())
            for server in backends[name].servers
            if server.used and not server.up
        ]
        return RouterState(
            active=routes.shown(Slot.ACTIVE),
            version=version,
            preview=routes.shown(Slot.PREVIEW) if self._has_preview else None,
            converged=(live is None or bool(live.up)) and not stragglers,
            prepared=frozenset(Target(revision, backends[name].up) for revision, name in routes.pools.items()),
            drained=not any(pool.sessions for pool in backends.values() if pool is not live),
            in_flight=frozenset(
                revision for revision, name in routes.pools.items() if name != routes.active and backends[name].sessions
            ),
            note="; ".join(stragglers + waiting),
            _warning="; ".join(stragglers),
        )
