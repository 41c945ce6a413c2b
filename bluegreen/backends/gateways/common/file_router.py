"""What routers have in common whose proxy reads a file: nginx, Envoy, Traefik.

    the proxy's own routes -> `NAME_active` or `NAME_preview`, as the file says -> `NAME-REVISION` -> its replicas

A write puts a whole new file in the place of the old one. Whoever writes has a lock beside the file, and looks first
whether it is still the one that was seen: what a person changed counts, too. The proxy is asked what it goes by.
"""

from __future__ import annotations

import asyncio
import fcntl
import hashlib
import ipaddress
import os
import re
import secrets
import shutil
import time
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Collection, Generator, Mapping
from contextlib import asynccontextmanager, contextmanager, suppress
from pathlib import Path
from typing import Final

from attrs import evolve, field, frozen

from bluegreen.backends.gateways.common.http import JsonApi
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError
from bluegreen.ports.options import SETTLE_SECONDS, OptionReader, matching

ANSWER_S: Final = 4.0
LOCK_S: Final = 4.0
LATE_S: Final = 10.0
"""A proxy that has not followed by then may never have heard of the write: its writer died, or could not tell it."""


@frozen
class FileRoutes:
    """What a file says. The slots name pools of replicas, by the names that the proxy has for them.

    `stamp` is a random number, new with each write.
    """

    slots: Mapping[Slot, str] = field(factory=dict[Slot, str])
    pools: Mapping[str, tuple[str, ...]] = field(factory=dict[str, tuple[str, ...]])
    stamp: int = 0

    @property
    def mark(self) -> tuple[str, ...]:
        """What tells these routes from others, in few words."""
        return (str(self.stamp), *(self.slots.get(slot, "") for slot in Slot))


@frozen
class InForce:
    """What a proxy goes by, as `FileRoutes.mark`, and the pools to which requests are in flight, if it knows."""

    mark: tuple[str, ...]
    busy: frozenset[str] | None = None


@frozen
class _Found:
    routes: FileRoutes
    version: str
    age_s: float


