"""When the lines of the replicas' logs were written.

Programs write into their logs directly, so nobody stamps their lines. Whoever drives looks at each log often, and notes
beside it, in `PATH.times`, how long it has become by when:

    OFFSET SECONDS     a line that ends before the offset was written by then; `~SECONDS`: at some time before
"""

from __future__ import annotations

import asyncio
import heapq
import io
import os
import time
from bisect import bisect_left
from collections.abc import AsyncIterator, Collection
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Final, TypeVar

from attrs import frozen

from bluegreen.backends.local.state.logs import ReplicaLog, beside, older_log, replica_logs, rotate
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId

NOTED_WITHIN_S: Final = 0.25
"""Whoever drives notes a new line's time sooner than this; a reader waits so long for it."""

T = TypeVar("T")


@frozen
class LogLine:
    """One line of a replica's log, and when it was written; `about`: then or earlier, since nobody drove."""

    log: ReplicaLog
    at: datetime
    text: str
    about: bool = False


class LogKeeper:
    """Notes when the logs of a rollout grow, and keeps them bounded. Only whoever drives has one."""

    def __init__(self, place: Place) -> None:
        self._place = place
        self._sizes: dict[Path, int] = {}
        self._first = True

    def look(self) -> None:
        """Notes what was written since the last look, which is as exact as these looks are frequent."""
        for log in replica_logs(self._place):
            with suppress(FileNotFoundError):  # its revision was forgotten a moment ago
                self._note(log.path)
                if rotate(log.path):
                    self._sizes[log.path] = 0
        self._first = False

    def _note(self, path: Path) -> None:
        found = path.stat()
        if path not in self._sizes:
            self._sizes[path] = _noted(_read_times(path))
        if found.st_size == self._sizes[path]:
            return
        if found.st_size < self._sizes[path]:
            beside(path).unlink(missing_ok=True)  # somebody cut the log
        moment = f"~{found.st_mtime:.3f}" if self._first else f"{time.time():.3f}"
        with beside(path).open("a") as file:
            file.write(f"{found.st_size} {moment}\n")
        self._sizes[path] = found.st_size


async def read_lines(
    place: Place,
    revisions: Collection[RevisionId] | None,
    *,
    lines: int | None,
    since: datetime | None = None,
    follow: bool = False,
) -> AsyncIterator[LogLine]:
    """The last `lines` of each replica's log (None: all), by time over all replicas; `revisions` None: of all.

    `since` leaves out what is older. `follow` goes on with what is written from then on, for ever, and new replicas
    join in.
    """
    readers: dict[Path, _LogReader] = {}
    most = lines
    while True:
        new = [log for log in replica_logs(place) if revisions is None or log.revision in revisions]
        readers.update({log.path: _LogReader(log, most) for log in new if log.path not in readers})
        fresh = [one for one in readers.values() if one.is_fresh()] if not follow else []
        if fresh:
            await asyncio.sleep(NOTED_WITHIN_S)
        # Each log keeps its order, whatever the machine's clock did.
        for line in heapq.merge(*(one.read(whole=follow) for one in readers.values()), key=lambda line: line.at):
            if since is None or line.at >= since:
                yield line
        if not follow:
            return
        most = None
        await asyncio.sleep(NOTED_WITHIN_S)


class _LogReader:
    """Reads one log: its last lines, and then what is new, across a rotation."""

    def __init__(self, log: ReplicaLog, most: int | None) -> None:
        self._log = log
        self._most = most
        self._position: int | None = None
        self._seen = 0  # the size of the log at the last look: the times until there are noted, or never will be

    def is_fresh(self) -> bool:
        """The time of the last lines may be noted any moment."""
        try:
            found = self._log.path.stat()
        except FileNotFoundError:
            return False
        self._seen = found.st_size
        return found.st_size > _noted(_read_times(self._log.path)) and time.time() - found.st_mtime < NOTED_WITHIN_S

    def read(self, *, whole: bool) -> list[LogLine]:
        """What was not read yet. `whole`: a line that has not ended is left for the next time."""
        path = self._log.path
        older = older_log(self._log.path)
        end = self._seen
        fresh = self.is_fresh()
        end = max(end, _noted(_read_times(path))) if fresh else self._seen
        found: list[LogLine] = []
        if self._position is None:
            found = self._lines(older, 0, None, whole=False)[0]
            self._position = 0
        elif self._seen < self._position:  # it was rotated
            found = self._lines(older, self._position, None, whole=False)[0]
            self._position = 0
        new, self._position = self._lines(path, self._position, end, whole=whole)
        found = _last([*found, *new], self._most)
        self._most = None
        return found

    def _lines(self, path: Path, start: int, end: int | None, *, whole: bool) -> tuple[list[LogLine], int]:
        """The lines of a file between two places, but no more than are wanted, and where they end."""
        try:
            with path.open("rb") as file:
                file.seek(start)
                texts = io.BytesIO(file.read() if end is None else file.read(max(end - start, 0))).readlines()
                changed_at = os.fstat(file.fileno()).st_mtime
        except FileNotFoundError:
            return [], start
        if whole and texts and not texts[-1].endswith(b"\n"):
            texts.pop()
        entries = _read_times(path)
        last = at = start + sum(map(len, texts))
        found: list[LogLine] = []
        for text in reversed(_last(texts, self._most)):
            number = bisect_left(entries, at, key=lambda entry: entry[0])
            _, seconds, about = entries[number] if number < len(entries) else (0, changed_at, True)
            shown = text.decode(errors="replace").rstrip("\r\n")
            found.append(LogLine(self._log, datetime.fromtimestamp(seconds, UTC), shown, about))
            at -= len(text)
        return found[::-1], last


def _last(many: list[T], most: int | None) -> list[T]:
    return many if most is None else many[max(len(many) - most, 0) :]


def _read_times(path: Path) -> list[tuple[int, float, bool]]:
    """The noted sizes of a log, each with its time, and whether that is about."""
    found: list[tuple[int, float, bool]] = []
    with suppress(FileNotFoundError):
        for line in beside(path).read_text().splitlines():
            with suppress(ValueError):  # the disk was full, or the machine lost its power
                offset, moment = line.split(" ")
                found.append((int(offset), float(moment.lstrip("~")), moment.startswith("~")))
    return found


def _noted(entries: list[tuple[int, float, bool]]) -> int:
    """So much of the log has its times."""
    return entries[-1][0] if entries else 0
