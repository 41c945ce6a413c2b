"""Stores the state of revisions and replicas in SQLite, so that the next supervisor can resume from it."""

from __future__ import annotations

import json
import math
import secrets
import sqlite3
import time
from collections.abc import Callable, Generator, Mapping
from contextlib import AbstractContextManager, contextmanager

from attrs import fields, frozen

from bluegreen.backends.local.state.access import open_database
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import Conflict, RecordDamaged
from bluegreen.io.processes import Process, alive, boot

PORT_REUSE_DELAY_S = 600.0
"""Seconds before a port may be reused by another replica. A request may still be on its way to the previous replica."""


def now_s() -> float:
    """Return the monotonic time in seconds. All processes share this clock. It cannot be set; a reboot resets it."""
    return time.monotonic()


def age_s(moment: float) -> float:
    """Return the seconds elapsed since a stored `now_s` value.

    A value in the future is treated as infinitely old. It is from an earlier boot, or from a version of bluegreen that
    stored wall-clock time.
    """
    return now_s() - moment if moment <= now_s() else math.inf


@frozen
class RevisionRow:
    """A stored revision, with everything needed to start its replicas.

    `wanted` is the desired number of replicas. `was_ready` is True if any of its replicas has ever been ready.
    """

    id: RevisionId
    ordinal: int
    template: Mapping[str, JSON]
    command: tuple[str, ...]
    port: int | None
    folder: str
    wanted: int
    version: str
    was_ready: bool


@frozen
class ReplicaRow:
    """A stored replica. All times are `now_s` values.

    - `marker` is a unique string in the process's environment. It is saved before the process starts, so the process
      can be found even if bluegreen crashed before saving `pid`, which is then 0.
    - `started` is the kernel's boot ID and the process's start time, used to detect a reboot or a reused pid.
    - `ready_since` is None while the replica is not ready.
    - `next_start` is the earliest time for a restart.
    - `leaving` is 1 while the replica is being stopped.
    - `output` describes the replica's last crash, including its last output.
    - `exits` counts the runs that failed by themselves. Unlike `crashes`, it omits failed probes, and is never reset.
    - `has_exited` is 1 if the last run that ended was one of those, and the replica has not been ready since.
    """

    revision: RevisionId
    number: int
    port: int
    marker: str
    pid: int
    started: str
    started_at: float
    ready_since: float | None
    crashes: int
    next_start: float
    leaving: int
    reason: str
    output: str = ""
    exits: int = 0
    has_exited: int = 0

    @property
    def address(self) -> str:
        """The `host:port` address on which the replica listens."""
        return f"127.0.0.1:{self.port}"

    @property
    def process(self) -> Process | None:
        """The replica's process, which may have exited, or None if no pid is stored."""
        return Process(self.pid, self.started) if self.pid else None

    @property
    def runs(self) -> bool:
        """True if the replica's process is running."""
        return self.process is not None and alive(self.process)

    @property
    def of_this_boot(self) -> bool:
        """True if the replica has run since the last reboot. If not, its stored monotonic times are meaningless."""
        return self.started.partition(":")[0] == boot()


