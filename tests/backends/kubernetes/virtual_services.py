"""A shop behind Istio's ingress gateway, and who answers there."""

from __future__ import annotations

import asyncio
import json
import zlib
from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from aiohttp import ClientError, ClientSession, ClientTimeout, TCPConnector
from attrs import frozen
from yarl import URL

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import DESTINATION_RULE, VIRTUAL_SERVICE, Object
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import RevisionId, RolloutPolicy
from tests.backends.kubernetes import shop
from tests.cluster.cluster import Cluster
from tests.cluster.mesh import Mesh

SETTLE_S: Final = 2.0
"""As `settleSeconds`: a quarter of a second is usual, but not on a busy machine."""
PREVIEW: Final = {"x-preview": "yes"}
SUBSETS: Final = {"destinationRule": {"name": "shop"}}
SERVICES: Final = {"rootService": "shop-all"}


@frozen
class Shop:
    """A VirtualService `shop` for a host of its own, before a Service that selects all revisions."""

    cluster: Cluster
    api: Api
    namespace: str
    mesh: Mesh | None = None
    """None: nobody asks for it, and its objects are all there is."""
    has_record: bool = False
    """Whether a Rollout object, or the record of an engine, will say who switches the routes."""

    @property
    def host(self) -> str:
        """An address of the cluster's network: all of them are this machine, and Envoy listens on each."""
        number = zlib.crc32(self.namespace.encode())
        return f"10.244.{200 + number % 50}.{1 + number // 50 % 250}"

    @property
    def url(self) -> str:
        """Where the gateway answers for this shop."""
        assert self.mesh
        return str(URL(self.mesh.url).with_host(self.host))

    async def open(self, *http: Object, **spec: Any) -> None:
        """Makes all objects; without `http` there is a route for live traffic and one for the preview."""
        if not self.has_record:
            await shop.record(self.api, self.namespace)
        await shop.expose(self.api, self.namespace, "shop-all")
        rule = {"metadata": {"name": "shop"}, "spec": {"host": "shop-all"}}
        await self.api.create(DESTINATION_RULE, self.namespace, rule)
        self.apply(self.virtual_service(*http, **spec))

    def virtual_service(self, *http: Object, **spec: Any) -> Object:
        """The VirtualService as its owner wrote it."""
        routes = http or (
            {"name": "preview", "match": [{"headers": {"x-preview": {"exact": "yes"}}}], "route": to("shop-all")},
            {"name": "primary", "route": to("shop-all")},
        )
        whole = {
            "hosts": [self.host],
            "gateways": [self.mesh.gateway if self.mesh else "mesh"],
            "http": list(routes),
            **spec,
        }
        return {"metadata": {"name": "shop"}, "spec": whole}

    def apply(self, manifest: Object, *, force: bool = False) -> None:
        """The owner applies a VirtualService as Argo CD does. Raises an `OSError` with what is against it."""
        path = VIRTUAL_SERVICE.path(self.namespace, manifest["metadata"]["name"])
        body = {"apiVersion": VIRTUAL_SERVICE.version, "kind": VIRTUAL_SERVICE.name, **manifest}
        query = f"fieldManager=argocd-controller&force={str(force).lower()}"
        self.cluster.ask("PATCH", f"{path}?{query}", json.dumps(body), content="application/apply-patch+yaml")

    def layer(self, reached_by: Mapping[str, Any], settle_s: float = 0, **options: Any) -> RouterContext:
        """The layer of this VirtualService."""
        whole = {"virtualService": {"name": "shop", "previewRoutes": ["preview"]}, **reached_by, **options}
        policy = RolloutPolicy(settle_seconds=settle_s)
        return RouterContext("istio", shop.rollout(self.namespace, policy=policy), whole)

    async def read(self) -> Any:
        """The VirtualService, as it is now."""
        return await self.api.get(VIRTUAL_SERVICE, self.namespace, "shop")

    async def answers(self, slot: Slot, wanted: object) -> RevisionId | None:
        """Who answers a new connection: as soon as that is who should, or once the data plane has had its time.

        That nobody answers counts only after `SETTLE_S`: between two routes it may be so for a moment.
        """
        clock, due = asyncio.get_running_loop().time, wanted if isinstance(wanted, str) else None
        early, late, found = clock() + (0 if due else SETTLE_S), clock() + shop.WITHIN_S, None
        headers = PREVIEW if slot is Slot.PREVIEW else {}
        async with ClientSession(connector=TCPConnector(force_close=True), timeout=ClientTimeout(total=1)) as http:
            while (found != due or clock() < early) and clock() < late:
                with suppress(ClientError, TimeoutError):
                    async with http.get(self.url, headers=headers) as reply:
                        found = reply.headers.get("X-Revision")
                await asyncio.sleep(0.02)
        return RevisionId(found) if found else None


def to(host: str, subset: str = "", **more: Any) -> list[Object]:
    """The destinations of a route, of which there is one."""
    return [{"destination": {"host": host, **({"subset": subset} if subset else {})}, **more}]
