"""Reads a rollout's database into memory, without creating or changing any file.

SQLite's own read-only mode is not enough: it creates the `-wal` and `-shm` files, which fails on a read-only or full
disk, and leaves them behind otherwise.
"""

from __future__ import annotations

import os
import shutil
import sqlite3
import stat
import struct
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final, NamedTuple

from bluegreen.backends.local.state import schema
from bluegreen.backends.local.state.faults import damaged, permission_error, translate_errors
from bluegreen.errors import BackendError, BluegreenError

_ATTEMPTS: Final = 200
_RETRY_S: Final = 0.005
_SHARED_INDEX: Final = "mode=ro&readonly_shm=1"
_LOG_HEADER_BYTES: Final = 32
_LOG_MAGICS: Final = (0x377F0682, 0x377F0683)
_PAGE_SIZES: Final = frozenset(2**power for power in range(9, 17))


class FileStamp(NamedTuple):
    """The identity, size and modification time of a file."""

    inode: tuple[int, int]
    size: int
    modified_ns: int


def stamp(path: Path | str) -> FileStamp | None:
    """Return the stamp of the regular file at `path`, or None if there is none."""
    try:
        status = os.stat(path)
    except FileNotFoundError, NotADirectoryError:
        return None
    except OSError as error:
        raise permission_error(Path(path)) or BackendError(f"cannot read {path}: {error.strerror}") from error
    if not stat.S_ISREG(status.st_mode):
        return None
    return FileStamp((status.st_dev, status.st_ino), status.st_size, status.st_mtime_ns)


def stamps(path: Path) -> tuple[FileStamp | None, FileStamp | None]:
    """Return the stamps of the database and of its write-ahead log. A log without frames counts as none.

    A writer that is killed just after the header leaves such a log, and SQLite cannot read it with a read-only index.
    """
    log = stamp(f"{path}-wal")
    return stamp(path), log if log and log.size > _LOG_HEADER_BYTES else None


def read(path: Path) -> sqlite3.Connection:
    """Return a checked and migrated copy of the database. Raises `RecordDamaged` if it is missing or damaged."""
    failed = None
    for _ in range(_ATTEMPTS):
        before = stamps(path)
        with ExitStack() as unused:
            copy = sqlite3.connect(":memory:", isolation_level=None, check_same_thread=False)
            unused.callback(copy.close)
            try:
                with translate_errors(path, checks_file=True):
                    is_isolated = _load(path, *before, copy)
                    _check(path, copy)
                with translate_errors(path):
                    schema.migrate(copy)
            except BluegreenError:
                if stamps(path) == before == failed:  # one failure may be due to a write within the same clock tick
                    raise
                failed = before
            else:
                if is_isolated or stamps(path) == before:
                    copy.row_factory = sqlite3.Row
                    unused.pop_all()
                    return copy
        time.sleep(_RETRY_S)
    raise BackendError(f"{path} is being written by another process")


def _load(path: Path, database: FileStamp | None, log: FileStamp | None, copy: sqlite3.Connection) -> bool:
    """Copy the database. Return True if SQLite's locks protected the copy from concurrent writes."""
    if database is None:
        raise damaged(path, "it is not a file" if os.path.lexists(path) else "the file is missing")
    if not database.size:
        raise damaged(path, "the file is empty")
    if log is None or _is_log_invalid(path):
        _copy(path, "immutable=1", copy)
        if database.size % copy.execute("PRAGMA page_size").fetchall()[0][0]:
            raise damaged(path, "the file is truncated")
        return False
    if os.path.exists(f"{path}-shm"):
        with suppress(sqlite3.OperationalError):  # a writer is opening or closing the database, so try once more
            _copy(path, _SHARED_INDEX, copy)
            return True
        time.sleep(_RETRY_S)
        if stamps(path) == (database, log):
            _copy(path, _SHARED_INDEX, copy)
            return True
        raise BackendError(f"{path} is being written by another process")
    _copy_with_unindexed_log(path, copy)
    return False


def _is_log_invalid(path: Path) -> bool:
    """Return True if the log's header is invalid. SQLite ignores such a log, but only if it can write the index."""
    try:
        with open(f"{path}-wal", "rb") as log:
            magic, _version, page_size = struct.unpack(">III", log.read(12))
    except OSError, struct.error:  # SQLite reports the cause, or a checkpoint has just emptied the log
        return False
    return magic not in _LOG_MAGICS or page_size not in _PAGE_SIZES


def _copy_with_unindexed_log(path: Path, copy: sqlite3.Connection) -> None:
    """Read a log without its `-shm` index, as a backup may have it. SQLite must write the index somewhere."""
    import tempfile

    try:
        with tempfile.TemporaryDirectory() as folder:
            for suffix in ("", "-wal"):
                shutil.copyfile(f"{path}{suffix}", f"{folder}/state.db{suffix}")
            _copy(Path(folder, "state.db"), "mode=rw", copy)
    except OSError as error:
        raise BackendError(f"cannot read {path} through a temporary copy: {error.strerror}") from error


def _copy(path: Path, options: str, copy: sqlite3.Connection) -> None:
    with closing(sqlite3.connect(f"{path.absolute().as_uri()}?{options}", uri=True, isolation_level=None)) as source:
        source.execute("BEGIN")
        source.execute("SELECT count(*) FROM sqlite_master").fetchall()  # `backup` would wait for a lock for ever
        source.backup(copy)


def _check(path: Path, copy: sqlite3.Connection) -> None:
    if copy.execute("PRAGMA quick_check(1)").fetchall() != [("ok",)]:
        raise damaged(path, "database disk image is malformed")
    tables = {name for (name,) in copy.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()}
    if missing := sorted({"revisions", "replicas"} - tables):
        raise damaged(path, f"it has no table {missing[0]}")
