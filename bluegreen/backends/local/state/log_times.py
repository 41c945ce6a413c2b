"""Timestamps for the lines of replica logs.

Replicas write directly to their log files, so the lines have no timestamps. The supervisor records when each log grows,
in the format that `log_files` describes.
"""

from __future__ import annotations

import asyncio
import codecs
import heapq
import time
from collections.abc import AsyncIterator, Collection, Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from datetime import UTC, datetime
from itertools import accumulate
from pathlib import Path
from typing import Final

from attrs import frozen

from bluegreen.backends.local.state import log_files
from bluegreen.backends.local.state.log_files import older_log, size_of, times_path, timestamped_size
from bluegreen.backends.local.state.logs import ReplicaLog, replica_logs
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId

TIMESTAMP_DELAY_S: Final = 0.25
"""The supervisor timestamps a new log line within this many seconds. A reader waits this long for the timestamp."""
ROTATION_WAIT_S: Final = 0.05
"""`LogKeeper.poll` waits this long for rotations. Truncating gigabytes takes longer, and continues in a thread."""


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
        self._rotations: dict[Path, Future[bool]] = {}

    def poll(self) -> None:
        """Timestamp the output written since the last call, and rotate large logs. Frequent calls improve precision.

        Raises `OSError` if a log cannot be timestamped or rotated.
        """
        self._finish_rotations()
        idle = [log.path for log in replica_logs(self._place) if log.path not in self._rotations]
        try:
            for path in idle:
                with suppress(FileNotFoundError):  # the log's revision was just deleted
                    self._record_size(path)
        finally:  # on a full disk, only a rotation makes room for timestamps
            self._first = False
            self._rotate([path for path in idle if log_files.is_due(path)])

    def _rotate(self, paths: list[Path]) -> None:
        if paths:
            thread = ThreadPoolExecutor(1, "rotate logs")
            self._rotations |= {path: thread.submit(log_files.rotate, path) for path in paths}
            thread.shutdown(wait=False)
            wait(self._rotations.values(), ROTATION_WAIT_S)
            self._finish_rotations()

    def _finish_rotations(self) -> None:
        for path in [path for path, rotation in self._rotations.items() if rotation.done()]:
            self._sizes.pop(path, None)
            with suppress(FileNotFoundError):
                self._rotations.pop(path).result()

    def _record_size(self, path: Path) -> None:
        file_stat = path.stat()
        if path not in self._sizes:
            self._sizes[path] = timestamped_size(path)
        if file_stat.st_size == self._sizes[path]:
            return
        if file_stat.st_size < self._sizes[path]:
            times_path(path).unlink(missing_ok=True)  # another process truncated the log
        seconds = file_stat.st_mtime if self._first else time.time()
        log_files.add_timestamp(path, file_stat.st_size, seconds, about=self._first)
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
    A line longer than 1 MiB counts as several lines.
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
        unread = [reader.read(complete_only=follow) for reader in readers.values()]
        for count, line in enumerate(heapq.merge(*unread, key=lambda line: line.at)):
            if since is None or line.at >= since:
                yield line
            if count % 100 == 99:
                await asyncio.sleep(0)  # a long log must not delay Ctrl-C or other tasks
        if not follow:
            return
        limit = None
        await asyncio.sleep(TIMESTAMP_DELAY_S)


