"""Reads and rotates log files of any size in constant memory.

A program keeps its log open, so a rotation copies the log's end to `PATH.1` and then truncates the log in place. The
rotation holds an exclusive `flock` on the log, and readers hold a shared one, so no reader sees half of a rotation.

The file `PATH.times` says when the log grew. Each entry has the log's size in bytes (OFFSET) and a Unix time (SECONDS):

    OFFSET SECONDS     the lines that end before OFFSET were written no later than SECONDS
    OFFSET ~SECONDS    the same, but the lines may be much older, because the log was not being watched

A rotation renames it to `PATH.1.times`, without changing the offsets. If the rotation discards the start of the log, it
adds an entry for the log's end. The discarded size is the difference between that offset and the size of `PATH.1`.
"""

from __future__ import annotations

import fcntl
import io
import os
from bisect import bisect_left
from collections.abc import Generator, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final, NamedTuple

LIMIT_BYTES: Final = 4 * 1024 * 1024
"""A log that is larger than this is rotated."""
KEPT_BYTES: Final = 2 * LIMIT_BYTES
"""A rotation keeps at most this much of the log's end."""
LINE_BYTES: Final = 1024 * 1024
"""A longer line is read as several lines."""
BLOCK_BYTES: Final = 64 * 1024


class Timestamp(NamedTuple):
    """One entry of a `.times` file. `about` is True if the time is approximate."""

    offset: int
    seconds: float
    about: bool


def older_log(path: Path) -> Path:
    """Return the path to which a log's content is moved when the log is rotated."""
    return path.with_name(path.name + ".1")


def times_path(path: Path) -> Path:
    """Return the path of the file that holds the timestamps of a log's lines."""
    return path.with_name(path.name + ".times")


def open_or_empty(path: Path) -> BinaryIO:
    """Open a file for reading. A missing file reads as empty."""
    try:
        return path.open("rb")
    except FileNotFoundError:
        return io.BytesIO()


def size_of(path: Path) -> int:
    """Return a file's size in bytes, or 0 if it is missing."""
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


# Lines.


def last_bytes(path: Path, count: int, start: int = 0) -> bytes:
    """Return at most `count` bytes from the end of a file, and none from before offset `start`."""
    with open_or_empty(path) as file:
        file.seek(max(file.seek(0, os.SEEK_END) - count, start))
        return file.read(count)


def start_of_last_lines(path: Path, end: int, lines: int) -> tuple[int, int]:
    """Return the offset of the last `lines` lines before offset `end`, and how many lines the file has too few."""
    with open_or_empty(path) as file:
        while lines and end:
            end = _line_start(file, end)
            lines -= 1
    return end, lines


def _line_start(file: BinaryIO, end: int) -> int:
    """Return the offset of the line that ends at offset `end`, or of the last `LINE_BYTES` of a longer line."""
    for size in (1024, BLOCK_BYTES, LINE_BYTES):
        start = file.seek(max(end - min(size, LINE_BYTES), 0))
        if (newline := file.read(end - 1 - start).rfind(b"\n")) >= 0:
            return start + newline + 1
    return max(end - LINE_BYTES, 0)


def next_lines(path: Path, start: int, end: int, *, complete_only: bool) -> list[bytes]:
    """Return about one block of the lines between two offsets, each with its newline. The list is empty at the end.

    With `complete_only`, a last line that is still being written is left out.
    """
    lines: list[bytes] = []
    position = start
    with open_or_empty(path) as file:
        file.seek(start)
        while position < min(end, start + BLOCK_BYTES):
            line = file.readline(min(end - position, LINE_BYTES))
            if not line or (complete_only and not line.endswith(b"\n") and len(line) < LINE_BYTES):
                break
            lines.append(line)
            position += len(line)
    return lines


# Timestamps.


def add_timestamp(path: Path, offset: int, seconds: float, *, about: bool) -> None:
    """Record that the log at `path` had the size `offset` at the Unix time `seconds`."""
    with times_path(path).open("a") as file:
        file.write(f"{offset} {'~' if about else ''}{seconds:.3f}\n")


