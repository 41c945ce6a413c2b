"""The errors for a database that cannot be used. Each names the cause and the way out."""

from __future__ import annotations

import os
import shlex
import sqlite3
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from bluegreen.errors import BackendError, PermanentBackendError, RecordDamaged

_BUSY: Final = (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED, sqlite3.SQLITE_PROTOCOL)
_FROM_THE_SYSTEM: Final = (
    sqlite3.SQLITE_FULL,
    sqlite3.SQLITE_IOERR,
    sqlite3.SQLITE_NOMEM,
    sqlite3.SQLITE_READONLY,
    sqlite3.SQLITE_CANTOPEN,
    sqlite3.SQLITE_PERM,
)
_NEARLY_FULL_BYTES: Final = 64 * 1024


class StateReplaced(BackendError):
    """A file that a supervisor has open is no longer the one at its path. The supervisor must connect again."""

    def __init__(self, path: Path) -> None:
        super().__init__(f"{path} was replaced, moved or removed while it was in use, so it must be opened again")


def damaged(path: Path, cause: object) -> RecordDamaged:
    """Return the error for a damaged or missing database."""
    remove = f"run `rm {shlex.quote(str(path))}*` and " if os.path.lexists(path) else ""
    return RecordDamaged(
        f"{path} cannot be used: {cause}; nothing was changed, and running replicas keep serving. "
        f"Restore it from a backup, or {remove}release again with `bluegreen run -f FILE`. "
        "To stop the service instead, use `bluegreen delete`"
    )


def disk_error(path: Path) -> BackendError | None:
    """Return an error if the file system that holds `path` is read-only or full."""
    with suppress(OSError):
        disk = os.statvfs(next(folder for folder in (path, *path.parents) if folder.is_dir()))
        if disk.f_flag & os.ST_RDONLY:
            message = f"cannot write {path}: the file system is read-only"
            return PermanentBackendError(message, remedy="mount it read-write; the state is not damaged")
        has_no_space = disk.f_blocks and disk.f_bavail * disk.f_frsize < _NEARLY_FULL_BYTES
        if has_no_space or (disk.f_files and not disk.f_favail):
            return BackendError(f"cannot write {path}: the disk is full (free some space; the state is not damaged)")
    return None


@contextmanager
def translate_errors(path: Path) -> Generator[None]:
    """Convert SQLite errors about a lock or the disk to `BackendError`, and all others to `RecordDamaged`."""
    try:
        yield
    except (sqlite3.Error, UnicodeDecodeError) as error:  # SQLite's message may quote invalid bytes from the file
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF  # the primary result code, without the extended bits
        if code in _BUSY:
            raise BackendError(f"{path} is being written by another process: {error}") from error
        if code in _FROM_THE_SYSTEM or isinstance(error, sqlite3.ProgrammingError):  # the connection is closed
            raise disk_error(path) or BackendError(f"{path} is temporarily unavailable: {error}") from error
        raise damaged(path, error) from error
