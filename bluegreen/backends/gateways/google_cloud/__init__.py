"""The `googleCloud` router, which switches a Google Cloud Application Load Balancer by editing its URL map.

    clients -> host rule -> path matcher -> one of `backendServices` -> the replicas of one revision

Each running revision has a backend service, which Google health-checks before any traffic moves.
See docs/reference/routers/experimental.md for the required Google Cloud resources.

See also `url_map` and `routes` (what is written), `services` (replicas and their health), `route_checks` and
`service_checks` (what is refused), `options`, `client` and `credentials`.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping

from bluegreen.backends.gateways.common.pools import assign, require_all
from bluegreen.backends.gateways.google_cloud import route_checks
from bluegreen.backends.gateways.google_cloud.client import ComputeClient
from bluegreen.backends.gateways.google_cloud.options import read
from bluegreen.backends.gateways.google_cloud.service_checks import BackendServiceChecks, ambiguous_group
from bluegreen.backends.gateways.google_cloud.services import MOVING_S, STEADY_S, BackendServices
from bluegreen.backends.gateways.google_cloud.url_map import UrlMap
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError


class GoogleCloud:
    """A router for one Google Cloud URL map.

    Options: `urlMap` is the URL map. `pathMatcher` and `previewPathMatcher` are the path matchers for live traffic and
    for the preview. `backendServices` lists the backend services that the router may fill with replicas.
    """

    def __init__(self, layer: RouterContext) -> None:
        self._options = read(layer.options)
        self.name = layer.name
        self._compute = ComputeClient(self._options, layer.secrets)
        self._services = BackendServices(self._compute, self._options.scope, self._options.services)
        self._checks = BackendServiceChecks(self._compute, self._services, self._options)

    async def close(self) -> None:
        """Close the connections to Google Cloud."""
        await self._compute.close()

    async def changed(self) -> None:
        """Wait for the next polling interval. Google Cloud has no change notifications."""
        await asyncio.sleep(MOVING_S if self._services.moving else STEADY_S)

    async def observe(self) -> RouterState:
        self._compute.throttle.check()
        url_map = await self._read_map()
        services = await self._services.observe()
        assigned = url_map.revisions
        active = url_map.shown(self._options.active)
        up = {assigned[service.name]: service.up for service in services if service.name in assigned}
        waiting = (
            f"Google Cloud does not report {address} of revision {assigned[service.name]} as healthy"
            for service in services
            for address, healthy in sorted(service.addresses.items())
            if service.name in assigned and not healthy
        )
        is_up = not isinstance(active, str) or bool(up.get(RevisionId(active)))
        warnings = route_checks.notes(url_map)
        return RouterState(
            active=active,
            version=url_map.fingerprint,
            preview=self._preview(url_map),
            converged=is_up and not route_checks.reaches_older_revision(url_map),
            prepared=frozenset(Target(revision, addresses) for revision, addresses in up.items()),
            note="; ".join([*warnings, *waiting]),
            _warning="; ".join(warnings),
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        self._compute.throttle.check()
        await self._compute.finish_changes()
        desired = {target.revision: target.addresses for target in targets}
        url_map = await self._read_map()
        replicas = {address for target in targets for address in target.addresses}
        members = await self._services.members(replicas)
        known = url_map.revisions.values()
        if not url_map.is_taken_over(self._options.active) and known and not any(members.values()):
            # The first revision is usually added before its replicas have addresses.
            await self._checks.check_addresses(replicas)
        try:
            if new := [target for target in targets if target.revision not in known]:
                await self._check_configuration(url_map)
                route_checks.check_rules_follow_default(url_map)
                await self._checks.check_addresses({address for target in new for address in target.addresses})
        except BackendError:
            # Replicas are replaced during a refusal too, and the revisions that the router has must stay reachable.
            if known:
                kept = {revision: addresses for revision, addresses in desired.items() if revision in known}
                await self._register(url_map, kept, members)
            raise
        if not known:
            _refuse_used(members, replicas)
        await self._register(url_map, desired, members)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        url_map = await self._read_map()
        if url_map.fingerprint != if_version:
            raise Conflict("the URL map changed since it was read")
        matcher = self._options.active if slot is Slot.ACTIVE else self._options.preview
        if not matcher:
            raise PermanentBackendError(
                f"router {self.name} has no preview route", remedy="set the router's previewPathMatcher option"
            )
        assigned = url_map.revisions
        service = next((name for name in self._options.services if assigned.get(name) == revision), "")
        if not service and not isinstance(revision, Nothing):
            raise BackendError(f"router {self.name} is not yet configured for revision {revision}")
        if not url_map.is_taken_over(matcher):
            await self._check_configuration(url_map)
        new = url_map.pointed(matcher, service) if service else url_map.closed(matcher)
        await self._compute.change("PATCH", self._options.url_map, new.patch(url_map, assigned))

    async def _check_configuration(self, url_map: UrlMap) -> None:
        route_checks.check_routes(url_map)
        await self._checks.check_services(url_map)

    async def _register(
        self, url_map: UrlMap, desired: Mapping[RevisionId, Collection[str]], members: Mapping[str, Collection[str]]
    ) -> None:
        """Assign a backend service to each revision in `desired`, and update the endpoints of all services."""
        assigned = assign(url_map.revisions, desired, url_map.routed_revisions(), members)
        extended = url_map.with_all_services() if assigned else url_map
        if assigned != url_map.revisions or extended != url_map:
            await self._compute.change("PATCH", self._options.url_map, extended.patch(url_map, assigned))
        for name, addresses in members.items():
            revision = assigned.get(name)
            if self._services.can_fill(name) and (revision is None or revision in desired):
                await self._services.fill(name, addresses, desired[revision] if revision else ())
        for name, revision in assigned.items():
            if desired.get(revision) and not self._services.can_fill(name):
                raise ambiguous_group(name)
        require_all(assigned, desired, "backend service", "backendServices")

    def _preview(self, url_map: UrlMap) -> Shown | None:
        matcher = self._options.preview
        if matcher and matcher not in url_map.slots and url_map.revisions:  # its removal must not prevent a rollback
            return Foreign(f"the missing path matcher {matcher}")
        return url_map.shown(matcher) if matcher else None

    async def _read_map(self) -> UrlMap:
        await self._compute.finish_changes(self._options.url_map)
        return UrlMap(await self._compute.get(self._options.url_map), self._options)


def _refuse_used(members: dict[str, frozenset[str]], replicas: Collection[str]) -> None:
    """Raise `PermanentBackendError` if a backend service seems to belong to another application.

    `members` has each service's endpoint addresses. A service is rejected if it has endpoints, and none of them is in
    `replicas`, this rollout's addresses. The check runs before the router first uses the services.
    """
    if used := next((name for name, addresses in members.items() if addresses and not addresses & set(replicas)), None):
        raise PermanentBackendError(
            f"the backend service {used} has endpoints that do not belong to this rollout: {min(members[used])}",
            remedy="use backend services that nothing else uses, or detach those endpoints",
        )
