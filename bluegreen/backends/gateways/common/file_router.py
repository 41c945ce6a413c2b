"""The base class for routers whose proxy is configured by a file: nginx, Envoy and Traefik.

For a file called `shop.conf`, a request takes this path. `shop_active` and `shop_preview` are defined in the file, and
so is one upstream (a group of replicas) for each revision, such as `shop-9d8f7c`:

    the proxy's own routes -> `shop_active` or `shop_preview` -> the upstream of one revision -> its replicas

Each write changes only these entries, and replaces the file atomically. A file with other content gets no new revision.
The writer holds a lock file in the same directory. Before it switches traffic, it checks that the file has not changed
since it was read, so manual edits are detected too. The router queries the proxy to find out which routes it has
loaded.
"""

from __future__ import annotations

import asyncio
import fcntl
import hashlib
import logging
import os
import re
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Collection, Generator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Final

from attrs import evolve, frozen

from bluegreen.backends.gateways.common.file_replacement import lost_by_replacing, renew_link, replace_content
from bluegreen.backends.gateways.common.file_routes import (
    EntryNames,
    FileRoutes,
    LoadedRoutes,
    is_replica_address,
    new_stamp,
)
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.options import SETTLE_SECONDS, OptionReader, matching

ANSWER_S: Final = 4.0
"""Timeout for one request to the proxy's API, in seconds."""
LOCK_S: Final = 4.0
"""Timeout for acquiring the lock file, in seconds."""
LATE_S: Final = 10.0
"""If the proxy has not loaded the file after this many seconds, it may have missed the write. The writer may have
crashed, or failed to trigger a reload. This also limits the wait for `is_reloading`, which can be wrong."""
_INITIAL_CONFIGURATION: Final = "the initial configuration for this router in docs/reference/routers/proxies.md"
type DirectRoutes = Mapping[str, Sequence[str]]
"""For each upstream that the user's rules name directly, the descriptions of those rules."""
log = logging.getLogger("bluegreen")


@frozen
class _FileState:
    text: str
    routes: FileRoutes
    version: str
    age_s: float


