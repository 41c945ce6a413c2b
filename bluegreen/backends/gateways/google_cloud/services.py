"""The backend services: which replicas their network endpoint groups have, and which of them are healthy."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.gateways.common.addresses import join_address, split_address
from bluegreen.backends.gateways.google_cloud.client import ComputeClient
from bluegreen.errors import PermanentBackendError

STEADY_S: Final = 5.0
"""So often health is asked for while nothing changes; requests count against the project's quota."""
MOVING_S: Final = 2.0
_AT_ONCE: Final = 500


@frozen
class BackendService:
    """One backend service at a look. `url` is as routes name it, `group` the URL of its endpoint group."""

    name: str
    url: str
    group: str
    addresses: Mapping[str, bool]
    """Those that Google checks, and whether it found them healthy."""

    @property
    def up(self) -> tuple[str, ...]:
        """The addresses that get requests, sorted."""
        return tuple(sorted(address for address, healthy in self.addresses.items() if healthy))


class BackendServices:
    """The backend services of one rollout, by the names in its manifest."""

    def __init__(self, compute: ComputeClient, scope: str, names: Sequence[str]) -> None:
        self._compute = compute
        self._scope = scope
        self._names = names
        self._groups: dict[str, str] = {}
        self._seen: tuple[BackendService, ...] = ()
        self._seen_s = float("-inf")

    @property
    def moving(self) -> bool:
        """Some address is not healthy yet, or no longer."""
        return any(not all(one.addresses.values()) for one in self._seen)

    async def look(self) -> tuple[BackendService, ...]:
        """All of them, seen a few seconds ago at most."""
        now_s = asyncio.get_running_loop().time()
        if now_s - self._seen_s >= (MOVING_S if self.moving else STEADY_S):
            self._seen = tuple(await asyncio.gather(*map(self._health, self._names)))
            self._seen_s = now_s
        return self._seen

    async def check(self) -> None:
        """Finds each service's endpoint group. Raises `PermanentBackendError` for one that cannot be switched."""
        for name in self._names:
            found = await self._compute.get(f"{self._scope}/backendServices/{name}")
            if (affinity := found.get("sessionAffinity", "NONE")) != "NONE":
                message = f"the backend service {name} has the session affinity {affinity}, which keeps clients on it"
                remedy = "take it off: after a promotion they would go on to the old revision"
                raise PermanentBackendError(message, remedy=remedy)
            groups = [one.get("group", "") for one in found.get("backends", ())]
            if len(groups) != 1 or "/networkEndpointGroups/" not in groups[0]:
                remedy = "give it one, of the type NON_GCP_PRIVATE_IP_PORT, which nothing else uses"
                raise PermanentBackendError(f"the backend service {name} has not one endpoint group", remedy=remedy)
            self._groups[name] = groups[0]

    async def there(self) -> dict[str, frozenset[str]]:
        """The addresses in each service's endpoint group, healthy or not."""
        await self.check()
        found = await asyncio.gather(*(self._endpoints(self._groups[name]) for name in self._names))
        return dict(zip(self._names, found, strict=True))

    async def fill(self, name: str, before: Collection[str], addresses: Collection[str]) -> None:
        """The service has these addresses, and no others. New ones come first; those that go finish their requests."""
        group = _path(self._groups[name])
        new = sorted(set(addresses) - set(before))
        gone = sorted(set(before) - set(addresses))
        for method, changed in (("attach", new), ("detach", gone)):
            for first in range(0, len(changed), _AT_ONCE):
                self._seen_s = float("-inf")  # also when it fails or is cancelled
                endpoints = [_endpoint(one) for one in changed[first : first + _AT_ONCE]]
                path = f"{group}/{method}NetworkEndpoints"
                await self._compute.change("POST", path, {"networkEndpoints": endpoints})

    async def _health(self, name: str) -> BackendService:
        if name not in self._groups:
            await self.check()
        path = f"{self._scope}/backendServices/{name}"
        group = self._groups[name]
        answer = await self._compute.post(f"{path}/getHealth", {"group": group})
        states = {_address(one): one.get("healthState") == "HEALTHY" for one in answer.get("healthStatus", ())}
        return BackendService(name, path, group, states)

    async def _endpoints(self, group: str) -> frozenset[str]:
        found = set[str]()
        token = ""
        while True:
            page = await self._compute.post(f"{_path(group)}/listNetworkEndpoints{token}")
            found |= {_address(one["networkEndpoint"]) for one in page.get("items", ())}
            if not page.get("nextPageToken"):
                return frozenset(found)
            token = f"?pageToken={page['nextPageToken']}"


def _path(url: str) -> str:
    """Google names objects by whole URLs, of any of its hosts."""
    return url[url.index("projects/") :]


def _endpoint(address: str) -> dict[str, Any]:
    host, port = split_address(address, "Google Cloud")
    return {"ipAddress": host, "port": port}


def _address(endpoint: Mapping[str, Any]) -> str:
    return join_address(endpoint["ipAddress"], endpoint["port"])
