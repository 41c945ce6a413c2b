"""The version of this package, and whether it is still installed."""

from __future__ import annotations

import os
import sys
from functools import cache

from bluegreen.errors import RESTART_HINT


@cache
def installed_version() -> str:
    """Return the version. It stays the same if the package is upgraded while this process runs."""
    from importlib import metadata  # slow to import

    try:
        return metadata.version("bluegreen")
    except metadata.PackageNotFoundError:  # for example, a copy of the source inside another project
        return "0+unknown"


def removal_hint() -> str:
    """Return the remedy to append to an error if this package or its Python has been removed, or ""."""
    return "" if all(os.path.exists(path) for path in (__file__, sys.executable) if path) else RESTART_HINT
