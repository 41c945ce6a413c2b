"""The lock of a rollout: its holder alone supervises the processes and configures the proxies.

A rollout that is to be deleted has a mark beside the lock, which is held by whoever deletes it. Whoever drives lets go
when it appears, nobody takes the lock any more but to delete, and a deletion that was cut off is finished by whoever
comes.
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
    """The rollout is being deleted, so nobody may drive it."""

    def __init__(self, place: Place, driver: int | None) -> None:
        super().__init__(place.name, driver, f"state directory {place.state_dir}")
        self.args = (
            f"rollout {place.name} is being deleted (state directory {place.state_dir}): try again in a moment",
        )


def is_doomed(place: Place) -> bool:
    """Whether the rollout is to be deleted."""
    return _mark(place).exists()


def is_half_deleted(place: Place) -> bool:
    """Whether it is to be deleted, and whoever began that is gone."""
    try:
        fd = os.open(_mark(place), os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return False
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    finally:
        os.close(fd)
    return True


def _mark(place: Place) -> Path:
    return place.folder / "deleted"


class DriverLock:
    """The lock on one rollout's folder. The system drops it when its holder dies, however it dies.

    With `deletes` it is taken to delete the rollout, which the mark forbids to everybody else.
    """

    def __init__(self, place: Place, *, deletes: bool = False) -> None:
        self._place = place
        self._deletes = deletes
        self._path = place.folder / "driver.lock"
        self._fd: int | None = None
        self._mark_fd: int | None = None

    def acquire(self) -> None:
        """Takes the lock, at once.

        Raises `DriverBusy` when somebody else has it, this very process included, and `BeingDeleted` when the rollout
        is to be deleted.
        """
        fd = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
        try:
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(fd)
            if is_doomed(self._place) and not self._deletes:
                raise BeingDeleted(self._place, self._written()) from None
            raise DriverBusy(self._place.name, self._written(), f"state directory {self._place.state_dir}") from None
        if is_doomed(self._place) and not self._deletes:
            os.close(fd)
            raise BeingDeleted(self._place, None)
        os.truncate(fd, 0)
        os.pwrite(fd, f"{os.getpid()}\n".encode(), 0)
        self._fd = fd

    async def acquire_to_delete(self, patience_s: float) -> None:
        """Takes the lock and marks the rollout. With patience the mark comes first, so that whoever drives lets go.

        Raises `DriverBusy`, and takes the mark back, when they have not after so many seconds; and `FileNotFoundError`
        when somebody else has deleted it meanwhile.
        """
        if patience_s:
            await self._doom()
        loop = asyncio.get_running_loop()
        late = loop.time() + patience_s
        while True:
            try:
                self.acquire()
                break
            except DriverBusy:
                if loop.time() >= late:
                    if self._mark_fd is not None:
                        _mark(self._place).unlink(missing_ok=True)
                    raise
            await asyncio.sleep(0.1)
        await self._doom()

    async def _doom(self) -> None:
        """Marks the rollout. If somebody else is deleting it, they end first."""
        while self._mark_fd is None:
            fd = os.open(_mark(self._place), os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._mark_fd = fd
            except BlockingIOError:
                os.close(fd)
                await asyncio.sleep(0.1)

    def release(self) -> None:
        """Gives the lock back; harmless when it is not held."""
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
        """The process that drives now; None when nobody does."""
        try:
            fd = os.open(self._path, os.O_RDONLY | os.O_CLOEXEC)
        except FileNotFoundError:
            return None
        try:
            fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return self._written()
        finally:
            os.close(fd)
        return None

    def _written(self) -> int | None:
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
