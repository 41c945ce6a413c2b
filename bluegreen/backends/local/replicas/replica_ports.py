"""Allocates a port for each replica and protects it, as far as possible, until the replica listens on it.

The kernel assigns ports from its ephemeral range to outgoing connections and to sockets that bind port 0, so replicas
get ports above that range. Supervisors reserve a port by binding an abstract Unix socket that is named after it. The
reservation disappears when the supervisor exits.
"""

from __future__ import annotations

import errno
import random
import re
import socket
from pathlib import Path
from typing import Final

from bluegreen.backends.local.state.state_dir import Place
from bluegreen.backends.local.state.store import StateStore
from bluegreen.core.snapshot import Slot

RANGE_FILE: Final = Path("/proc/sys/net/ipv4/ip_local_port_range")
_TRIES: Final = 200
_ADDRESS: Final = re.compile(r"127\.0\.0\.1:(\d+)")


def reserve_port(place: Place, store: StateStore, previous: int = 0) -> tuple[int, socket.socket]:
    """Return a free port that no replica has used recently, and a socket that reserves the port until it is closed.

    `previous` is the port of a replica that is being restarted and should keep its address. It is used if it is free.
    """
    candidates = _ports_above_ephemeral_range()
    routed = _routed_ports(place)
    for attempt in range(_TRIES * 10):
        port = random.choice(candidates) if candidates and attempt < _TRIES else _any_port()
        is_kept = bool(previous) and not attempt
        port = previous if is_kept else port
        if (port in routed and not is_kept) or not _is_free(port, reuse=is_kept):
            continue
        name = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            name.bind(f"\0bluegreen/replica-port/{port}")  # abstract names are per network namespace, like ports
            if store.use_port(port) or is_kept:
                return port, name
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                name.close()
                raise
        name.close()
    raise OSError(errno.EADDRINUSE, "no free port for a replica was found on this machine")


def _ports_above_ephemeral_range() -> range:
    try:
        last = int(RANGE_FILE.read_text().split()[1])
    except OSError, ValueError, IndexError:
        return range(0)
    return range(last + 1, 65536)


def _routed_ports(place: Place) -> set[int]:
    """Return the replica ports that appear in the proxy routes of any rollout in the state directory.

    This includes rollouts that no bluegreen process is currently managing.
    """
    ports: set[int] = set()
    for slot in Slot:
        for path in place.state_dir.glob(f"*/proxy/{slot.value}"):
            try:
                ports.update(map(int, _ADDRESS.findall(path.read_text(errors="replace"))))
            except OSError:
                continue
    return ports


def _is_free(port: int, *, reuse: bool = False) -> bool:
    """Return True if the port is not in use on any address. With `reuse`, closed connections do not count."""
    for family, host in ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::")):
        try:
            with socket.socket(family, socket.SOCK_STREAM) as probe:
                if family == socket.AF_INET6:
                    probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, reuse)
                probe.bind((host, port))
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                return False
    return True


def _any_port() -> int:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])
