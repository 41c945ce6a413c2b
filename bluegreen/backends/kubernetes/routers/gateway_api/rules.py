"""The rules of a route: which are a slot's, what they lead to, and the patches that lead them elsewhere."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from secrets import randbelow
from typing import Any, Final

from attrs import frozen

from bluegreen.backends.kubernetes.client.kinds import Object
from bluegreen.backends.kubernetes.routers.gateway_api.backends import Backends
from bluegreen.backends.kubernetes.routers.gateway_api.options import GatewayApiOptions
from bluegreen.backends.kubernetes.routers.revision_services import combined_shown
from bluegreen.core.snapshot import NOTHING, Foreign, Nothing, Shown, Slot
from bluegreen.core.spec import RevisionId

WEIGHT_MAX: Final = 999
"""An AWS load balancer takes no greater one."""
MIRROR: Final = "RequestMirror"


@frozen
class RouteRule:
    """One rule of a route, and its place."""

    index: int
    body: Object

    @property
    def name(self) -> str:
        """Its name, if it has one."""
        return str(self.body.get("name", ""))

    @property
    def backends(self) -> list[Object]:
        """All that it names."""
        return list(self.body.get("backendRefs") or ())

    @property
    def live(self) -> list[Object]:
        """Those that get requests."""
        return [one for one in self.backends if one.get("weight", 1)]

    @property
    def filters(self) -> list[Object]:
        """What it does with requests beside."""
        return list(self.body.get("filters") or ())


def rules_of(route: Object) -> list[RouteRule]:
    """All of them, in their order."""
    return [RouteRule(index, body) for index, body in enumerate(route["spec"].get("rules") or ())]


def version_of(route: Object) -> str:
    """The version of a route's spec: its status changes without a new one."""
    return f"{route['metadata']['uid']}.{route['metadata']['generation']}"


def service_in(reference: Object, namespace: str) -> str:
    """The Service of this namespace that a reference names; empty when it names something else."""
    plain = reference.get("kind", "Service") == "Service" and reference.get("namespace", namespace) == namespace
    return str(reference["name"]) if plain and not reference.get("group") else ""


