"""Measures what a migration does on PostgreSQL, from `pg_locks` and the statistics of its transaction."""

from __future__ import annotations

import re
from collections.abc import Generator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager, suppress
from typing import Any

import psycopg
from psycopg.errors import ActiveSqlTransaction

from bluegreen.migrations import Dialect
from tests.databases import Postgres, postgres
from tests.migrations.servers.cases import ROWS, Outcome, changed, old_statements, read_sql
from tests.support.waiting import until_blocking

Connection = psycopg.Connection[Any]

# The modes that conflict with the ROW EXCLUSIVE lock of a write. Only the last conflicts with a read.
WRITE_BLOCKING = {"ShareLock", "ShareRowExclusiveLock", "ExclusiveLock", "AccessExclusiveLock"}
RELATIONS = """
    SELECT oid, oid::regclass::text, relkind, relfilenode, pg_stat_get_xact_tuples_returned(oid) FROM pg_class
    WHERE oid >= 16384 AND relkind IN ('r', 'p', 'm', 'i') AND relnamespace <> 'pg_toast'::regnamespace
"""  # lower OIDs belong to the system catalogs


@contextmanager
def postgres_lab() -> Generator[PostgresLab]:
    """Start a server with the database in `postgres/schema.sql`."""
    with postgres() as server:
        with server.connect() as admin:
            admin.execute("CREATE DATABASE original")
            with server.connect("original") as connection:
                connection.execute(read_sql(Dialect.POSTGRES, "schema"))
            _wait_until_unused(admin, "original")
            admin.execute("CREATE DATABASE reused TEMPLATE original")
        with server.connect("reused", prepare_threshold=None) as connection:
            yield PostgresLab(server, connection)


class PostgresLab:
    """Runs migrations on copies of one database."""

    def __init__(self, server: Postgres, reused: Connection) -> None:
        self.server = server
        self._reused = reused
        self._existing = {row[0]: row[1:3] for row in reused.execute(RELATIONS)}  # a copy has the same OIDs
        with self._rolled_back() as connection:
            self._before = _run_old_revision(connection)

    @contextmanager
    def copy(self) -> Generator[Connection]:
        """Create the database `shop` as a fresh copy, connect to it, and drop it on exit."""
        with self.server.connect() as admin:
            admin.execute("CREATE DATABASE shop TEMPLATE original")
            try:
                with self.server.connect("shop", prepare_threshold=None) as connection:
                    yield connection
            finally:
                _wait_until_unused(admin, "shop")
                admin.execute("DROP DATABASE shop")

    def measure(self, files: Sequence[str]) -> Outcome:
        """Run each file in a transaction if it allows one, and then run the old revision's statements."""
        if len(files) == 1:
            # A rollback is several times faster than a new copy.
            with suppress(ActiveSqlTransaction), self._rolled_back() as connection:
                return self._outcome(connection, [self._in_transaction(connection, files[0])])
        with self.copy() as connection:
            blocking = []
            for file in files:
                try:
                    blocking.append(self._in_transaction(connection, file))
                except ActiveSqlTransaction:
                    blocking.append(self._outside_transaction(connection, file))
            return self._outcome(connection, blocking)

    @contextmanager
    def _rolled_back(self) -> Generator[Connection]:
        """Open a transaction on the reused copy. First undo what earlier rollbacks have left behind."""
        self._reused.execute("VACUUM drafts")  # an index build would count this empty table's dead rows as a scan
        self._reused.execute(f"SELECT setval('tickets', 1, false), setval('orders_id_seq', {ROWS})")
        with self._reused.transaction(force_rollback=True):
            yield self._reused

    def _outcome(self, connection: Connection, blocking: Sequence[str]) -> Outcome:
        return Outcome(changed(self._before, _run_old_revision(connection)), next(filter(None, blocking), ""))

    def _in_transaction(self, connection: Connection, file: str) -> str:
        """Run a file, and describe how it blocks just before it commits."""
        existing = self._existing
        with connection.transaction():
            before = _storage(connection)
            connection.execute(re.sub(r"^BEGIN;|COMMIT;$", "", file))
            after = _storage(connection)
            held = connection.execute("SELECT relation, mode FROM pg_locks WHERE pid = pg_backend_pid()").fetchall()
            locks = [(*existing[oid], mode) for oid, mode in held if oid in existing]
            scanned = [oid for oid in existing if oid in after and after[oid][1] - before[oid][1] >= ROWS]
            if scanned and (blocked := _blocked(locks)):
                rewritten = any(after[oid][0] != before[oid][0] for oid in scanned)
                return f"blocks {blocked} during a {'rewrite' if rewritten else 'scan'}"
            written = {name for name, kind, mode in locks if kind == "r" and mode.startswith("Row")}
            if not _blocked(locks) and any(self._every_row_is_locked(connection, table) for table in written):
                return "locks every row"
        return ""

    def _every_row_is_locked(self, connection: Connection, table: str) -> bool:
        with self.server.connect(connection.info.dbname) as other:
            rows = other.execute(f"SELECT FROM {table}").rowcount
            return rows >= ROWS and other.execute(f"SELECT FROM {table} FOR UPDATE SKIP LOCKED").rowcount == 0

    def _outside_transaction(self, connection: Connection, file: str) -> str:
        """Run a statement such as VACUUM while a writer is active, and see which lock it has to wait for."""
        existing = self._existing
        before = _storage(connection)
        tables = ", ".join(name for name, kind in existing.values() if kind in "rp")
        pid = connection.info.backend_pid
        with ThreadPoolExecutor(1) as pool, self.server.connect("shop") as writer:
            with writer.transaction():
                writer.execute(f"LOCK {tables} IN ROW EXCLUSIVE MODE")
                migration = pool.submit(connection.execute, file)
                awaited = wait_until_blocked(writer, pid, migration)
            migration.result()
        after = _storage(connection)
        blocked = _blocked([(*existing[oid], mode) for oid, mode in awaited if oid in existing])
        if not blocked:
            return ""
        rewritten = any(after[oid][0] != before[oid][0] for oid in existing if oid in after)
        return f"blocks {blocked} during a rewrite" if rewritten else ""


