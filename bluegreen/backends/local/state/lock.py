"""The lock of a rollout. Only its holder supervises the replicas and configures the proxy.

A process that deletes a rollout creates and locks a deletion marker file next to the lock file. When the marker
appears, the supervisor releases the lock, and the lock can then be taken only for deletion. If a deletion is
interrupted, the next process completes it.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
from pathlib import Path
from types import TracebackType
from typing import Self

from bluegreen.backends.local.state.state_dir import Place
from bluegreen.errors import DriverBusy


class BeingDeleted(DriverBusy):
    """Raised when a supervisor cannot take a rollout's lock because the rollout is being deleted."""

    def __init__(self, place: Place, driver: int | None) -> None:
        super().__init__(place.name, driver, f"state directory {place.state_dir}")
        self.args = (
            f"rollout {place.name} is being deleted (state directory {place.state_dir}): try again in a moment",
        )


def is_doomed(place: Place) -> bool:
    """Return True if the rollout is marked for deletion."""
    return _deletion_marker(place).exists()


def is_half_deleted(place: Place) -> bool:
    """Return True if the rollout is marked for deletion and the process that was deleting it has exited."""
    try:
        fd = os.open(_deletion_marker(place), os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    finally:
        os.close(fd)
    return True


def _deletion_marker(place: Place) -> Path:
    return place.folder / "deleted"


class DriverLock:
    """An exclusive lock on one rollout's folder. The kernel releases it when its holder exits, even after a crash.

    A process that is deleting the rollout passes `deletes=True`. While a rollout is marked for deletion, only such a
    process can take the lock.
    """

    def __init__(self, place: Place, *, deletes: bool = False) -> None:
        self._place = place
        self._deletes = deletes
        self._path = place.folder / "driver.lock"
        self._fd: int | None = None
        self._mark_fd: int | None = None

    def acquire(self) -> None:
        """Take the lock without waiting.

        Raises `DriverBusy` if the lock is already held, even by this process. Raises `BeingDeleted` if the rollout is
        marked for deletion.
        """
        fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(fd)
            if is_doomed(self._place) and not self._deletes:
                raise BeingDeleted(self._place, self._stored_pid()) from None
            raise DriverBusy(self._place.name, self._stored_pid(), f"state directory {self._place.state_dir}") from None
        if is_doomed(self._place) and not self._deletes:
            os.close(fd)
            raise BeingDeleted(self._place, None)
        os.truncate(fd, 0)
        os.pwrite(fd, f"{os.getpid()}\n".encode(), 0)
        self._fd = fd

    async def acquire_to_delete(self, patience_s: float) -> None:
        """Take the rollout's lock in order to delete the rollout, waiting up to `patience_s` seconds for the lock.

        This also creates the deletion marker, a file that tells a running supervisor to release the lock. The marker is
        created before the wait, or only once the lock is taken if `patience_s` is 0.

        If the lock is still held after the wait, this removes the marker and raises `DriverBusy`. Raises
        `FileNotFoundError` if another process has deleted the rollout in the meantime.
        """
        if patience_s:
            await self._mark_for_deletion()
        loop = asyncio.get_running_loop()
        deadline = loop.time() + patience_s
        while True:
            try:
                self.acquire()
                break
            except DriverBusy:
                if loop.time() >= deadline:
                    if self._mark_fd is not None:
                        _deletion_marker(self._place).unlink(missing_ok=True)
                    raise
            await asyncio.sleep(0.1)
        await self._mark_for_deletion()

    async def _mark_for_deletion(self) -> None:
        """Create and lock the deletion marker. If another process is deleting the rollout, wait for it to finish."""
        while self._mark_fd is None:
            fd = os.open(_deletion_marker(self._place), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._mark_fd = fd
            except BlockingIOError:
                os.close(fd)
                await asyncio.sleep(0.1)

    def release(self) -> None:
        """Release the lock. Do nothing if it is not held."""
        fd = self._fd
        self._fd = None
        if fd is not None:
            os.truncate(fd, 0)
            os.close(fd)
        fd = self._mark_fd
        self._mark_fd = None
        if fd is not None:
            os.close(fd)

    def holder(self) -> int | None:
        """Return the pid of the process that holds the lock, or None if it is not held."""
        try:
            fd = os.open(self._path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            return None
        try:
            fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return self._stored_pid()
        finally:
            os.close(fd)
        return None

    def _stored_pid(self) -> int | None:
        try:
            return int(self._path.read_text())
        except (OSError, ValueError):
            return None

    def __enter__(self) -> Self:
        self.acquire()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.release()
