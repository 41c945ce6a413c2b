"""Traefik outside a cluster, switched by a file in the folder that its file provider watches.

    router -> the service shop_active, weighted, of one -> the service shop-REVISION -> the replicas

Where a service is alone any weight does, so the weight is the file's stamp, which Traefik's API shows once it is in
force. What the configuration must have is in docs/gateways.md.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from typing import Any, Final

import yaml

from bluegreen.backends.gateways.common.file_router import ANSWER_S, FileRouter, FileRoutes, InForce
from bluegreen.backends.gateways.common.http import JsonApi
from bluegreen.backends.gateways.common.options import api_url
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.ports.options import OptionReader

SETTLE_S: Final = 0.1
"""Its entry points get their new routes one after the other, and that of the API may be the first."""
_API_ON: Final = "serve api@internal at that address, without a login"
_HEADING: Final = "# A rollout writes this file. Keep your own routers and services in another one.\n"


class Traefik(FileRouter):
    """One Traefik. Its options: `file`, in the folder that it watches, and `api`, the address of its API."""

    def __init__(self, layer: RouterContext) -> None:
        options = OptionReader(layer.options)
        api = JsonApi(api_url(options, "api", "the URL of Traefik's API"), "Traefik", ANSWER_S)
        super().__init__(layer, options, api, like="/etc/traefik/dynamic/shop.yaml", settle_s=SETTLE_S)

    def render(self, routes: FileRoutes) -> str:
        """A service for each slot, and one for each revision."""
        slots = {
            f"{self._label}_{slot}": {"weighted": {"services": [{"name": pool, "weight": routes.stamp}]}}
            for slot, pool in routes.slots.items()
        }
        pools = {
            name: {"loadBalancer": {"servers": [{"url": f"http://{one}"} for one in addresses]}}
            for name, addresses in routes.pools.items()
        }
        return _HEADING + yaml.safe_dump({"http": {"services": {**slots, **pools}}}, sort_keys=False)

    def parse(self, text: str) -> FileRoutes:
        """What Traefik would read there. A file with more than the rollout writes is refused: that would be lost."""
        try:
            found = yaml.safe_load(text)
        except yaml.YAMLError:
            raise ValueError("no YAML") from None
        services = dict(found["http"]["services"])
        slots = {slot: _only_service(services.pop(f"{self._label}_{slot}")) for slot in Slot}
        ours = all(name == self._nobody or name.startswith(f"{self._label}-") for name in services)
        if not ours or len(found) > 1 or len(found["http"]) > 1:
            raise ValueError("what is somebody else's")
        return FileRoutes(
            {slot: name for slot, (name, _) in slots.items()},
            {name: _addresses(service) for name, service in services.items()},
            slots[Slot.ACTIVE][1],
        )

    async def in_force(self) -> InForce:
        """What its API shows of both slots."""
        (active, stamp), (preview, _) = await asyncio.gather(self._slot(Slot.ACTIVE), self._slot(Slot.PREVIEW))
        return InForce((str(stamp), active, preview))

    def tell(self) -> None:
        """It watches the folder."""

    async def _slot(self, slot: Slot) -> tuple[str, int]:
        name = f"{self._label}_{slot}@file"
        response = await self._api.request("GET", f"/api/http/services/{name}", headers={})
        service = response.json_or_none()
        if response.status == 404 and isinstance(service, dict):
            remedy = f"make its file provider watch {self._file.parent}, and check its log for unreadable files there"
            raise BackendError(f"{response.place} has no service {name} ({remedy})")
        if not response.ok or not isinstance(service, dict):
            message = f"{response.place} returned HTTP {response.status} without a valid Traefik API response"
            raise BackendError(message) if response.status >= 500 else PermanentBackendError(message, remedy=_API_ON)
        try:
            return _only_service(service)
        except (ValueError, LookupError, TypeError):
            return "", 0  # another file defines a service with this name, or a manual edit is still in effect


def _only_service(service: Mapping[str, Any]) -> tuple[str, int]:
    """The name and the weight of the one service to which a slot leads."""
    (only,) = service["weighted"]["services"]
    return str(only["name"]), int(only.get("weight", 1))


def _addresses(service: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(one["url"].removeprefix("http://") for one in service["loadBalancer"]["servers"])
