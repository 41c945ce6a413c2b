"""Keeps the routes in in-memory files that Caddy inherits, so that no change to the state directory affects traffic.

Run as a script in Caddy's folder, this module opens the descriptors below and then executes Caddy. It therefore imports
only the standard library. Caddy reads them through /proc/self/fd, and bluegreen reaches them through /proc/PID/fd.

    100         the path of the folder that controls this Caddy, ended by a NUL
    101         the listening admin socket
    102         the admin socket's file, which can be connected to even after it is deleted
    110, 120    for the active and the preview route, one digit that selects a buffer
    111-118     the buffers of the active route
    121-128     the buffers of the preview route

Such a file cannot be renamed. Instead, a new route is written to the next buffer, and one byte then selects it. A
buffer is reused only by the eighth write after it, so a request that is delayed between its two reads still finds a
whole route.

A running Caddy outlives an upgrade of bluegreen, so these numbers must not change.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import signal
import socket
import sys
from collections.abc import Generator
from contextlib import contextmanager, suppress
from typing import Final

HOME: Final = 100
ADMIN_LISTENER: Final = 101
ADMIN_FILE: Final = 102
SELECTORS: Final = {"active": 110, "preview": 120}
BUFFERS: Final = range(1, 9)
"""The numbers of a route's buffers. A buffer's descriptor is the selector's descriptor plus this number."""

_NAME: Final = "bluegreen-proxy"
_SIZE_MAX: Final = 65536
_PR_SET_NO_NEW_PRIVS: Final = 38


class ProxyMemory:
    """The in-memory files of the Caddy with this pid. Methods raise `OSError` if they are missing or inaccessible."""

    def __init__(self, pid: int) -> None:
        self._pid = pid
        self.admin_socket = f"/proc/{pid}/fd/{ADMIN_FILE}"

    def home(self) -> str:
        """Return the path of the folder that controls this Caddy."""
        return os.fsdecode(self._read(HOME).partition(b"\0")[0])

    def set_home(self, folder: str) -> None:
        """Record that `folder` controls this Caddy."""
        with self._opened(HOME, os.O_WRONLY) as file:
            os.pwrite(file, os.fsencode(folder) + b"\0", 0)

    def route(self, slot: str) -> str:
        """Return the text of the route that Caddy uses for new requests."""
        selector = SELECTORS[slot]
        return self._read(selector + int(self._read(selector))).decode(errors="replace")

    @contextmanager
    def locked(self) -> Generator[None]:
        """Keep other writers out. Unlike a lock in the state directory, this works if the directory was replaced."""
        with self._opened(HOME, os.O_RDONLY) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def set_route(self, slot: str, text: str) -> None:
        """Atomically replace a route. Call this inside `locked`."""
        selector = SELECTORS[slot]
        buffer = int(self._read(selector)) % len(BUFFERS) + 1
        with self._opened(selector + buffer, os.O_WRONLY) as file:
            os.ftruncate(file, os.pwrite(file, text.encode(), 0))
        with self._opened(selector, os.O_WRONLY) as file:
            os.pwrite(file, str(buffer).encode(), 0)

    def _read(self, number: int) -> bytes:
        with self._opened(number, os.O_RDONLY) as file:
            return os.read(file, _SIZE_MAX)

    @contextmanager
    def _opened(self, number: int, flags: int) -> Generator[int]:
        path = f"/proc/{self._pid}/fd/{number}"
        if not os.readlink(path).startswith(f"/memfd:{_NAME}"):  # without them, it may be a client's connection
            raise FileNotFoundError(f"{path} is not an in-memory file of a proxy")
        file = os.open(path, flags | os.O_CLOEXEC)
        try:
            yield file
        finally:
            os.close(file)


def _execute(argv: list[str]) -> None:
    """Open the descriptors, with the routes that are saved in the working directory, and execute `argv`."""
    libc = ctypes.CDLL(None, use_errno=True)

    def create(number: int, content: bytes) -> None:
        file = libc.memfd_create(_NAME.encode(), 0)  # some builds of Python lack os.memfd_create
        if file < 0:
            raise OSError(ctypes.get_errno(), "cannot create an in-memory file")
        os.write(file, content)
        os.dup2(file, number)
        os.close(file)

    # Until HOME exists, writers change only the route files, under this lock. Executing Caddy releases it.
    fcntl.flock(os.open(".", os.O_RDONLY | os.O_CLOEXEC), fcntl.LOCK_EX)
    for slot, selector in SELECTORS.items():
        saved = b""
        with suppress(FileNotFoundError), open(slot, "rb") as route:
            saved = route.read(_SIZE_MAX)
        create(selector, b"1")
        for buffer in BUFFERS:
            create(selector + buffer, saved)
    # Clients learn Caddy's pid from this socket. The kernel reports the process that called listen().
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    listener.bind("admin.sock")
    os.chmod("admin.sock", 0o600)
    listener.listen(socket.SOMAXCONN)
    os.dup2(listener.fileno(), ADMIN_LISTENER)
    os.dup2(os.open("admin.sock", os.O_PATH), ADMIN_FILE)
    create(HOME, os.getcwdb() + b"\0")  # last, because it tells other processes that the rest exists
    # A Caddy that gained a capability from setcap would close /proc/PID/fd to its own user. It does not need one,
    # because bluegreen accepts only ports on which the supervisor itself may listen.
    libc.prctl(_PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
    for ignored_by_python in (signal.SIGPIPE, signal.SIGXFSZ):
        signal.signal(ignored_by_python, signal.SIG_DFL)
    os.execv(argv[0], argv)


if __name__ == "__main__":
    _execute(sys.argv[1:])
