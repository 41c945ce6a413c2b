"""A supervisor's connection notices when its database or its lock is no longer the one at the path."""

import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pytest

from bluegreen.backends.local import DriverLock, place
from bluegreen.backends.local.state import snapshot
from bluegreen.backends.local.state.faults import StateReplaced
from bluegreen.backends.local.state.lock import require_held
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.spec import RevisionId
from bluegreen.errors import Conflict


def add(store: StateStore, revision: str) -> None:
    store.add(RevisionId(revision), {}, command=("true",), port=None, folder="/")


def restore_through_sqlite(where: Place, older: Path) -> None:
    with closing(sqlite3.connect(older)) as source, closing(sqlite3.connect(where.database)) as target:
        source.backup(target)


CHANGES: dict[str, Callable[[Place, Path], object]] = {
    "overwritten by an older copy": lambda where, older: shutil.copyfile(older, where.database),
    "replaced by an older copy": lambda where, older: older.rename(where.database),
    "restored through SQLite": restore_through_sqlite,
    "emptied": lambda where, _: os.truncate(where.database, 0),
    "removed": lambda where, _: where.database.unlink(),
    "moved": lambda where, _: where.folder.rename(where.state_dir / "moved"),
    "without its lock file": lambda where, _: (where.folder / "driver.lock").unlink(),
}


@pytest.mark.parametrize("change", CHANGES.values(), ids=list(CHANGES))
def test_a_supervisor_can_neither_read_nor_write_state_that_was_replaced(
    tmp_path: Path, change: Callable[[Place, Path], object]
) -> None:
    where = place(tmp_path, "shop")
    where.create()
    with DriverLock(where) as lock, closing(StateStore(where)) as store, closing(StateStore(where)) as other:
        add(store, "v1")
        older = Path(shutil.copyfile(where.database, tmp_path / "older.db"))
        add(other, "v2")
        os.utime(where.database, (0, 0))  # the next write changes the time, however soon it comes
        store.pin(partial(require_held, lock))
        assert not store.is_replaced()
        change(where, older)
        assert store.is_replaced()
        with pytest.raises(StateReplaced):
            store.replicas()
        with pytest.raises(StateReplaced):
            add(store, "v3")


def test_the_file_is_complete_without_its_log_while_it_is_open(tmp_path: Path) -> None:
    where = place(tmp_path, "shop")
    copy = place(tmp_path, "copy")
    where.create()
    copy.create()
    with closing(StateStore(where)) as store:
        add(store, "v1")
        shutil.copyfile(where.database, copy.database)
    with closing(StateStore(copy)) as store:
        assert [row.id for row in store.revisions()] == ["v1"]


KILLED_WRITER = """
import os, sqlite3, sys
connection = sqlite3.connect(sys.argv[1], isolation_level=None)
connection.execute("DELETE FROM revisions")
os._exit(0)
"""
UNFINISHED_LOGS: dict[str, Callable[[bytes], bytes]] = {
    "empty": lambda _: b"",
    "half a header": lambda log: log[:16],
    "only the header": lambda log: log[:32],
    "the header of a frame": lambda log: log[:56],
    "all but the last byte": lambda log: log[:-1],
    "zeros": lambda log: bytes(len(log)),
    "another file's blocks": lambda log: b"x" * len(log),
    "a wrong magic number": lambda log: log[:3] + b"x" + log[4:],
    "a wrong page size": lambda log: log[:11] + b"x" + log[12:],
}


@pytest.mark.parametrize("unfinished", UNFINISHED_LOGS.values(), ids=list(UNFINISHED_LOGS))
def test_the_state_opens_at_the_last_commit_after_a_crash_during_a_write(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, unfinished: Callable[[bytes], bytes]
) -> None:
    # A temporary copy would close the file outside SQLite, which drops the locks of this process's other connections.
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path / "missing"))
    where = place(tmp_path, "shop")
    where.create()
    with closing(StateStore(where)) as store:
        add(store, "v1")
    subprocess.run([sys.executable, "-c", KILLED_WRITER, where.database], check=True)
    log = Path(f"{where.database}-wal")
    log.write_bytes(unfinished(log.read_bytes()))
    assert Path(f"{where.database}-shm").exists()
    with closing(StateStore(where)) as store:
        assert [row.id for row in store.revisions()] == ["v1"]
        add(store, "v2")
    with closing(StateStore(where)) as store:
        assert [row.id for row in store.revisions()] == ["v1", "v2"]


def test_a_rolled_back_write_does_not_make_the_database_look_older(tmp_path: Path) -> None:
    where = place(tmp_path, "shop")
    where.create()
    with closing(StateStore(where)) as store:
        store.pin(lambda: None)
        with suppress(Conflict), store.transaction():
            add(store, "v1")
            os.utime(where.database, (1, 1))  # as when another process moves its own commit into the file
            assert store.revisions()
            raise Conflict("roll back")
        os.utime(where.database, (2, 2))
        assert not store.is_replaced()


def test_a_reader_sees_a_commit_that_becomes_visible_after_the_log_was_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    where = place(tmp_path, "shop")
    where.create()
    with closing(StateStore(where)) as reader, closing(sqlite3.connect(where.database, isolation_level=None)) as writer:
        writer.execute("UPDATE stored SET record = 'first'")
        for path in where.folder.glob("state.db*"):
            os.utime(path, (1, 1))
        assert reader.stored_texts()[0] == "first"
        stamps = snapshot.stamps(where.database)
        monkeypatch.setattr(snapshot, "stamps", lambda _path: stamps)  # the last step of a commit changes no stamp
        writer.execute("UPDATE stored SET record = 'second'")
        assert reader.stored_texts()[0] == "second"


def test_a_read_that_a_write_tore_within_one_clock_tick_is_not_damage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    where = place(tmp_path, "shop")
    where.create()
    StateStore(where).close()
    torn = [sqlite3.DatabaseError("database disk image is malformed")]

    def check(*_arguments: object) -> None:
        if torn:
            raise torn.pop()

    monkeypatch.setattr(snapshot, "_check", check)
    snapshot.read(where.database).close()
