"""A network of one's own: each pod has an address in it, and nothing in it reaches the world outside."""

from __future__ import annotations

import ctypes
import os
import subprocess
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from attrs import frozen

from tests.cluster.cache import Missing
from tests.cluster.programs import on_path

PODS: Final = "10.244.0.0/16"
SERVICES: Final = "10.0.0.0/16"
NODE: Final = "10.244.255.254"
"""The node's own address; the API server and the gateway have theirs near it."""

# All addresses of the pods are local: a process can listen on any of them. Services have a route, since the service
# proxy sees only what is sent. Nothing else has one: whoever looks for the world outside is told at once that it is not
# there.
_SETUP: Final = f"""\
link set lo up
address add {NODE}/32 dev lo
route add local {PODS} dev lo
route add {SERVICES} dev lo src {NODE}
"""
# A connection to a Service that the proxy does not know yet is refused. Were it dropped, the kernel would remember for
# two minutes that it leads nowhere, and a later connection that happens to come from the same port would hang.
_UNKNOWN_SERVICES: Final = (
    f"--append OUTPUT --destination {SERVICES} --protocol tcp --jump REJECT --reject-with tcp-reset"
)
_NEW_NETWORK: Final = 0x40000000
_HERE: Final = "/proc/thread-self/ns/net"
_libc: Final = ctypes.CDLL(None, use_errno=True)


@frozen
class Network:
    """A network namespace. It ends when nobody holds its file and no process is left in it."""

    path: Path
    """A file that stands for it, as `nsenter --net=` wants."""

    @contextmanager
    def entered(self) -> Generator[None]:
        """Puts this thread into the network until the block ends, and with it all threads and processes begun there."""
        home, there = os.open(_HERE, os.O_RDONLY), os.open(self.path, os.O_RDONLY)
        try:
            _system("setns", there, _NEW_NETWORK)
            yield
        finally:
            _system("setns", home, _NEW_NETWORK)
            os.close(there)
            os.close(home)


@contextmanager
def new_network() -> Generator[Network]:
    """A new network, for as long as the block lasts. Raises `Missing` where this account may not make one."""
    ip, iptables = on_path("ip", "iproute2"), on_path("iptables", "iptables")
    home = os.open(_HERE, os.O_RDONLY)
    try:
        _system("unshare", _NEW_NETWORK)
    except PermissionError as error:
        os.close(home)
        raise Missing("only root may make a network: be root, or put `unshare -rn` before the command") from error
    made = os.open(_HERE, os.O_RDONLY)
    try:
        try:
            subprocess.run([ip, "-batch", "-"], input=_SETUP, text=True, check=True)
            subprocess.run([iptables, *_UNKNOWN_SERVICES.split()], check=True)
        finally:
            _system("setns", home, _NEW_NETWORK)
            os.close(home)
        yield Network(Path(f"/proc/{os.getpid()}/fd/{made}"))
    finally:
        os.close(made)


def _system(call: str, *arguments: int) -> None:
    if getattr(_libc, call)(*arguments) != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{call}: {os.strerror(number)}")
