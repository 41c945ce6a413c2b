"""Replica logs: one file per replica, rotated when it grows too large."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from attrs import frozen

from bluegreen.backends.local.state.log_files import (
    BLOCK_BYTES,
    last_bytes,
    older_log,
    size_of,
    times_path,
    unrotated,
)
from bluegreen.backends.local.state.state_dir import Place
from bluegreen.core.spec import RevisionId
from bluegreen.io.paths import exists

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


def last_line(path: Path, mask: Callable[[str], str] = str) -> str:
    """Return a log's last non-blank line, or "". Control characters are removed, and it is cut to 200 characters."""
    return last_lines(path, 0, 1, BLOCK_BYTES, mask).strip()[:200]


def last_lines(
    path: Path, start: int, lines: int = 20, characters: int = 2000, mask: Callable[[str], str] = str
) -> str:
    """Return the end of a log, without blank lines and control characters.

    Only text after byte offset `start` is used. The result is limited to `lines` lines and `characters` characters.
    `mask` hides secrets, before a cut could make them unrecognizable.
    """
    with unrotated(path):
        start = start if start <= size_of(path) else 0  # the log was rotated
        end = last_bytes(path, BLOCK_BYTES, start)
        if not start:
            end = last_bytes(older_log(path), BLOCK_BYTES - len(end)) + end
    written = [_UNPRINTABLE.sub("", line).rstrip() for line in end.decode(errors="replace").splitlines()]
    return mask("\n".join([line for line in written if line.strip()][-lines:]))[-characters:]


def begin(path: Path, inputs: str) -> None:
    """Prepare a log for a start with the secrets that have the fingerprint `inputs`, and that have no copy.

    Output from a start with other values could never be masked, so it is moved to `PATH.earlier`, which nothing reads.
    """
    if inputs == inputs_of(path):
        return
    with suppress(OSError), unrotated(path):  # a full disk must not prevent a start. The log then stays hidden
        _inputs_path(path).unlink(missing_ok=True)
        if exists(path):
            for source, target in ((older_log(path), older_log(_earlier_log(path))), (path, _earlier_log(path))):
                times_path(source).unlink(missing_ok=True)
                with suppress(FileNotFoundError):
                    source.replace(target)
            older_log(path).touch(0o600)  # a reader that follows the log sees a rotation
        _inputs_path(path).write_text(inputs)


def inputs_of(path: Path) -> str:
    """Return the fingerprint that `begin` has noted for all output in a log, or ""."""
    with suppress(OSError, ValueError):
        return _inputs_path(path).read_text()
    return ""


def _inputs_path(path: Path) -> Path:
    return path.with_name(path.name + ".inputs")


def _earlier_log(path: Path) -> Path:
    return path.with_name(path.name + ".earlier")


def remove(place: Place, revision: RevisionId) -> None:
    """Delete the logs of a revision."""
    for log in replica_logs(place, revision):
        earlier = _earlier_log(log.path)
        for path in (_inputs_path(log.path), earlier, older_log(earlier), log.path, older_log(log.path)):
            path.unlink(missing_ok=True)
            times_path(path).unlink(missing_ok=True)
