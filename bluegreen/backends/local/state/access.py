"""Decides whether this process may write to a rollout's folder, before anything in it is touched."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from bluegreen.backends.local.state import database
from bluegreen.backends.local.state.faults import disk_error, permission_error, user_name
from bluegreen.backends.local.state.members import all_members, home_of, real
from bluegreen.backends.local.state.state_dir import Place, has_state
from bluegreen.errors import BluegreenError, PermanentBackendError
from bluegreen.io.paths import exists, is_dir
from bluegreen.io.processes import Process, alive


class NotTheOriginal(PermanentBackendError):
    """The rollout's processes belong to another folder: this one is a copy, or the state was moved away."""


def require_writable(place: Place) -> None:
    """Raise `PermanentBackendError` if the state is another user's or is on a read-only file system."""
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError):
        is_new = not exists(place.folder)
        directory = place.state_dir if is_new else place.folder
        owner = directory.stat().st_uid
        if owner != os.geteuid() and not (is_new and owner == 0):  # root may provide a directory for all users
            raise other_users_error(directory, owner)
    if (error := disk_error(place.folder)) and error.permanent:
        raise error
    if error := permission_error(place.database, os.R_OK | os.W_OK):
        raise error


def other_users_error(directory: Path, owner: int, *, otherwise: str = "") -> PermanentBackendError:
    """Return the error for a directory that belongs to another user. `otherwise` replaces the advice to use chown."""
    name = user_name(owner)
    otherwise = otherwise or "if that user restored or copied your state, change its owner with `chown -R`"
    return PermanentBackendError(
        f"{directory} belongs to user {name}, not to {user_name(os.geteuid())}; nothing was changed",
        remedy=f"run this command as that user, for example with sudo -u {shlex.quote(name)}; {otherwise}",
    )


def original_of(place: Place) -> Path | None:
    """Return the other folder that the rollout's running processes belong to, if there is one."""
    folder = real(place.folder)
    return next((owner for owner in _owners(place, folder) if owner != folder), None)


def require_original(place: Place) -> None:
    """Raise `NotTheOriginal` if using this folder would take over processes that belong to another folder."""
    if (other := original_of(place)) is None:
        return
    use = f"use --state-dir {shlex.quote(str(other.parent))}"
    if_moved = f"{use}, or move it back"
    if_copied = f"{use}; to restore this copy, put it in the place of the original"
    if other.parent == real(place.state_dir):
        if_moved = f"move it back with `{shlex.join(['mv', str(other), str(place.folder)])}`"
        if_copied = (
            f"move the copy out of the state directory, or remove it with `rm -r {shlex.quote(str(place.folder))}`"
        )
    if not exists(place.folder):
        raise NotTheOriginal(f"{place.folder} was moved to {other}", remedy=if_moved)
    raise NotTheOriginal(
        f"{place.folder} is a copy of {other}, whose processes are running; nothing was changed",
        remedy=if_copied,
    )


def require_own(place: Place) -> None:
    """Raise `PermanentBackendError` unless this process may change the rollout."""
    require_writable(place)
    require_original(place)


def open_database(place: Place, *, durable: bool) -> database.Database:
    """Open the rollout's database. It is created only if the rollout has never had one."""
    if is_dir(place.folder) and not has_state(place):
        require_own(place)
        database.create(place.database)
    return database.Database(place.database, durable=durable, before_write=lambda: require_own(place))


def stored_processes(place: Place) -> set[Process]:
    """Return the running processes that the database names. The set is empty if the database cannot be read."""
    with suppress(BluegreenError), closing(database.connect(place.database, durable=False)) as connection:
        rows = connection.execute("SELECT pid, started FROM replicas WHERE pid")
        return set(filter(alive, (Process(row["pid"], row["started"]) for row in rows)))
    return set()


def _owners(place: Place, folder: Path) -> Iterator[Path]:
    """Yield the owner of each running process that this folder could be used to take over."""
    home = home_of(folder)
    stored = stored_processes(place)
    for member in all_members():
        owner = member.owner
        paths = {owner, member.started_in, member.logs_to} - {None}
        if owner and (member.process in stored or paths & {folder, home}):
            stored.discard(member.process)
            yield owner
    if stored and home and os.path.isdir(home):  # as after a move to another file system, which no process shows
        yield home
