"""The SQLite file of one rollout: the record, the applied Rollout, the revisions and their replicas."""

from __future__ import annotations

import sqlite3
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final, Self

from bluegreen.errors import BackendError, BluegreenError, RecordDamaged

_BUSY: Final = (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED)
_TRANSIENT: Final = (sqlite3.SQLITE_FULL, sqlite3.SQLITE_IOERR, sqlite3.SQLITE_NOMEM, sqlite3.SQLITE_READONLY)

_SCHEMA = """
CREATE TABLE IF NOT EXISTS stored (
    id INTEGER PRIMARY KEY CHECK (id = 1), version TEXT NOT NULL, record TEXT, rollout TEXT
);
CREATE TABLE IF NOT EXISTS revisions (
    ordinal INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL UNIQUE, template TEXT NOT NULL,
    command TEXT NOT NULL, port INTEGER, folder TEXT NOT NULL, wanted INTEGER NOT NULL, version TEXT NOT NULL
);
CREATE TABLE IF NOT EXISTS replicas (
    revision TEXT NOT NULL, number INTEGER NOT NULL, port INTEGER NOT NULL DEFAULT 0,
    marker TEXT NOT NULL DEFAULT '', pid INTEGER NOT NULL DEFAULT 0, started TEXT NOT NULL DEFAULT '',
    started_at REAL NOT NULL DEFAULT 0, ready_since REAL, crashes INTEGER NOT NULL DEFAULT 0,
    next_start REAL NOT NULL DEFAULT 0, leaving INTEGER NOT NULL DEFAULT 0, reason TEXT NOT NULL DEFAULT '',
    PRIMARY KEY (revision, number)
);
CREATE TABLE IF NOT EXISTS restarts (id INTEGER PRIMARY KEY CHECK (id = 1), latest TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS ports (port INTEGER PRIMARY KEY, used_at REAL NOT NULL);
CREATE TABLE IF NOT EXISTS declarations (revision TEXT PRIMARY KEY, settings TEXT NOT NULL);
"""
_LATER_COLUMNS: Final = (
    ("revisions", "was_ready", "INTEGER NOT NULL DEFAULT 1"),
    ("replicas", "output", "TEXT NOT NULL DEFAULT ''"),
)
"""Columns that earlier versions lack. Each default applies to existing rows and to rows that those versions write."""


def connect(path: Path, *, durable: bool) -> sqlite3.Connection:
    """Open the database, creating it if needed.

    If `durable` is True, a commit survives a power failure. Otherwise it survives only a process crash. Each statement
    is its own transaction, unless it is between `BEGIN IMMEDIATE` and `COMMIT`. Any thread may use the connection, but
    only one at a time.

    Raises `RecordDamaged` if the file is not a valid database, and `BackendError` if another process has it locked.
    Statements on the connection raise `RecordDamaged` when they reach damage further inside the file.
    """
    with translate_errors(path):
        connection = sqlite3.connect(
            path, isolation_level=None, timeout=5.0, check_same_thread=False, factory=_connection_class(path)
        )
    connection.row_factory = sqlite3.Row
    try:
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute(f"PRAGMA synchronous = {'FULL' if durable else 'NORMAL'}")
        with translate_errors(path):
            connection.executescript(_SCHEMA)
            _add_columns(connection)
    except BluegreenError:
        connection.close()
        raise
    path.chmod(0o600)
    return connection


def _add_columns(connection: sqlite3.Connection) -> None:
    """Add any missing columns in one transaction, because another process may be adding them at the same time."""
    if all(_has_column(connection, table, name) for table, name, _ in _LATER_COLUMNS):
        return
    with connection:  # commits, or rolls back
        connection.execute("BEGIN IMMEDIATE")
        for table, name, kind in _LATER_COLUMNS:
            if not _has_column(connection, table, name):
                connection.execute(f"ALTER TABLE {table} ADD COLUMN {name} {kind}")


def _has_column(connection: sqlite3.Connection, table: str, column: str) -> bool:
    return any(row["name"] == column for row in connection.execute(f"PRAGMA table_info({table})"))


@contextmanager
def translate_errors(path: Path) -> Generator[None]:
    """Convert transient SQLite errors, such as a lock, to `BackendError`, and all others to `RecordDamaged`."""
    try:
        yield
    except (sqlite3.Error, UnicodeDecodeError) as error:  # SQLite's message may quote invalid bytes from the file
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF  # the primary result code, without the extended bits
        if code in _BUSY:
            raise BackendError(f"{path} is being written by another process: {error}") from error
        if code in _TRANSIENT or isinstance(error, sqlite3.ProgrammingError):  # ProgrammingError: connection is closed
            raise BackendError(f"the rollout's database is temporarily unavailable: {error}") from error
        raise RecordDamaged(
            f"{path} cannot be used: {error}; nothing was changed. "
            "Restore this database from a backup, or delete its folder to start again without the rollout's state"
        ) from error


def _connection_class(path: Path) -> type[sqlite3.Connection]:
    """Return a SQLite connection class that converts SQLite errors to `BackendError` or `RecordDamaged`.

    It covers every statement and every fetch, because file corruption may be detected only when rows are read.
    """

    class Cursor(sqlite3.Cursor):
        def execute(self, *args: Any) -> Self:
            with translate_errors(path):
                return super().execute(*args)

        def fetchone(self) -> Any:
            with translate_errors(path):
                return super().fetchone()

        def fetchall(self) -> list[Any]:
            with translate_errors(path):
                return super().fetchall()

        def __next__(self) -> Any:
            with translate_errors(path):
                return super().__next__()

    class TypedConnection(sqlite3.Connection):
        def execute(self, *args: Any) -> sqlite3.Cursor:
            return self.cursor(Cursor).execute(*args)

    return TypedConnection
