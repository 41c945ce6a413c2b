"""Detects writes to a rollout's database."""

from __future__ import annotations

import asyncio
import os
import threading
import time
from contextlib import suppress
from pathlib import Path

from attrs import define

from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.local.state.database import Database, connect
from bluegreen.io.file_watch import FileWatch

POLL_S = 0.1
"""Seconds between checks while a commit may be in progress."""
COMMIT_S = 2.0
"""Seconds after a write during which the database is polled. After that, the interval between checks doubles."""
RESYNC_S = 120.0
"""Seconds between the reconcile steps of an engine that has nothing to wait for, in case it has missed a change."""


@define
class _SharedConnection:
    connection: Database
    users: int = 0


_connections: dict[object, _SharedConnection] = {}
"""A connection copies the database after each write, so the watches of one thread share one for each database."""


class DatabaseWatch:
    """Detects writes to the SQLite database. Call `mark()` to set a baseline, then `changed()` to wait for a write.

    It uses a connection that never writes. Removing or replacing the database's file counts as a write.
    """

    def __init__(self, path: Path) -> None:
        self._path = path
        self._wal = path.with_name(f"{path.name}-wal")
        self._key: object = (os.getpid(), threading.get_ident(), path, _stamp(path)[:2] or object())
        if self._key not in _connections:
            _connections[self._key] = _SharedConnection(connect(path, durable=False))
        self._shared = _connections[self._key]
        self._shared.users += 1
        self._closed = False
        self._seen = LastObserved[object](None)
        self._wal_stamp = _stamp(self._wal)
        self._written_at = time.monotonic()

    def mark(self) -> None:
        """Record the database's current version, so that the next `changed` call waits for a later write."""
        self._seen.observe(self._version())

    async def changed(self, timeout_s: float | None = None) -> None:
        """Wait until the database has been written to since `mark()` was last called, or for `timeout_s` seconds.

        SQLite writes a transaction to its `-wal` file, waits for the disk, and only then makes it visible through
        shared memory, which changes no file's metadata. So each write is followed by checks at growing intervals.
        """
        seen = self._seen.wait()
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self._version() == seen:
                    with FileWatch([self._path, self._wal]) as files:
                        while not files.changed.done():
                            if self._version() != seen:
                                return
                            await asyncio.wait([files.changed], timeout=self._next_check_s())

    def close(self) -> None:
        """Release the watch's database connection."""
        if not self._closed:
            self._closed = True
            self._shared.users -= 1
            if not self._shared.users:
                del _connections[self._key]
                self._shared.connection.close()

    def _version(self) -> object:
        return self._shared.connection.execute("PRAGMA data_version").fetchone()[0], _stamp(self._path)

    def _next_check_s(self) -> float:
        """Return the seconds until the next check for a commit whose writes have happened already."""
        if (stamp := _stamp(self._wal)) != self._wal_stamp:
            self._wal_stamp = stamp
            self._written_at = time.monotonic()
        quiet_s = time.monotonic() - self._written_at
        return POLL_S if quiet_s < COMMIT_S else quiet_s


def _stamp(path: Path) -> tuple[int, ...]:
    """Return a file's device, inode, size and time of modification, or nothing if it is missing."""
    try:
        status = path.stat()
    except OSError:
        return ()
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns
