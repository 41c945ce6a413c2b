"""The local backend's router, which switches traffic in the Caddy proxy that listens on the Services' addresses.

A RolloutPolicy refers to this type of router as `service`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping

from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.local.gateways import NOT_THE_SUPERVISOR
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import SlotRoute
from bluegreen.backends.local.proxy.unknown_replicas import only_unknown_replicas_serve
from bluegreen.backends.local.state.watch import RESYNC_S
from bluegreen.core.outages import UNKNOWN_REPLICAS_NOTE
from bluegreen.core.snapshot import Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError
from bluegreen.io.file_watch import FileWatch
from bluegreen.io.processes import exited

DRAINING_POLL_S = 0.2
IDLE_POLL_S = 1.0


class LocalRouter:
    """A router that switches traffic in the local Caddy proxy. It is read-only unless `drives` is True.

    `revisions` is a function that returns the revision of each replica, keyed by address. Unlike some routers, this one
    needs no setup for a new revision: it routes directly to the addresses of the ready replicas.
    """

    def __init__(
        self,
        name: str,
        proxy: Proxy,
        revisions: Callable[[], Mapping[str, RevisionId]],
        *,
        has_preview: bool,
        drives: bool,
    ) -> None:
        self.name = name
        self._proxy = proxy
        self._revisions = revisions
        self.has_preview = has_preview
        self._drives = drives
        self.resync_s = RESYNC_S if drives else None  # without a supervisor, nothing reports a replica's crash
        self._seen = LastObserved[RouterState | None](None)

    async def observe(self) -> RouterState:
        state: RouterState | None = None
        try:
            state = await self._read_state()
            return state
        finally:
            self._seen.observe(state)

    async def prepare(self, targets: Collection[Target]) -> None:
        """Do nothing. Some routers must set up a backend for a revision before routing to it; this one need not."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if not self._drives:
            raise BackendError(NOT_THE_SUPERVISOR)
        await self._proxy.point(slot, None if isinstance(revision, Nothing) else revision, if_version=if_version)

    async def changed(self) -> None:
        """Wait until the proxy's state changes or can no longer be read.

        A change of a route, Caddy's exit and the end of a drain are noticed within one second. A new request to a
        revision without live traffic raises no event. It can only delay a scale-down, before which the engine observes.
        """
        seen = self._seen.wait()
        while True:
            if seen is None:
                await asyncio.sleep(IDLE_POLL_S)
            elif seen.drained:
                await self._wait_for_event(seen)
            else:
                await asyncio.sleep(DRAINING_POLL_S)
            try:
                state = await self._read_state()
            except BackendError:
                if seen is not None:
                    return
                continue
            if state != seen:
                return

    async def _wait_for_event(self, seen: RouterState) -> None:
        """Wait until a route file may have changed since `seen` was read, or Caddy has exited."""
        with FileWatch(self._proxy.route_files()) as files:
            running = self._proxy.caddy.running()
            if running is None:
                return await asyncio.sleep(IDLE_POLL_S)
            if all(self._proxy.route(slot)[1] == seen.token(slot) for slot in Slot if self._reports(slot)):
                exit_wait = asyncio.create_task(exited(running))
                exit_wait.add_done_callback(files.wake)
                try:
                    await files.changed
                finally:
                    exit_wait.cancel()
                    await asyncio.wait([exit_wait])
        await asyncio.sleep(DRAINING_POLL_S)  # lets an editor finish writing
        if self._drives:
            await self._proxy.refresh()  # the engine does not see an edit that changes only the addresses

    def _reports(self, slot: Slot) -> bool:
        return slot is Slot.ACTIVE or self.has_preview

    async def _read_state(self) -> RouterState:
        active, version = self._proxy.route(Slot.ACTIVE)
        preview, preview_version = self._proxy.route(Slot.PREVIEW)
        # Count requests after reading the routes. Otherwise one to the previously active revision could be missed.
        busy = [address for address, count in (await self._proxy.in_flight()).items() if count]
        known = self._revisions()
        in_flight = frozenset(known[address] for address in busy if address in known) - {_shown(active)}
        return RouterState(
            active=_shown(active),
            version=version,
            preview=_shown(preview) if self.has_preview else None,
            preview_version=preview_version if self.has_preview else None,
            drained=not in_flight,
            in_flight=in_flight,
            note=_note(active, known),
        )


def _note(active: SlotRoute | Foreign, known: Collection[str]) -> str:
    if isinstance(active, Foreign):
        return active.what
    return UNKNOWN_REPLICAS_NOTE if only_unknown_replicas_serve(active, known) else ""


def _shown(route: SlotRoute | Foreign) -> Shown:
    return route if isinstance(route, Foreign) else route.shows
