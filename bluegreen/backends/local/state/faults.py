"""The errors for a database that cannot be used. Each names the cause and the way out."""

from __future__ import annotations

import os
import pwd
import shlex
import sqlite3
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from bluegreen.backends.default_backend import local_option
from bluegreen.backends.local.state.state_dir import Place, default_state_dir, place_named
from bluegreen.errors import BackendError, PermanentBackendError, RecordDamaged, RecordError
from bluegreen.io.paths import exists, is_dir

_BUSY: Final = (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_LOCKED, sqlite3.SQLITE_PROTOCOL)
_CORRUPT: Final = (sqlite3.SQLITE_CORRUPT, sqlite3.SQLITE_NOTADB)
_DAMAGE_MESSAGES: Final = ("Could not decode to UTF-8", "no such table")
"""How the messages begin for damage that has no result code of its own."""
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


class StatementFailed(RecordError):
    """SQLite rejected a statement for a reason that is neither damage, a lock nor the disk."""

    def __init__(self, path: Path, cause: object) -> None:
        super().__init__(
            f"unexpected SQL error in {path}: {cause}; running replicas keep serving. "
            "Keep the database, and report this as a bug in bluegreen"
        )


def state_dir_option(place: Place) -> str:
    """Return what a suggested command needs to find the state directory, with a leading space."""
    is_default = place.state_dir == default_state_dir()
    return local_option() + ("" if is_default else f" --state-dir {shlex.quote(str(place.state_dir))}")


def delete_command(place: Place) -> str:
    """Return the command that deletes the rollout."""
    name = place.name if place.namespace == "default" else f"{place.namespace}/{place.name}"
    return f"bluegreen delete {shlex.quote(name)}{state_dir_option(place)}"


def damaged(path: Path, cause: object) -> RecordDamaged:
    """Return the error for a damaged or missing database."""
    place = place_named(path.parent.parent, path.parent.name)
    remove = f"run `rm {shlex.quote(str(path))}*` and " if os.path.lexists(path) else ""
    return RecordDamaged(
        f"{path} cannot be used: {cause}; nothing was changed, and running replicas keep serving. "
        "Until it is repaired, nothing is restarted after a crash, not even the proxy. "
        f"Restore it from a backup, or {remove}release again with `bluegreen run -f FILE{state_dir_option(place)}`; "
        "add `--image IMAGE` if the live image is not the one in FILE, as after `set image`. "
        f"To stop the service instead, use `{delete_command(place)}`"
    )


def user_name(uid: int) -> str:
    """Return the user's name, or `#UID` if there is none."""
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return f"#{uid}"


def permission_error(database: Path, mode: int = os.R_OK) -> PermanentBackendError | None:
    """Return an error if this user cannot reach the database's files, or lacks the access `mode` to one of them."""
    folders = [(folder, os.X_OK) for folder in (database.parent.parent, database.parent)]
    for path, needed in (*folders, *((Path(f"{database}{suffix}"), mode) for suffix in ("", "-wal", "-shm"))):
        with suppress(OSError):
            owner = path.stat().st_uid
            if os.access(path, needed, effective_ids=True) or not exists(path):  # SQLite's files come and go
                continue
            quoted = shlex.quote(str(path))
            if owner == os.geteuid():
                message = f"cannot use {path}: permission denied; the state is not damaged"
                return PermanentBackendError(message, remedy=f"run `chmod u+rwX {quoted}`")
            user = user_name(os.geteuid())
            chown = f"sudo chown -R {shlex.quote(user.removeprefix('#'))} {quoted}{'' if is_dir(path) else '*'}"
            return PermanentBackendError(
                f"{path} belongs to user {user_name(owner)}, not to {user}; nothing was changed",
                remedy=f"run this command as that user, or, if that user restored or copied your state, run `{chown}`",
            )
    return None


def disk_error(path: Path) -> BackendError | None:
    """Return an error if the file system that holds `path` is read-only or full."""
    with suppress(OSError):
        disk = os.statvfs(next(folder for folder in (path, *path.parents) if is_dir(folder)))
        if disk.f_flag & os.ST_RDONLY:
            message = f"cannot write {path}: the file system is read-only"
            return PermanentBackendError(message, remedy="mount it read-write; the state is not damaged")
        has_no_space = disk.f_blocks and disk.f_bavail * disk.f_frsize < _NEARLY_FULL_BYTES
        if has_no_space or (disk.f_files and not disk.f_favail):
            return BackendError(f"cannot write {path}: the disk is full (free some space; the state is not damaged)")
    return None


@contextmanager
def translate_errors(path: Path, *, checks_file: bool = False) -> Generator[None]:
    """Convert SQLite errors about a lock or the disk to `BackendError`, and corruption to `RecordDamaged`.

    Any other error becomes `StatementFailed`, unless the block only `checks_file`, so that the file must be the cause.
    """
    try:
        yield
    except (sqlite3.Error, UnicodeDecodeError) as error:  # SQLite's message may quote invalid bytes from the file
        code = getattr(error, "sqlite_errorcode", 0) & 0xFF  # the primary result code, without the extended bits
        if code in _BUSY:
            raise BackendError(f"{path} is being written by another process: {error}") from error
        if code in _FROM_THE_SYSTEM or isinstance(error, sqlite3.ProgrammingError):  # the connection is closed
            cause = disk_error(path) or permission_error(path, os.R_OK if checks_file else os.R_OK | os.W_OK)
            raise cause or BackendError(f"{path} is temporarily unavailable: {error}") from error
        is_invalid = isinstance(error, UnicodeDecodeError) or str(error).startswith(_DAMAGE_MESSAGES)
        if checks_file or code in _CORRUPT or is_invalid:
            raise damaged(path, error) from error
        raise StatementFailed(path, error) from error
