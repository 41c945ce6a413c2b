"""Workloads, a router and records, written from `bluegreen.ports` as in the manual."""

import asyncio
import json
import os
import secrets
import signal
import socket
import sqlite3
import subprocess
import time
from collections.abc import Collection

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
    ordinal INTEGER PRIMARY KEY AUTOINCREMENT, id UNIQUE, template, wanted INTEGER, version);
CREATE TABLE IF NOT EXISTS replicas (revision, port INTEGER, pid INTEGER, ready_at REAL);
CREATE TABLE IF NOT EXISTS slots (slot PRIMARY KEY, shows, version);
CREATE TABLE IF NOT EXISTS stored (id INTEGER PRIMARY KEY, version, record, rollout);
"""


class Database:
    """SQLite, in which each statement is a transaction of its own. A version is a random word: it never comes again."""

    def __init__(self, path: str) -> None:
        self.sql = sqlite3.connect(path, isolation_level=None)
        self.sql.executescript(TABLES)
        self.sql.execute("INSERT OR IGNORE INTO stored VALUES (1, ?, NULL, NULL)", (secrets.token_hex(8),))
        for slot in Slot:
            self.sql.execute("INSERT OR IGNORE INTO slots VALUES (?, NULL, ?)", (slot, secrets.token_hex(8)))


class Processes:
    """Workloads: each replica is a process, which is told its port."""

    def __init__(self, database: Database) -> None:
        self.sql = database.sql

    async def observe(self, rollout: Rollout) -> WorkloadsState:
        states = []
        for ordinal, name, template, wanted, version in self.sql.execute("SELECT * FROM revisions").fetchall():
            ports = [port for port, _ in self.replicas(name) if self.ready_s(port) >= rollout.min_ready_seconds]
            addresses = tuple(sorted(f"127.0.0.1:{port}" for port in ports))
            template = json.loads(template)
            states.append(
                RevisionState(name, ordinal, wanted, len(ports), version, addresses=addresses, template=template)
            )
        return WorkloadsState(revision_name(rollout.template), tuple(states))

    async def ensure(self, rollout: Rollout, revision: RevisionId, replicas: int) -> None:
        if revision == revision_name(rollout.template):
            row = revision, json.dumps(rollout.template)
            self.sql.execute("INSERT OR IGNORE INTO revisions (id, template, wanted) VALUES (?, ?, 0)", row)
        change = "UPDATE revisions SET wanted = max(wanted, ?), version = ? WHERE id = ? RETURNING template, wanted"
        found = self.sql.execute(change, (replicas, secrets.token_hex(8), revision)).fetchone()
        if found is None:
            raise Conflict(f"revision {revision} is gone, and another one is declared now")
        command = json.loads(found[0])["spec"]["containers"][0]["command"]
        for _ in range(found[1] - len(self.replicas(revision))):
            port = free_port()
            with open("replicas.log", "a") as log:  # they outlive this program, and its output
                own = {"env": {**os.environ, "PORT": str(port)}, "stdout": log, "stderr": log}
                process = subprocess.Popen(command, **own, start_new_session=True)
            self.sql.execute("INSERT INTO replicas VALUES (?, ?, ?, NULL)", (revision, port, process.pid))

    async def retire(self, revision: RevisionId, *, if_version: str, replicas: int = 0) -> None:
        change = "UPDATE revisions SET wanted = min(wanted, ?), version = ? WHERE id = ? AND version = ?"
        if not self.sql.execute(change, (replicas, secrets.token_hex(8), revision, if_version)).rowcount:
            raise Conflict(f"revision {revision} changed since it was read")
        for _, pid in self.replicas(revision)[replicas:]:
            self.sql.execute("DELETE FROM replicas WHERE pid = ?", (pid,))
            os.kill(pid, signal.SIGTERM)  # the program finishes its requests, and ends

    async def forget(self, revision: RevisionId, *, if_version: str) -> None:
        gone = "DELETE FROM revisions WHERE id = ? AND version = ? AND wanted = 0"
        there = self.sql.execute("SELECT 1 FROM revisions WHERE id = ?", (revision,)).fetchone()
        if there and not self.sql.execute(gone, (revision, if_version)).rowcount:
            raise Conflict(f"revision {revision} changed since it was read")

    def ready_s(self, port: int) -> float:
        """For how many seconds the replica has been seen to take connections; -1 when it does not."""
        if not listens(port):
            return -1
        seen = "UPDATE replicas SET ready_at = coalesce(ready_at, ?) WHERE port = ? RETURNING ready_at"
        return time.time() - self.sql.execute(seen, (time.time(), port)).fetchone()[0]

    def replicas(self, revision: RevisionId) -> list[tuple[int, int]]:
        return self.sql.execute("SELECT port, pid FROM replicas WHERE revision = ?", (revision,)).fetchall()


class Switch:
    """A router: one row for each slot, which the proxy below reads for every connection."""

    name = "switch"

    def __init__(self, database: Database) -> None:
        self.sql = database.sql

    async def observe(self) -> RouterState:
        rows = {slot: (shows or NOTHING, version) for slot, shows, version in self.sql.execute("SELECT * FROM slots")}
        (active, version), (preview, preview_version) = rows["active"], rows["preview"]
        return RouterState(active, version, preview, preview_version)

    async def prepare(self, targets: Collection[Target]) -> None:
        """Nothing: the proxy finds a revision's replicas by its name."""

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        shows = None if revision == NOTHING else revision
        change = "UPDATE slots SET shows = ?, version = ? WHERE slot = ? AND version = ?"
        if not self.sql.execute(change, (shows, secrets.token_hex(8), slot, if_version)).rowcount:
            raise Conflict(f"the {slot} slot changed since it was read")


class Memory:
    """Records: what an engine has to remember, and what was declared."""

    def __init__(self, database: Database) -> None:
        self.sql = database.sql

    async def load(self) -> Stored:
        version, record, rollout = self.sql.execute("SELECT version, record, rollout FROM stored").fetchone()
        return Stored(version, record and load_record(record), rollout and load_rollout(rollout))

    async def save(self, record: Record | None, rollout: Rollout | None, *, if_version: str) -> str:
        version = secrets.token_hex(8)
        texts = record and dump_record(record), rollout and dump_rollout(rollout)
        change = "UPDATE stored SET version = ?, record = ?, rollout = ? WHERE version = ?"
        if not self.sql.execute(change, (version, *texts, if_version)).rowcount:
            raise RecordConflict("the record was saved by somebody else since it was read")
        return version


def backend(path: str) -> Backend:
    database = Database(path)
    return Backend(Processes(database), (Switch(database),), Memory(database))


async def serve(database: Database, slot: Slot, port: int) -> asyncio.Server:
    """The proxy: each connection goes to a replica of the revision that the slot shows now."""

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        find = "SELECT port FROM replicas JOIN slots ON shows = revision WHERE slot = ? ORDER BY random()"
        ports = [port for (port,) in database.sql.execute(find, (slot,)) if listens(port)]
        if ports:
            there, back = await asyncio.open_connection("127.0.0.1", ports[0])
            await asyncio.gather(pipe(reader, back), pipe(there, writer))
        writer.close()

    return await asyncio.start_server(forward, "127.0.0.1", port)


async def pipe(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(65536):
        writer.write(data)
        await writer.drain()
    writer.close()


def free_port() -> int:
    with socket.socket() as found:
        found.bind(("127.0.0.1", 0))
        return int(found.getsockname()[1])


def listens(port: int) -> bool:
    with socket.socket() as client:
        client.settimeout(0.2)
        return client.connect_ex(("127.0.0.1", port)) == 0
