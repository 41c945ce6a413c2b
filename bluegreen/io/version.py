"""The version of this package."""

from __future__ import annotations

from functools import cache


@cache
def installed_version() -> str:
    """Return the version. It stays the same if the package is upgraded while this process runs."""
    from importlib import metadata  # slow to import

    try:
        return metadata.version("bluegreen")
    except metadata.PackageNotFoundError:  # for example, a copy of the source inside another project
        return "0+unknown"
