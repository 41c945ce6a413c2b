"""Lets a loop wait until the files that it reads have changed. It polls their metadata, and does not open them."""

from __future__ import annotations

import asyncio
import os
import stat
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, Self

POLL_S = 0.2
"""Seconds between two checks of files that have not changed recently, and so the longest delay of an `abort`.

In `benchmarks/idle.py`, 30 idle rollouts take about 3% of a core at 0.1 seconds, 2% at 0.2 and 1% at 0.5. This is the
longest of those intervals at which a log line still gets its timestamp within `TIMESTAMP_DELAY_S`.
"""
RECENT_POLL_S = 0.05
"""Seconds between two checks of files that have changed recently. Each step of a release waits for such a check."""
RECENT_S = 2.0
"""The coarsest resolution of a file system's times, in seconds. Two writes within it may leave the same metadata."""
SAFETY_CHECK_S = 120.0
"""Seconds after which a watch reports a change in any case, because a file system's clock may be wrong."""


class _Stamp(NamedTuple):
    inode: int
    size: int
    changed_ns: int


class FileWatch:
    """A context manager whose future, `changed`, is done once any of `paths` may have changed since it was entered.

    A path changes when it is written to, created, removed or replaced. A directory also changes with each of its
    entries. The paths need not exist.

    A watch reports only once, so enter a new one before each read. If there are no paths, `changed` is done at once. A
    loop must therefore also sleep, which makes it poll in that case, and limits its rate while the files keep changing:

        while True:
            with FileWatch(paths) as files:
                read(paths)
                await asyncio.sleep(interval_s)
                await files.changed

    Two writes in quick succession may leave the same metadata, so a recent change is reported once more. A caller for
    which a false report is worse than a missed one turns that off with `recheck=False`.
    """

    def __init__(self, paths: Iterable[Path], *, recheck: bool = True) -> None:
        self._recheck = recheck
        self._paths = [str(path) for path in paths]
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self.changed: asyncio.Future[None] = self._loop.create_future()

    def __enter__(self) -> Self:
        now_ns = time.time_ns()
        stamps = self._stamps()
        if not self._paths:
            self.wake()
        elif self._recheck and any(abs(now_ns - stamp.changed_ns) < RECENT_S * 1e9 for stamp in stamps.values()):
            # The next write may not show, so the caller must read again once the file system's clock has advanced.
            self._schedule(stamps, RECENT_POLL_S, self._loop.time() + RECENT_S)
        else:
            self._schedule(stamps, POLL_S, self._loop.time() + SAFETY_CHECK_S)
        return self

    def __exit__(self, *_error: object) -> None:
        self.wake()

    def wake(self, _cause: object = None) -> None:
        """Report a change now, and stop watching. It can be the callback of another future."""
        if self._timer is not None:
            self._timer.cancel()
        if not self.changed.done():
            self.changed.set_result(None)

    def _schedule(self, stamps: dict[str, _Stamp], interval_s: float, deadline: float) -> None:
        """Check at the next multiple of the interval, so that the process wakes up once for all its watches."""
        delay_s = interval_s - self._loop.time() % interval_s
        self._timer = self._loop.call_later(delay_s, self._check, stamps, interval_s, deadline)

    def _check(self, stamps: dict[str, _Stamp], interval_s: float, deadline: float) -> None:
        if self._loop.time() < deadline and self._stamps() == stamps:
            self._schedule(stamps, interval_s, deadline)
        else:
            self.wake()

    def _stamps(self) -> dict[str, _Stamp]:
        """Return the stamps of the paths that exist, and of the entries of those that are directories."""
        stamps: dict[str, _Stamp] = {}
        for path in self._paths:
            if stat.S_ISDIR(_add_stamp(stamps, path)):
                with suppress(OSError):
                    for name in os.listdir(path):
                        _add_stamp(stamps, f"{path}/{name}")
        return stamps


def _add_stamp(stamps: dict[str, _Stamp], path: str) -> int:
    """Add a file's stamp if it exists. Return its mode, or 0."""
    try:
        status = os.stat(path)
    except OSError:
        return 0
    stamps[path] = _Stamp(status.st_ino, status.st_size, status.st_ctime_ns)  # `cp -p` can keep the mtime
    return status.st_mode
