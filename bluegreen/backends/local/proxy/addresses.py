"""Checks that the proxy can listen on an address, and explains who holds the address if it cannot."""

from __future__ import annotations

import errno
import shlex
import socket
from pathlib import Path
from urllib.parse import unquote

from bluegreen.backends.local.proxy import ownership
from bluegreen.backends.local.proxy.caddy import Caddy
from bluegreen.backends.local.proxy.sockets import listening_sockets, sockets_at
from bluegreen.errors import PermanentBackendError
from bluegreen.io.paths import is_dir

_OTHER_ADDRESS = "or set another address in spec.local.listen"


def check_free(caddy: Caddy, failure: str, host: str, port: int) -> None:
    """Raise `PermanentBackendError`, with a message that starts with `failure`, if the address cannot be bound.

    Caddy itself would not notice another Caddy on the address. The two would share the connections.
    """
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_STREAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError as error:
            sockets = sockets_at(host, port) if error.errno == errno.EADDRINUSE else set()
            holders = [holder for holder in ownership.all_caddies() if sockets & listening_sockets(holder.pid)]
            own = caddy.running()
            if own is not None and holders == [own] and not caddy.is_controllable(own):
                return  # it is about to be replaced
            for holder in holders:
                if holder != own and (folder := ownership.owner_of(holder)):
                    raise _held_by_proxy(failure, holder.pid, folder.parent) from error
            remedy = f"stop the program that uses this address (`ss -ltnp` shows it), {_OTHER_ADDRESS}"
            raise PermanentBackendError(f"{failure}: {error.strerror}", remedy=remedy) from error


def _held_by_proxy(failure: str, pid: int, rollout_folder: Path) -> PermanentBackendError:
    namespace, _, name = map(unquote, rollout_folder.name.partition("."))
    state_dir = rollout_folder.parent
    option = f"--state-dir {shlex.quote(str(state_dir))}"
    holder = f"the proxy (pid {pid}) of rollout {namespace}/{name} in the state directory {state_dir}"
    stop = f"stop it with `bluegreen delete {shlex.quote(name)} -n {shlex.quote(namespace)} {option}`"
    if not is_dir(rollout_folder):
        holder += ", where its files no longer exist; it may still serve live traffic"
    return PermanentBackendError(
        f"{failure}: the address is in use by {holder}",
        remedy=f"manage that rollout with {option}, {stop}, {_OTHER_ADDRESS}",
    )
