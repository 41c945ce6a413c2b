"""The reverse proxy of one rollout: a Caddy process with a fixed configuration.

Caddy reads its upstreams from two route files, one for active traffic and one for preview traffic. Traffic is switched
by atomically replacing a route file, which loses no requests. Changing Caddy's configuration instead would restart its
servers, and a restarting server closes connections on which a request has just arrived.
"""

from __future__ import annotations

import asyncio
import fcntl
import logging
import os
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from bluegreen.backends.local.proxy import executable
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.routes import SlotRoute, caddy_config, read_route
from bluegreen.backends.local.proxy.upgrade import GRACE_S, OldProxies
from bluegreen.backends.local.runtime import process
from bluegreen.backends.local.runtime.process import Process
from bluegreen.core.snapshot import Foreign, Slot
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict

log = logging.getLogger("bluegreen")

SAFETY_CHECK_S = 120.0
"""Seconds between checks of the routes while nothing is known to have changed."""
RETRY_S = 5.0
PAUSE_S = 0.1
"""Seconds between a failure and its repair, so that a Caddy that keeps crashing cannot occupy a core."""
QUIET_S = 0.05
"""Seconds to wait after a switch before counting in-flight requests. A request is counted just after it is routed."""


class Proxy:
    """Controls the Caddy reverse proxy of the rollout whose state is in `folder`.

    Any process may read the routes. Only the supervisor, the process that holds the rollout's lock, may change them.
    `pools` is a function that returns the current addresses of each revision's ready replicas.
    """

    def __init__(self, folder: Path, pools: Callable[[], Mapping[RevisionId, Collection[str]]] = dict) -> None:
        self.caddy = Caddy(folder / "proxy")
        self._old = OldProxies(folder)
        self._pools = pools
        self._process: Process | None = None
        self._written_at = -QUIET_S
        self._needs_check = asyncio.Event()
        self.is_used = True
        """False if the rollout has no `service` router and Caddy is not running, so no request passes through it."""

    async def close(self) -> None:
        """Release this object's resources. The proxy keeps running."""
        await self.caddy.close()

    # Reading the state.

    def route(self, slot: Slot) -> tuple[SlotRoute | Foreign, str]:
        """Read the active or preview route (`slot`) from its file. Return it with its concurrency token.

        The token works like a resourceVersion: pass it as `if_version` to change the route. If the file was edited by
        hand, a `Foreign` marker is returned instead of a route, and the token is the file's whole text.
        """
        try:
            text = self._file(slot).read_text(errors="replace")
        except FileNotFoundError:
            return SlotRoute("", self._old.revision(slot)), ""
        route = read_route(text)
        return route, route.version if isinstance(route, SlotRoute) else text

    def route_files(self) -> list[Path]:
        """Return every file that `route` reads, so that a caller can wait for a change."""
        return [self._file(slot) for slot in Slot]

    async def listens_on(self) -> set[str]:
        """Return the addresses that the rollout's proxy listens on, including proxies left running by bluegreen 0.1."""
        return self.caddy.listens_on() | await self._old.listens_on()

    async def in_flight(self) -> Mapping[str, int]:
        """Return the number of in-flight requests per replica address. Raises `BackendError` if Caddy is down."""
        if self.caddy.running() is None and self._old.exist():
            return await self._old.in_flight()
        self.caddy.must_run()
        loop = asyncio.get_running_loop()
        await asyncio.sleep(max(self._written_at + QUIET_S - loop.time(), 0))
        return await self.caddy.in_flight()

    # Changing routes.

    async def point(self, slot: Slot, revision: RevisionId | None, *, if_version: str) -> None:
        """Send active or preview traffic (`slot`) to the revision's ready replicas, or nowhere if `revision` is None.

        New requests use the new route as soon as this returns. `if_version` is the concurrency token that was read with
        the route. If the route has changed since then, this raises `Conflict` and changes nothing.
        """
        self.caddy.must_run()
        route = SlotRoute.new(revision, self._pools().get(revision, ()) if revision else ())
        if revision and not route.addresses:
            raise BackendError(f"cannot route traffic to revision {revision}: it has no ready replica")
        await self._replace(slot, route, if_version)
        await self.refresh()  # a replica may have stopped in the meantime

    async def refresh(self) -> bool:
        """Update the active and preview routes, so that each lists exactly the ready replicas of its revision.

        Returns False if a route file cannot be written. `supervise` retries in that case.
        """
        try:
            for slot in Slot:
                while (stale := self._corrected_route(slot)) is not None:
                    with suppress(Conflict):
                        await self._replace(slot, *stale)
        except BaseException as error:
            self._needs_check.set()
            if not isinstance(error, BackendError):
                raise
            log.error("%s", error)
            return False
        return True

    def _corrected_route(self, slot: Slot) -> tuple[SlotRoute, str] | None:
        """Check whether the active or preview route (`slot`) still lists exactly its revision's ready replicas.

        Return None if it needs no update. Otherwise return the updated route, and the concurrency token with which to
        write it.
        """
        route, version = self.route(slot)
        if isinstance(route, Foreign) or route.revision is None:
            return None
        desired = SlotRoute.new(route.revision, self._pools().get(route.revision, ()))
        return None if route.addresses == desired.addresses else (desired, version)

    async def _replace(self, slot: Slot, route: SlotRoute, if_version: str) -> None:
        """Write the file of the active or preview route (`slot`), if its concurrency token is still `if_version`.

        Raises `Conflict` if the token differs, and `BackendError` if the write fails.

        On cancellation this waits for the write to finish, so no write can land after the call has ended.
        """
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
            raise BackendError(f"cannot write {self._file(slot)}: {error.strerror}") from error

    def _write(self, slot: Slot, text: str, if_version: str) -> None:
        """Atomically replace the active or preview route file with `text`.

        Raises `Conflict` if the file's concurrency token is not `if_version`. A file lock protects against concurrent
        writers, and fsync against power loss.
        """
        folder = os.open(self.caddy.folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            fcntl.flock(folder, fcntl.LOCK_EX)
            if self.route(slot)[1] != if_version:
                raise Conflict(f"another writer changed the {slot} route after it was read")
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

    # Supervision.

    async def start(self, listen: Mapping[Slot, str], trusted_proxies: Sequence[str] = ()) -> None:
        """Start the proxy or adopt the running one, and update its configuration. Raises `BackendError` on failure.

        `listen` has the listen addresses for active and preview traffic. If either has no address, its route is
        cleared. Proxies left running by bluegreen 0.1 keep serving until this proxy has the same routes, and are
        stopped before this returns.
        """
        for slot in Slot:
            route, version = self.route(slot)  # each slot needs a file, or Caddy logs an error for every request
            shown = route.revision if isinstance(route, SlotRoute) else None
            if slot not in listen and (shown or isinstance(route, Foreign)):
                await self._replace(slot, SlotRoute.new(None), version)
            elif not version:
                await self._replace(slot, SlotRoute.new(shown, self._pools().get(shown, ()) if shown else ()), version)
        await self.refresh()
        program = await asyncio.to_thread(executable.choose_and_store, self.caddy.folder.parent)
        desired = caddy_config(listen, trusted_proxies)
        if self._process is not None and not process.alive(self._process):
            process.exit_code(self._process)
        self._process = self.caddy.running()
        if self._process is None:
            self.caddy.save_config(desired)
            self._process = await self.caddy.start(program)
        elif await self.caddy.config() != desired:
            self.caddy.save_config(desired)
            await self.caddy.replace(desired)
        if self._old.exist():
            log.warning("replacing the proxy processes that an older bluegreen started in %s", self.caddy.folder.parent)
            await self._old.stop(GRACE_S)

    async def supervise(self, listen: Mapping[Slot, str], trusted_proxies: Sequence[str] = ()) -> None:
        """Restart the proxy whenever it dies, and keep its routes pointed at ready replicas. Runs until cancelled."""
        while True:
            self._needs_check.clear()
            try:
                if self._process is None or not process.alive(self._process):
                    log.warning("the Caddy proxy with state directory %s exited; restarting it", self.caddy.folder)
                    await self.start(listen, trusted_proxies)
                # Code that changes a pool calls refresh() itself. This call repairs a refresh that failed.
                await self.refresh()
            except Exception as error:  # this loop must survive any error, because nothing else restarts the proxy
                log.error("%s", error)
                self._needs_check.set()
            if self._needs_check.is_set():
                await asyncio.sleep(RETRY_S)
            else:
                await self._wait_for_trouble()

    async def _wait_for_trouble(self) -> None:
        """Wait until Caddy exits or a refresh fails, for at most `SAFETY_CHECK_S` seconds."""
        waits: list[asyncio.Task[object]] = [asyncio.create_task(self._needs_check.wait())]
        if self._process is not None:
            waits.append(asyncio.create_task(process.exited(self._process)))
        try:
            await asyncio.wait(waits, timeout=SAFETY_CHECK_S, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for wait in waits:
                wait.cancel()
            await asyncio.wait(waits)
        await asyncio.sleep(PAUSE_S)

    async def stop(self, grace_s: float) -> None:
        """Stop the proxy once its in-flight requests have finished, or after `grace_s` seconds."""
        await self._old.stop(grace_s)
        if (running := self.caddy.running()) is not None:
            await process.stop(running, grace_s)
