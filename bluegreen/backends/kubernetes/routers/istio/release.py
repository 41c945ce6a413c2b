"""Resets the routes that no rollout manages any more, so that they reach all pods, not one revision."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.kinds import (
    DESTINATION_RULE,
    HASH_LABEL,
    ROLLOUT_LABEL,
    SERVICE,
    VIRTUAL_SERVICE,
    Kind,
    Object,
)
from bluegreen.backends.kubernetes.routers.istio.client import IstioClient
from bluegreen.backends.kubernetes.routers.istio.destinations import Root, root_of
from bluegreen.backends.kubernetes.routers.istio.routes import Route, routes_of
from bluegreen.backends.kubernetes.routers.marks import NO_MARK, STANDALONE, marked_rollout, route_marks, route_owners
from bluegreen.core.snapshot import NOTHING
from bluegreen.core.spec import RevisionId


async def read_roots(client: IstioClient) -> dict[tuple[Kind, str], Root]:
    """Return a `Root` for each DestinationRule and per-revision Service in the namespace, by its kind and name."""
    namespace = client.namespace
    rules = await client.all(DESTINATION_RULE)
    roots = {(DESTINATION_RULE, rule["metadata"]["name"]): root_of(rule, namespace) for rule in rules}
    services, _ = await client.api.list(SERVICE, namespace, labels=f"{HASH_LABEL},{ROLLOUT_LABEL}")
    for service in services:
        name = service["metadata"]["name"]
        revision = RevisionId(service["metadata"]["labels"][HASH_LABEL])
        root = name.removesuffix(f"-{revision}")
        roots[SERVICE, name] = Root(root, namespace, subsets=False, revisions=frozenset({revision}))
    return roots


class PointedRoutes:
    """A copy of a VirtualService whose routes a rollout has pinned to revisions, with methods to unpin them.

    `revisions` holds the revisions that the routes refer to. `owner` is the name of the Rollout that manages them,
    or empty unless one Rollout object manages them all.
    """

    def __init__(self, client: IstioClient, virtual_service: Object, roots: Iterable[Root]) -> None:
        self._client = client
        self._virtual_service = virtual_service
        self._roots = tuple(roots)
        owner, *others = set(route_owners(virtual_service).values()) or {marked_rollout(virtual_service)}
        self.owner = "" if others or owner.startswith(STANDALONE) else owner
        destinations = [destination for route in routes_of(virtual_service) for destination in route.destinations]
        targets = [root.shown(destination) for destination in destinations if (root := self._root(destination))]
        self.revisions = frozenset(RevisionId(target) for target in targets if isinstance(target, str))

    @classmethod
    async def read(cls, api: Api, namespace: str, name: str) -> PointedRoutes:
        """Fetch the named VirtualService, and the DestinationRules and per-revision Services in its namespace.

        Raises `NotFound` if the VirtualService does not exist.
        """
        client = IstioClient(api, namespace)
        virtual_service = await client.get(VIRTUAL_SERVICE, name)
        return cls(client, virtual_service, (await read_roots(client)).values())

    async def release(self, *, to: str = "") -> None:
        """Stop managing the VirtualService: remove the annotations that name its rollouts.

        By default, the routes are also reset to reach the pods of all revisions. Pass `to`, the name of a rollout that
        takes the VirtualService over, to keep the routes as they are.
        """
        steps = () if to else tuple(self.steps())
        await self._client.patch(VIRTUAL_SERVICE, self._virtual_service, *steps, notes=NO_MARK | route_marks({}))

    def steps(self) -> Iterator[Object]:
        """Yield JSON patch operations that make the routes reach the pods of all revisions, not one specific revision.

        Mirrors to a revision are removed. Destinations that no rollout wrote are unchanged.
        """
        for route in routes_of(self._virtual_service):
            if any(self._root(destination) for destination in (*route.destinations, *route.mirrors)):
                yield {"op": "replace", "path": route.pointer, "value": self._without_revisions(route)}

    def _without_revisions(self, route: Route) -> Mapping[str, object]:
        """Return a copy of the route that targets the Service for all revisions instead of any specific revision.

        Mirrors to a specific revision are removed.
        """
        body = dict(route.body)
        entries = [(entry, self._root(entry["destination"])) for entry in body.get("route") or ()]
        body["route"] = [
            {**entry, "destination": root.whole(entry["destination"])} if root else entry for entry, root in entries
        ]
        if body.get("mirrors"):
            body["mirrors"] = [entry for entry in body["mirrors"] if not self._root(entry["destination"])]
        if body.get("mirror") and self._root(body["mirror"]):
            del body["mirror"]
            body.pop("mirrorPercentage", None)
        return body

    def _root(self, destination: Object) -> Root | None:
        """Find the Service that a VirtualService destination refers to, if a rollout wrote that destination.

        Return a `Root`, which describes that Service and the revisions behind it. Return None for other destinations.
        """
        for root in self._roots:
            shown = root.shown(destination)
            if shown == NOTHING or shown in root.revisions:
                return root
        return None
