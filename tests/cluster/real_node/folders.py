"""The temporary folder of a node. Its cgroups have the same name, and are removed with it."""

from __future__ import annotations

import fcntl
import os
import shutil
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import gettempdir, mkdtemp
from typing import Final

from tests.cluster.real_node import cgroups

PREFIX: Final = "bluegreen-node-"
CGROUPS: Final = "cgroups"
"""The file that lists the node's cgroups. The process that removes them may be in other cgroups than their owner."""


@contextmanager
def new_folder() -> Generator[Path]:
    """Yield a new folder. First remove what earlier nodes left when they were killed."""
    for old in Path(gettempdir()).glob(f"{PREFIX}*"):
        _remove_if_abandoned(old)
    folder = Path(mkdtemp(prefix=PREFIX))
    with _locked(folder, fcntl.LOCK_EX):
        (folder / CGROUPS).write_text("".join(f"{parent}\n" for parent in cgroups.parents(folder.name)))
        try:
            yield folder
        finally:
            _remove(folder)


def _remove_if_abandoned(folder: Path) -> None:
    # A running node holds the lock. The list of cgroups is missing until it does, and after the folder's removal.
    with suppress(BlockingIOError, FileNotFoundError):
        if folder.is_symlink() or not folder.is_dir() or folder.stat().st_uid != os.geteuid():
            return
        with _locked(folder, fcntl.LOCK_EX | fcntl.LOCK_NB):
            _remove(folder)


def _remove(folder: Path) -> None:
    cgroups.remove([Path(line) for line in (folder / CGROUPS).read_text().splitlines()])
    shutil.rmtree(folder)


@contextmanager
def _locked(folder: Path, operation: int) -> Generator[None]:
    """Hold a lock on the folder. The kernel releases it when this process ends, even by SIGKILL."""
    descriptor = os.open(folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, operation)
        yield
    finally:
        os.close(descriptor)
