"""The servers of an HAProxy backend: declared slots, filled with the addresses of one revision's replicas."""

from __future__ import annotations

import csv
import ipaddress
from collections.abc import Collection

from attrs import frozen

from bluegreen.backends.gateways.haproxy.runtime import RuntimeConnection
from bluegreen.errors import BackendError, PermanentBackendError


@frozen
class Server:
    """One place. `used`: it is in service; `up`: new requests reach it. `sessions`: requests in flight."""

    name: str
    address: str
    status: str
    sessions: int

    @property
    def used(self) -> bool:
        """Whether it holds a replica's address."""
        return not self.status.startswith("MAINT")

    @property
    def up(self) -> bool:
        """Whether it is in service, and has passed a health check if it has any."""
        return self.status == "no check" or self.status.startswith("UP")


@frozen
class Pool:
    """One backend. `sessions` counts all requests that are in flight there, those that wait for a server too."""

    name: str
    servers: tuple[Server, ...]
    sessions: int

    @property
    def up(self) -> tuple[str, ...]:
        """The addresses that new requests reach, sorted."""
        return tuple(sorted({one.address for one in self.servers if one.up}))

    def holds(self, addresses: Collection[str]) -> bool:
        """Whether any of these is in service here."""
        return any(one.used and one.address in addresses for one in self.servers)


async def look(haproxy: RuntimeConnection, name: str) -> Pool:
    """The backend as it is now. Raises `PermanentBackendError` when there is none, or none with servers."""
    reply = await haproxy.run(f"show stat {name} 6 -1")  # 6: servers, and the backend itself
    if not reply.startswith("#"):
        remedy = "add one like its siblings to HAProxy's configuration, or take it out of `backends`"
        raise PermanentBackendError(f"HAProxy has no backend {name}", remedy=remedy)
    rows = list(csv.DictReader(reply.removeprefix("# ").splitlines()))
    servers = tuple(_server(row) for row in rows if row["svname"] != "BACKEND")
    if not servers:
        remedy = "add one for each replica: server-template pod 1-20 unset:80 init-addr last,0.0.0.0 disabled"
        raise PermanentBackendError(f"HAProxy's backend {name} has no servers", remedy=remedy)
    return Pool(name, servers, sum(int(row["scur"]) for row in rows if row["svname"] == "BACKEND"))


def _server(row: dict[str, str]) -> Server:
    unchecked = row["check_status"].lstrip("* ") == "INI"
    return Server(row["svname"], row["addr"], "not checked yet" if unchecked else row["status"], int(row["scur"]))


async def fill(haproxy: RuntimeConnection, pool: Pool, addresses: Collection[str], *, live: bool) -> None:
    """The backend's servers in service are these, and no others.

    `live`: a slot leads there, so that new ones come before old ones go. Else the old ones go first, which may be
    another revision's. What is in flight ends by itself. Raises `BackendError` when there are too few servers.
    """
    gone = [one for one in pool.servers if one.used and one.address not in addresses]
    free = sorted((one for one in pool.servers if not one.used), key=lambda one: one.sessions)
    new = sorted(set(addresses) - {one.address for one in pool.servers if one.used})
    first = len(free) if live else 0
    await _serve(haproxy, pool, free, new[:first])
    for one in gone:
        await haproxy.change(f"set server {pool.name}/{one.name} state maint")
    await _serve(haproxy, pool, (free[len(new[:first]) :] + gone), new[first:])


async def _serve(haproxy: RuntimeConnection, pool: Pool, free: list[Server], addresses: list[str]) -> None:
    for one, address in zip(free, addresses, strict=False):
        host, port = _split(address)
        await haproxy.change(f"set server {pool.name}/{one.name} addr {host} port {port}", accepted="change")
        await haproxy.change(f"set server {pool.name}/{one.name} state ready")
    if len(addresses) > len(free):
        message = f"HAProxy's backend {pool.name} has {len(pool.servers)} servers, which is too few"
        raise PermanentBackendError(message, remedy="raise the number in its server-template, and reload HAProxy")


def _split(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    try:
        return str(ipaddress.ip_address(host.strip("[]"))), int(port)
    except ValueError:
        message = f"HAProxy needs an address like 10.0.0.7:8080 for each replica, and got {address}"
        raise BackendError(message) from None
