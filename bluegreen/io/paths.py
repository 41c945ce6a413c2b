"""Tests what a path is or holds, and raises `OSError` if that cannot be determined.

The methods of `Path` ignore every error. State or a secret that cannot be read would then count as absent.
"""

from __future__ import annotations

import errno
import stat
from fnmatch import fnmatchcase
from pathlib import Path


def exists(path: Path) -> bool:
    """Return True if the path leads to a file of any kind."""
    return _mode(path) != 0


def is_dir(path: Path) -> bool:
    """Return True if the path leads to a directory."""
    return stat.S_ISDIR(_mode(path))


def is_file(path: Path) -> bool:
    """Return True if the path leads to a regular file."""
    return stat.S_ISREG(_mode(path))


def matching(folder: Path, pattern: str) -> list[Path]:
    """Return the entries of a folder whose names match a glob pattern. A missing folder has none."""
    try:
        return [path for path in folder.iterdir() if fnmatchcase(path.name, pattern)]
    except FileNotFoundError, NotADirectoryError:
        return []


def _mode(path: Path) -> int:
    try:
        return path.stat().st_mode
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENOTDIR, errno.ELOOP):
            raise
    except ValueError:  # no file has such a name, for example with a null character
        pass
    return 0
