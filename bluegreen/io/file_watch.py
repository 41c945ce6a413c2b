"""Lets a polling loop sleep for as long as the files that it reads do not change. It uses Linux's inotify."""

from __future__ import annotations

import asyncio
import ctypes
import errno
import functools
import logging
import os
import struct
from collections.abc import Iterable
from pathlib import Path
from typing import Final, Self

log = logging.getLogger("bluegreen")

SAFETY_CHECK_S = 120.0
"""Seconds after which a watch reports a change in any case. Some changes raise no event, such as a new mount."""

# The constants of <sys/inotify.h>.
_MODIFY: Final = 0x2
_ENTRIES: Final = 0x40 | 0x80 | 0x100 | 0x200  # MOVED_FROM, MOVED_TO, CREATE and DELETE
_MOVE_SELF: Final = 0x800
_WATCH_ENDED: Final = 0x2000 | 0x8000  # UNMOUNT and IGNORED
_OVERFLOW: Final = 0x4000
_MASK_ADD: Final = 0x20000000
_EVENT: Final = struct.Struct("iIII")


class FileWatch:
    """A context manager whose future, `changed`, is done once any of `paths` may have changed since it was entered.

    A path changes when it is written to, created, removed or replaced, or when a directory above it is moved. A
    directory also changes with each of its entries. The paths need not exist.

    A watch reports only once. Enter a new one before each read, so that it follows files that were replaced. If there
    are no paths, or they cannot be watched, `changed` is done at once. A loop must therefore also sleep, which makes it
    poll in that case, and limits its rate while the files keep changing:

        while True:
            with FileWatch(paths) as files:
                read(paths)
                await asyncio.sleep(POLL_S)
                await files.changed
    """

    def __init__(self, paths: Iterable[Path]) -> None:
        self._paths = paths
        self._loop = asyncio.get_running_loop()
        self._inotify: _Inotify | None = None
        self._numbers: set[int] = set()
        self._timer: asyncio.TimerHandle | None = None
        self.changed: asyncio.Future[None] = self._loop.create_future()

    def __enter__(self) -> Self:
        try:
            for path in self._paths:
                self._watch(os.fsencode(path.absolute()))
        except OSError as error:
            if error.errno in (errno.EMFILE, errno.ENOSPC):
                _warn_of_limits()
            self.wake()
        else:
            if self._numbers:
                self._timer = self._loop.call_later(SAFETY_CHECK_S, self.wake)
            else:
                self.wake()
        return self

    def __exit__(self, *_error: object) -> None:
        self.wake()

    def wake(self, _cause: object = None) -> None:
        """Report a change now, and stop watching. It can be the callback of another future."""
        if self._timer is not None:
            self._timer.cancel()
        if self._inotify is not None:
            self._inotify.remove(self, self._numbers)
            self._inotify = None
        if not self.changed.done():
            self.changed.set_result(None)

    def _watch(self, path: bytes) -> None:
        """Watch the path and its entry in its directory. If that directory is missing, watch for its creation."""
        directory, name = os.path.split(path)
        missing: list[tuple[bytes, bytes]] = []
        while not self._add(directory, _ENTRIES | _MOVE_SELF, name):
            missing.append((directory, name))
            directory, name = os.path.split(directory)
        while (parent := os.path.dirname(directory)) != b"/" and parent != directory:
            directory = parent
            try:
                self._add(directory, _MOVE_SELF)
            except PermissionError:
                continue
        for directory, name in reversed(missing):  # any of them may have been created in the meantime
            self._add(directory, _ENTRIES | _MOVE_SELF, name)
        self._add(path, _MODIFY | _ENTRIES)

    def _add(self, path: bytes, mask: int, name: bytes = b"") -> bool:
        """Watch for the events in `mask`, only of the entry `name` if given. Return False if the path is missing."""
        if self._inotify is None:
            self._inotify = _instances.get(self._loop) or _Inotify(self._loop)
        try:
            self._numbers.add(self._inotify.add(self, path, mask, name))
        except (FileNotFoundError, NotADirectoryError):
            return False
        return True


class _Inotify:
    """The inotify instance that all watches of an event loop share, because a user can often have only 128."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._fd = _call("inotify_init1", os.O_NONBLOCK | os.O_CLOEXEC)
        self._interests: dict[int, dict[FileWatch, set[tuple[int, bytes]]]] = {}
        """For each of the kernel's watch numbers, the events and entry names that each `FileWatch` waits for."""
        loop.add_reader(self._fd, self._read)
        _instances[loop] = self

    def add(self, watch: FileWatch, path: bytes, mask: int, name: bytes) -> int:
        """Subscribe `watch` to events of `path`, and return the kernel's watch number. Raises `OSError`."""
        number = _call("inotify_add_watch", self._fd, path, mask | _MASK_ADD)
        self._interests.setdefault(number, {}).setdefault(watch, set()).add((mask | _WATCH_ENDED, name))
        return number

    def remove(self, watch: FileWatch, numbers: Iterable[int]) -> None:
        """End the subscriptions of `watch`. Close the instance if they were the last."""
        for number in numbers:
            del self._interests[number][watch]
            if not self._interests[number]:
                del self._interests[number]
                _libc().inotify_rm_watch(self._fd, number)  # fails if the file is gone, which has removed the watch
        if not self._interests:
            del _instances[self._loop]
            self._loop.remove_reader(self._fd)
            os.close(self._fd)

    def _read(self) -> None:
        try:
            events = os.read(self._fd, 65536)
        except BlockingIOError:
            return
        woken: set[FileWatch] = set()
        offset = 0
        while offset < len(events):
            number, mask, _, length = _EVENT.unpack_from(events, offset)
            offset += _EVENT.size + length
            name = events[offset - length : offset].rstrip(b"\0")
            if mask & _OVERFLOW:
                woken.update(*self._interests.values())
            for watch, interests in self._interests.get(number, {}).items():
                if any(mask & wanted and (not name or entry in (b"", name)) for wanted, entry in interests):
                    woken.add(watch)
        for watch in woken:
            watch.wake()


_instances: dict[asyncio.AbstractEventLoop, _Inotify] = {}


@functools.cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None, use_errno=True)


def _call(name: str, *arguments: int | bytes) -> int:
    """Call a function of the C library. Raises `OSError` if it fails, or if this system does not have it."""
    function = getattr(_libc(), name, None)
    if function is None:
        raise OSError(errno.ENOSYS, f"this system has no {name}")
    result: int = function(*arguments)
    if result < 0:
        code = ctypes.get_errno()
        raise OSError(code, os.strerror(code))
    return result


@functools.cache
def _warn_of_limits() -> None:
    log.warning(
        "cannot watch the state directory, because a limit of inotify or of open files is reached; polling it instead, "
        "which uses more CPU time. Raise fs.inotify.max_user_instances and fs.inotify.max_user_watches, or ulimit -n"
    )
