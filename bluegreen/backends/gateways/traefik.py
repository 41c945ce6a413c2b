"""The `traefik` router, for Traefik outside Kubernetes. It edits a file that Traefik's file provider watches.

    router -> the weighted service shop_active -> the service shop-REVISION -> the replicas

Traefik's API is used to confirm that a write has been loaded. Each write sets the weighted service's weight to a new
random number, and the API shows that number once the file is loaded. The weight does not affect traffic, because the
service has only one member.
See docs/reference/routers/proxies.md for the required Traefik configuration.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Collection
from typing import Any, Final

import yaml

from bluegreen.backends.gateways.common.file_router import ANSWER_S, DirectRoutes, FileRouter
from bluegreen.backends.gateways.common.file_routes import (
    FileRoutes,
    LoadedRoutes,
    added_keys,
    is_initial_file,
    is_replica_address,
    listed_revisions,
    lookup,
    strings,
)
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports.options import OptionReader

SETTLE_S: Final = 0.1
"""Default settle time, in seconds. Entry points get new routes one at a time, and the API's may be the first."""
_TAG: Final = "tag:yaml.org,2002:"
_API_REMEDY: Final = "expose Traefik's api@internal service at the `api` URL, without authentication"
_NO_SERVICES: Final = dict.fromkeys(("usedBy", "using", "entryPoints", "middlewares", "chain", "tls", "loadBalancer"))
"""Blanks the fields of an entry that can equal a service's name without referring to it."""


class Traefik(FileRouter):
    """A router for one Traefik instance.

    Options: `file` is the configuration file that the router writes, in a directory that Traefik watches. `api` is the
    URL of Traefik's API.
    """

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        api = JsonApi(api_url(options, "api", "the URL of Traefik's API"), "Traefik", ANSWER_S)
        super().__init__(layer, options, api, like="/etc/traefik/dynamic/shop.yaml", settle_s=SETTLE_S)

    def render(self, routes: FileRoutes, text: str = "") -> str:
        """Return Traefik configuration with an active service, a preview service, and a service for each revision."""
        document = _load(text) if text else {"http": {"services": {}}}
        services = document["http"]["services"]
        for name in self.parse(text).pools if text else ():
            if name not in routes.pools and name not in routes.released:
                del services[name]
        for slot, pool in routes.slots.items():
            self._set_slot(services, self._names.slot(slot), pool, routes.stamp)
        for name, addresses in routes.pools.items():
            if name != self._names.empty or name not in services:
                _set_servers(services, name, addresses)
        body: str = yaml.serialize(_to_node(document), width=math.inf, allow_unicode=True)
        return self._names.heading(routes) + body

    def parse(self, text: str) -> FileRoutes:
        """Parse the routes from the Traefik configuration file that this router writes."""
        document = _load(text)
        services = document["http"]["services"]
        active = self._names.slot(Slot.ACTIVE)
        _, stamp = self._destination(active, services[active])
        listed = listed_revisions(text)
        slots = {}
        written = {}
        for slot in Slot:
            if (name := self._names.slot(slot)) in services:
                slots[slot], weight = self._destination(name, services[name])
                written[name] = _weighted(slots[slot], weight)
        pools = {}
        for name in self._names.own_pools(services, listed, stamp):
            servers = () if name == self._names.empty else _list_at(services[name], "loadBalancer", "servers")
            pools[str(name)] = tuple(filter(None, map(_replica_address, servers)))
            written[name] = _load_balancer(pools[name])
        foreign = tuple(added_keys(document, {"http": {"services": written}}, ""))
        return FileRoutes(slots, pools, stamp, foreign, is_initial_file(listed, stamp))

    async def in_force(self) -> LoadedRoutes:
        """Return the active and preview routes that Traefik has loaded, according to its API."""
        (active, stamp), (preview, _) = await asyncio.gather(self._slot(Slot.ACTIVE), self._slot(Slot.PREVIEW))
        return LoadedRoutes((str(stamp), active, preview))

    async def direct_routes(self, pools: Collection[str]) -> DirectRoutes:
        """Search the routers, middlewares and services of all of Traefik's providers for the names of the services."""
        response = await self._api.request("GET", "/api/rawdata", headers={})
        document = response.json_or_none()
        if response.status >= 500:
            raise BackendError(f"{response.place} returned HTTP {response.status} for /api/rawdata")
        slots = {f"{self._names.slot(slot)}@file" for slot in Slot}
        rules: dict[str, list[str]] = {}
        for kind in ("router", "middleware", "service"):
            entries = lookup(document, f"{kind}s")
            for name, entry in entries.items() if isinstance(entries, dict) else ():
                if kind == "service" and name in slots and (members := _members(entry)):
                    members.pop(self._own_member(members))
                named = {_full_name(value, name.rpartition("@")[2]) for value in strings(entry | _NO_SERVICES)}
                for pool in pools:
                    if _full_name(pool, "file") in named:
                        rules.setdefault(pool, []).append(f"the Traefik {kind} {safe_excerpt(name)}")
        return rules

    async def _slot(self, slot: Slot) -> tuple[str, int]:
        name = self._names.slot(slot)
        response = await self._api.request("GET", f"/api/http/services/{name}@file", headers={})
        service = response.json_or_none()
        if response.status == 404 and isinstance(service, dict):
            remedy = (
                f"make Traefik's file provider watch {self._file.parent}, and check Traefik's log for files in that "
                "directory that it cannot read"
            )
            raise BackendError(f"{response.place} has no service {name}@file ({remedy})")
        if not response.ok or not isinstance(service, dict):
            message = f"{response.place} returned HTTP {response.status} without a valid Traefik API response"
            raise (
                BackendError(message) if response.status >= 500 else PermanentBackendError(message, remedy=_API_REMEDY)
            )
        return self._destination(name, service)

    def _destination(self, name: str, service: object) -> tuple[str, int]:
        """Return the name and weight of the service that a route forwards to, or its own name if it is not weighted."""
        members = _members(service)
        if not members:
            return name, 0
        member = members[self._own_member(members)]
        weight = str(member.get("weight", 1))
        return str(member["name"]), int(weight) if weight.isdecimal() else 0

    def _own_member(self, members: list[Any]) -> int:
        return self._names.own_member([member["name"] for member in members])

    def _set_slot(self, services: dict[str, Any], name: str, pool: str, stamp: int | str) -> None:
        if members := _members(services.get(name)):
            member = members[self._own_member(members)]
            member["name"] = pool
            if len(members) == 1:  # otherwise the weight belongs to a user-defined traffic split
                member["weight"] = stamp
        elif pool != name:
            services[name] = _weighted(pool, stamp)


