"""Describes why a TCP connection could not be opened."""

from __future__ import annotations

import os


def connect_failure(error: OSError) -> str:
    """Return the cause, such as "Connection refused". asyncio's own text says only "Connect call failed"."""
    if error.errno and error.errno > 0:  # the codes of DNS errors are negative, and unknown to `strerror`
        return os.strerror(error.errno)
    return error.strerror or "no connection"
