"""The three adapters of a backend. Each replica is a process, and SQLite stores all state.

A production backend needs two more things. It must restart a replica that has crashed, and it must avoid blocking
calls, which stall the event loop if they are slow.
"""

# ruff: noqa: ASYNC220, ASYNC230

import json
import os
import signal
import socket
import sqlite3
import subprocess
import time
from collections.abc import Collection
from contextlib import suppress
from uuid import uuid4

from bluegreen.ports import (
    NOTHING,
    Backend,
    Conflict,
    Nothing,
    Record,
    RecordConflict,
    RevisionId,
    RevisionState,
    Rollout,
    RouterState,
    Slot,
    Stored,
    Target,
    WorkloadsState,
    dump_record,
    dump_rollout,
    load_record,
    load_rollout,
    revision_name,
)

TABLES = """
CREATE TABLE IF NOT EXISTS revisions (
    ordinal INTEGER PRIMARY KEY AUTOINCREMENT, id UNIQUE, template, desired INTEGER, version);
CREATE TABLE IF NOT EXISTS replicas (revision, port INTEGER, pid INTEGER, ready_at REAL);
CREATE TABLE IF NOT EXISTS routes (slot PRIMARY KEY, revision, version);
CREATE TABLE IF NOT EXISTS records (id INTEGER PRIMARY KEY, version, record, rollout);
"""


def new_version() -> str:
    """Return a random version, so that no version is ever used twice."""
    return uuid4().hex


def open_database(path: str) -> sqlite3.Connection:
    """Open the database. Each statement is its own transaction."""
    db = sqlite3.connect(path, isolation_level=None)
    db.executescript(TABLES)
    db.execute("INSERT OR IGNORE INTO records VALUES (1, ?, NULL, NULL)", (new_version(),))
    for slot in Slot:
        db.execute("INSERT OR IGNORE INTO routes VALUES (?, NULL, ?)", (slot, new_version()))
    return db


class Processes:
    """The Workloads adapter. Each replica is a process that listens on the port in $PORT."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        revisions = []
        for ordinal, revision, template, desired, version in self.db.execute("SELECT * FROM revisions").fetchall():
            ports = [port for port, _ in self.replicas(revision) if self.ready_s(port) >= rollout.min_ready_seconds]
            state = RevisionState(
                id=revision,
                ordinal=ordinal,
                replicas=desired,
                available=len(ports),
                version=version,
                addresses=tuple(sorted(f"127.0.0.1:{port}" for port in ports)),
                template=json.loads(template),
            )
            revisions.append(state)
        return WorkloadsState(revision_name(rollout.template), tuple(revisions))

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        if revision == revision_name(rollout.template):
            insert = "INSERT OR IGNORE INTO revisions (id, template, desired) VALUES (?, ?, 0)"
            self.db.execute(insert, (revision, json.dumps(rollout.template)))
        update = "UPDATE revisions SET desired = max(desired, ?), version = ? WHERE id = ? RETURNING template, desired"
        row = self.db.execute(update, (replicas, new_version(), revision)).fetchone()
        if row is None:
            raise Conflict(f"revision {revision} does not exist, and the rollout has a different template")
        template, desired = row
        command = json.loads(template)["spec"]["containers"][0]["command"]
        for _ in range(desired - len(self.replicas(revision))):
            port = free_port()
            env = {**os.environ, "PORT": str(port)}
            with open("replicas.log", "a") as log:  # Replicas keep running after this program exits.
                process = subprocess.Popen(command, env=env, stdout=log, stderr=log, start_new_session=True)
            self.db.execute("INSERT INTO replicas VALUES (?, ?, ?, NULL)", (revision, port, process.pid))

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        update = "UPDATE revisions SET desired = min(desired, ?), version = ? WHERE id = ? AND version = ?"
        if not self.db.execute(update, (replicas, new_version(), revision, if_version)).rowcount:
            raise Conflict(f"revision {revision} changed after it was read")
        for _, pid in self.replicas(revision)[replicas:]:
            self.stop(pid)

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        exists = self.db.execute("SELECT 1 FROM revisions WHERE id = ?", (revision,)).fetchone()
        delete = "DELETE FROM revisions WHERE id = ? AND version = ? AND desired = 0"
        if exists and not self.db.execute(delete, (revision, if_version)).rowcount:
            raise Conflict(f"revision {revision} changed after it was read, or still has replicas")

    def replicas(self, revision: RevisionId) -> list[tuple[int, int]]:
        return self.db.execute("SELECT port, pid FROM replicas WHERE revision = ?", (revision,)).fetchall()

    def ready_s(self, port: int) -> float:
        """Return the seconds since the replica first accepted a connection, or -1 if it accepts none."""
        if not is_listening(port):
            return -1
        update = "UPDATE replicas SET ready_at = coalesce(ready_at, ?) WHERE port = ? RETURNING ready_at"
        (ready_at,) = self.db.execute(update, (time.time(), port)).fetchone()
        return time.time() - ready_at

    def stop(self, pid: int) -> None:
        self.db.execute("DELETE FROM replicas WHERE pid = ?", (pid,))
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGTERM)  # The application should finish its requests and then exit.

    def stop_all(self) -> None:
        for (pid,) in self.db.execute("SELECT pid FROM replicas").fetchall():
            self.stop(pid)


class SqliteRouter:
    """The Router adapter. Each route is a row, which a proxy reads for every new connection."""

    name = "proxy"

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db

    async def observe(self) -> RouterState:
        routes = {slot: (revision, version) for slot, revision, version in self.db.execute("SELECT * FROM routes")}
        active, version = routes["active"]
        preview, preview_version = routes["preview"]
        return RouterState(active or NOTHING, version, preview or NOTHING, preview_version)

    async def prepare(self, targets: Collection[Target]) -> None:
        """Do nothing, because the proxy finds the replicas in the database."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        target = None if revision == NOTHING else revision
        update = "UPDATE routes SET revision = ?, version = ? WHERE slot = ? AND version = ?"
        if not self.db.execute(update, (target, new_version(), slot, if_version)).rowcount:
            raise Conflict(f"the {slot} route changed after it was read")


class SqliteRecords:
    """The Records adapter. One row holds the record and the applied rollout."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db

    async def load(self) -> Stored:
        version, record, rollout = self.db.execute("SELECT version, record, rollout FROM records").fetchone()
        return Stored(
            version,
            None if record is None else load_record(record),
            None if rollout is None else load_rollout(rollout),
        )

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        version = new_version()
        record_json = None if record is None else dump_record(record)
        rollout_json = None if rollout is None else dump_rollout(rollout)
        update = "UPDATE records SET version = ?, record = ?, rollout = ? WHERE version = ?"
        if not self.db.execute(update, (version, record_json, rollout_json, if_version)).rowcount:
            raise RecordConflict("another process saved the record first")
        return version


def make_backend(db: sqlite3.Connection) -> Backend:
    return Backend(workloads=Processes(db), routers=(SqliteRouter(db),), records=SqliteRecords(db))


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]


def is_listening(port: int) -> bool:
    with socket.socket() as client:
        client.settimeout(0.2)
        return client.connect_ex(("127.0.0.1", port)) == 0
