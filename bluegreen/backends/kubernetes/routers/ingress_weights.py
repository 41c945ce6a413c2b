"""The `ingressWeights` router, which writes the name of a revision's Service into a field of a gateway's object.

It supports gateways that have their own resources: Traefik's TraefikService and IngressRoute, F5's VirtualServer and
Emissary's Mapping. It also supports a plain Ingress, such as an ingress-nginx canary.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import partial
from typing import Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers
from bluegreen.backends.kubernetes.client.api import CALL_TIMEOUT_S, Api
from bluegreen.backends.kubernetes.client.errors import Missing
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, annotations_of, new_write
from bluegreen.backends.kubernetes.routers.ingress_fields import ServiceField, renamed, service_fields
from bluegreen.backends.kubernetes.routers.marks import WITHOUT_CONTROLLER, Marker
from bluegreen.backends.kubernetes.routers.release_guard import ReleaseGuard, options_of_all
from bluegreen.backends.kubernetes.routers.revision_services import (
    NO_REVISION,
    RevisionServices,
    combined_shown,
    revision_behind,
    switched_services,
)
from bluegreen.backends.kubernetes.routers.service_settings import list_if_allowed
from bluegreen.backends.last_observed import LastObserved
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError, Conflict, Problem, SpecError
from bluegreen.io.first_of import first_of
from bluegreen.ports.options import OBJECT_NAME, SETTLE_SECONDS, OptionReader, matching

SETTLE_S: Final = 5.0
"""Default settle time, in seconds. With default settings, the slowest of these gateways applies a change within 4 s."""
KINDS: Final[Mapping[str, tuple[Kind, str]]] = {
    "TraefikService": (
        Kind("traefik.io/v1alpha1", "TraefikService", "traefikservices"),
        "/spec/weighted/services/0/name",
    ),
    "IngressRoute": (Kind("traefik.io/v1alpha1", "IngressRoute", "ingressroutes"), "/spec/routes/0/services/0/name"),
    "VirtualServer": (Kind("k8s.nginx.org/v1", "VirtualServer", "virtualservers"), "/spec/upstreams/0/service"),
    "Mapping": (Kind("getambassador.io/v3alpha1", "Mapping", "mappings"), "/spec/service"),
    "Ingress": (
        Kind("networking.k8s.io/v1", "Ingress", "ingresses"),
        "/spec/rules/0/http/paths/0/backend/service/name",
    ),
}
"""The kinds of object that can be switched, each with the default path of the field to write."""
_TRAEFIK: Final = frozenset({KINDS["TraefikService"][0], KINDS["IngressRoute"][0]})
_KIND: Final = matching("|".join(KINDS), f"one of {', '.join(KINDS)}")
_PATH: Final = matching(r"(?s)/spec/.*", "a JSON pointer such as /spec/service")


@frozen
class IngressWeightsOptions:
    """The options of the `ingressWeights` router.

    `fields` has the field to write for live traffic and, optionally, for the preview. `root_service` is the Service
    that selects all revisions.
    """

    fields: Mapping[Slot, ServiceField]
    root_service: str
    settle_s: float = field(default=SETTLE_S)


def read(layer: RouterContext) -> IngressWeightsOptions:
    """Parse the options of an `ingressWeights` router. Raises `SpecError` with all problems if they are invalid."""
    options = OptionReader(layer.options, ignore_nulls=True)
    readers = {Slot.ACTIVE: options, Slot.PREVIEW: options.section("preview")}
    targets = {
        slot: (reader.required("kind", _KIND), reader.required("name", OBJECT_NAME), reader.optional("path", _PATH, ""))
        for slot, reader in readers.items()
        if reader is not None
    }
    root_service = options.required("rootService", OBJECT_NAME)
    settle_s = options.optional("settleSeconds", SETTLE_SECONDS, max(SETTLE_S, layer.rollout.policy.settle_seconds))
    options.finish()
    fields = {
        slot: ServiceField(KINDS[kind][0], name, path or KINDS[kind][1]) for slot, (kind, name, path) in targets.items()
    }
    parsed = IngressWeightsOptions(fields, root_service, float(settle_s))
    if conflicts := list(_conflicts(parsed, layer)):
        raise SpecError(conflicts)
    return parsed


def _conflicts(options: IngressWeightsOptions, layer: RouterContext) -> Iterator[Problem]:
    """Yield the problems of options that are valid on their own, but conflict with each other or with the rollout."""
    if options.root_service in switched_services(layer.rollout):
        message = f"another router already switches the selector of Service {options.root_service}"
        yield Problem(("rootService",), message, "set rootService to a Service that selects all revisions")
    if preview := options.fields.get(Slot.PREVIEW):
        if not layer.rollout.strategy.preview_service:
            message = "this option needs a preview, but the rollout has no previewService"
            yield Problem(("preview",), message, "set blueGreen.previewService, or remove this option")
        if preview == options.fields[Slot.ACTIVE]:
            remedy = "set preview.name or preview.path so that the preview has its own object or field"
            yield Problem(("preview",), "the preview uses the same field as live traffic", remedy)


@frozen
class SlotFields:
    """The router's objects as they were read, with their fields sorted into those for live traffic and the preview.

    `resources` lacks an object that does not exist. `revisions` are the revisions that have a Service, and `foreign`
    the suffixes of other Services that are named like theirs.
    """

    layer: RouterContext
    options: IngressWeightsOptions
    resources: Mapping[Slot, Object]
    revisions: frozenset[RevisionId] = frozenset()
    foreign: frozenset[str] = frozenset()

    def switched(self, slot: Slot) -> dict[ServiceField, str]:
        """Return the fields that a switch writes, each with the Service that it names.

        For live traffic, these are all of the object's fields that reach the rollout and have no other role. A field
        that names another application is left alone if the rollout's fields have moved, as after inserting a rule.
        """
        if slot not in self.resources:
            return {}
        target = self.options.fields[slot]
        others = self._unlisted(target.kind, self.resources[slot])
        if not self.has_two_objects and any(map(self._has_moved, self.resources)):
            # The preview's field can no longer be told from the others, so none of them gets an untested revision.
            named = {to: self._service(key) for key, to in self.options.fields.items()}
            managed = {to: name for to, name in named.items() if self._target(name) is not None}
            return managed | others if slot is Slot.ACTIVE else {}
        if self._has_moved(slot):  # only a revision's Service shows that a field is the preview's
            return {to: name for to, name in others.items() if slot is Slot.ACTIVE or name != self.options.root_service}
        return ({target: self._service(slot)} if self._service(slot) else {}) | (others if slot is Slot.ACTIVE else {})

    @property
    def has_two_objects(self) -> bool:
        """True if the preview has its own object."""
        return len({target.where for target in self.options.fields.values()}) > 1

    def shown(self, slot: Slot) -> Shown:
        """Return where the fields for live traffic or for the preview (`slot`) point."""
        names = self.switched(slot).values()
        return combined_shown({self._target(name) or Foreign(f"Service {name}") for name in names})

    def used(self) -> frozenset[RevisionId]:
        """Return the revisions that a switched field points to."""
        targets = (self._target(name) for slot in self.resources for name in self.switched(slot).values())
        return frozenset(RevisionId(target) for target in targets if isinstance(target, str))

    def problems(self, slot: Slot) -> list[Problem]:
        """Return the reasons why the object of this slot cannot be switched, or not completely."""
        target = self.options.fields[slot]
        root = self.options.root_service
        service = self._service(slot)
        others = self._unlisted(target.kind, self.resources[slot])
        remedy = f"set this field to {root}, or set the router's `path` option to another field"
        if not service:
            return [Problem(target.keys, "this field does not name a Service", remedy)]
        if service in switched_services(self.layer.rollout):
            message = f"this field routes to Service {service}, whose selector the `service` router already switches"
            return [Problem(target.keys, message, f"remove the `ingressWeights` router, or set the field to {root}")]
        if self._has_moved(slot):
            message = f"this field routes to Service {service}, while {next(iter(others)).path} routes to the rollout"
            return [Problem(target.keys, message, remedy)]
        if slot is Slot.ACTIVE or not self.has_two_objects:
            return []
        remedy = "route it to another Service, such as the active or the preview Service"
        message = "this field routes to Service {}, but the router switches only one field for the preview"
        return [Problem(other.keys, message.format(name), remedy) for other, name in others.items()]

    def other_object_problems(self, kind: Kind, resources: Collection[Object]) -> list[Problem]:
        """Return a problem for each field that reaches the rollout in an object that no router switches."""
        switched = {target.where for target in self._listed()}
        remedy = "add an `ingressWeights` router for it, or route it to another Service, such as the active Service"
        return [
            Problem(
                (), f"in {kind.name} {other.name}, {other.path} routes to Service {name}, but is not switched", remedy
            )
            for resource in resources
            if (kind.name, resource["metadata"]["name"]) not in switched
            for other, name in self._unlisted(kind, resource).items()
        ]

    def _service(self, slot: Slot) -> str:
        return self.options.fields[slot].service(self.resources[slot], self.layer.rollout.namespace)

    def _has_moved(self, slot: Slot) -> bool:
        """Return True if the slot's field does not reach the rollout, but another field of its object does."""
        others = self._unlisted(self.options.fields[slot].kind, self.resources[slot])
        return bool(others) and self._target(self._service(slot)) is None

    def _unlisted(self, kind: Kind, resource: Object) -> dict[ServiceField, str]:
        """Return the object's fields that reach the rollout, except for those that a router's options name."""
        listed = self._listed()
        fields = service_fields(kind, resource, self.layer.rollout.namespace)
        return {other: name for other, name in fields.items() if other not in listed and self._target(name) is not None}

    def _listed(self) -> set[ServiceField]:
        routers = (self.options, *options_of_all(self.layer.rollout, "ingressWeights", read))
        return {target for router in routers for target in router.fields.values()}

    def _target(self, service: str) -> Shown | None:
        return revision_behind(service, self.options.root_service, self.revisions, self.foreign)


