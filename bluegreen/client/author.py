"""The name under which a command appears in the history."""

from __future__ import annotations

import getpass
import os


def user() -> str:
    """Return the name of the user who runs this program."""
    try:
        return getpass.getuser()
    except OSError, KeyError:
        return f"user {os.getuid()}"
