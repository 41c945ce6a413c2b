"""The `envoy` router, for Envoy outside a service mesh. It edits the file from which Envoy loads its clusters.

    route -> the aggregate cluster shop_active -> the cluster shop-REVISION -> the replicas

Envoy's routes are never changed.
See docs/reference/routers/proxies.md for the required Envoy configuration.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from bluegreen.backends.gateways.common.addresses import join_address, split_address
from bluegreen.backends.gateways.common.file_router import ANSWER_S, DirectRoutes, FileRouter
from bluegreen.backends.gateways.common.file_routes import (
    FileRoutes,
    LoadedRoutes,
    added_keys,
    is_initial_file,
    is_replica_address,
    lookup,
    strings,
)
from bluegreen.backends.gateways.common.http import JsonApi, safe_excerpt
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError
from bluegreen.ports.options import OptionReader

SETTLE_S: Final = 0.1
"""Default settle time, in seconds. The admin API reports the main thread's state. Workers follow in milliseconds."""
_API: Final = "type.googleapis.com/envoy"
_AGGREGATE: Final = "envoy.clusters.aggregate"


class Envoy(FileRouter):
    """A router for one Envoy. Options: `file` is its cluster file, and `admin` is the URL of its admin API."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        api = JsonApi(api_url(options, "admin", "the URL of Envoy's admin API"), "Envoy", ANSWER_S)
        super().__init__(layer, options, api, like="/etc/envoy/bluegreen/shop.json", settle_s=SETTLE_S)

    def render(self, routes: FileRoutes, text: str = "") -> str:
        """Return the contents of Envoy's cluster file for `routes`.

        The file has one cluster for each revision. The active and the preview traffic each go to an aggregate cluster,
        which forwards to one revision's cluster. The metadata of the empty cluster lists the revisions' clusters.
        """
        document = json.loads(text) if text else {}
        removed = (self.parse(text).pools.keys() if text else set()) - routes.pools.keys() - routes.released
        clusters = {name: cluster for name, cluster in _clusters(document).items() if name not in removed}
        for name, addresses in {self._names.empty: (), **routes.pools}.items():
            cluster = clusters.setdefault(name, _cluster(name, addresses))
            if name != self._names.empty:
                _set_endpoints(cluster, addresses)
        metadata = clusters[self._names.empty].setdefault("metadata", {}).setdefault("filter_metadata", {})
        metadata["bluegreen"] = {"revisions": self._names.revisions(routes.pools)}
        for slot, pool in routes.slots.items():
            name = self._names.slot(slot)
            cluster = clusters.pop(name, None)  # Envoy adds clusters in order, so the routes go after the revisions
            if members := _members(cluster):
                members[self._names.own_member(members)] = pool
            clusters[name] = cluster if members or pool == name else _slot(name, pool)
        return json.dumps(document | {"version_info": str(routes.stamp), "resources": [*clusters.values()]}, indent=1)

    def parse(self, text: str) -> FileRoutes:
        """Parse Envoy's cluster file."""
        document = json.loads(text)
        clusters = _clusters(document)
        version = str(document.get("version_info", ""))
        stamp = int(version) if re.fullmatch("0|[1-9][0-9]*", version) else version
        revisions = lookup(clusters, self._names.empty, "metadata", "filter_metadata", "bluegreen", "revisions")
        listed = revisions if isinstance(revisions, list) else None
        own_stamp = stamp if self._names.empty in clusters else 0  # a user's own file can have any version
        slots = self._slots(clusters)
        pools = {
            name: () if name == self._names.empty else tuple(filter(None, map(_address, _endpoints(clusters[name]))))
            for name in self._names.own_pools(clusters, listed, own_stamp)
        }
        written = {name: _cluster(name, addresses) for name, addresses in pools.items()}
        written |= {self._names.slot(slot): _slot(self._names.slot(slot), pool) for slot, pool in slots.items()}
        if listed is not None:
            written[self._names.empty]["metadata"] = {"filter_metadata": {"bluegreen": {"revisions": listed}}}
        foreign = [key for key in document if key not in ("version_info", "resources")]
        foreign += [f"cluster {key}" for key in added_keys(clusters, written, "")]
        return FileRoutes(slots, pools, stamp, tuple(foreign), is_initial_file(listed, own_stamp))

    async def in_force(self) -> LoadedRoutes:
        """Query Envoy's admin API for the routing that it has loaded, and for the clusters with requests in flight.

        The API reports what Envoy's main thread has loaded. Worker threads may apply it slightly later.
        """
        stats_filter = rf"^cluster_manager\.cds\.version_text$|^cluster\.{self._names.label}-.*\.upstream_rq_active$"
        stats, dump = await asyncio.gather(
            self._get(f"/stats?format=json&filter={stats_filter}"),
            self._get("/config_dump?resource=dynamic_active_clusters"),
        )
        counted = {entry["name"]: entry["value"] for entry in stats["stats"] if "name" in entry}
        clusters = {entry["cluster"]["name"]: entry["cluster"] for entry in dump.get("configs", ())}
        slots = self._slots(clusters)
        busy = (re.fullmatch(r"cluster\.(.*)\.upstream_rq_active", name) for name, value in counted.items() if value)
        return LoadedRoutes(
            (str(counted.get("cluster_manager.cds.version_text", "")), *(slots.get(slot, "") for slot in Slot)),
            frozenset(match[1] for match in busy if match),
        )

    async def direct_routes(self, pools: Collection[str]) -> DirectRoutes:
        """Search the virtual hosts of Envoy's HTTP routes for the names of the clusters."""
        rules: dict[str, list[str]] = {}
        for resource in ("static_route_configs", "dynamic_route_configs"):
            for entry in (await self._get(f"/config_dump?resource={resource}")).get("configs", ()):
                for host in entry.get("route_config", {}).get("virtual_hosts", ()):
                    routes = {f"route {number}": route for number, route in enumerate(host.get("routes", ()), 1)}
                    for name, route in {**routes, "the matcher": host.get("matcher")}.items():
                        rule = f"{name} of Envoy's virtual host {safe_excerpt(host.get('name'))}"
                        for pool in sorted(set(_clusters_in(route)) & set(pools)):
                            rules.setdefault(pool, []).append(rule)
        return rules

    def _slots(self, clusters: Mapping[str, Any]) -> dict[Slot, str]:
        """Return the cluster that each route forwards to, or the route's own name if it is not an aggregate cluster."""
        slots = {}
        for slot in Slot:
            if (name := self._names.slot(slot)) in clusters:
                members = _members(clusters[name]) or [name]
                slots[slot] = members[self._names.own_member(members)]
        return slots

    async def _get(self, path: str) -> Any:
        response = await self._api.request("GET", path, headers={})
        document = response.json_or_none()
        if not response.ok or not isinstance(document, dict):
            raise BackendError(f"{response.place} did not return a valid admin API response (HTTP {response.status})")
        return document