class FileRouter(ABC):
    """One proxy, and the file that it reads, which is this rollout's alone. Its name, less the ending, is in all names.

    Each kind of proxy says how routes are written and read, how it is told, and what it goes by.
    """

    def __init__(
        self, layer: RouterContext, options: OptionReader, api: JsonApi, *, like: str, settle_s: float
    ) -> None:
        """`like` is an example of the file's path, with the ending that it needs."""
        name = rf"/([^\s;]*/)?[A-Za-z][A-Za-z0-9_]*{re.escape(Path(like).suffix)}"
        remedy = f"use a path like {like}; the file name prefixes the route names, so use only letters, digits and _"
        self._file = Path(options.required("file", matching(name, "the path of the file that the proxy reads", remedy)))
        self._settle_s = options.optional("settleSeconds", SETTLE_SECONDS, settle_s)
        options.finish()
        self.name = layer.name
        self._api = api
        self._label = self._file.stem
        self._has_preview = bool(layer.rollout.strategy.preview_service)
        self._followed: tuple[tuple[str, ...], float] = (), 0.0
        """The mark that was in force at the last look, and since when."""

    @abstractmethod
    def render(self, routes: FileRoutes) -> str:
        """The file's text."""

    @abstractmethod
    def parse(self, text: str) -> FileRoutes:
        """What the file's text says. Raises `ValueError`, `LookupError` or `TypeError` when it is no such text."""

    @abstractmethod
    async def in_force(self) -> InForce:
        """What the proxy goes by now."""

    async def check(self) -> None:
        """Raises `BackendError` when the proxy would not take what is written."""
        await self.in_force()

    @abstractmethod
    def tell(self) -> None:
        """Tells the proxy that there is another file, unless it sees that by itself."""

    async def close(self) -> None:
        """Closes the connections to the proxy."""
        await self._api.close()

    async def observe(self) -> RouterState:
        found = self._read()
        now = await self.in_force()
        routes = found.routes
        at_s = asyncio.get_running_loop().time()
        if now.mark != self._followed[0]:
            self._followed = now.mark, at_s
        same = now.mark == routes.mark
        converged = same and at_s - self._followed[1] >= self._settle_s
        live = routes.slots.get(Slot.ACTIVE)
        busy = now.busy or frozenset()
        forgotten = not same and found.age_s > LATE_S  # to prepare again is to write, and to tell, again
        return RouterState(
            active=self._shown(routes, Slot.ACTIVE),
            version=found.version,
            preview=self._shown(routes, Slot.PREVIEW) if self._has_preview else None,
            converged=converged,
            preview_followed=converged if self._has_preview else None,
            prepared=frozenset() if forgotten else frozenset(self._targets(routes)),
            drained=not busy - {live},
            in_flight=frozenset(
                one.revision for one in self._targets(routes) if self._pool(one.revision) in busy - {live}
            ),
            note="" if same else f"{self._api.place} does not go by {self._file} yet",
            settle_s=0,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        wanted = {self._pool(one.revision): tuple(sorted(map(_address, one.addresses))) for one in targets}
        await self.check()
        now = await self.in_force()
        async with self._locked():
            found = self._read()
            shown = {
                name: found.routes.pools[name] for name in found.routes.slots.values() if name in found.routes.pools
            }
            routes = evolve(found.routes, pools={self._nobody: (), **shown, **wanted})
            if routes != found.routes or (now.mark != routes.mark and found.age_s > LATE_S):
                self._write(routes)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        pool = self._nobody if isinstance(revision, Nothing) else self._pool(revision)
        await self.check()
        async with self._locked():
            found = self._read()
            if found.version != if_version:
                raise Conflict(f"{self._file} changed since it was read")
            if pool not in {self._nobody, *found.routes.pools}:
                raise BackendError(f"revision {revision} is not prepared on layer {self.name} yet")
            self._write(evolve(found.routes, slots={**found.routes.slots, slot: pool}))

    @property
    def _nobody(self) -> str:
        """The pool that has no replicas, for a slot that shows nothing."""
        return f"{self._label}_nobody"

    def _pool(self, revision: RevisionId) -> str:
        if not re.fullmatch(r"[A-Za-z0-9_.-]+", revision):
            raise PermanentBackendError(f"{revision!r} is no name for a proxy", remedy="use letters, digits, - _ and .")
        return f"{self._label}-{revision}"

    def _targets(self, routes: FileRoutes) -> Generator[Target]:
        for name, addresses in routes.pools.items():
            if name.startswith(start := f"{self._label}-"):
                yield Target(RevisionId(name.removeprefix(start)), tuple(sorted(addresses)))

    def _shown(self, routes: FileRoutes, slot: Slot) -> Shown:
        name = routes.slots.get(slot, self._nobody)
        if name == self._nobody:
            return NOTHING
        return next((one.revision for one in self._targets(routes) if self._pool(one.revision) == name), Foreign(name))

    def _read(self) -> _Found:
        with self._readable(), self._file.open() as file:
            about = os.fstat(file.fileno())
            text = file.read()
        try:
            routes = self.parse(text)
        except (ValueError, LookupError, TypeError, AttributeError):
            remedy = "put it back as it was, or begin with the one in the manual"
            raise PermanentBackendError(f"{self._file} is not as the rollout writes it", remedy=remedy) from None
        version = hashlib.sha256(f"{about.st_mtime_ns} {about.st_ino} {text}".encode()).hexdigest()[:20]
        return _Found(routes, version, time.time() - about.st_mtime)

    def _write(self, routes: FileRoutes) -> None:
        """Nothing is awaited between a look at the file and this."""
        new = self._file.with_name(f".{self._file.name}.new")
        slots = {slot: routes.slots.get(slot, self._nobody) for slot in Slot}
        whole = FileRoutes(slots, {self._nobody: (), **routes.pools}, secrets.randbelow(2**31 - 1) + 1)
        with self._readable():
            with new.open("w") as file:
                file.write(self.render(whole))
                file.flush()
                os.fsync(file.fileno())
            shutil.copymode(self._file, new)
            new.rename(self._file)
        self.tell()

    @asynccontextmanager
    async def _locked(self) -> AsyncGenerator[None]:
        """No other engine writes the file meanwhile."""
        with self._readable():
            lock = self._file.with_name(f".{self._file.name}.lock").open("w")
        with lock:
            until_s = time.monotonic() + LOCK_S
            while True:
                with suppress(BlockingIOError):
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                if time.monotonic() > until_s:
                    raise BackendError(f"somebody else has had the lock of {self._file} for {LOCK_S:g} s")
                await asyncio.sleep(0.01)
            yield

    @contextmanager
    def _readable(self) -> Generator[None]:
        """Errors of the file system, in words."""
        try:
            yield
        except FileNotFoundError:
            remedy = "begin with the one in the manual"
            raise PermanentBackendError(f"there is no {self._file}", remedy=remedy) from None
        except OSError as error:
            remedy = "let this user read and write it, and its folder"
            raise PermanentBackendError(f"{self._file}: {error.strerror}", remedy=remedy) from None


def _address(text: str) -> str:
    host, _, port = text.rpartition(":")
    try:
        ipaddress.ip_address(host.strip("[]"))
        return f"{host}:{int(port)}"
    except ValueError:
        raise BackendError(f"a proxy needs an address like 10.0.0.7:8080 for each replica, and got {text}") from None
