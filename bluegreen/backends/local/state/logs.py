"""Replica logs: one file per replica, rotated when it grows too large."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from pathlib import Path

from attrs import frozen

from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId

LIMIT_BYTES = 4 * 1024 * 1024
_NAME = re.compile(r"(?P<revision>[^/]+)-(?P<number>\d+)\.log")
_UNPRINTABLE = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[^\t\x20-\x7e\u00a0-\U0010ffff]")


@frozen
class ReplicaLog:
    """The log file of one replica, across all its restarts. Rotated output is in `PATH.1`."""

    revision: RevisionId
    number: int
    path: Path


def log_path(place: Place, revision: RevisionId, number: int) -> Path:
    """Return the path of a replica's log file."""
    return place.logs / f"{revision}-{number}.log"


def replica_logs(place: Place, revision: RevisionId | None = None) -> list[ReplicaLog]:
    """Return the existing logs of one revision, or of all revisions, sorted by revision and replica number."""
    logs: list[ReplicaLog] = []
    for path in place.logs.glob("*.log"):
        match = _NAME.fullmatch(path.name)
        if match and revision in (None, match["revision"]):
            logs.append(ReplicaLog(RevisionId(match["revision"]), int(match["number"]), path))
    return sorted(logs, key=lambda log: (log.revision, log.number))


def tail(path: Path, lines: int) -> list[str]:
    """Return the last `lines` lines of a file, reading at most its last 64 KiB. A missing file has no lines."""
    try:
        with path.open("rb") as file:
            file.seek(max(file.seek(0, os.SEEK_END) - 65536, 0))
            return file.read().decode(errors="replace").splitlines()[-lines:] if lines > 0 else []
    except FileNotFoundError:
        return []


def last_line(path: Path, mask: Callable[[str], str] = str) -> str:
    """Return a log's last non-blank line, or "". Control characters are removed, and it is cut to 200 characters."""
    written = [line for line in tail(path, 20) if line.strip()]
    return mask(_UNPRINTABLE.sub("", written[-1])).strip()[:200] if written else ""


def last_lines(
    path: Path, start: int, lines: int = 20, characters: int = 2000, mask: Callable[[str], str] = str
) -> str:
    """Return the end of a log, without blank lines and control characters.

    Only text after byte offset `start` is used. The result is limited to `lines` lines and `characters` characters.
    `mask` hides secrets, before a cut could make them unrecognizable.
    """
    with suppress(FileNotFoundError), path.open("rb") as file:
        size = file.seek(0, os.SEEK_END)
        start = start if start <= size else 0  # the log was truncated
        file.seek(max(start, size - 65536))
        written = [_UNPRINTABLE.sub("", line).rstrip() for line in file.read().decode(errors="replace").splitlines()]
        return mask("\n".join([line for line in written if line.strip()][-lines:]))[-characters:]
    return ""


def older_log(path: Path) -> Path:
    """Return the path to which a log's content is moved when the log is rotated."""
    return path.with_name(path.name + ".1")


def times_path(path: Path) -> Path:
    """Return the path of the file that holds the timestamps of a log's lines."""
    return path.with_name(path.name + ".times")


def rotate(path: Path, limit: int = LIMIT_BYTES) -> bool:
    """Move a log larger than `limit` bytes to `PATH.1`, replacing that file. Return True if the log was rotated.

    The timestamp file is rotated with the log, and also triggers a rotation if it exceeds the limit. The writer keeps
    the file open, so the log is copied and then truncated. A line written between these two steps may be lost.
    """
    times = times_path(path)
    if not any(file.exists() and file.stat().st_size > limit for file in (path, times)):
        return False
    older = older_log(path)
    shutil.copyfile(path, older)
    times_path(older).unlink(missing_ok=True)
    if times.exists():
        times.rename(times_path(older))
    os.truncate(path, 0)
    return True


def remove(place: Place, revision: RevisionId) -> None:
    """Delete the logs of a revision."""
    for log in replica_logs(place, revision):
        for path in (log.path, older_log(log.path)):
            path.unlink(missing_ok=True)
            times_path(path).unlink(missing_ok=True)


async def follow(
    place: Place, revision: RevisionId | None = None, *, lines: int = 10, poll_s: float = 0.2
) -> AsyncIterator[tuple[ReplicaLog, str]]:
    """Yield the last `lines` lines of each log, then every new line until cancelled. New replicas are included."""
    offsets: dict[Path, int] = {}
    first = True
    while True:
        for log in replica_logs(place, revision):
            if log.path not in offsets:
                for line in tail(log.path, lines) if first else ():
                    yield log, line
                offsets[log.path] = log.path.stat().st_size if first else 0
            for line in _new_lines(log.path, offsets):
                yield log, line
        first = False
        await asyncio.sleep(poll_s)


def _new_lines(path: Path, offsets: dict[Path, int]) -> list[str]:
    try:
        with path.open("rb") as file:
            if file.seek(0, os.SEEK_END) < offsets[path]:
                offsets[path] = 0  # the log was truncated
            file.seek(offsets[path])
            text = file.read()
    except FileNotFoundError:
        return []
    complete = text[: text.rfind(b"\n") + 1]
    offsets[path] += len(complete)
    return complete.decode(errors="replace").splitlines()
