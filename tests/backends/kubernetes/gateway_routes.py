"""A shop behind Traefik, by an HTTPRoute, and who answers there."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector
from attrs import frozen

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import HTTP_ROUTE, Object
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId, RolloutPolicy
from tests.backends.kubernetes import shop
from tests.backends.kubernetes.fault_proxy import changed_access
from tests.backends.kubernetes.load import Traffic
from tests.cluster.traefik import GATEWAY, Traefik

PREVIEW: Final = {"X-Preview": "yes"}
ROOT: Final = {"rootService": "shop-all"}


async def followed(traffic: Traffic, revision: RevisionId) -> bool:
    """The last new connections, a handful of them, were all answered by this revision."""
    return {one.body for one in traffic.new.answers[-4:]} == {revision}


@frozen
class RoutedShop:
    """An HTTPRoute `shop` for a path of its own, before a Service that selects all revisions."""

    api: Api
    namespace: str
    traefik: Traefik
    has_record: bool = False
    """An engine makes it; where there is none, this does."""

    @property
    def url(self) -> str:
        """Where Traefik answers for this shop."""
        return f"{self.traefik.url}/{self.namespace}"

    async def open(self, **spec: Any) -> None:
        """Makes all objects: a rule for live traffic, and one for the preview by a header."""
        await self.expose("shop-all")
        await self.api.create(HTTP_ROUTE, self.namespace, self.route(**spec))

    async def expose(self, *services: str) -> None:
        """Makes Services, which no controller releases while the shop is driven without a Rollout object."""
        if not self.has_record:
            await shop.record(self.api, self.namespace)
        for name in services:
            await shop.expose(self.api, self.namespace, name)

    def route(self, service: str = "shop-all", **spec: Any) -> Object:
        """The HTTPRoute as its owner wrote it."""
        path = {"path": {"type": "PathPrefix", "value": f"/{self.namespace}"}}
        header = {"headers": [{"name": name, "value": value} for name, value in PREVIEW.items()]}
        to = {"backendRefs": [{"name": service, "port": 80}]}
        rules = [
            {"name": "preview", "matches": [{**path, **header}], **to},
            {"name": "primary", "matches": [path], **to},
        ]
        return {"metadata": {"name": "shop"}, "spec": {"parentRefs": [GATEWAY], "rules": rules, **spec}}

    def layer(self, settle_s: float = 0, reached_by: Mapping[str, Any] = ROOT, **options: Any) -> RouterContext:
        """The layer of this route."""
        route = {"name": "shop", "rules": ["primary"], "previewRules": ["preview"]}
        whole = {"httpRoute": route, **reached_by, "settleSeconds": settle_s, **options}
        rollout = shop.rollout(self.namespace, policy=RolloutPolicy(settle_seconds=0))
        return RouterContext("edge", rollout, whole)

    async def read(self) -> Any:
        """The HTTPRoute, as it is now."""
        return await self.api.get(HTTP_ROUTE, self.namespace, "shop")

    async def edit(self, *steps: tuple[str, Any]) -> None:
        """Somebody else's edit: fields by their JSON pointers."""
        body = [{"op": "add", "path": path, "value": value} for path, value in steps]
        await self.api.patch(HTTP_ROUTE, self.namespace, "shop", body)

    @asynccontextmanager
    async def cut(self) -> AsyncGenerator[None]:
        """While it lasts, nobody who has this connection reaches the API server."""
        with changed_access(self.api, server="https://127.0.0.1:1"):
            yield

    async def answers(self, slot: Slot, wanted: object) -> RevisionId | None:
        """Who answers a new connection: as soon as that is who should, or once Traefik has had its time."""
        late, found = asyncio.get_running_loop().time() + shop.WITHIN_S, ""
        headers = PREVIEW if slot is Slot.PREVIEW else {}
        async with ClientSession(connector=TCPConnector(force_close=True), timeout=ClientTimeout(total=1)) as http:
            while True:
                with suppress(ClientError, TimeoutError):
                    async with http.get(self.url, headers=headers) as reply:
                        found = reply.headers.get("X-Revision", "")
                if found == (wanted if isinstance(wanted, str) else "") or asyncio.get_running_loop().time() > late:
                    return RevisionId(found) if found else None
                await asyncio.sleep(0.02)
