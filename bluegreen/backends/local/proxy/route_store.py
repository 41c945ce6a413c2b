"""Reads and writes the text of the routes, both in the running Caddy and in the files from which Caddy next starts."""

from __future__ import annotations

import fcntl
import os
from collections.abc import Generator
from contextlib import ExitStack, contextmanager, suppress

from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.memory import ProxyMemory
from bluegreen.core.snapshot import Slot


class RouteStore:
    """The routes of one Caddy. While it runs, what it serves is the truth, and the files are only a durable copy."""

    def __init__(self, caddy: Caddy) -> None:
        self._caddy = caddy

    def served(self, slot: Slot) -> str | None:
        """Return the route that Caddy serves, or that it will serve once it is started, or None if there is none."""
        if (running := self._caddy.running()) is not None:
            with suppress(OSError):  # Caddy has just exited, cannot be inspected, or has lost its files
                if memory := self._caddy.memory(running):
                    return memory.route(slot.value)
                with open(f"/proc/{running.pid}/cwd/{slot.value}", errors="replace") as file:
                    return file.read()
        return self.saved(slot)

    def saved(self, slot: Slot) -> str | None:
        """Return the contents of the route's file, or None if it is missing."""
        try:
            return (self._caddy.folder / slot.value).read_text(errors="replace")
        except FileNotFoundError, NotADirectoryError:
            return None

    @contextmanager
    def locked(self) -> Generator[ProxyMemory | None]:
        """Keep other writers out. Yield Caddy's in-memory files, or None if it reads the route files or is down."""
        with ExitStack() as cleanup:
            memory = self._caddy.memory(self._caddy.running())
            if memory is None:
                fcntl.flock(cleanup.enter_context(self._folder()), fcntl.LOCK_EX)
                memory = self._caddy.memory(self._caddy.running())  # a starting Caddy may have just read the files
            if memory is not None:
                cleanup.enter_context(memory.locked())
            yield memory

    def save(self, slot: Slot, text: str) -> None:
        """Atomically replace the route's file, and sync it against power loss. Call this inside `locked`."""
        with self._folder() as folder:
            new = self._caddy.folder / f"{slot.value}.new"
            with new.open("w") as file:
                file.write(text)
                file.flush()
                os.fsync(file.fileno())
            new.rename(self._caddy.folder / slot.value)
            os.fsync(folder)

    @contextmanager
    def _folder(self) -> Generator[int]:
        self._caddy.folder.mkdir(mode=0o700, exist_ok=True)
        descriptor = os.open(self._caddy.folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            yield descriptor
        finally:
            os.close(descriptor)
