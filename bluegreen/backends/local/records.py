"""Stores a rollout's record and its last applied Rollout in SQLite. Implements the `Records` interface."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Sequence

from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.local.state.access import open_database
from bluegreen.backends.local.state.faults import damaged
from bluegreen.backends.local.state.lock import DriverLock
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.watch import DatabaseWatch
from bluegreen.codec import dump_readable_rollout, dump_record, load_record, load_rollout
from bluegreen.core.gates import Gate
from bluegreen.core.record import Record
from bluegreen.core.spec import Rollout
from bluegreen.errors import BluegreenError, RecordConflict, RecordDamaged
from bluegreen.ports import Stored


class LocalRecords:
    """Stores a rollout's record and its last applied Rollout in SQLite. Implements the `Records` interface.

    Any number of processes may use it at once, without holding the rollout's lock.

    `gates` are gates defined in Python, which the stored Rollout refers to by name. An engine's own gates replace them.
    """

    def __init__(self, place: Place, gates: Sequence[Gate] = ()) -> None:
        self._gates = tuple(gates)
        self._path = place.database
        self._connection = open_database(place, durable=True)
        try:
            self._watch = DatabaseWatch(place.database)
        except BluegreenError:
            self._connection.close()
            raise
        self._seen = LastObserved("")
        self._lock = DriverLock(place)

    async def load(self) -> Stored:
        self._watch.mark()
        row = self._connection.execute("SELECT version, record, rollout FROM stored").fetchone()
        if row is None or not all(isinstance(row[name], str | None) for name in ("record", "rollout")):
            raise damaged(self._path, "its stored state is missing or is not text")
        version = str(row["version"])
        self._seen.observe(version)
        try:
            record = load_record(row["record"]) if row["record"] is not None else None
            rollout = load_rollout(row["rollout"], self._gates) if row["rollout"] is not None else None
        except RecordDamaged as error:
            raise damaged(self._path, error) from error
        return Stored(version, record, rollout)

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        version = secrets.token_hex(8)
        texts = dump_record(record) if record else None, dump_readable_rollout(rollout) if rollout else None
        cursor = self._connection.execute(
            "UPDATE stored SET version = ?, record = ?, rollout = ? WHERE version = ?", (version, *texts, if_version)
        )
        if cursor.rowcount != 1:
            raise RecordConflict("another process saved the record after it was read")
        return version

    async def changed(self) -> None:
        """Wait until the stored record is newer than the one last loaded."""
        seen = self._seen.wait()
        while self._version() == seen:
            await self._watch.changed()
            self._watch.mark()

    async def find_supervisor(self) -> int | None:
        """Return the ID of the process that holds the rollout's lock, or None. `Engine.status` reports it."""
        return self._lock.holder()

    def close(self) -> None:
        """Close the database connections."""
        self._watch.close()
        self._connection.close()

    def _version(self) -> str:
        return str(self._connection.execute("SELECT version FROM stored").fetchone()[0])


def pin_records(records: LocalRecords, require_lock: Callable[[], None]) -> None:
    """Make every later call fail once the database or the supervisor's lock has been replaced."""
    records._connection.pin(require_lock)