def _full_name(service: str, provider: str) -> str:
    """Return the service that a name refers to in the configuration of `provider`."""
    return service if "@" in service else f"{service}@{provider}"


def _weighted(pool: str, weight: int | str) -> dict[str, Any]:
    return {"weighted": {"services": [{"name": pool, "weight": weight}]}}


def _load_balancer(addresses: Collection[str]) -> dict[str, Any]:
    return {"loadBalancer": {"servers": [{"url": f"http://{address}"} for address in addresses]}}


def _list_at(service: object, *path: str) -> list[Any]:
    value = lookup(service, *path)
    return value if isinstance(value, list) else []


def _members(service: object) -> list[Any]:
    return _list_at(service, "weighted", "services")


def _replica_address(server: object) -> str:
    """Return the address of a server, or an empty string if the router cannot have written that address."""
    address = str(lookup(server, "url")).partition("://")[2].partition("/")[0]
    return address if is_replica_address(address) else ""


def _set_servers(services: dict[str, Any], name: str, addresses: Collection[str]) -> None:
    """Add and remove replicas. The service and the remaining servers keep their settings."""
    balancer = lookup(services, name, "loadBalancer")
    if not isinstance(balancer, dict):
        if addresses or name not in services:
            services[name] = _load_balancer(addresses)
        return
    kept = [server for server in _list_at(balancer, "servers") if _replica_address(server) in ("", *addresses)]
    missing = [address for address in addresses if address not in map(_replica_address, kept)]
    balancer["servers"] = kept + _load_balancer(missing)["loadBalancer"]["servers"]


class _Scalar(str):
    """A YAML scalar that is written back as it was read. PyYAML and Traefik disagree about values such as `yes`."""

    __slots__ = ("style", "tag")
    tag: str
    style: str | None


def _load(text: str) -> Any:
    try:
        return _from_node(yaml.compose(text, yaml.SafeLoader))
    except yaml.YAMLError:
        raise ValueError("invalid YAML") from None


def _from_node(node: Any) -> Any:
    if isinstance(node, yaml.MappingNode):
        return {_from_node(key): _from_node(value) for key, value in node.value}
    if isinstance(node, yaml.SequenceNode):
        return [_from_node(item) for item in node.value]
    scalar = _Scalar(node.value)
    scalar.tag = node.tag
    scalar.style = node.style
    return scalar


def _to_node(value: object) -> yaml.Node:
    if isinstance(value, dict):
        return yaml.MappingNode(f"{_TAG}map", [(_to_node(key), _to_node(item)) for key, item in value.items()])
    if isinstance(value, list):
        return yaml.SequenceNode(f"{_TAG}seq", [_to_node(item) for item in value])
    if isinstance(value, _Scalar):
        return yaml.ScalarNode(value.tag, str(value), style=value.style)
    return yaml.ScalarNode(f"{_TAG}int" if isinstance(value, int) else f"{_TAG}str", str(value))
