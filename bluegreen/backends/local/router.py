"""The `Router` port for the one layer of a machine: `service`, the Services' addresses."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping

from bluegreen.backends.last_look import LastLook
from bluegreen.backends.local.proxy.proxy import Proxy
from bluegreen.backends.local.proxy.routes import SlotRoute
from bluegreen.core.snapshot import Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError

BUSY_POLL_S = 0.2
CALM_POLL_S = 1.0


class LocalRouter:
    """Keeps the promises of `Router`. `drives`: this process may write; others only look.

    `revisions` names the revision of each replica's address. It needs no preparing: a slot always leads to the ready
    replicas of the revision that it shows.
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
        self._has_preview = has_preview
        self._drives = drives
        self._seen = LastLook[RouterState | None](None)

    async def observe(self) -> RouterState:
        state: RouterState | None = None
        try:
            state = await self._look()
            return state
        finally:
            self._seen.look(state)

    async def prepare(self, targets: Collection[Target]) -> None:
        """Does nothing."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        if not self._drives:
            raise BackendError("only the process that drives a rollout changes its proxy")
        await self._proxy.point(slot, None if isinstance(revision, Nothing) else revision, if_version=if_version)

    async def changed(self) -> None:
        """Returns when the proxy is seen to differ from the last look, or cannot be seen: within a second."""
        seen = self._seen.wait()
        while True:
            drained = seen is None or seen.drained
            await asyncio.sleep(CALM_POLL_S if drained else BUSY_POLL_S)
            try:
                now = await self._look()
            except BackendError:
                if seen is not None:
                    return
                continue
            if now != seen:
                return

    async def _look(self) -> RouterState:
        active, version = self._proxy.route(Slot.ACTIVE)
        preview, preview_version = self._proxy.route(Slot.PREVIEW)
        # Counted after that, and not before: a request to a revision that had traffic until then would be overlooked.
        busy = [address for address, count in (await self._proxy.in_flight()).items() if count]
        known = self._revisions()
        in_flight = frozenset(known[one] for one in busy if one in known) - {_shown(active)}
        return RouterState(
            active=_shown(active),
            version=version,
            preview=_shown(preview) if self._has_preview else None,
            preview_version=preview_version if self._has_preview else None,
            drained=not in_flight,
            in_flight=in_flight,
            note=active.what if isinstance(active, Foreign) else "",
        )


def _shown(route: SlotRoute | Foreign) -> Shown:
    return route if isinstance(route, Foreign) else route.shows
