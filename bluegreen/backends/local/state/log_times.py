"""Timestamps for the lines of replica logs.

Replicas write directly to their log files, so the lines have no timestamps. The supervisor polls each log, and appends
the log's size in bytes (OFFSET) and the current Unix time (SECONDS) to a file with the log's name plus `.times`:

    OFFSET SECONDS     the lines that end before OFFSET were written no later than SECONDS
    OFFSET ~SECONDS    the same, but the lines may be much older, because the log was not being polled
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

from bluegreen.backends.local.state.logs import ReplicaLog, older_log, replica_logs, rotate, times_path
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId

TIMESTAMP_DELAY_S: Final = 0.25
"""The supervisor timestamps a new log line within this many seconds. A reader waits this long for the timestamp."""

T = TypeVar("T")


@frozen
class LogLine:
    """One line of a replica's log, and the time when it was written.

    `at` is when bluegreen noticed the line. If `about` is True, the time is only an upper bound: no bluegreen process
    was watching the log when the line was written.
    """

    log: ReplicaLog
    at: datetime
    text: str
    about: bool = False


class LogKeeper:
    """Records when a rollout's log files grow, to give their lines timestamps, and rotates the files.

    It runs only in the process that supervises the replicas.
    """

    def __init__(self, place: Place) -> None:
        self._place = place
        self._sizes: dict[Path, int] = {}
        self._first = True

    def poll(self) -> None:
        """Timestamp the output written since the last call, and rotate large logs. Frequent calls improve precision."""
        for log in replica_logs(self._place):
            with suppress(FileNotFoundError):  # the log's revision was just deleted
                self._record_size(log.path)
                if rotate(log.path):
                    self._sizes[log.path] = 0
        self._first = False

    def _record_size(self, path: Path) -> None:
        file_stat = path.stat()
        if path not in self._sizes:
            self._sizes[path] = _timestamped_size(_read_times(path))
        if file_stat.st_size == self._sizes[path]:
            return
        if file_stat.st_size < self._sizes[path]:
            times_path(path).unlink(missing_ok=True)  # another process truncated the log
        moment = f"~{file_stat.st_mtime:.3f}" if self._first else f"{time.time():.3f}"
        with times_path(path).open("a") as file:
            file.write(f"{file_stat.st_size} {moment}\n")
        self._sizes[path] = file_stat.st_size


async def read_lines(
    place: Place,
    revisions: Collection[RevisionId] | None,
    *,
    lines: int | None,
    since: datetime | None = None,
    follow: bool = False,
) -> AsyncIterator[LogLine]:
    """Yield the last `lines` lines of each replica's log, merged in time order.

    If `lines` is None, all lines are read. If `revisions` is None, the logs of all revisions are read. Lines older than
    `since` are skipped. With `follow`, new lines are yielded until cancelled, including those of new replicas.
    """
    readers: dict[Path, _LogReader] = {}
    limit = lines
    while True:
        new = [log for log in replica_logs(place) if revisions is None or log.revision in revisions]
        readers.update({log.path: _LogReader(log, limit) for log in new if log.path not in readers})
        fresh = [reader for reader in readers.values() if reader.is_fresh()] if not follow else []
        if fresh:
            await asyncio.sleep(TIMESTAMP_DELAY_S)
        # The lines of each log stay in order, even if the system clock has jumped.
        for line in heapq.merge(
            *(reader.read(complete_only=follow) for reader in readers.values()), key=lambda line: line.at
        ):
            if since is None or line.at >= since:
                yield line
        if not follow:
            return
        limit = None
        await asyncio.sleep(TIMESTAMP_DELAY_S)


class _LogReader:
    """Reads one log incrementally: first its last lines, then new lines. It follows the log across a rotation."""

    def __init__(self, log: ReplicaLog, limit: int | None) -> None:
        self._log = log
        self._limit = limit
        self._position: int | None = None
        self._seen = 0  # the log's size at the last check; timestamps up to here are recorded, or never will be

    def is_fresh(self) -> bool:
        """Return True if the log has lines that were written just now and have no timestamp yet.

        The process that supervises the replicas adds timestamps shortly afterwards, so a reader can wait for them.
        """
        try:
            file_stat = self._log.path.stat()
        except FileNotFoundError:
            return False
        self._seen = file_stat.st_size
        return (
            file_stat.st_size > _timestamped_size(_read_times(self._log.path))
            and time.time() - file_stat.st_mtime < TIMESTAMP_DELAY_S
        )

    def read(self, *, complete_only: bool) -> list[LogLine]:
        """Return the unread lines. With `complete_only`, an unterminated last line is left for the next call."""
        path = self._log.path
        older = older_log(self._log.path)
        end = self._seen
        fresh = self.is_fresh()
        end = max(end, _timestamped_size(_read_times(path))) if fresh else self._seen
        lines: list[LogLine] = []
        if self._position is None:
            lines = self._lines(older, 0, None, complete_only=False)[0]
            self._position = 0
        elif self._seen < self._position:  # it was rotated
            lines = self._lines(older, self._position, None, complete_only=False)[0]
            self._position = 0
        new, self._position = self._lines(path, self._position, end, complete_only=complete_only)
        lines = _last([*lines, *new], self._limit)
        self._limit = None
        return lines

    def _lines(self, path: Path, start: int, end: int | None, *, complete_only: bool) -> tuple[list[LogLine], int]:
        """Read a log file from byte `start` to byte `end`. Return the lines and the offset after the last one.

        If the reader was asked for only the last N lines of the log, at most the last N are returned. With
        `complete_only`, a last line that does not end in a newline is left out.
        """
        try:
            with path.open("rb") as file:
                file.seek(start)
                texts = io.BytesIO(file.read() if end is None else file.read(max(end - start, 0))).readlines()
                changed_at = os.fstat(file.fileno()).st_mtime
        except FileNotFoundError:
            return [], start
        if complete_only and texts and not texts[-1].endswith(b"\n"):
            texts.pop()
        entries = _read_times(path)
        last = at = start + sum(map(len, texts))
        lines: list[LogLine] = []
        for text in reversed(_last(texts, self._limit)):
            number = bisect_left(entries, at, key=lambda entry: entry[0])
            _, seconds, about = entries[number] if number < len(entries) else (0, changed_at, True)
            shown = text.decode(errors="replace").rstrip("\r\n")
            lines.append(LogLine(self._log, datetime.fromtimestamp(seconds, UTC), shown, about))
            at -= len(text)
        return lines[::-1], last


def _last(items: list[T], limit: int | None) -> list[T]:
    return items if limit is None else items[max(len(items) - limit, 0) :]


def _read_times(path: Path) -> list[tuple[int, float, bool]]:
    """Return the entries of a log's `.times` file as (offset, Unix time, whether the time is approximate)."""
    entries: list[tuple[int, float, bool]] = []
    with suppress(FileNotFoundError):
        for line in times_path(path).read_text(errors="replace").splitlines():
            with suppress(ValueError):  # a full disk or a power failure can leave a partial entry
                offset, moment = line.split(" ")
                entries.append((int(offset), float(moment.lstrip("~")), moment.startswith("~")))
    return entries


def _timestamped_size(entries: list[tuple[int, float, bool]]) -> int:
    """Return the number of bytes at the start of the log that have timestamps."""
    return entries[-1][0] if entries else 0
