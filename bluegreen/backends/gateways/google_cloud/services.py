"""Google Cloud backend services: the replicas in their network endpoint groups, and the health of those replicas."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.gateways.common.addresses import join_address, split_address
from bluegreen.backends.gateways.google_cloud.client import ComputeClient
from bluegreen.errors import PermanentBackendError

STEADY_S: Final = 5.0
"""Health polling interval while nothing changes, in seconds. Requests count against the project's quota."""
MOVING_S: Final = 2.0
"""Health polling interval while an endpoint is unhealthy, in seconds."""
_BATCH_SIZE: Final = 500


@frozen
class BackendService:
    """The observed state of a Google Cloud backend service.

    `url` is the service's resource URL, by which routes refer to it. `group` is the URL of its network endpoint group.
    """

    name: str
    url: str
    group: str
    addresses: Mapping[str, bool]
    """Maps each address that Google health-checks to True if it is healthy."""

    @property
    def up(self) -> tuple[str, ...]:
        """The sorted addresses of this backend service's healthy endpoints, which are the ones that get requests."""
        return tuple(sorted(address for address, healthy in self.addresses.items() if healthy))


class BackendServices:
    """Reads and updates the Google Cloud backend services that are listed in one rollout's manifest."""

    def __init__(self, compute: ComputeClient, scope: str, names: Sequence[str]) -> None:
        self._compute = compute
        self._scope = scope
        self._names = names
        self._groups: dict[str, str] = {}
        self._seen: tuple[BackendService, ...] = ()
        self._seen_s = float("-inf")

    @property
    def moving(self) -> bool:
        """True if any endpoint was unhealthy when the services were last read, so its state may soon change."""
        return any(not all(service.addresses.values()) for service in self._seen)

    async def observe(self) -> tuple[BackendService, ...]:
        """Return all backend services with their health. The result is cached for a few seconds."""
        now_s = asyncio.get_running_loop().time()
        if now_s - self._seen_s >= (MOVING_S if self.moving else STEADY_S):
            self._seen = tuple(await asyncio.gather(*map(self._health, self._names)))
            self._seen_s = now_s
        return self._seen

    async def check(self) -> None:
        """Validate each backend service, and remember its network endpoint group.

        Raises `PermanentBackendError` if a service has session affinity, or does not have exactly one such group.
        """
        for name in self._names:
            service = await self._compute.get(f"{self._scope}/backendServices/{name}")
            if (affinity := service.get("sessionAffinity", "NONE")) != "NONE":
                message = (
                    f"the backend service {name} has session affinity {affinity}, which pins clients to that service"
                )
                remedy = "disable session affinity, or clients would stay on the old revision after a promotion"
                raise PermanentBackendError(message, remedy=remedy)
            groups = [backend.get("group", "") for backend in service.get("backends", ())]
            if len(groups) != 1 or "/networkEndpointGroups/" not in groups[0]:
                message = f"the backend service {name} must have exactly one network endpoint group"
                remedy = "give the backend service one group of type NON_GCP_PRIVATE_IP_PORT that nothing else uses"
                raise PermanentBackendError(message, remedy=remedy)
            self._groups[name] = groups[0]

    async def members(self) -> dict[str, frozenset[str]]:
        """Return the addresses in each service's endpoint group, whether healthy or not."""
        await self.check()
        addresses = await asyncio.gather(*(self._endpoints(self._groups[name]) for name in self._names))
        return dict(zip(self._names, addresses, strict=True))

    async def fill(self, name: str, before: Collection[str], addresses: Collection[str]) -> None:
        """Change the endpoints of the backend service `name` from the addresses `before` to `addresses`.

        New endpoints are attached first. Removed ones are then detached, and Google drains their connections.
        """
        group = _path(self._groups[name])
        new = sorted(set(addresses) - set(before))
        gone = sorted(set(before) - set(addresses))
        for method, changed in (("attach", new), ("detach", gone)):
            for first in range(0, len(changed), _BATCH_SIZE):
                self._seen_s = float("-inf")  # invalidate the cache first, in case the call fails or is cancelled
                endpoints = [_endpoint(address) for address in changed[first : first + _BATCH_SIZE]]
                path = f"{group}/{method}NetworkEndpoints"
                await self._compute.change("POST", path, {"networkEndpoints": endpoints})

    async def _health(self, name: str) -> BackendService:
        if name not in self._groups:
            await self.check()
        path = f"{self._scope}/backendServices/{name}"
        group = self._groups[name]
        health = await self._compute.post(f"{path}/getHealth", {"group": group})
        states = {_address(status): status.get("healthState") == "HEALTHY" for status in health.get("healthStatus", ())}
        return BackendService(name, path, group, states)

    async def _endpoints(self, group: str) -> frozenset[str]:
        addresses = set[str]()
        token = ""
        while True:
            page = await self._compute.post(f"{_path(group)}/listNetworkEndpoints{token}")
            addresses |= {_address(item["networkEndpoint"]) for item in page.get("items", ())}
            if not page.get("nextPageToken"):
                return frozenset(addresses)
            token = f"?pageToken={page['nextPageToken']}"


def _path(url: str) -> str:
    """Return the `projects/...` path of a resource URL. Google returns full URLs, with any of its host names."""
    return url[url.index("projects/") :]


def _endpoint(address: str) -> dict[str, Any]:
    host, port = split_address(address, "Google Cloud")
    return {"ipAddress": host, "port": port}


def _address(endpoint: Mapping[str, Any]) -> str:
    return join_address(endpoint["ipAddress"], endpoint["port"])
