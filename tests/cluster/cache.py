"""The user's cache of what the tests install or build once."""

from __future__ import annotations

import fcntl
import hashlib
import os
import platform
import shutil
import sys
from collections.abc import Callable
from pathlib import Path


class Missing(Exception):
    """Something that the cluster needs is not on this machine. The message says how to get it."""


def kept(name: str, *sources: Path | str) -> Path:
    """Where something is kept that was made from these files, folders and words: another place when one changes."""
    found = hashlib.sha256(f"{sys.platform} {platform.machine()}".encode())
    for source in sources:
        if isinstance(source, str):
            found.update(source.encode())
            continue
        for path in sorted(source.iterdir()) if source.is_dir() else [source]:
            found.update(path.name.encode() + b"\0" + path.read_bytes() + b"\0")
    caches = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    return caches / "bluegreen" / "programs" / f"{name}-{found.hexdigest()[:16]}"


def once(folder: Path, make: Callable[[Path], None]) -> Path:
    """The folder, which `make` has filled now or at another time. One that was left half full is never used."""
    if folder.exists():
        return folder
    folder.parent.mkdir(parents=True, exist_ok=True)
    half = folder.with_name(f"{folder.name}.half")
    with folder.with_name(f"{folder.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            shutil.rmtree(half, ignore_errors=True)
            half.mkdir()
            make(half)
            half.rename(folder)
    return folder