class _LogReader:
    """Reads one log incrementally: first its last lines, then new lines. It follows the log across a rotation.

    It holds one block of lines at a time, and keeps no file open between blocks, because there can be hundreds of logs.
    """

    def __init__(self, log: ReplicaLog, limit: int | None) -> None:
        self._log = log
        self._older = older_log(log.path)
        self._limit = limit
        self._decoder = codecs.getincrementaldecoder("utf-8")("replace")  # a long line may be split in a character
        self._rotation = _identity(self._older)
        self._path = self._older
        self._position = 0  # the offset of the next line in `_path`
        self._seen = 0  # the log's size at the last check; timestamps up to here are recorded, or never will be

    def is_fresh(self) -> bool:
        """Return True if the log has lines that were written just now and have no timestamp yet.

        The process that supervises the replicas adds timestamps shortly afterwards, so a reader can wait for them.
        """
        try:
            file_stat = self._log.path.stat()
        except FileNotFoundError:
            self._seen = 0
            return False
        self._seen = file_stat.st_size
        is_recent = time.time() - file_stat.st_mtime < TIMESTAMP_DELAY_S
        return is_recent and file_stat.st_size > timestamped_size(self._log.path)

    def read(self, *, complete_only: bool) -> Iterator[LogLine]:
        """Yield the unread lines. With `complete_only`, an unterminated last line is left for the next call."""
        path = self._log.path
        with log_files.unrotated(path):
            seen_before = 0 if self._follow_rotation() else self._seen
            is_fresh = self.is_fresh()
            end = min(max(seen_before, timestamped_size(path)), self._seen) if is_fresh else self._seen
            if self._path == path and self._seen < self._position:  # another program truncated the log
                self._position = 0
            if self._limit is not None:
                self._seek_last_lines(self._limit, end, complete_only=complete_only)
                self._limit = None
        rotations = 0
        while True:
            with log_files.unrotated(path):
                if self._follow_rotation():
                    rotations += 1
                    end = self._seen = 0
                # After two rotations, all that this call set out to read is gone. A fast writer must not keep it going.
                lines = self._next_block(end, complete_only=complete_only) if rotations < 2 else []
            if not lines:
                return
            yield from lines

    def _follow_rotation(self) -> bool:
        """If the log was rotated since the last call, continue in the older file and return True."""
        rotation = _identity(self._older)
        if rotation is None or rotation == self._rotation:
            return False
        position = 0 if self._path == self._older else self._position
        self._position = max(position - log_files.discarded_size(self._older), 0)
        self._path = self._older
        self._rotation = rotation
        return True

    def _seek_last_lines(self, lines: int, end: int, *, complete_only: bool) -> None:
        path = self._log.path
        if complete_only:
            start = log_files.start_of_last_lines(path, end, 1)[0]
            end = end if log_files.next_lines(path, start, end, complete_only=True) else start
        self._position, missing = log_files.start_of_last_lines(path, end, lines)
        self._path = self._older if missing else path
        if missing:
            self._position = log_files.start_of_last_lines(self._older, size_of(self._older), missing)[0]

    def _next_block(self, end: int, *, complete_only: bool) -> list[LogLine]:
        """Return the next lines of the older file, or else the next lines of the log before offset `end`."""
        if self._path == self._older:
            if texts := log_files.next_lines(self._older, self._position, size_of(self._older), complete_only=False):
                return self._consume(texts, log_files.discarded_size(self._older))
            self._path = self._log.path
            self._position = 0
        texts = log_files.next_lines(self._path, self._position, end, complete_only=complete_only)
        return self._consume(texts, 0) if texts else []

    def _consume(self, texts: list[bytes], discarded: int) -> list[LogLine]:
        """Advance past these lines, and return them with their times."""
        ends = list(accumulate(map(len, texts), initial=self._position + discarded))[1:]
        self._position = ends[-1] - discarded
        try:
            unknown = log_files.Timestamp(0, self._path.stat().st_mtime, about=True)
        except FileNotFoundError:
            return []
        lines: list[LogLine] = []
        for text, timestamp in zip(texts, log_files.timestamps_of(self._path, ends), strict=True):
            _, seconds, about = timestamp or unknown
            shown = self._decoder.decode(text, final=len(text) < log_files.LINE_BYTES).rstrip("\r\n")
            lines.append(LogLine(self._log, datetime.fromtimestamp(seconds, UTC), shown, about))
        return lines


def _identity(path: Path) -> tuple[int, int, int] | None:
    """Return a value that changes when the file is replaced, or None if it is missing. Inode numbers are reused."""
    try:
        file_stat = path.stat()
    except FileNotFoundError:
        return None
    return file_stat.st_ino, file_stat.st_mtime_ns, file_stat.st_size