class StateStore:
    """Reads and writes the revision, replica and port tables. Each method is one transaction."""

    def __init__(self, place: Place) -> None:
        self._connection = open_database(place, durable=False)
        self.on_new_replica: Callable[[RevisionId, int], None] = lambda _revision, _number: None
        """Called with each new replica's revision and number, before another connection can see its row."""

    def pin(self, require_lock: Callable[[], None]) -> None:
        """Make every later call fail once the database or the supervisor's lock has been replaced."""
        self._connection.pin(require_lock)

    def is_replaced(self) -> bool:
        """Return True if the pinned database or the supervisor's lock was replaced, moved or removed."""
        return self._connection.is_replaced()

    def close(self) -> None:
        """Close the database connection."""
        self._connection.close()

    def revisions(self) -> list[RevisionRow]:
        """Return all revisions, oldest first."""
        return [_revision(row) for row in self._connection.execute("SELECT * FROM revisions ORDER BY ordinal")]

    def revision(self, revision: RevisionId) -> RevisionRow | None:
        """Return the revision's row, or None if it does not exist."""
        row = self._connection.execute("SELECT * FROM revisions WHERE id = ?", (revision,)).fetchone()
        return _revision(row) if row else None

    def replicas(self) -> list[ReplicaRow]:
        """Return all replicas, including those that are being stopped."""
        return [_replica(row) for row in self._connection.execute("SELECT * FROM replicas ORDER BY revision, number")]

    def pools(self) -> dict[RevisionId, list[str]]:
        """Return, by revision, the addresses of the replicas that are running, ready and not being stopped."""
        pools: dict[RevisionId, list[str]] = {}
        for replica in self.replicas():
            if replica.ready_since is not None and not replica.leaving and replica.runs:
                pools.setdefault(replica.revision, []).append(replica.address)
        return pools

    def revisions_by_address(self) -> dict[str, RevisionId]:
        """Return the revision of each replica, keyed by the replica's address."""
        return {replica.address: replica.revision for replica in self.replicas() if replica.port}

    def replica(self, revision: RevisionId, number: int) -> ReplicaRow | None:
        """Return the replica's row, or None if it does not exist."""
        sql = "SELECT * FROM replicas WHERE revision = ? AND number = ?"
        row = self._connection.execute(sql, (revision, number)).fetchone()
        return _replica(row) if row else None

    def add(
        self,
        revision: RevisionId,
        template: Mapping[str, JSON],
        *,
        command: tuple[str, ...],
        port: int | None,
        folder: str,
    ) -> None:
        """Add a revision with no replicas. An existing revision is left unchanged."""
        self._connection.execute(
            "INSERT OR IGNORE INTO revisions (id, template, command, port, folder, wanted, version, was_ready)"
            " VALUES (?, ?, ?, ?, ?, 0, ?, 0)",
            (revision, json.dumps(template), json.dumps(command), port, folder, secrets.token_hex(8)),
        )

    def redeclare(self, revision: RevisionId, *, command: tuple[str, ...], port: int | None, folder: str) -> None:
        """Update the command, port and folder with which the revision's replicas are started.

        Their crash counts are reset, so that crashed replicas restart immediately with the new settings.
        """
        with self._transaction():
            sql = "UPDATE revisions SET command = ?, port = ?, folder = ? WHERE id = ?"
            self._connection.execute(sql, (json.dumps(command), port, folder, revision))
            for replica in self.replicas():
                if replica.revision == revision:
                    self.update(replica, crashes=0, next_start=0.0)

    def declarations(self) -> dict[RevisionId, str]:
        """Return the settings, as JSON, with which each revision was declared. The latest change comes last."""
        rows = self._connection.execute("SELECT * FROM declarations ORDER BY rowid")
        return {row["revision"]: row["settings"] for row in rows}

    def set_declaration(self, revision: RevisionId, settings: str | None) -> None:
        """Store a revision's settings, or delete them if `settings` is None."""
        if settings is None:
            self._connection.execute("DELETE FROM declarations WHERE revision = ?", (revision,))
        elif self.declarations().get(revision) != settings:
            self._connection.execute("INSERT OR REPLACE INTO declarations VALUES (?, ?)", (revision, settings))

    def amend_declaration(self, revision: RevisionId, settings: str) -> None:
        """Replace a revision's settings, if it has any, and keep its place in the order of `declarations`."""
        self._connection.execute("UPDATE declarations SET settings = ? WHERE revision = ?", (settings, revision))

    def mark_ready(self, revision: RevisionId) -> bool:
        """Record that a replica of the revision has been ready. Return True if it is the first."""
        sql = "UPDATE revisions SET was_ready = 1 WHERE id = ? AND NOT was_ready"
        return bool(self._connection.execute(sql, (revision,)).rowcount)

    def ensure(self, revision: RevisionId, replicas: int) -> None:
        """Scale the revision up to at least `replicas`.

        The revision's concurrency token (like a resourceVersion) changes even if the count does not. A scale-down based
        on an earlier read then fails.

        Raises `Conflict` if the revision does not exist.
        """
        with self._transaction():
            row = self.revision(revision)
            if row is None:
                raise Conflict(f"revision {revision} no longer exists")
            wanted = max(row.wanted, replicas)
            numbers = [replica.number for replica in self.replicas() if replica.revision == revision]
            staying = sum(not replica.leaving for replica in self.replicas() if replica.revision == revision)
            first = 1 + max(numbers, default=0)
            added = range(first, first + wanted - staying)
            for number in added:
                values = (revision, number, "is about to start")
                self._connection.execute("INSERT INTO replicas (revision, number, reason) VALUES (?, ?, ?)", values)
            for number in added:  # the callback may renumber a row, so it must see which numbers are taken
                self.on_new_replica(revision, number)
            self._set_desired(revision, wanted)

    def retire(self, revision: RevisionId, replicas: int, if_version: str) -> None:
        """Scale the revision down to at most `replicas`. Unready replicas are stopped first, then the newest."""
        with self._transaction():
            row = self._expect(revision, if_version)
            staying = [replica for replica in self.replicas() if replica.revision == revision and not replica.leaving]
            staying.sort(key=lambda replica: (replica.ready_since is None, replica.number))
            for replica in staying[replicas:]:
                self.mark_leaving(replica)
            self._set_desired(revision, min(row.wanted, replicas))

    def forget(self, revision: RevisionId, if_version: str) -> None:
        """Delete a revision's row from the database.

        Raises `Conflict` if the revision still has replicas, or if its concurrency token (like a resourceVersion) is no
        longer `if_version`.
        """
        with self._transaction():
            if self.revision(revision) is None:
                return
            self._expect(revision, if_version)
            if any(replica.revision == revision for replica in self.replicas()):
                raise Conflict(f"revision {revision} still has replicas")
            self._connection.execute("DELETE FROM revisions WHERE id = ?", (revision,))

    def update(self, replica: ReplicaRow, **values: float | str | None) -> None:
        """Update columns of a replica's row. Do nothing if the row no longer exists or already has these values."""
        current = self.replica(replica.revision, replica.number)
        changes = {name: value for name, value in values.items() if current and getattr(current, name) != value}
        if changes:
            assignments = ", ".join(f"{name} = ?" for name in changes)
            self._connection.execute(
                f"UPDATE replicas SET {assignments} WHERE revision = ? AND number = ?",
                (*changes.values(), replica.revision, replica.number),
            )

    def remove(self, replica: ReplicaRow) -> None:
        """Delete a replica's row."""
        sql = "DELETE FROM replicas WHERE revision = ? AND number = ?"
        self._connection.execute(sql, (replica.revision, replica.number))

    def add_extra_replica(self, revision: RevisionId) -> int:
        """Add a replica beyond the desired count, and return its number. A free number is reused, with its log."""
        taken = {replica.number for replica in self.replicas() if replica.revision == revision}
        number = min(set(range(1, len(taken) + 2)) - taken)
        values = (revision, number, "is about to start")
        self._connection.execute("INSERT INTO replicas (revision, number, reason) VALUES (?, ?, ?)", values)
        return number

    def mark_leaving(self, replica: ReplicaRow) -> None:
        """Ask the supervisor to drain and stop the replica."""
        self.update(replica, leaving=1, ready_since=None, reason="is being stopped")

    def stored_texts(self) -> tuple[str | None, str | None]:
        """Return the encoded record and the encoded rollout. Each is None if it has not been saved."""
        row = self._connection.execute("SELECT record, rollout FROM stored").fetchone()
        return (row["record"], row["rollout"]) if row else (None, None)

    def restart_text(self) -> str:
        """Return the encoded latest restart, or "" if there was none."""
        row = self._connection.execute("SELECT latest FROM restarts").fetchone()
        return row["latest"] if row else ""

    def save_restart_text(self, text: str) -> None:
        """Store the encoded latest restart."""
        self._connection.execute("INSERT OR REPLACE INTO restarts VALUES (1, ?)", (text,))

    def transaction(self) -> AbstractContextManager[None]:
        """Return a context manager that combines single-statement methods into one transaction."""
        return self._transaction()

    def use_port(self, port: int) -> bool:
        """Record that a replica is using this port. Return False if another replica used it recently."""
        now = now_s()
        self._connection.execute("DELETE FROM ports WHERE used_at NOT BETWEEN ? AND ?", (now - PORT_REUSE_DELAY_S, now))
        return bool(self._connection.execute("INSERT OR IGNORE INTO ports VALUES (?, ?)", (port, now)).rowcount)

    def _expect(self, revision: RevisionId, version: str) -> RevisionRow:
        row = self.revision(revision)
        if row is None or row.version != version:
            raise Conflict(f"revision {revision} changed since it was read")
        return row

    def _set_desired(self, revision: RevisionId, replicas: int) -> None:
        sql = "UPDATE revisions SET wanted = ?, version = ? WHERE id = ?"
        self._connection.execute(sql, (replicas, secrets.token_hex(8), revision))

    @contextmanager
    def _transaction(self) -> Generator[None]:
        self._connection.execute("BEGIN IMMEDIATE")
        try:
            yield
            self._connection.execute("COMMIT")
        finally:
            if self._connection.in_transaction:
                self._connection.execute("ROLLBACK")


def _revision(row: sqlite3.Row) -> RevisionRow:
    with _parsing_row("revision"):
        return RevisionRow(
            id=RevisionId(row["id"]),
            ordinal=row["ordinal"],
            template=json.loads(row["template"]),
            command=tuple(json.loads(row["command"])),
            port=row["port"],
            folder=row["folder"],
            wanted=row["wanted"],
            version=row["version"],
            was_ready=bool(row["was_ready"]),
        )


def _replica(row: sqlite3.Row) -> ReplicaRow:
    with _parsing_row("replica"):
        return ReplicaRow(**{field.name: row[field.name] for field in fields(ReplicaRow)})


@contextmanager
def _parsing_row(kind: str) -> Generator[None]:
    """Raise `RecordDamaged` if parsing a row fails, which means that another program modified it."""
    try:
        yield
    except (IndexError, TypeError, ValueError, RecursionError) as error:
        raise RecordDamaged(
            f"cannot read a stored {kind} from the rollout's database: {error}; nothing was changed. "
            "Restore state.db from a backup, or remove it and release again with `bluegreen run -f FILE`"
        ) from error
