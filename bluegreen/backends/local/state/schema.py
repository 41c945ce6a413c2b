"""The tables of a rollout's database, and the migration of databases that earlier versions wrote."""

from __future__ import annotations

import re
import sqlite3
from typing import Final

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
CREATE TABLE IF NOT EXISTS ports (port INTEGER PRIMARY KEY, used_at REAL NOT NULL);
CREATE TABLE IF NOT EXISTS declarations (revision TEXT PRIMARY KEY, settings TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS restarts (id INTEGER PRIMARY KEY CHECK (id = 1), latest TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS writes (id INTEGER PRIMARY KEY CHECK (id = 1), count INTEGER NOT NULL);
"""
_LATER_COLUMNS: Final = (
    ("revisions", "was_ready", "INTEGER NOT NULL DEFAULT 1"),
    ("replicas", "output", "TEXT NOT NULL DEFAULT ''"),
    ("replicas", "exits", "INTEGER NOT NULL DEFAULT 0"),
    ("replicas", "has_exited", "INTEGER NOT NULL DEFAULT 0"),
)
"""Columns that earlier versions lack. Each default applies to existing rows."""
_COUNT_WRITES: Final = "".join(
    f"CREATE TRIGGER IF NOT EXISTS count_{event}_{table} AFTER {event} ON {table} BEGIN "
    "INSERT INTO writes VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET count = count + 1; END;"
    for table in re.findall(r"EXISTS (\w+)", _SCHEMA)
    if table != "writes"
    for event in ("insert", "update", "delete")
)
"""The count only grows, so a lower count shows that an older copy was written over the file."""


def migrate(connection: sqlite3.Connection) -> None:
    """Add the tables and columns that the database lacks. Another process may be adding them at the same time."""
    connection.executescript(_SCHEMA + _COUNT_WRITES)
    is_unused = not write_count(connection)  # otherwise a missing row is damage
    if is_unused and not connection.execute("SELECT 1 FROM stored").fetchall():
        connection.execute("INSERT OR IGNORE INTO stored (id, version) VALUES (1, 'new')")
    if all(_has_column(connection, table, name) for table, name, _ in _LATER_COLUMNS):
        return
    with connection:  # commits, or rolls back
        connection.execute("BEGIN IMMEDIATE")
        for table, name, kind in _LATER_COLUMNS:
            if not _has_column(connection, table, name):
                connection.execute(f"ALTER TABLE {table} ADD COLUMN {name} {kind}")


def write_count(connection: sqlite3.Connection) -> int:
    """Return the number of rows that have ever been written."""
    return int(connection.execute("SELECT total(count) FROM writes").fetchall()[0][0])


def _has_column(connection: sqlite3.Connection, table: str, column: str) -> bool:
    return any(row[1] == column for row in connection.execute(f"PRAGMA table_info({table})").fetchall())
