"""The version of this package, and whether the running one is still installed."""

from __future__ import annotations

import os
import sys
from functools import cache


@cache
def installed_version() -> str:
    """Return the version. It stays the same if the package is upgraded while this process runs."""
    from importlib import metadata  # slow to import

    try:
        return metadata.version("bluegreen")
    except metadata.PackageNotFoundError:  # for example, a copy of the source inside another project
        return "0+unknown"


def _installation() -> tuple[int, bool] | None:
    """Return when this package was installed, and whether its Python exists. None means that it has no files."""
    try:
        return os.stat(__file__).st_mtime_ns, os.path.exists(sys.executable or "")
    except OSError:
        return None


_AT_START = _installation()


def installation_problem() -> str:
    """Return a message with the remedy if this process has lost its installation, or "".

    A supervisor imports modules and starts Python processes long after its start, so any gate or action may then fail.
    """
    if _installation() == _AT_START:
        return ""
    return "its installation was changed or removed (restart the supervisor, such as `bluegreen serve`)"