def problems(resource: Object, layer: RouterContext) -> list[Problem]:
    """Return the reasons why the router cannot switch an object: the field is missing, or names the wrong Service."""
    options = read(layer)
    where = (resource["kind"], resource["metadata"]["name"])
    fields = SlotFields(layer, options, {slot: resource for slot, to in options.fields.items() if to.where == where})
    return [problem for slot in fields.resources for problem in fields.problems(slot)]


class IngressWeightsRouter:
    """A router that switches traffic by changing a Service name in a gateway's object, such as an Ingress.

    Few gateways report when a change has taken effect. Unless an HTTP probe is configured to confirm that, the engine
    waits for `settleSeconds` after each switch. The constructor raises `SpecError` if the options are invalid.
    """

    call_timeout_s = CALL_TIMEOUT_S

    def __init__(self, api: Api, caches: Informers, layer: RouterContext, marker: Marker = WITHOUT_CONTROLLER) -> None:
        self._options = read(layer)
        self._layer = layer
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._namespace = layer.rollout.namespace
        self._services = RevisionServices(api, self._namespace, self._options.root_service, layer.rollout.name, marker)
        self._guards = {
            slot: ReleaseGuard(api, layer.rollout, self._describe(target))
            for slot, target in self._options.fields.items()
        }
        self._prepared_addresses: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastObserved("0")

    async def observe(self) -> RouterState:
        fields = await self._read(is_observed=True)
        guard = self._guards[Slot.ACTIVE]
        active = fields.shown(Slot.ACTIVE)
        problem = _rejection(fields.resources[Slot.ACTIVE])
        if isinstance(active, str) and active not in fields.revisions:
            problem = f"revision {active} is unreachable until its Service is recreated"
        preview = fields.resources.get(Slot.PREVIEW)
        preview_problem = _rejection(preview) if preview else ""
        errors, is_incomplete = await guard.observe(
            active, fields.revisions, lambda with_others: self._problems(fields, self._kinds if with_others else ())
        )
        note = "; ".join(dict.fromkeys(filter(None, (problem, preview_problem, guard.note(errors)))))
        return RouterState(
            active=active,
            version=_version(fields.resources[Slot.ACTIVE]),
            preview=fields.shown(Slot.PREVIEW) if Slot.PREVIEW in self._options.fields else None,
            preview_version=_version(preview) if fields.has_two_objects else None,
            converged=not (problem or is_incomplete),
            prepared=frozenset(Target(item, self._prepared_addresses.get(item, ())) for item in fields.revisions),
            note=note,
            _warning=note,
            preview_followed=False if preview_problem else None,
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        fields = await self._read()
        # Routing uses the revision's name. The addresses are kept only so that `observe` can report what was prepared.
        self._prepared_addresses.update((target.revision, target.addresses) for target in targets)
        check = partial(self._problems, fields, self._kinds | _TRAEFIK if self._kinds & _TRAEFIK else self._kinds)
        known = fields.revisions | fields.used()
        admitted, refusal = await self._guards[Slot.ACTIVE].admit(targets, known, check)
        desired = {target.revision for target in admitted} | fields.used()
        await self._services.ensure_only(desired | ({NO_REVISION} if Slot.PREVIEW in self._options.fields else set()))
        if refusal:
            raise refusal

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        target = self._options.fields[slot]
        name = NO_REVISION if isinstance(revision, Nothing) else revision
        fields = await self._read()
        if _version(fields.resources.get(slot)) != if_version:
            raise Conflict(f"{self._describe(target)} changed since it was read")
        if not (switched := fields.switched(slot)):
            raise BackendError(f"{self._describe(target)} has no field {target.path} for the rollout: restore it")
        if name not in (await self._services.revisions() if name == NO_REVISION else fields.revisions):
            raise BackendError(f"router {self.name} is not yet configured for revision {name}")
        resource = fields.resources[slot]
        service = f"{self._options.root_service}-{name}"
        steps = [
            {"op": "add", "path": "/metadata/resourceVersion", "value": if_version},
            {"op": "add", "path": "/metadata/annotations", "value": {**annotations_of(resource), **new_write()}},
            *({"op": "replace", "path": to.path, "value": renamed(to.text(resource), service)} for to in switched),
        ]
        await self._api.patch(target.kind, self._namespace, target.name, steps)

    async def changed(self) -> None:
        seen = self._seen.wait()
        fields = self._options.fields.values()
        newer = (self._caches.newer(target.kind, self._namespace, seen, name=target.name) for target in fields)
        await first_of(*newer, self._services.changed(self._caches, seen))

    async def _read(self, *, is_observed: bool = False) -> SlotFields:
        """Read the gateway's objects and the router's Services.

        Raises `PermanentBackendError` if live traffic has no field to switch. Other problems raise it only until the
        first revision has a Service, because they must not prevent a rollback.
        """
        resources = dict[Slot, Object]()
        found = dict[tuple[str, str], list[Object]]()  # two fields of one object must come from the same read
        for slot, target in self._options.fields.items():
            if target.where not in found:
                by_name = f"metadata.name={target.name}"
                found[target.where], version = await self._api.list(target.kind, self._namespace, fields=by_name)
                if is_observed and slot is Slot.ACTIVE:
                    self._seen.observe(version)
            if found[target.where]:
                resources[slot] = found[target.where][0]
        revisions = await self._services.revisions() - {NO_REVISION}
        names = [
            name
            for slot, resource in resources.items()
            for name in service_fields(self._options.fields[slot].kind, resource, self._namespace).values()
        ]
        fields = SlotFields(
            self._layer, self._options, resources, revisions, await self._services.foreign(names, revisions)
        )
        if not (fields.switched(Slot.ACTIVE) and (revisions or fields.used())):
            for slot, target in self._options.fields.items():
                if slot not in resources:
                    raise Missing(f"{self._describe(target)} does not exist: create it, and the release will continue")
                if errors := fields.problems(slot):
                    raise self._guards[slot].refusal(errors)
        return fields

    async def _problems(self, fields: SlotFields, kinds: Collection[Kind]) -> list[Problem]:
        """Return the problems of the router's objects, and of the namespace's other objects of these kinds."""
        errors = fields.problems(Slot.ACTIVE)
        if Slot.PREVIEW in fields.resources:
            guard = self._guards[Slot.PREVIEW]
            errors += [Problem((), guard.note([error]), error.remedy) for error in fields.problems(Slot.PREVIEW)]
        elif preview := self._options.fields.get(Slot.PREVIEW):
            errors.append(Problem((), f"the preview's {self._describe(preview)} does not exist", "create it"))
        for kind in sorted(kinds, key=lambda kind: kind.name):
            errors += fields.other_object_problems(kind, await list_if_allowed(self._api, kind, self._namespace))
        return errors

    @property
    def _kinds(self) -> frozenset[Kind]:
        return frozenset(target.kind for target in self._options.fields.values())

    def _describe(self, target: ServiceField) -> str:
        return f"{target.kind.name} {self._namespace}/{target.name}"


def _version(resource: Object | None) -> str:
    return str(resource["metadata"]["resourceVersion"]) if resource else ""


def _rejection(resource: Object) -> str:
    """Return the reason why the gateway rejected the object, or an empty string if it did not.

    The reason is read from the object's status, where F5's controller writes it.
    """
    status = resource.get("status") or {}
    return f"{status.get('reason', '')}: {status.get('message', '')}" if status.get("state") == "Invalid" else ""