def wait_until_blocked(observer: Connection, pid: int, statement: Future[Any]) -> list[tuple[int, str]]:
    """Return the relation and mode of the lock that a server process waits for, or nothing if its statement ends."""
    query = "SELECT relation, mode FROM pg_locks WHERE pid = %s AND NOT granted"
    return until_blocking(
        lambda: observer.execute(query, [pid]).fetchall(), holds=lambda locks: locks or statement.done(), every_s=0.002
    )


def _wait_until_unused(admin: Connection, database: str) -> None:
    """End the sessions of a database, and wait until they are gone. CREATE and DROP DATABASE wait only 5 seconds."""
    query = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = %s"
    until_blocking(lambda: not admin.execute(query, [database]).rowcount, every_s=0.002)


def _storage(connection: Connection) -> dict[int, tuple[int, int]]:
    """Return each relation's file number, and the number of rows that this session has read from it."""
    return {row[0]: row[3:] for row in connection.execute(RELATIONS)}


def _blocked(locks: Sequence[tuple[str, str, str]]) -> str:
    """Return what the locks block. Each is a relation's name and kind, and a mode."""
    if any(mode == "AccessExclusiveLock" for _, _, mode in locks):
        return "reads and writes"
    # A materialized view takes no writes.
    return "writes" if any(mode in WRITE_BLOCKING and kind != "m" for _, kind, mode in locks) else ""


def _run_old_revision(connection: Connection) -> dict[str, object]:
    """Run each statement as the application's role, and roll it back."""
    results: dict[str, object] = {}
    connection.execute("SET ROLE app")
    for statement in old_statements(Dialect.POSTGRES):
        try:
            with connection.transaction(force_rollback=True):
                cursor = connection.execute(statement)
                results[statement] = cursor.fetchall() if cursor.description else cursor.rowcount
        except psycopg.DatabaseError as error:
            results[statement] = error
    return results
