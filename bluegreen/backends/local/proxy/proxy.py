"""The proxy of one rollout: a Caddy whose configuration stays as it is, and a file for each slot, which is the switch.

Caddy restarts its servers for every change of its configuration, and a restarting server closes connections on which a
request has just arrived. Renaming a file loses none.
"""

from __future__ import annotations

import asyncio
import fcntl
import itertools
import logging
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path

from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.routes import SlotRoute, caddy_config, read_route
from bluegreen.backends.local.proxy.upgrade import GRACE_S, OldProxies
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.runtime.process import Process
from bluegreen.core.snapshot import Foreign, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict

log = logging.getLogger("bluegreen")

CHECK_S = 0.2
REFRESH_EVERY = 5
RETRY_S = 5.0
QUIET_S = 0.05
"""Whoever has read a slot's file before it changed is counted among the requests in flight only a moment later."""


class Proxy:
    """The proxy of a rollout's folder. Only the driver starts, stops or changes it; anybody may look.

    `pools` gives the addresses of each revision's ready replicas, now.
    """

    def __init__(self, folder: Path, pools: Callable[[], Mapping[RevisionId, Collection[str]]] = dict) -> None:
        self.caddy = Caddy(folder / "proxy")
        self._old = OldProxies(folder)
        self._pools = pools
        self._known: Process | None = None
        self._written_at = -QUIET_S

    async def close(self) -> None:
        """Lets go of it, and leaves it running."""
        await self.caddy.close()

    # Looking.

    def route(self, slot: Slot) -> tuple[SlotRoute | Foreign, str]:
        """Where the slot leads, and its version: the whole text of a file that is not ours."""
        try:
            text = self._file(slot).read_text(errors="replace")
        except FileNotFoundError:
            return SlotRoute("", self._old.revision(slot)), ""
        found = read_route(text)
        return found, found.version if isinstance(found, SlotRoute) else text

    async def listens_on(self) -> set[str]:
        """The addresses that it has taken, or those of an older version have."""
        return self.caddy.listens_on() | await self._old.listen_on()

    async def in_flight(self) -> Mapping[str, int]:
        """The number of requests under way to each replica's address. Raises `BackendError` while Caddy is down."""
        if self.caddy.running() is None and self._old.there():
            return await self._old.in_flight()
        self.caddy.must_run()
        loop = asyncio.get_running_loop()
        await asyncio.sleep(max(self._written_at + QUIET_S - loop.time(), 0))
        return await self.caddy.in_flight()

    # Changing.

    async def point(self, slot: Slot, revision: RevisionId | None, *, if_version: str) -> None:
        """Leads the slot to the revision's ready replicas; None: to nobody. New requests follow once this returns.

        Raises `Conflict`, changing nothing, when the slot's version is not `if_version` any more.
        """
        self.caddy.must_run()
        route = SlotRoute.new(revision, self._pools().get(revision, ()) if revision else ())
        if revision and not route.addresses:
            raise BackendError(f"revision {revision} has no ready replica")
        await self._replace(slot, route, if_version)
        await self.refresh()  # a replica may have gone in the meantime

    async def refresh(self) -> bool:
        """Each slot leads to the ready replicas of its revision, and to no others; False when a file cannot be written,
        which `supervise` tries again."""
        for slot in Slot:
            while (stale := self._stale(slot)) is not None:
                try:
                    await self._replace(slot, *stale)
                except Conflict:
                    continue
                except BackendError as error:
                    log.error("%s", error)
                    return False
        return True

    def _stale(self, slot: Slot) -> tuple[SlotRoute, str] | None:
        """What the slot should lead to instead, and the version that it has now; None when it is right."""
        found, version = self.route(slot)
        if isinstance(found, Foreign) or found.revision is None:
            return None
        wanted = SlotRoute.new(found.revision, self._pools().get(found.revision, ()))
        return None if found.addresses == wanted.addresses else (wanted, version)

    async def _replace(self, slot: Slot, route: SlotRoute, if_version: str) -> None:
        """Raises `Conflict`, or `BackendError` when the file cannot be written. Whoever is cancelled has an end, too:
        no write lands after this."""
        writing = asyncio.create_task(asyncio.to_thread(self._write, slot, route.text(), if_version))
        try:
            await asyncio.wait([writing])
        except asyncio.CancelledError:
            await asyncio.wait([writing])
            writing.exception()
            raise
        finally:
            self._written_at = asyncio.get_running_loop().time()
        try:
            writing.result()
        except OSError as error:
            raise BackendError(f"{self._file(slot)} cannot be written: {error.strerror}") from error

    def _write(self, slot: Slot, text: str, if_version: str) -> None:
        """Compares and replaces in one piece, whoever else writes, and whatever becomes of this machine."""
        folder = os.open(self.caddy.folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)
            if self.route(slot)[1] != if_version:
                raise Conflict(f"the {slot} slot changed since it was read")
            new = self.caddy.folder / f"{slot.value}.new"
            with new.open("w") as file:
                file.write(text)
                file.flush()
                os.fsync(file.fileno())
            new.rename(self._file(slot))
            os.fsync(folder)
        finally:
            os.close(folder)

    def _file(self, slot: Slot) -> Path:
        return self.caddy.folder / slot.value

    # Keeping it alive.

    async def start(self, listen: Mapping[Slot, str], trusted_proxies: Sequence[str] = ()) -> None:
        """Adopts the proxy that runs, or starts it, and brings its configuration up to date. Raises `BackendError`.

        A slot that nobody listens for is emptied, whatever it showed. Proxies of an older version go on until this one
        serves what they do, and are gone when this returns.
        """
        for slot in Slot:
            found, version = self.route(slot)  # without its file Caddy writes a line of log for each request
            shown = found.revision if isinstance(found, SlotRoute) else None
            if slot not in listen and (shown or isinstance(found, Foreign)):
                await self._replace(slot, SlotRoute.new(None), version)
            elif not version:
                await self._replace(slot, SlotRoute.new(shown, self._pools().get(shown, ()) if shown else ()), version)
        await self.refresh()
        wanted = caddy_config(listen, trusted_proxies)
        if self._known is not None and not process.alive(self._known):
            process.exit_code(self._known)
        self._known = self.caddy.running()
        if self._known is None:
            self.caddy.save_config(wanted)
            self._known = await self.caddy.start()
        elif await self.caddy.config() != wanted:
            self.caddy.save_config(wanted)
            await self.caddy.replace(wanted)
        if self._old.there():
            log.warning("the proxies of an older version in %s are replaced", self.caddy.folder.parent)
            await self._old.stop(GRACE_S)

    async def supervise(self, listen: Mapping[Slot, str], trusted_proxies: Sequence[str] = ()) -> None:
        """For ever: starts it again when it dies, and keeps the slots on replicas that are there."""
        for check in itertools.count(1):
            await asyncio.sleep(CHECK_S)
            try:
                # Whoever changes a pool refreshes at once: this is for what went wrong then.
                right = check % REFRESH_EVERY > 0 or await self.refresh()
                if self._known is None or not process.alive(self._known):
                    log.warning("the proxy in %s died, and is started again", self.caddy.folder)
                    await self.start(listen, trusted_proxies)
            except Exception as error:  # whatever it is: nobody else would start the proxy again
                log.error("%s", error)
                right = False
            if not right:
                await asyncio.sleep(RETRY_S)

    async def stop(self, grace_s: float) -> None:
        """Ends it as soon as what it has in hand is done, or the grace period is over."""
        await self._old.stop(grace_s)
        if (running := self.caddy.running()) is not None:
            await process.stop(running, grace_s)