class FileRouter(ABC):
    """A router for one proxy that reads its routes from a file. The file must belong to this rollout alone.

    The file's name, without its extension, prefixes all route names. A subclass implements the file format and the
    query for the loaded routes.
    """

    _SLOT_PREFIX = ""  # precedes the name of a slot in the user's configuration

    def __init__(
        self, layer: RouterContext, options: OptionReader, api: JsonApi, *, like: str, settle_s: float
    ) -> None:
        """Read the options that all file-based routers share.

        `like` is an example path for error messages, and the configured file must have the same extension. `settle_s`
        is the default for the `settleSeconds` option.
        """
        name = rf"/([^\s;]*/)?[A-Za-z][A-Za-z0-9_]*{re.escape(Path(like).suffix)}"
        remedy = f"use a path like {like}; the file name becomes part of route names, so use only letters, digits and _"
        self._file = Path(options.required("file", matching(name, "the path of the file that the proxy reads", remedy)))
        self._settle_s = options.optional("settleSeconds", SETTLE_SECONDS, settle_s)
        options.finish()
        self.name = layer.name
        self._api = api
        self._names = EntryNames(self._file.stem)
        self._has_preview = bool(layer.rollout.strategy.preview_service)
        self._loaded: tuple[tuple[str, ...], float] = (), 0.0
        """The mark that the proxy had loaded at the last observation, and when that mark was first seen."""
        self._reloaded: tuple[str, ...] | None = None
        """The mark of the last file that the proxy was seen to have finished loading."""
        self._no_direct_routes: tuple[str, ...] | None = None
        """The mark of the last file for whose revisions the proxy was found to have no direct routes."""
        self._searched_upstream = ""
        """The user's upstream whose direct routes have been reported."""

    @abstractmethod
    def render(self, routes: FileRoutes, text: str = "") -> str:
        """Return the file content `text` with the router's own entries changed to `routes`."""

    @abstractmethod
    def parse(self, text: str) -> FileRoutes:
        """Parse the file content. Raises `ValueError`, `LookupError` or `TypeError` if its format is wrong."""

    @abstractmethod
    async def in_force(self) -> LoadedRoutes:
        """Query the proxy for the routes that it currently uses."""

    @abstractmethod
    async def direct_routes(self, pools: Collection[str]) -> DirectRoutes:
        """Find the user's rules that name one of `pools` directly, and so ignore a switch."""

    async def check(self) -> None:  # noqa: B027
        """Raise `BackendError` if the proxy would not be able to load a new file."""

    async def check_written(self) -> None:  # noqa: B027
        """Raise `BackendError` if the proxy cannot load the new file. The old one is then restored."""

    def needs_reload(self, old: FileRoutes, new: FileRoutes, direct: Collection[str]) -> bool:
        """Return True if the proxy must load this change now. `direct` are the upstreams with direct routes."""
        return True

    def reload(self) -> None:
        """Make the proxy load the new file. By default, the proxy watches the file's directory."""
        with self._translating_file_errors():
            renew_link(self._file)

    def is_reloading(self) -> bool:
        """Return True if a part of the proxy may still accept connections with earlier routes than it reports."""
        return False

    def busy_pools(self, routes: FileRoutes, loaded: LoadedRoutes, loaded_for_s: float) -> frozenset[str]:
        """Return the upstreams that clients may still use. The proxy has had `routes` for at least `loaded_for_s`."""
        return loaded.busy or frozenset()

    async def close(self) -> None:
        """Close the connections to the proxy."""
        await self._api.close()

    async def observe(self) -> RouterState:
        file = self._read()
        loaded = await self.in_force()
        routes = file.routes
        at_s = asyncio.get_running_loop().time()
        is_loaded = loaded.mark == routes.mark
        if is_loaded and not self._loaded[0]:  # waiting again in each new process would restart scale-down delays
            self._loaded = loaded.mark, at_s - max(file.age_s - LATE_S, 0.0)
        elif loaded.mark != self._loaded[0]:
            self._loaded = loaded.mark, at_s
        loaded_for_s = at_s - self._loaded[1] if is_loaded else 0.0
        if is_loaded and self._reloaded != loaded.mark and (loaded_for_s > LATE_S or not self.is_reloading()):
            self._reloaded = loaded.mark
        is_reloaded = is_loaded and self._reloaded == loaded.mark
        settled = is_reloaded and loaded_for_s >= self._settle_s
        busy = self.busy_pools(routes, loaded, loaded_for_s if is_reloaded else 0.0) - {routes.slots.get(Slot.ACTIVE)}
        forgotten = not is_loaded and file.age_s > LATE_S  # preparing again rewrites the file and triggers a reload
        note = await self._left_behind(routes) if is_loaded else f"{self._api.place} has not loaded {self._file} yet"
        return RouterState(
            active=self._shown(routes, Slot.ACTIVE),
            version=file.version,
            preview=self._shown(routes, Slot.PREVIEW) if self._has_preview else None,
            converged=settled and not note,
            preview_followed=settled if self._has_preview else None,
            prepared=frozenset() if forgotten else frozenset(self._targets(routes)),
            drained=not busy,
            in_flight=frozenset(
                target.revision for target in self._targets(routes) if self._pool(target.revision) in busy
            ),
            note=note,
            _warning=note if is_loaded else "",
            settle_s=0,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        desired = {self._pool(target.revision): tuple(sorted(map(_address, target.addresses))) for target in targets}
        await self.check()
        loaded = await self.in_force()
        direct = await self._find_direct_routes(self._read().routes, desired)
        async with self._locked():
            file = self._read()
            old = file.routes
            refusal = self._refusal(old, direct) if old.is_initial or desired.keys() - old.pools.keys() else None
            if refusal is not None and old.is_initial:
                raise refusal
            needed = {self._names.empty, *old.slots.values(), *desired}
            pools = {name: addresses for name, addresses in old.pools.items() if name in needed}
            pools |= {name: addresses for name, addresses in desired.items() if refusal is None or name in pools}
            routes = evolve(old, pools=pools, released=frozenset(direct) - needed)
            if routes != old or (loaded.mark != old.mark and file.age_s > LATE_S):
                await self._write(file, routes, loaded, direct)
            if refusal is not None:
                raise self._refusal(self._read().routes, direct) or refusal  # the write may have moved the lines
        await self._warn_about_takeover(routes)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        pool = self._names.empty if isinstance(revision, Nothing) else self._pool(revision)
        loaded = await self.in_force()
        seen = self._read().routes
        if seen.slots.get(slot) != pool or seen.mark != loaded.mark:
            await self.check()
        async with self._locked():
            file = self._read()
            if file.version != if_version:
                raise Conflict(f"{self._file} changed since it was read")
            if pool not in {self._names.empty, *file.routes.pools}:
                raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
            if file.routes.is_initial and (refusal := self._refusal(file.routes, {})):
                raise refusal
            await self._write(file, evolve(file.routes, slots={**file.routes.slots, slot: pool}), loaded, ())

    def _refusal(self, routes: FileRoutes, direct: DirectRoutes) -> PermanentBackendError | None:
        """Return the reason why the router must not add a revision, or None if it may."""
        if routes.foreign:
            places = ", ".join(safe_excerpt(place) for place in routes.foreign[:5])
            more = f", and {len(routes.foreign) - 5} more" if len(routes.foreign) > 5 else ""
            return PermanentBackendError(
                f"{self._file} has content that the router does not manage: {places}{more}",
                remedy="move your own entries to another file, and undo any edits of the router's entries",
            )
        for pool, rules in direct.items():
            return PermanentBackendError(
                f"{rules[0]} names {pool} directly, so its traffic would not follow a switch",
                remedy=f"use {' or '.join(self._SLOT_PREFIX + self._names.slot(slot) for slot in Slot)} there",
            )
        with self._translating_file_errors():
            lost = lost_by_replacing(self._file)
        if lost:
            return PermanentBackendError(
                f"the router cannot replace {self._file} and keep its {lost}",
                remedy="run bluegreen as root, or as the file's owner and a member of its group; remove any hard links",
            )
        return None

    async def _find_direct_routes(self, routes: FileRoutes, desired: Collection[str]) -> DirectRoutes:
        revisions = self._names.revisions(routes.pools)
        try:
            return await self.direct_routes(revisions) if revisions else {}
        except BackendError:
            if set(desired) - set(revisions):
                raise
            return {}  # a rollback may be waiting for these addresses

    async def _warn_about_takeover(self, routes: FileRoutes) -> None:
        """Warn once about each rule that will stay on the user's upstream when the active route leaves it.

        This is not a refusal, because such a rule may serve another application.
        """
        active = self._names.slot(Slot.ACTIVE)
        shown = self._shown(routes, Slot.ACTIVE)
        if not isinstance(shown, Foreign) or shown.what in ("", active, self._searched_upstream):
            return
        upstream = shown.what
        self._searched_upstream = upstream
        try:  # with the revisions, because nginx drains by the result of the last search
            direct = await self.direct_routes([upstream, *self._names.revisions(routes.pools)])
        except BackendError as error:
            log.warning("router %s: cannot search for routes that stay on %s: %s", self.name, upstream, error)
            return
        for rule in direct.get(upstream, ()):
            problem = f"{rule} names {upstream} directly, so a switch does not move its traffic"
            remedy = f"if it serves this application, use {self._SLOT_PREFIX}{active} there"
            log.warning("router %s: %s; %s", self.name, problem, remedy)

    async def _left_behind(self, routes: FileRoutes) -> str:
        """Describe a rule that keeps traffic on an older revision after a release, or return an empty string.

        Only the newest revision is checked, because such a rule must not keep a rollback from converging.
        """
        *older, newest = self._names.revisions(routes.pools) or [""]
        if not older or routes.slots.get(Slot.ACTIVE) != newest or routes.mark == self._no_direct_routes:
            return ""
        with suppress(BackendError):  # the query is repeated at the next observation
            for pool, rules in (await self.direct_routes(older)).items():
                return f"{rules[0]} still sends traffic to {pool}"
            self._no_direct_routes = routes.mark
        return ""

    def _pool(self, revision: RevisionId) -> str:
        if not re.fullmatch(r"[A-Za-z0-9_.-]+", revision):
            remedy = "use only letters, digits, '-', '_' and '.'"
            message = f"the revision ID {revision!r} cannot be used as a name in the proxy's configuration"
            raise PermanentBackendError(message, remedy=remedy)
        return f"{self._names.label}-{revision}"

    def _targets(self, routes: FileRoutes) -> Generator[Target]:
        for name in self._names.revisions(routes.pools):
            yield Target(RevisionId(name.removeprefix(f"{self._names.label}-")), routes.pools[name])

    def _shown(self, routes: FileRoutes, slot: Slot) -> Shown:
        name = routes.slots.get(slot, self._names.empty)
        if name == self._names.empty:
            return NOTHING
        return next(
            (target.revision for target in self._targets(routes) if self._pool(target.revision) == name), Foreign(name)
        )

    def _read(self) -> _FileState:
        with self._translating_file_errors(), self._file.open("rb") as file:
            stat = os.fstat(file.fileno())
            content = file.read()
        text = content.decode(errors="surrogateescape")
        try:
            routes = self.parse(text)
        except ValueError, LookupError, TypeError, AttributeError, RecursionError:
            remedy = f"restore the file, or replace its content with {_INITIAL_CONFIGURATION}"
            message = f"the proxy configuration file {self._file} is not in the expected format"
            raise PermanentBackendError(message, remedy=remedy) from None
        routes = evolve(routes, pools={name: tuple(sorted(addresses)) for name, addresses in routes.pools.items()})
        version = hashlib.sha256(f"{stat.st_mtime_ns} {stat.st_ino} ".encode() + content).hexdigest()[:20]
        return _FileState(text, routes, version, time.time() - stat.st_mtime)

    async def _write(self, file: _FileState, routes: FileRoutes, loaded: LoadedRoutes, direct: Collection[str]) -> None:
        """Replace the file, and reload the proxy if it needs the change. On failure or cancellation, restore it.

        Nothing is awaited before the file is replaced, so no other task can run after the caller has read it.
        """
        slots = {slot: routes.slots.get(slot, self._names.empty) for slot in Slot}
        routes = evolve(routes, slots=slots, pools={self._names.empty: (), **routes.pools})
        reloads = loaded.mark != file.routes.mark or self.needs_reload(file.routes, routes, direct)
        text = self.render(evolve(routes, stamp=new_stamp()) if reloads else routes, file.text)
        with self._translating_file_errors():
            replace_content(self._file, text)
        try:
            if reloads or routes != file.routes:
                await self.check_written()
            if reloads:
                self.reload()
        except BaseException:
            with self._translating_file_errors():
                if self._file.read_bytes().decode(errors="surrogateescape").rstrip() == text.rstrip():  # not edited
                    replace_content(self._file, file.text)
            raise

    @asynccontextmanager
    async def _locked(self) -> AsyncGenerator[None]:
        """Hold a file lock, so that no other bluegreen process writes the proxy's configuration file meanwhile."""
        with self._translating_file_errors():
            lock = self._file.with_name(f".{self._file.name}.lock").open("w")
        with lock:
            until_s = time.monotonic() + LOCK_S
            while True:
                with suppress(BlockingIOError):
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                if time.monotonic() > until_s:
                    raise BackendError(f"another process has held the lock for {self._file} for {LOCK_S:g} s")
                await asyncio.sleep(0.01)
            yield

    @contextmanager
    def _translating_file_errors(self) -> Generator[None]:
        """Convert file system errors to `PermanentBackendError`."""
        try:
            yield
        except FileNotFoundError:
            remedy = f"create the file with {_INITIAL_CONFIGURATION}"
            raise PermanentBackendError(f"{self._file} does not exist", remedy=remedy) from None
        except OSError as error:
            remedy = "give this user read and write access to the file and its directory"
            raise PermanentBackendError(f"{self._file}: {error.strerror}", remedy=remedy) from None


def _address(text: str) -> str:
    if not is_replica_address(text):
        raise BackendError(f"the proxy needs a replica address like 10.0.0.7:8080, but got {text}")
    host, _, port = text.rpartition(":")
    return f"{host}:{int(port)}"
