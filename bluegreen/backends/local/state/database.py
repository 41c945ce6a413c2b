"""The SQLite file of one rollout: the record, the applied Rollout, the revisions and their replicas.

A connection reads from a copy in memory until its first write, so a command that only reads touches no file. Each write
is moved from the write-ahead log into `state.db` at once. The file is therefore complete on its own, and no old log is
left to be applied to a restored file.
"""

from __future__ import annotations

import fcntl
import os
import secrets
import sqlite3
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.local.state import schema, snapshot
from bluegreen.backends.local.state.faults import StateReplaced, damaged, disk_error, translate_errors
from bluegreen.errors import BackendError, BluegreenError

_BUSY_TIMEOUT_MS: Final = 5000
_CLOCK_TICK_NS: Final = 20_000_000
"""Two writes within this time may leave a file with the same modification time."""


@frozen
class Rows:
    """The result of a statement. `rowcount` is the number of rows that it changed."""

    rows: list[sqlite3.Row]
    rowcount: int = 0

    def __iter__(self) -> Iterator[sqlite3.Row]:
        return iter(self.rows)

    def fetchone(self) -> Any:
        """Return the first row, or None."""
        return self.rows[0] if self.rows else None

    def fetchall(self) -> list[sqlite3.Row]:
        """Return all rows."""
        return self.rows


def create(path: Path) -> None:
    """Create the database unless it exists. It appears complete, so an empty file is always damage."""
    if os.path.lexists(path):
        return
    new = path.with_name(f"new-{secrets.token_hex(8)}.db")
    try:
        new.touch(0o600)
        with translate_errors(path), closing(sqlite3.connect(new, isolation_level=None)) as connection:
            connection.execute("PRAGMA synchronous = OFF")
            schema.migrate(connection)
            connection.execute("PRAGMA synchronous = FULL")
            connection.execute("UPDATE stored SET version = ?", (secrets.token_hex(8),))
            connection.execute("PRAGMA journal_mode = WAL").fetchall()
        _install(new, path)
    except OSError as error:
        raise disk_error(path) or BackendError(f"cannot create {path}: {error.strerror}") from error
    finally:
        with suppress(OSError):
            new.unlink()


