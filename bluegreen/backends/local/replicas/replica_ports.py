"""A port for each replica, which nobody else takes before its program listens there, as far as that can be had.

The kernel gives the ports of one range to whoever asks for any, and to each outgoing connection. So a replica gets one
beyond that range, and drivers tell each other which ones they have given by names that vanish with them.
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


def reserve_port(place: Place, store: StateStore) -> tuple[int, socket.socket]:
    """A free port that no replica had lately, and what keeps other drivers from giving it away until it is closed."""
    beyond = _beyond_the_kernels()
    led_to = _led_to(place)
    for tried in range(_TRIES * 10):
        port = random.choice(beyond) if beyond and tried < _TRIES else _any_port()
        if port in led_to or not _free(port):
            continue
        name = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        try:
            name.bind(f"\0bluegreen/replica-port/{port}")  # abstract: it belongs to the network namespace, as ports do
            if store.use_port(port):
                return port, name
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                name.close()
                raise
        name.close()
    raise OSError(errno.EADDRINUSE, "this machine has no free port left")


def _beyond_the_kernels() -> range:
    try:
        last = int(RANGE_FILE.read_text().split()[1])
    except (OSError, ValueError, IndexError):
        return range(0)
    return range(last + 1, 65536)


def _led_to(place: Place) -> set[int]:
    """The ports that a Service of any rollout here still leads to, be it that nobody drives that one."""
    found: set[int] = set()
    for slot in Slot:
        for path in place.state_dir.glob(f"*/proxy/{slot.value}"):
            try:
                found.update(map(int, _ADDRESS.findall(path.read_text(errors="replace"))))
            except OSError:
                continue
    return found


def _free(port: int) -> bool:
    """Nobody listens there, on any address of this machine."""
    for family, host in ((socket.AF_INET, "0.0.0.0"), (socket.AF_INET6, "::")):
        try:
            with socket.socket(family, socket.SOCK_STREAM) as probe:
                if family == socket.AF_INET6:
                    probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
                probe.bind((host, port))
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                return False
    return True


def _any_port() -> int:
    with socket.socket(socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])