def timestamped_size(path: Path) -> int:
    """Return the number of bytes at the start of the log that have timestamps."""
    with open_or_empty(times_path(path)) as file:
        entries = list(_timestamps(file, max(file.seek(0, os.SEEK_END) - 512, 0)))
    return entries[-1].offset if entries else 0


def timestamps_of(path: Path, offsets: list[int]) -> list[Timestamp | None]:
    """Return the timestamp of each line of a log, or None if it has none. `offsets` are the lines' ends, in order."""
    found: list[Timestamp | None] = []
    with open_or_empty(times_path(path)) as file:

        def is_late_enough(position: int) -> bool:
            entry = next(_timestamps(file, position), None)
            return entry is None or entry.offset >= offsets[0]

        entries = _timestamps(file, bisect_left(range(file.seek(0, os.SEEK_END)), True, key=is_late_enough))
        entry = next(entries, None)
        for offset in offsets:
            while entry is not None and entry.offset < offset:
                entry = next(entries, None)
            found.append(entry)
    return found


def _timestamps(file: BinaryIO, position: int) -> Iterator[Timestamp]:
    """Yield the entries of a `.times` file that start at or after the byte `position`."""
    file.seek(max(position - 1, 0))
    if position:
        file.readline()
    for line in file:
        try:
            offset, moment = line.split(b" ")
            entry = Timestamp(int(offset), float(moment.lstrip(b"~")), moment.startswith(b"~"))
        except ValueError:  # a full disk or a power failure can leave a partial entry
            continue
        yield entry


# Rotation.


@contextmanager
def unrotated(path: Path) -> Generator[None]:
    """Wait for a rotation of the log to finish, and postpone the next one until the block exits. Keep it short."""
    with open_or_empty(path) as file:
        with suppress(OSError):  # the log is missing, or the file system has no locks
            fcntl.flock(file, fcntl.LOCK_SH)
        yield


def is_due(path: Path, limit: int = LIMIT_BYTES) -> bool:
    """Return True if the log or its timestamp file is larger than `limit` bytes."""
    return size_of(path) > limit or size_of(times_path(path)) > limit


def rotate(path: Path, limit: int = LIMIT_BYTES) -> bool:
    """Move the end of a log larger than `limit` bytes to `PATH.1`, replacing that file. Return True if it was rotated.

    The log keeps its inode. A line written between the copy and the truncation is lost. The log is truncated before the
    copy is written, so a rotation needs no free disk space, and frees a disk that the log has filled.
    """
    if not is_due(path, limit):
        return False
    with path.open("r+b", buffering=0) as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            if not is_due(path, 2 * limit):  # otherwise a suspended reader would let the log grow for ever
                return False
        start = max(file.seek(0, os.SEEK_END) - KEPT_BYTES, 0)
        file.seek(start)
        kept = file.read(KEPT_BYTES)
        kept += file.read(LINE_BYTES)  # what was written during the first read
        changed_at = os.fstat(file.fileno()).st_mtime
        file.truncate(0)
        _save_older(path, kept, start + len(kept), changed_at)
    return True


def _save_older(path: Path, content: bytes, end: int, changed_at: float) -> None:
    """Write `PATH.1` and its timestamps. `content` is the part of the log before offset `end`."""
    older = older_log(path)
    for replaced in (older, times_path(older)):
        replaced.unlink(missing_ok=True)
    with suppress(FileNotFoundError):
        times_path(path).rename(times_path(older))
    skipped = max(len(content) - KEPT_BYTES, 0)
    if skipped or end > len(content):
        skipped = content.find(b"\n", skipped, skipped + LINE_BYTES) + 1 or skipped  # start with a whole line
        add_timestamp(older, end, changed_at, about=True)
    with open(os.open(older, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(memoryview(content)[skipped:])


def discarded_size(older: Path) -> int:
    """Return the number of bytes from the start of a log that its rotation to the file `older` discarded."""
    return max(timestamped_size(older) - size_of(older), 0)
