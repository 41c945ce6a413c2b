"""The release calendars of one machine: the manifest files in `calendars/` in the state directory."""

from __future__ import annotations

import asyncio
import fcntl
import json
import os
import shlex
import tempfile
from collections.abc import Generator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.local.state.access import other_users_error
from bluegreen.backends.local.state.faults import user_name
from bluegreen.core.spec import JSON, Rollout
from bluegreen.core.spec.windows import Calendar
from bluegreen.errors import PermanentBackendError, SpecError
from bluegreen.io.file_watch import FileWatch
from bluegreen.io.paths import is_dir

if TYPE_CHECKING:
    from bluegreen.manifests.kinds.windows import DeclaredCalendar

FOLDER: Final = "calendars"
"""The name has no dot, so no version mistakes it for a rollout's folder."""
POLL_S: Final = 0.25
"""The shortest time between two checks for a change, in seconds."""
_SUFFIXES: Final = (".yaml", ".yml", ".json")
type _Stamps = Mapping[Path, tuple[int, ...]]


class CalendarFiles:
    """Reads and writes the calendars of a state directory. Calling it returns those that apply to a rollout."""

    def __init__(self, state_dir: Path) -> None:
        self.folder = state_dir / FOLDER
        self._seen = LastObserved[_Stamps | None](None)

    async def __call__(self, rollout: Rollout) -> tuple[Calendar, ...]:
        """Return the rollout's calendars. Raises `PermanentBackendError` if a file cannot be read."""
        stamps = self._stamps()
        self._seen.observe(stamps)
        declared = [calendar for path in stamps for calendar in _read(path)]
        return tuple(entry.calendar for entry in declared if entry.selects(rollout.namespace, {}))

    async def changed(self) -> None:
        """Wait until a file has changed. If the last observation needed no calendars, nothing is watched."""
        seen = self._seen.wait()
        self._seen.value = None
        if seen is None:
            await asyncio.Event().wait()
        while True:
            with FileWatch([self.folder, *(seen or ())]) as files:
                if self._stamps() != seen:
                    return
                await asyncio.sleep(POLL_S)
                await files.changed

    def all(self) -> tuple[list[DeclaredCalendar], list[PermanentBackendError]]:
        """Return the valid calendars, and an error for each file that cannot be read."""
        calendars: list[DeclaredCalendar] = []
        errors: list[PermanentBackendError] = []
        for path in self._stamps():
            try:
                calendars += _read(path)
            except PermanentBackendError as error:
                errors.append(error)
        return calendars, errors

    def saved(self, name: str) -> list[DeclaredCalendar]:
        """Return what was saved with this name. Raises `PermanentBackendError` if the file cannot be read."""
        path = self._path(name)
        return _read(path) if os.path.lexists(path) else []

    @contextmanager
    def locked(self) -> Generator[None]:
        """Create the folder, and keep other commands from saving a calendar until the block ends."""
        with self._changing():
            self.folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            if not is_dir(self.folder):
                self.folder.mkdir(exist_ok=True)
                self.folder.chmod(0o755)  # several users may share a state directory
                _sync(self.folder.parent)
            descriptor = os.open(self.folder, os.O_RDONLY)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX)
                yield
            finally:
                os.close(descriptor)

    def save(self, body: Mapping[str, JSON]) -> None:
        """Store a ReleaseCalendar durably, in place of one that was saved with the same name. Call it in `locked`."""
        with tempfile.TemporaryDirectory(prefix=".", dir=self.folder) as scratch:
            new = Path(scratch) / "new"
            new.write_text(json.dumps(body, indent=2, ensure_ascii=False) + "\n", encoding="utf-8")
            new.chmod(0o644)
            _sync(new)
            new.replace(self._path(body["metadata"]["name"]))
        _sync(self.folder)

    def remove(self, name: str) -> bool:
        """Remove the calendar that was saved with this name. Return False if there is none."""
        try:
            with self._changing():
                self._path(name).unlink()
        except FileNotFoundError:
            return False
        return True

    def files_with(self, name: str) -> list[Path]:
        """Return the readable files that declare a calendar with this name."""
        found: list[Path] = []
        for path in self._stamps():
            with suppress(PermanentBackendError):
                if any(entry.calendar.name == name for entry in _read(path)):
                    found.append(path)
        return found

    @contextmanager
    def _changing(self) -> Generator[None]:
        """Refuse another user's state directory, and explain a permission error in the block."""
        state_dir = self.folder.parent
        nearest = _nearest_existing(state_dir)
        owner = nearest.stat().st_uid
        if owner not in (os.geteuid(), 0):  # root may provide a directory for all users
            if nearest == state_dir:
                raise other_users_error(state_dir, owner)
            if os.geteuid() == 0:  # that user could not use a state directory that root has created
                raise other_users_error(nearest, owner, otherwise=f"if {state_dir} is meant for root, create it first")
        try:
            yield
        except PermissionError:
            raise self._permission_error() from None

    def _permission_error(self) -> PermanentBackendError:
        folder = _nearest_existing(self.folder)
        owner = folder.stat().st_uid
        quoted = shlex.quote(str(folder))
        remedy = f"run `chmod u+rwx {quoted}`"
        if owner != os.geteuid():
            remedy = f"run this command as user {user_name(owner)}, who owns {folder}"
            if folder == self.folder:
                user = shlex.quote(user_name(os.geteuid()).removeprefix("#"))
                remedy += f", or run `sudo chown -R {user} {quoted}`"
        return PermanentBackendError(f"cannot write to {self.folder}: permission denied", remedy=remedy)

    def _path(self, name: str) -> Path:
        return self.folder / f"{name}.json"

    def _stamps(self) -> _Stamps:
        """Return the calendar files, each with values that change when the file does."""
        try:
            names = sorted(os.listdir(self.folder))
        except FileNotFoundError:
            return {}
        except OSError as error:
            message = f"cannot read {self.folder}: {error.strerror}"
            raise PermanentBackendError(message, remedy="make it a readable directory, or remove it") from None
        paths = (self.folder / name for name in names if name.endswith(_SUFFIXES) and not name.startswith("."))
        return {path: _stamp(path) for path in paths}


def _read(path: Path) -> list[DeclaredCalendar]:
    from bluegreen.manifests.calendars import calendars_in_files, first_problem  # slow to import

    try:
        return calendars_in_files([str(path)])
    except SpecError as error:
        if not os.path.lexists(path):  # it has just been removed
            return []
        raise PermanentBackendError(first_problem(error), remedy="correct or remove the file") from None


def _nearest_existing(path: Path) -> Path:
    return next(found for found in (path, *path.parents) if os.path.exists(found))


def _stamp(path: Path) -> tuple[int, ...]:
    try:
        status = path.stat()
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_ctime_ns


def _sync(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
