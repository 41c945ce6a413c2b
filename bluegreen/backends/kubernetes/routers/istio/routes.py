"""The routes of a VirtualService: which are a slot's, what they lead to, and the patch that leads them elsewhere."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.istio.client import set_field
from bluegreen.backends.kubernetes.routers.istio.destinations import Root
from bluegreen.backends.kubernetes.routers.istio.options import Match, Options
from bluegreen.backends.kubernetes.routers.revision_services import combined_shown
from bluegreen.core.snapshot import NOTHING, Nothing, Shown, Slot
from bluegreen.core.spec import RevisionId

KINDS: Final = ("http", "tls", "tcp")


@frozen
class Route:
    """One route of a VirtualService: its kind (`http`, `tls` or `tcp`), its place among those, and what it says."""

    kind: str
    index: int
    body: Object

    @property
    def name(self) -> str:
        """Only http routes have one."""
        return str(self.body.get("name", ""))

    @property
    def pointer(self) -> str:
        """Where it is in the object, as a JSON pointer."""
        return f"/spec/{self.kind}/{self.index}"

    @property
    def destinations(self) -> list[Object]:
        """All of them, in their order."""
        return [one["destination"] for one in self.body.get("route") or ()]

    @property
    def live(self) -> list[Object]:
        """Those that get traffic: a weight is left out where there is only one."""
        entries = self.body.get("route") or ()
        return [one["destination"] for one in entries if one.get("weight") or len(entries) == 1]

    @property
    def mirrors(self) -> list[Object]:
        """What its requests are copied to. Istio takes a list of them, or a single one."""
        single = self.body.get("mirror")
        return [one["destination"] for one in self.body.get("mirrors") or ()] + ([single] if single else [])

    @property
    def delegate(self) -> str:
        """The VirtualService that this route is left to, `namespace/name`, if it is."""
        left_to = self.body.get("delegate") or {}
        return "/".join(left_to[key] for key in ("namespace", "name") if left_to.get(key))


def routes_of(virtual_service: Object) -> list[Route]:
    """All of them, in their order."""
    spec = virtual_service.get("spec") or {}
    return [Route(kind, index, body) for kind in KINDS for index, body in enumerate(spec.get(kind) or ())]


def active_routes(virtual_service: Object, options: Options, ours: Callable[[Object], bool]) -> tuple[Route, ...]:
    """The routes that the options name for live traffic; when they name none, those that lead to ours."""
    routes = [one for one in routes_of(virtual_service) if one.name not in options.preview_routes]
    if options.routes or options.tls_routes or options.tcp_routes:
        return tuple(one for one in routes if _named(one, options))
    return tuple(one for one in routes if any(ours(destination) for destination in one.live))


def preview_routes(virtual_service: Object, options: Options) -> tuple[Route, ...]:
    """The http routes that the options name for the preview."""
    return tuple(one for one in routes_of(virtual_service) if one.name in options.preview_routes)


def picks(match: Match, route: Route) -> bool:
    """One of the route's own matches has this port and all these server names."""
    return any(
        match.port in (None, one.get("port")) and match.sni_hosts <= set(one.get("sniHosts") or ())
        for one in route.body.get("match") or ()
    )


def _named(route: Route, options: Options) -> bool:
    if route.kind == "http":
        return route.name in options.routes
    return any(picks(one, route) for one in (options.tls_routes if route.kind == "tls" else options.tcp_routes))


@frozen
class SlotRoutes:
    """One look at a VirtualService, with the routes that are each slot's."""

    virtual_service: Object
    root: Root
    active: tuple[Route, ...]
    preview: tuple[Route, ...]
    mirror_percentage: float | None = None

    @classmethod
    def of(cls, virtual_service: Object, options: Options, root: Root) -> SlotRoutes:
        """The routes as the options have them."""
        active = active_routes(virtual_service, options, lambda one: root.shown(one) is not None)
        return cls(virtual_service, root, active, preview_routes(virtual_service, options), options.mirror_percentage)

    def shown(self, slot: Slot) -> Shown:
        """What all routes of the slot lead to, those of the preview together with what live traffic is mirrored to."""
        routes = self.active if slot is Slot.ACTIVE else self.preview
        found = {self.root.shown(one) for route in routes for one in route.live}
        if slot is Slot.PREVIEW:
            found |= {self._mirrored(route) for route in self._mirroring()}
        return combined_shown(found)

    def used(self) -> frozenset[RevisionId]:
        """Each revision that anything in the VirtualService leads to, whatever its weight."""
        routes = routes_of(self.virtual_service)
        destinations = [one for route in routes for one in (*route.destinations, *route.mirrors)]
        return frozenset(RevisionId(shown) for one in destinations if isinstance(shown := self.root.shown(one), str))

    def pointed(self, slot: Slot, revision: RevisionId | Nothing) -> list[Object]:
        """The JSON patch that leads the slot's routes to the revision (or to nobody, who is mirrored nothing either).
        Weights stay, and so do other destinations."""
        return list(self._steps(slot, revision))

    def _steps(self, slot: Slot, revision: RevisionId | Nothing) -> Iterator[Object]:
        for route in self.active if slot is Slot.ACTIVE else self.preview:
            for index, destination in enumerate(route.destinations):
                if self.root.shown(destination) is not None:
                    led = self.root.pointed(destination, revision)
                    yield set_field(f"{route.pointer}/route/{index}/destination", led)
        shown = {one: self.shown(one) for one in Slot} | {slot: revision}
        mirrored = shown[Slot.PREVIEW]
        if isinstance(mirrored, str) or slot is Slot.PREVIEW:
            # A revision with live traffic does not get it a second time.
            percentage = self.mirror_percentage if mirrored not in (shown[Slot.ACTIVE], NOTHING) else 0
            for route in self._mirroring():
                yield from self._mirror_steps(route, _revision(mirrored), {"value": percentage})

    def _mirror_steps(self, route: Route, revision: RevisionId | Nothing, percentage: Object) -> Iterator[Object]:
        """Copies requests of a route to the revision, beside whatever else gets copies."""
        ours = next(one for one in route.destinations if self.root.shown(one) is not None)
        led = self.root.pointed(ours, revision)
        if several := route.body.get("mirrors"):  # Istio refuses a `mirror` beside them
            others = [one for one in several if self.root.shown(one["destination"]) is None]
            yield set_field(f"{route.pointer}/mirrors", [*others, {"destination": led, "percentage": percentage}])
        else:
            yield set_field(f"{route.pointer}/mirror", led)
            yield set_field(f"{route.pointer}/mirrorPercentage", percentage)

    def _mirroring(self) -> list[Route]:
        """The routes whose requests are copied to the preview."""
        if self.mirror_percentage is None:
            return []
        return [route for route in self.active if route.kind == "http"]

    def _mirrored(self, route: Route) -> Shown:
        """What gets copies of a route's requests now, of this rollout."""
        return combined_shown({self.root.shown(one) for one in route.mirrors})


def _revision(shown: Shown) -> RevisionId | Nothing:
    return RevisionId(shown) if isinstance(shown, str) else NOTHING
