"""Envoy outside a mesh, switched by the file from which it reads its clusters.

    route -> the cluster shop_active, an aggregate of one -> the cluster shop-REVISION -> the replicas

Its routes stay as they are. What the configuration must have is in docs/gateways.md.
"""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Mapping
from typing import Any, Final

from bluegreen.backends.gateways.common.file_router import ANSWER_S, FileRouter, FileRoutes, InForce
from bluegreen.backends.gateways.common.http import JsonApi
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError
from bluegreen.ports.options import OptionReader

SETTLE_S: Final = 0.1
"""Its workers take a change from the main thread, which shows it, within milliseconds."""
_API: Final = "type.googleapis.com/envoy"
_AGGREGATE: Final = "envoy.clusters.aggregate"


class Envoy(FileRouter):
    """One Envoy. Its options: `file`, from which it reads its clusters, and `admin`, the address of its admin API."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        api = JsonApi(api_url(options, "admin", "the URL of Envoy's admin API"), "Envoy", ANSWER_S)
        super().__init__(layer, options, api, like="/etc/envoy/bluegreen/shop.json", settle_s=SETTLE_S)

    def render(self, routes: FileRoutes) -> str:
        """A cluster for each revision, and one for each slot, which has no replicas of its own."""
        clusters = [_cluster(name, addresses) for name, addresses in routes.pools.items()]
        slots = [_slot(f"{self._label}_{slot}", pool) for slot, pool in routes.slots.items()]
        return json.dumps({"version_info": str(routes.stamp), "resources": clusters + slots}, indent=1)

    def parse(self, text: str) -> FileRoutes:
        """What Envoy would read there."""
        found = json.loads(text)
        clusters = {one["name"]: one for one in found["resources"]}
        return FileRoutes(
            self._slots(clusters),
            {name: _addresses(one) for name, one in clusters.items() if "cluster_type" not in one},
            int(found["version_info"]),
        )

    async def in_force(self) -> InForce:
        """What its main thread has, and the requests that it counts for each revision."""
        numbers = rf"^cluster_manager\.cds\.version_text$|^cluster\.{self._label}-.*\.upstream_rq_active$"
        stats, dump = await asyncio.gather(
            self._ask(f"/stats?format=json&filter={numbers}"),
            self._ask("/config_dump?resource=dynamic_active_clusters"),
        )
        counted = {one["name"]: one["value"] for one in stats["stats"] if "name" in one}
        clusters = {one["cluster"]["name"]: one["cluster"] for one in dump.get("configs", ())}
        slots = self._slots(clusters)
        busy = (re.fullmatch(r"cluster\.(.*)\.upstream_rq_active", name) for name, value in counted.items() if value)
        return InForce(
            (str(counted.get("cluster_manager.cds.version_text", "")), *(slots.get(slot, "") for slot in Slot)),
            frozenset(one[1] for one in busy if one),
        )

    def tell(self) -> None:
        """It sees a file that is moved there."""

    def _slots(self, clusters: Mapping[str, Any]) -> dict[Slot, str]:
        there = {slot: clusters.get(f"{self._label}_{slot}") for slot in Slot}
        return {slot: one["cluster_type"]["typed_config"]["clusters"][0] for slot, one in there.items() if one}

    async def _ask(self, path: str) -> Any:
        response = await self._api.request("GET", path, headers={})
        document = response.json_or_none()
        if not response.ok or not isinstance(document, dict):
            raise BackendError(f"{response.place} returned HTTP {response.status} without a valid admin API response")
        return document


def _cluster(name: str, addresses: tuple[str, ...]) -> dict[str, Any]:
    split = (one.rpartition(":") for one in addresses)
    places = [{"address": host.strip("[]"), "port_value": int(port)} for host, _, port in split]
    endpoints = [{"endpoint": {"address": {"socket_address": one}}} for one in places]
    return {
        "@type": f"{_API}.config.cluster.v3.Cluster",
        "name": name,
        "type": "STATIC",
        "connect_timeout": "2s",
        "load_assignment": {"cluster_name": name, "endpoints": [{"lb_endpoints": endpoints}]},
    }


def _slot(name: str, pool: str) -> dict[str, Any]:
    aggregate = {"@type": f"{_API}.extensions.clusters.aggregate.v3.ClusterConfig", "clusters": [pool]}
    return {
        "@type": f"{_API}.config.cluster.v3.Cluster",
        "name": name,
        "connect_timeout": "2s",
        "lb_policy": "CLUSTER_PROVIDED",
        "cluster_type": {"name": _AGGREGATE, "typed_config": aggregate},
    }


def _addresses(cluster: Mapping[str, Any]) -> tuple[str, ...]:
    every = (one for group in cluster["load_assignment"]["endpoints"] for one in group["lb_endpoints"])
    places = (one["endpoint"]["address"]["socket_address"] for one in every)
    return tuple(
        f"[{one['address']}]:{one['port_value']}" if ":" in one["address"] else f"{one['address']}:{one['port_value']}"
        for one in places
    )
