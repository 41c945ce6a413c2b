"""Finds a VirtualService's active and preview routes, reads where they point, and builds the patch to switch them."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.istio.client import set_field
from bluegreen.backends.kubernetes.routers.istio.destinations import Root
from bluegreen.backends.kubernetes.routers.istio.options import Match, Options
from bluegreen.backends.kubernetes.routers.revision_services import combined_shown
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, Shown, Slot
from bluegreen.core.spec import RevisionId

KINDS: Final = ("http", "tls", "tcp")


@frozen
class Route:
    """One route of a VirtualService: its kind (`http`, `tls` or `tcp`), its index in that list, and its content."""

    kind: str
    index: int
    body: Object

    @property
    def name(self) -> str:
        """The route's name. Only http routes have one."""
        return str(self.body.get("name", ""))

    @property
    def pointer(self) -> str:
        """The JSON pointer to the route in the VirtualService."""
        return f"/spec/{self.kind}/{self.index}"

    @property
    def destinations(self) -> list[Object]:
        """All of the route's destinations, in order."""
        return [entry["destination"] for entry in self.body.get("route") or ()]

    @property
    def live(self) -> list[Object]:
        """The destinations that receive traffic. A single destination needs no weight."""
        entries = self.body.get("route") or ()
        return [entry["destination"] for entry in entries if entry.get("weight") or len(entries) == 1]

    @property
    def mirrors(self) -> list[Object]:
        """The destinations that requests are mirrored to, from both `mirrors` and `mirror`."""
        single = self.body.get("mirror")
        return [entry["destination"] for entry in self.body.get("mirrors") or ()] + ([single] if single else [])

    @property
    def delegate(self) -> str:
        """The `namespace/name` of the VirtualService that this route delegates to, or an empty string."""
        delegate = self.body.get("delegate") or {}
        return "/".join(delegate[key] for key in ("namespace", "name") if delegate.get(key))


def routes_of(virtual_service: Object) -> list[Route]:
    """Return all routes of a VirtualService, in order."""
    spec = virtual_service.get("spec") or {}
    return [Route(kind, index, body) for kind in KINDS for index, body in enumerate(spec.get(kind) or ())]


def hosts_of(virtual_service: Object) -> set[str]:
    """Return the hosts to which a VirtualService sends or mirrors traffic."""
    return {to["host"] for route in routes_of(virtual_service) for to in (*route.destinations, *route.mirrors)}


def active_routes(virtual_service: Object, options: Options, is_managed: Callable[[Object], bool]) -> tuple[Route, ...]:
    """Return the routes that carry live traffic.

    These are the routes that `options` names. If it names none, they are the non-preview routes that send traffic to a
    destination for which `is_managed` returns True.
    """
    routes = [route for route in routes_of(virtual_service) if route.name not in options.preview_routes]
    if options.names_routes:
        return tuple(route for route in routes if is_named(route, options))
    return tuple(route for route in routes if any(is_managed(destination) for destination in route.live))


def preview_routes(virtual_service: Object, options: Options) -> tuple[Route, ...]:
    """Return the http routes that the options name for the preview."""
    return tuple(route for route in routes_of(virtual_service) if route.name in options.preview_routes)


def picks(match: Match, route: Route) -> bool:
    """Return True if the TLS or TCP route has a match condition with the port and all the SNI hosts in `match`."""
    return any(
        match.port in (None, condition.get("port")) and match.sni_hosts <= set(condition.get("sniHosts") or ())
        for condition in route.body.get("match") or ()
    )


def is_named(route: Route, options: Options) -> bool:
    """Return True if `options` lists this route as one for live traffic."""
    if route.kind == "http":
        return route.name in options.routes
    return any(picks(match, route) for match in (options.tls_routes if route.kind == "tls" else options.tcp_routes))


def missing_routes(virtual_service: Object, options: Options) -> Iterator[tuple[str, str | Match]]:
    """Yield the kind, and the name or match, of each live-traffic route in `options` that does not exist."""
    routes = routes_of(virtual_service)
    names = {route.name for route in routes}
    yield from (("http", name) for name in options.routes if name not in names)
    for kind, matches in (("tls", options.tls_routes), ("tcp", options.tcp_routes)):
        for match in matches:
            if not any(picks(match, route) for route in routes if route.kind == kind):
                yield kind, match


def has_foreign_mirror(route: Route, root: Root) -> bool:
    """Return True if the route's `mirror` field, which holds only one destination, names another application."""
    mirror = route.body.get("mirror")
    return mirror is not None and root.shown(mirror) is None


def uses_only_foreign_subsets(route: Route, root: Root) -> bool:
    """Return True if the route reaches the root Service, but only through subsets that bluegreen did not create."""
    targets = [shown for destination in route.live if (shown := root.shown(destination)) is not None]
    return bool(targets) and all(isinstance(target, Foreign) for target in targets)


