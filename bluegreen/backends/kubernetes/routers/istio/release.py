"""Leads the routes of a VirtualService back to all revisions, once no rollout switches them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    HASH_LABEL,
    ROLLOUT_LABEL,
    SERVICE,
    VIRTUAL_SERVICE,
    Object,
)
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient
from bluegreen.backends.kubernetes.routers.istio.destinations import Root, root_of
from bluegreen.backends.kubernetes.routers.istio.routes import Route, routes_of
from bluegreen.backends.kubernetes.routers.service_selector import MANAGED_BY
from bluegreen.core.snapshot import NOTHING
from bluegreen.core.spec import RevisionId


class PointedRoutes:
    """One live look at a VirtualService that a rollout has pointed. `revisions` are those that its routes lead to."""

    def __init__(self, client: IstioClient, virtual_service: Object, roots: Iterable[Root]) -> None:
        self._client = client
        self._virtual_service = virtual_service
        self._roots = tuple(roots)
        self.owner = str((virtual_service["metadata"].get("annotations") or {}).get(MANAGED_BY, ""))
        destinations = [one for route in routes_of(virtual_service) for one in route.destinations]
        found = [root.shown(one) for one in destinations if (root := self._root(one))]
        self.revisions = frozenset(RevisionId(one) for one in found if isinstance(one, str))

    @classmethod
    async def read(cls, api: Api, namespace: str, name: str) -> PointedRoutes:
        """Reads it. Raises `NotFound`."""
        client = IstioClient(api, namespace)
        there = await client.get(VIRTUAL_SERVICE, name)
        roots = [root_of(one, namespace) for one in await client.all(DESTINATION_RULE)]
        services, _ = await api.list(SERVICE, namespace, labels=f"{HASH_LABEL},{ROLLOUT_LABEL}")
        for one in services:
            revision = RevisionId(one["metadata"]["labels"][HASH_LABEL])
            service = one["metadata"]["name"].removesuffix(f"-{revision}")
            roots.append(Root(service, namespace, subsets=False, revisions=frozenset({revision})))
        return cls(client, there, roots)

    async def release(self, *, to: str = "") -> None:
        """Leads the routes to all revisions, unless another rollout takes them over; and forgets whose they were."""
        steps = () if to else tuple(self.steps())
        await self._client.patch(VIRTUAL_SERVICE, self._virtual_service, *steps, notes={MANAGED_BY: None})

    def steps(self) -> Iterator[Object]:
        """The JSON patch that takes all revisions out of the routes. What leads elsewhere stays."""
        for route in routes_of(self._virtual_service):
            if any(self._root(one) for one in (*route.destinations, *route.mirrors)):
                yield {"op": "replace", "path": route.pointer, "value": self._whole(route)}

    def _whole(self, route: Route) -> Mapping[str, object]:
        """The same route, which leads to no revision by name, and copies nothing to one."""
        body = dict(route.body)
        entries = [(one, self._root(one["destination"])) for one in body.get("route") or ()]
        body["route"] = [
            {**one, "destination": root.whole(one["destination"])} if root else one for one, root in entries
        ]
        if body.get("mirrors"):
            body["mirrors"] = [one for one in body["mirrors"] if not self._root(one["destination"])]
        if body.get("mirror") and self._root(body["mirror"]):
            del body["mirror"]
            body.pop("mirrorPercentage", None)
        return body

    def _root(self, destination: Object) -> Root | None:
        """Of which revisions this destination is one; None when it is somebody else's."""
        for root in self._roots:
            shown = root.shown(destination)
            if shown == NOTHING or shown in root.revisions:
                return root
        return None
