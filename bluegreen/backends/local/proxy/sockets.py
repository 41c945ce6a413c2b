"""Finds the TCP sockets on which a process listens."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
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
    return {inode: port for inode, _, port in _listeners(pid)}


def sockets_at(host: str, port: int) -> set[str]:
    """Return the inode numbers of the listening sockets that overlap an address in this process's network namespace."""
    hosts = {entry[4][0] for entry in socket.getaddrinfo(host or "0.0.0.0", port)}
    on_port = {inode: address for inode, address, number in _listeners(os.getpid()) if number == port}
    return {inode for inode, address in on_port.items() if address in hosts or {address, *hosts} & {"0.0.0.0", "::"}}


def _listeners(pid: int) -> Iterator[tuple[str, str, int]]:
    """Yield the inode number, the IP address and the port of each listening socket in a process's network namespace."""
    for table, family in (("tcp", socket.AF_INET), ("tcp6", socket.AF_INET6)):
        with suppress(OSError), open(f"/proc/{pid}/net/{table}") as lines:
            for fields in (fields for fields in map(str.split, lines) if fields[3] == _LISTEN):
                address, _, port = fields[1].partition(":")
                # The kernel prints an address as 32-bit words in the machine's byte order.
                packed = b"".join(struct.pack("=I", *word) for word in struct.iter_unpack(">I", bytes.fromhex(address)))
                yield fields[9], socket.inet_ntop(family, packed), int(port, 16)
