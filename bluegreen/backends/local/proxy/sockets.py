"""Finds the TCP sockets on which a process listens."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

_LISTEN: Final = "0A"
"""The state of a listening socket in /proc/net/tcp."""


def listening_sockets(pid: int) -> set[str]:
    """Return the inode numbers of a process's listening TCP sockets. The set is empty if it cannot be inspected."""
    targets: set[str] = set()
    with suppress(OSError):
        for descriptor in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(FileNotFoundError):  # closed since it was listed
                targets.add(os.readlink(descriptor))
    return {inode for inode in listening_in_namespace(pid) if f"socket:[{inode}]" in targets}


def listening_ports(pid: int) -> set[int]:
    """Return the TCP ports on which a process listens. The set is empty if it cannot be inspected."""
    inodes = listening_sockets(pid)
    return {port for inode, port in ports_in_namespace(pid).items() if inode in inodes}


def listening_in_namespace(pid: int) -> set[str]:
    """Return the inode numbers of all listening TCP sockets in a process's network namespace."""
    return set(ports_in_namespace(pid))


def ports_in_namespace(pid: int) -> dict[str, int]:
    """Return the port of each listening TCP socket in a process's network namespace, by inode number."""
    ports: dict[str, int] = {}
    for table in ("tcp", "tcp6"):
        with suppress(OSError), open(f"/proc/{pid}/net/{table}") as lines:
            listening = (fields for fields in map(str.split, lines) if fields[3] == _LISTEN)
            ports.update((fields[9], int(fields[1].rpartition(":")[2], 16)) for fields in listening)
    return ports