@frozen
class SlotRoutes:
    """A VirtualService as it was read, with its routes sorted into those for live traffic and for the preview."""

    virtual_service: Object
    root: Root
    active: tuple[Route, ...]
    preview: tuple[Route, ...]
    mirror_percentage: float | None = None

    @classmethod
    def of(cls, virtual_service: Object, options: Options, root: Root) -> SlotRoutes:
        """Sort the VirtualService's routes into active and preview, according to `options`.

        A route that points to a revision is also active if it may be a renamed one, or if its weight was set to 0. A
        route to the user's own subset is active only if `options` names it, or if there is no other.
        """
        preview = preview_routes(virtual_service, options)
        active = active_routes(virtual_service, options, lambda target: root.shown(target) is not None)
        if not options.names_routes:
            active = tuple(route for route in active if not uses_only_foreign_subsets(route, root)) or active
        if not options.names_routes or any(missing_routes(virtual_service, options)):
            active += tuple(
                route
                for route in routes_of(virtual_service)
                if route not in (*active, *preview)
                and any(isinstance(root.shown(target), str) for target in route.destinations)
            )

        def switchable(routes: tuple[Route, ...]) -> tuple[Route, ...]:
            return tuple(route for route in routes if any(root.shown(to) is not None for to in route.destinations))

        return cls(virtual_service, root, switchable(active), switchable(preview), options.mirror_percentage)

    def shown(self, slot: Slot) -> Shown:
        """Return the revision that the live-traffic routes or the preview routes point to. `slot` picks which.

        If live requests are mirrored, the mirror's destination is also treated as a preview destination.
        """
        routes = self.active if slot is Slot.ACTIVE else self.preview
        targets = {self.root.shown(target) for route in routes for target in route.live}
        if targets <= {None}:  # the rollout's destinations all have a weight of 0
            targets = {self.root.shown(target) for route in routes for target in route.destinations}
        if slot is Slot.PREVIEW:
            targets |= {self._mirrored(route) for route in self._mirroring()}
        return combined_shown(targets)

    def used(self) -> frozenset[RevisionId]:
        """Return every revision that the VirtualService refers to, even with a weight of 0."""
        routes = routes_of(self.virtual_service)
        destinations = [target for route in routes for target in (*route.destinations, *route.mirrors)]
        return frozenset(
            RevisionId(shown) for target in destinations if isinstance(shown := self.root.shown(target), str)
        )

    def pointed(self, slot: Slot, revision: RevisionId | Nothing) -> list[Object]:
        """Return the JSON patch that points the active or the preview routes (`slot`) at `revision`.

        Weights and unrelated destinations are kept. Pointing the preview at `NOTHING` also stops mirroring.
        """
        return list(self._steps(slot, revision))

    def _steps(self, slot: Slot, revision: RevisionId | Nothing) -> Iterator[Object]:
        for route in self.active if slot is Slot.ACTIVE else self.preview:
            for index, destination in enumerate(route.destinations):
                if self.root.shown(destination) is not None:
                    switched = self.root.pointed(destination, revision)
                    yield set_field(f"{route.pointer}/route/{index}/destination", switched)
        shown = {any_slot: self.shown(any_slot) for any_slot in Slot} | {slot: revision}
        mirrored = shown[Slot.PREVIEW]
        if isinstance(mirrored, str) or slot is Slot.PREVIEW:
            # Do not mirror traffic to the revision that already serves it.
            percentage = self.mirror_percentage if mirrored not in (shown[Slot.ACTIVE], NOTHING) else 0
            for route in self._mirroring():
                yield from self._mirror_steps(route, _revision(mirrored), {"value": percentage})

    def _mirror_steps(self, route: Route, revision: RevisionId | Nothing, percentage: Object) -> Iterator[Object]:
        """Yield JSON patch operations that mirror `percentage` of the route's requests to `revision`.

        Unrelated entries in the route's `mirrors` list are kept.
        """
        managed = next(entry for entry in route.destinations if self.root.shown(entry) is not None)
        switched = self.root.pointed(managed, revision)
        if several := route.body.get("mirrors"):  # Istio rejects `mirror` together with `mirrors`
            others = [entry for entry in several if self.root.shown(entry["destination"]) is None]
            yield set_field(f"{route.pointer}/mirrors", [*others, {"destination": switched, "percentage": percentage}])
        else:
            yield set_field(f"{route.pointer}/mirror", switched)
            yield set_field(f"{route.pointer}/mirrorPercentage", percentage)

    def _mirroring(self) -> list[Route]:
        """Return the routes whose requests are mirrored to the preview. The user's own `mirror` is never replaced."""
        if self.mirror_percentage is None:
            return []
        routes = [route for route in self.active if route.kind == "http"]
        return [route for route in routes if not has_foreign_mirror(route, self.root)]

    def _mirrored(self, route: Route) -> Shown:
        """Return which of the rollout's revisions a route's requests are mirrored to."""
        return combined_shown({self.root.shown(mirror) for mirror in route.mirrors})


def _revision(shown: Shown) -> RevisionId | Nothing:
    return RevisionId(shown) if isinstance(shown, str) else NOTHING
