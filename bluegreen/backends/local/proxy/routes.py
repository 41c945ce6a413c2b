"""Where the proxy leads: a small file for each slot, and the one configuration of Caddy that reads them.

    VERSION COUNT REVISION ADDRESS ADDRESS ...

Caddy reads the slot's file at each request. So its configuration never changes, and renaming a new file over the old
one is the switch.
"""

from __future__ import annotations

import re
import secrets
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.snapshot import NOTHING, Foreign, Shown, Slot
from bluegreen.core.spec import JSON, RevisionId

MARKER_HEADER: Final = "X-Bluegreen-Revision"
"""The response header that names the revision whose replica answered. An answer of the proxy's own has none."""

REPLICAS_MAX: Final = 60
"""Caddy's configuration has a route for each number of replicas, so that they share the requests evenly."""

_NOBODY: Final = "-"
_FILE: Final = re.compile(r"([0-9a-f]{16}) \d+ (\S+)((?: \S+)*)")
_STREAMS_STAY: Final = "24h"


@frozen
class SlotRoute:
    """Where one slot leads: to these replicas of the revision; without a revision to nobody.

    `version` begins the file: a word that was never used before, new with each write. A hash would repeat when a value
    comes back, and let the late write of a stalled driver through.
    """

    version: str
    revision: RevisionId | None = None
    addresses: tuple[str, ...] = ()

    @staticmethod
    def new(revision: RevisionId | None, addresses: Collection[str] = ()) -> SlotRoute:
        """A route under a version of its own, to `REPLICAS_MAX` replicas at most."""
        led = sorted(set(addresses))[:REPLICAS_MAX] if revision else ()
        return SlotRoute(secrets.token_hex(8), revision, tuple(led))

    @property
    def shows(self) -> Shown:
        """What a look at the slot shows."""
        return NOTHING if self.revision is None else self.revision

    def text(self) -> str:
        """The file."""
        return " ".join((self.version, str(len(self.addresses)), self.revision or _NOBODY, *self.addresses))


def read_route(text: str) -> SlotRoute | Foreign:
    """The route that a file was made from; `Foreign` when somebody else wrote it."""
    match = _FILE.fullmatch(text)
    if match:
        name = match[2]
        addresses = tuple(match[3].split())
        found = SlotRoute(match[1], None if name == _NOBODY else RevisionId(name), addresses)
        if found.text() == text and found == evolve(SlotRoute.new(found.revision, addresses), version=found.version):
            return found
    return Foreign("a file of the proxy that somebody edited by hand")


def caddy_config(listen: Mapping[Slot, str], trusted_proxies: Sequence[str] = ()) -> dict[str, JSON]:
    """Caddy's configuration. It changes only when a Service gets another address, or other proxies are trusted."""
    trust: dict[str, JSON] = {}
    if trusted_proxies:
        trust = {"trusted_proxies": {"source": "static", "ranges": list(trusted_proxies)}, "trusted_proxies_strict": 1}
    servers = {
        slot.value: {
            "listen": [address],
            "automatic_https": {"disable": True},
            "routes": _server_routes(slot),
            **trust,
        }
        for slot, address in listen.items()
    }
    return {
        "admin": {"listen": "unix/admin.sock|0600", "config": {"persist": False}},
        # A failed request's line would hold its address, and so may hold a secret.
        "logging": {"logs": {"default": {"level": "ERROR", "exclude": ["http.log"]}}},
        "apps": {"http": {"servers": servers}},
    }


def _server_routes(slot: Slot) -> list[JSON]:
    read = {"handler": "vars", "route": f"{{file.{slot.value}}}"}  # the file, below Caddy's own folder
    ways = [
        {"match": [{"vars_regexp": {"route": _names(count)}}], "handle": [_to_replicas(count)], "terminal": True}
        for count in range(1, REPLICAS_MAX + 1)
    ]
    nobody = {"handler": "static_response", "status_code": 503, "body": f"{slot.value}: no replica is available\n"}
    return [{"handle": [read]}, *ways, {"handle": [nobody]}]


def _names(count: int) -> JSON:
    """Matches a file with so many addresses, and keeps its words. The count lets the other routes give up early."""
    return {"name": "to", "pattern": rf"^[^ ]+ {count}" + " ([^ ]+)" * (count + 1) + "$"}


def _to_replicas(count: int) -> JSON:
    return {
        "handler": "reverse_proxy",
        "upstreams": [{"dial": f"{{http.regexp.to.{number + 2}}}"} for number in range(count)],
        # A replica that just died refuses the connection: the next one is tried. As clients share the order in which
        # replicas take turns, a few tries may all meet the dead one. What has reached a replica is sent to no other, or
        # a request that crashes the program would end them all. (No request has this method.)
        "load_balancing": {
            "selection_policy": {"policy": "round_robin"},
            "retries": 10,
            "try_interval": "10ms",
            "retry_match": [{"method": ["NONE"]}],
        },
        # An idle connection is dropped before the program can: most servers keep one for two seconds or more.
        "transport": {"protocol": "http", "keep_alive": {"idle_timeout": "1s"}},
        "headers": {"response": {"set": {MARKER_HEADER: ["{http.regexp.to.1}"]}}},
        "stream_close_delay": _STREAMS_STAY,
    }
