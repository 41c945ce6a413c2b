"""Detects writes to a rollout's database."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from pathlib import Path

from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.local.state.database import connect

POLL_S = 0.1
"""Seconds between checks for a write by another connection, in this process or another."""


class DatabaseWatch:
    """Detects writes to the SQLite database. Call `mark()` to set a baseline, then `changed()` to wait for a write.

    It uses its own connection, which never writes.
    """

    def __init__(self, path: Path) -> None:
        self._connection = connect(path, durable=False)
        self._seen = LastObserved(-1)

    def mark(self) -> None:
        """Record the database's current version, so that the next `changed` call waits for a later write."""
        self._seen.observe(self._version())

    async def changed(self, timeout_s: float | None = None) -> None:
        """Wait until the database has been written to since `mark()` was last called, or for `timeout_s` seconds."""
        seen = self._seen.wait()
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while self._version() == seen:  # noqa: ASYNC110  a write by another process raises no event
                    await asyncio.sleep(POLL_S)

    def close(self) -> None:
        """Close the watch's database connection."""
        self._connection.close()

    def _version(self) -> int:
        return int(self._connection.execute("PRAGMA data_version").fetchone()[0])