def _clusters(document: Mapping[str, Any]) -> dict[str, Any]:
    resources = document.get("resources", ())
    clusters = {cluster["name"]: cluster for cluster in resources}
    if len(clusters) < len(resources):
        raise ValueError("two clusters have the same name")
    return clusters


def _cluster(name: str, addresses: Collection[str]) -> dict[str, Any]:
    return {
        "@type": f"{_API}.config.cluster.v3.Cluster",
        "name": name,
        "type": "STATIC",
        "connect_timeout": "2s",
        "load_assignment": {"cluster_name": name, "endpoints": [{"lb_endpoints": [*map(_endpoint, addresses)]}]},
    }


def _endpoint(address: str) -> dict[str, Any]:
    host, port = split_address(address, "Envoy")
    return {"endpoint": {"address": {"socket_address": {"address": host, "port_value": port}}}}


def _slot(name: str, pool: str) -> dict[str, Any]:
    aggregate = {"@type": f"{_API}.extensions.clusters.aggregate.v3.ClusterConfig", "clusters": [pool]}
    return {
        "@type": f"{_API}.config.cluster.v3.Cluster",
        "name": name,
        "connect_timeout": "2s",
        "lb_policy": "CLUSTER_PROVIDED",
        "cluster_type": {"name": _AGGREGATE, "typed_config": aggregate},
    }


def _members(cluster: object) -> list[str]:
    members = lookup(cluster, "cluster_type", "typed_config", "clusters")
    return members if isinstance(members, list) else []


def _endpoints(cluster: object) -> list[Any]:
    """Return the first group of endpoints. The router writes only one, so any other group is unmanaged."""
    endpoints = lookup(cluster, "load_assignment", "endpoints", 0, "lb_endpoints")
    return endpoints if isinstance(endpoints, list) else []


def _address(endpoint: object) -> str:
    """Return the address of an endpoint, or an empty string if the router cannot have written that address."""
    socket = lookup(endpoint, "endpoint", "address", "socket_address")
    if not isinstance(socket, dict):
        return ""
    address = join_address(socket.get("address", ""), socket.get("port_value", ""))
    return address if is_replica_address(address) else ""


def _set_endpoints(cluster: dict[str, Any], addresses: Collection[str]) -> None:
    """Add and remove replicas. The cluster and the remaining endpoints keep their settings."""
    kept = [endpoint for endpoint in _endpoints(cluster) if _address(endpoint) in ("", *addresses)]
    added = [_endpoint(address) for address in addresses if address not in map(_address, kept)]
    assignment = cluster.setdefault("load_assignment", {"cluster_name": cluster["name"]})
    first, *others = assignment.get("endpoints") or [{}]
    assignment["endpoints"] = [first | {"lb_endpoints": kept + added}, *others]


def _clusters_in(value: object) -> Iterator[str]:
    """Yield the strings in the fields of a route that refer to clusters, at any depth."""
    if isinstance(value, dict):
        for key, child in value.items():
            yield from strings(child) if "cluster" in key else _clusters_in(child)
    elif isinstance(value, list):
        for child in value:
            yield from _clusters_in(child)