def _install(new: Path, path: Path) -> None:
    folder = os.open(path.parent, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(folder, fcntl.LOCK_EX)  # another process may be creating the database too
        if not os.path.lexists(path):
            for suffix in ("-wal", "-shm"):  # those of a lost database must not be applied to this one
                Path(f"{path}{suffix}").unlink(missing_ok=True)
            new.rename(path)
    finally:
        os.close(folder)


class Database:
    """A connection to a rollout's database. Any thread may use it, but only one at a time.

    If `durable` is True, a commit survives a power failure. Otherwise it survives only a process crash. Each statement
    is its own transaction, unless it is between `BEGIN IMMEDIATE` and `COMMIT`. `before_write` is called before the
    file is opened for writing, and may refuse that with an error.

    The constructor and statements raise `RecordDamaged` if the file is missing or damaged, and `BackendError` if it is
    locked or the disk cannot be written.
    """

    def __init__(self, path: Path, *, durable: bool, before_write: Callable[[], None] = lambda: None) -> None:
        self._path = path
        self._durable = durable
        self._before_write = before_write
        self._require_lock: Callable[[], None] | None = None
        self._writes = False
        self._is_closed = False
        self._is_replaced = False
        self._stamps = snapshot.stamps(path)
        self._is_recent = True
        self._connection = snapshot.read(path)
        self._count = 0

    def execute(self, sql: str, values: Sequence[object] = ()) -> Rows:
        """Run one statement, and return all its rows."""
        with translate_errors(self._path):
            if sql != "ROLLBACK" and not self._is_closed:
                self._follow_file()
                if not self._writes and sql == "PRAGMA data_version":
                    sql = f"SELECT {hash((self._stamps, schema.write_count(self._connection)))}"
                elif not self._writes and not sql.startswith("SELECT"):
                    self._open_for_writing()
            cursor = self._connection.execute(sql, values)
            result = Rows(cursor.fetchall(), cursor.rowcount)
            if self._writes and not self._connection.in_transaction and (result.rowcount > 0 or sql == "COMMIT"):
                self._checkpoint()
            return result

    @property
    def in_transaction(self) -> bool:
        """True if a transaction is open. SQLite rolls back by itself after some errors, such as a full disk."""
        return self._connection.in_transaction

    def pin(self, require_lock: Callable[[], None]) -> None:
        """Open the file for a supervisor, whose knowledge of the processes is valid only for this file.

        Every statement raises `StateReplaced` once the file has been replaced, or while `require_lock` raises it.
        """
        with translate_errors(self._path):
            self._open_for_writing()
        self._require_lock = require_lock

    def is_replaced(self) -> bool:
        """Return True if the pinned file or its lock was replaced, moved or removed."""
        try:
            self.execute("SELECT 1")
        except BluegreenError as error:
            return isinstance(error, StateReplaced)
        return False

    def close(self) -> None:
        """Close the connection."""
        self._is_closed = True
        self._connection.close()

    def _follow_file(self) -> None:
        """Make sure that the next statement sees the file that is at the path now."""
        now = snapshot.stamps(self._path)
        if self._writes:
            self._is_replaced = self._is_replaced or not self._is_same_file(*now)
            if self._is_replaced and (self._require_lock or self._connection.in_transaction):
                raise StateReplaced(self._path)
            if self._require_lock:
                self._require_lock()
        if self._is_replaced or (not self._writes and (now != self._stamps or self._is_recent)):
            is_recent = any(file and abs(time.time_ns() - file.modified_ns) < _CLOCK_TICK_NS for file in now)
            self._use(snapshot.read(self._path), writes=False)
            self._is_recent = is_recent or now[1] is not None  # a commit in the log can appear without a new stamp
        self._stamps = now

    def _is_same_file(self, now: snapshot.FileStamp | None, log: snapshot.FileStamp | None) -> bool:
        before = self._stamps[0]
        if now == before and log is None:  # a restore through SQLite changes only the log
            return True
        if now is None or before is None or now.inode != before.inode or not now.size:
            return False
        # Either SQLite or another program wrote to the file. SQLite would not notice the latter, because of its cache.
        self._connection.execute("PRAGMA shrink_memory")
        try:
            count = schema.write_count(self._connection)
        except (sqlite3.DatabaseError, UnicodeDecodeError) as error:
            if getattr(error, "sqlite_errorcode", 0) & 0xFF in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_IOERR):
                raise
            return False
        is_older = count < self._count
        if not self._connection.in_transaction:  # otherwise the count includes writes that may be rolled back
            self._count = count
        return not is_older

    def _open_for_writing(self) -> None:
        self._before_write()
        uri = f"{self._path.absolute().as_uri()}?mode=rw"
        opened = snapshot.stamps(self._path)
        connection = sqlite3.connect(
            uri, uri=True, isolation_level=None, timeout=_BUSY_TIMEOUT_MS / 1000, check_same_thread=False
        )
        try:
            connection.row_factory = sqlite3.Row
            if not connection.execute("SELECT 1 FROM sqlite_master").fetchall():  # it was emptied after it was read
                raise damaged(self._path, "the file is empty")
            connection.execute("PRAGMA journal_mode = WAL").fetchall()
            connection.execute(f"PRAGMA synchronous = {'FULL' if self._durable else 'NORMAL'}")
            schema.migrate(connection)
        except BaseException:
            connection.close()
            raise
        self._use(connection, writes=True)
        self._stamps = opened
        self._checkpoint()
        with suppress(OSError):
            self._path.chmod(0o600)

    def _use(self, connection: sqlite3.Connection, *, writes: bool) -> None:
        self._connection.close()
        self._connection = connection
        self._writes = writes
        self._is_replaced = False

    def _checkpoint(self) -> None:
        """Move the log into the file. The write is committed already, so a failure is left to the next write."""
        with suppress(sqlite3.Error):
            self._count = schema.write_count(self._connection)
            self._connection.execute("PRAGMA busy_timeout = 50")
            self._connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()
        self._connection.execute(f"PRAGMA busy_timeout = {_BUSY_TIMEOUT_MS}")


def connect(path: Path, *, durable: bool) -> Database:
    """Open an existing database."""
    return Database(path, durable=durable)