@frozen
class SlotRules:
    """One look at a route, with the rules that are each slot's."""

    route: Object
    backends: Backends
    active: tuple[RouteRule, ...]
    preview: tuple[RouteRule, ...]
    options: GatewayApiOptions

    @classmethod
    def of(cls, route: Object, options: GatewayApiOptions, backends: Backends) -> SlotRules:
        """The rules as the options have them; without names, all that lead to the rollout are active's."""
        rules = rules_of(route)
        namespace = route["metadata"]["namespace"]
        preview = tuple(one for one in rules if one.name and one.name in options.preview_rules)

        def ours(rule: RouteRule) -> bool:
            return any(backends.shown(service_in(one, namespace)) is not None for one in rule.backends)

        active = tuple(one for one in rules if (one.name in options.rules if options.rules else ours(one)))
        return cls(route, backends, tuple(one for one in active if one not in preview), preview, options)

    @property
    def version(self) -> str:
        """The route's, as `version_of` has it."""
        return version_of(self.route)

    def shown(self, slot: Slot) -> Shown:
        """What all rules of the slot lead to, those of the preview together with what live requests are mirrored to."""
        if slot is Slot.ACTIVE:
            return combined_shown({self._shown(one) for rule in self.active for one in rule.live})
        found = {self._shown(one) for rule in self.preview for one in rule.live}
        found |= {NOTHING for rule in self.preview if not rule.live}
        if self.options.mirror_percent:
            mirrors = [self._mirror(rule) for rule in self.active]
            found |= {self._shown(one) if one else self.shown(Slot.ACTIVE) for one in mirrors}
        return combined_shown(found)

    def named(self, *, live: bool = False) -> frozenset[str]:
        """The Services that any rule names; with `live` those that get requests, copies included."""
        refs = [one for rule in rules_of(self.route) for one in (rule.live if live else rule.backends)]
        refs += [mirror for rule in rules_of(self.route) for one in rule.filters if (mirror := _mirrored(one))]
        return frozenset(service_in(one, self._namespace) for one in refs) - {""}

    def prepared(self) -> frozenset[RevisionId]:
        """The revisions that each rule of the layer names."""
        rules = [{service_in(one, self._namespace) for one in rule.backends} for rule in (*self.active, *self.preview)]
        return frozenset(
            RevisionId(shown)
            for name, shown in self.backends.services.items()
            if isinstance(shown, str) and rules and all(name in names for names in rules)
        )

    def is_settled(self, revisions: Collection[RevisionId]) -> bool:
        """These revisions are prepared, and nothing is left of others."""
        reached = {one for one in self.backends.services.values() if isinstance(one, str)}
        empty = self.backends.service_of(NOTHING) or not (self.options.has_preview and self.options.root_service)
        return bool(empty) and reached == set(revisions) == self.prepared()

    def naming(self, revisions: Collection[RevisionId], *, more: bool) -> list[Object]:
        """The JSON patch after which the layer's rules name no other revisions but these, beside those that get
        requests; and all of these, with `more`."""
        services = {self.backends.service_of(one) for one in revisions} | set(self.options.pools)
        steps = list[Object]()
        for rule in (*self.active, *self.preview):
            kept = [one for one in rule.backends if one in rule.live or service_in(one, self._namespace) in services]
            there = {service_in(one, self._namespace) for one in kept}
            new = sorted(services - there - {""}) if more else ()
            if (wanted := [*kept, *({**_template(rule), "name": name, "weight": 0} for name in new)]) != rule.backends:
                steps.append(_set(rule, "backendRefs", wanted))
        return steps

    def pointed(self, slot: Slot, revision: RevisionId | Nothing, *, can_mirror: bool = False) -> list[Object]:
        """The JSON patch that leads the slot's rules to the revision, or to what selects no pods. No mirror is added
        unless every gateway can: one that cannot may answer no request of such a rule."""
        shown: dict[Slot, Any] = {one: self.shown(one) for one in Slot} | {slot: revision}
        steps = list(self._led(self.active if slot is Slot.ACTIVE else self.preview, revision))
        if self.options.mirror_percent:
            steps += self._mirroring(shown[Slot.ACTIVE], shown[Slot.PREVIEW], can_mirror)
        return steps or [self._renewed(self.active[0])]

    def _renewed(self, rule: RouteRule) -> Object:
        """The same backends, with other weights: a write that changes nothing has a new version, too."""
        weight = _new_weight(rule)
        return _set(
            rule, "backendRefs", [{**one, "weight": weight} if one in rule.live else one for one in rule.backends]
        )

    def _led(self, rules: Iterable[RouteRule], revision: RevisionId | Nothing) -> Iterator[Object]:
        name = self.backends.service_of(revision)
        for rule in rules:
            idle = [{**one, "weight": 0} for one in rule.backends if self._is_idle(one, name)]
            led = {**_template(rule), "name": name, "weight": _new_weight(rule)}
            yield _set(rule, "backendRefs", [led, *idle])

    def _is_idle(self, reference: Object, live: str) -> bool:
        """It stays beside what is live: a revision, or one of the Services that take turns."""
        name = service_in(reference, self._namespace)
        there = isinstance(self.backends.services.get(name), str) or name in self.options.pools
        return there and name != live

    def _mirroring(self, active: Shown, preview: Shown, can_mirror: bool) -> Iterator[Object]:
        """Live requests are copied to the preview, unless that has them already."""
        if not isinstance(preview, str | Nothing):
            return
        name = self.backends.service_of(RevisionId(preview) if isinstance(preview, str) else preview)
        for rule in self.active:
            others = [one for one in rule.filters if one != self._mirror_filter(rule)]
            reference = {key: one for key, one in _template(rule).items() if key != "filters"} | {"name": name}
            copied = {"backendRef": reference, "percent": self.options.mirror_percent}
            ours = [{"type": MIRROR, "requestMirror": copied}] if can_mirror and preview != active and name else []
            if (wanted := others + ours) != rule.filters:
                yield _set(rule, "filters", wanted)

    def _mirror_filter(self, rule: RouteRule) -> Object | None:
        """The layer's own filter, by what it leads to."""
        return next((one for one in rule.filters if self._is_ours(_mirrored(one))), None)

    def _mirror(self, rule: RouteRule) -> Object | None:
        found = self._mirror_filter(rule)
        return _mirrored(found) if found else None

    def _is_ours(self, reference: Object | None) -> bool:
        return reference is not None and self.backends.shown(service_in(reference, self._namespace)) is not None

    def _shown(self, reference: Object) -> Shown:
        name = service_in(reference, self._namespace)
        shown = self.backends.shown(name) if name else None
        return Foreign(f"{reference.get('kind', 'Service')} {reference['name']}") if shown is None else shown

    @property
    def _namespace(self) -> str:
        return str(self.route["metadata"]["namespace"])


def _mirrored(one: Object) -> Object | None:
    found: Object | None = (one.get("requestMirror") or {}).get("backendRef")
    return found


def _template(rule: RouteRule) -> Mapping[str, Any]:
    """What the owner wrote about a backend, its port and filters, without its name and weight."""
    first = next(iter(rule.live or rule.backends), {})
    return {key: one for key, one in first.items() if key not in ("name", "weight", "namespace")}


def _new_weight(rule: RouteRule) -> int:
    """One that none of the rule's backends has: the spec changes even where it shows the same."""
    weight = 1 + randbelow(WEIGHT_MAX)
    return weight if all(one.get("weight", 1) != weight for one in rule.backends) else _new_weight(rule)


def _set(rule: RouteRule, field: str, value: list[Object]) -> Object:
    return {"op": "add", "path": f"/spec/rules/{rule.index}/{field}", "value": value}
