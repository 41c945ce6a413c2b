"""The router `ingressWeights`: a field of some object names the Service of one revision.

For gateways that have objects of their own: Traefik's TraefikService and IngressRoute, F5's VirtualServer, Emissary's
Mapping, and an Ingress, such as the canary of ingress-nginx.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any, Final

from attrs import field, frozen

from bluegreen.backends.kubernetes.cache.informer import Informers, first_of
from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Missing
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, annotations_of, new_write
from bluegreen.backends.kubernetes.routers.option_shape import OBJECT_NAME, SECONDS, Value, shape_problems
from bluegreen.backends.kubernetes.routers.revision_services import NO_REVISION, RevisionServices, switched_services
from bluegreen.backends.last_look import LastLook
from bluegreen.backends.router_context import RouterContext
from bluegreen.core.snapshot import EVERYTHING, NOTHING, Foreign, Nothing, RouterState, Shown, Slot, Target
from bluegreen.core.spec import JSON, RevisionId
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, Problem, SpecError

SETTLE_S: Final = 5.0
"""The slowest of these gateways, as they come, follows within 4 s."""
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
"""The objects that can be switched, and which field that is unless the options name another."""
_SERVICE: Final = re.compile(r"(?P<scheme>[a-z]+://)?(?P<name>[a-z0-9-]+)(?P<rest>.*)")
"""Emissary's has a scheme, a namespace and a port, if need be."""
_KIND: Final = Value(lambda value: value in KINDS, f"one of {', '.join(KINDS)} is needed")
_PATH: Final = Value(
    lambda value: isinstance(value, str) and value.startswith("/spec/"),
    "a JSON pointer is needed, such as /spec/service",
)
_FIELD: Final = {"kind": _KIND, "name": OBJECT_NAME, "path": _PATH}
_SHAPE: Final[JSON] = {**_FIELD, "preview": _FIELD, "rootService": OBJECT_NAME, "settleSeconds": SECONDS}


@frozen
class ServiceField:
    """A field of an object, that names a Service."""

    kind: Kind
    name: str
    path: str

    @property
    def where(self) -> tuple[str, str]:
        """The object: its kind and name."""
        return self.kind.name, self.name

    def text(self, found: Object) -> str:
        """What stands there. Raises `LookupError` when there is no text."""
        value: Any = found
        for key in self.path.strip("/").split("/"):
            value = value[int(key) if isinstance(value, list | tuple) else key]
        if not isinstance(value, str) or not _SERVICE.fullmatch(value):
            raise LookupError(self.path)
        return value


@frozen
class IngressWeightsOptions:
    """Which field is each slot's, and the Service that selects all revisions."""

    fields: Mapping[Slot, ServiceField]
    root_service: str
    settle_s: float = field(default=SETTLE_S)


def read(layer: RouterContext) -> IngressWeightsOptions:
    """The options of a layer. Raises `SpecError` with all that is wrong with them."""
    given = {key: one for key, one in layer.options.items() if one is not None}
    found = list(shape_problems(given, _SHAPE, {"kind", "name", "rootService"})) or list(_contradictions(given, layer))
    if found:
        raise SpecError(found)
    fields = {slot: one for slot, one in ((Slot.ACTIVE, given), (Slot.PREVIEW, given.get("preview"))) if one}
    return IngressWeightsOptions(
        {slot: ServiceField(KINDS[one["kind"]][0], one["name"], _path(one)) for slot, one in fields.items()},
        given["rootService"],
        float(given.get("settleSeconds", max(SETTLE_S, layer.rollout.policy.settle_seconds))),
    )


def _path(given: Mapping[str, JSON]) -> str:
    return str(given.get("path") or KINDS[given["kind"]][1])


def _contradictions(given: Mapping[str, JSON], layer: RouterContext) -> Iterator[Problem]:
    if given["rootService"] in switched_services(layer.rollout):
        message = f"the selector of Service {given['rootService']} is switched by a layer of its own"
        yield Problem(("rootService",), message, "name a Service that selects all revisions")
    if preview := given.get("preview"):
        if not layer.rollout.strategy.preview_service:
            message = "this rollout previews nothing, since it has no previewService"
            yield Problem(("preview",), message, "name one under blueGreen, or leave this out")
        if (preview["kind"], preview["name"], _path(preview)) == (given["kind"], given["name"], _path(given)):
            yield Problem(("preview",), "this field has live traffic", "name another field, by path")


def problems(found: Object, layer: RouterContext) -> list[Problem]:
    """What keeps an object from being switched by this layer: that the field is not there, or leads elsewhere."""
    options = read(layer)
    wrong = list[Problem]()
    for one in options.fields.values():
        if one.where != (found["kind"], found["metadata"]["name"]):
            continue
        path = tuple(int(key) if key.isdecimal() else key for key in one.path.strip("/").split("/"))
        try:
            service = _name_in(one.text(found))
        except (LookupError, ValueError, TypeError):
            wrong.append(
                Problem(path, "no Service is named here", f"write {options.root_service}, or name another path")
            )
            continue
        if service in switched_services(layer.rollout):
            message = f"it leads to Service {service}, whose selector the layer `service` switches already"
            remedy = (
                f"leave the router `ingressWeights` out; or, for the gateway to switch, write {options.root_service}"
            )
            wrong.append(Problem(path, message, remedy))
    return wrong


def _name_in(text: str) -> str:
    match = _SERVICE.fullmatch(text)
    return match["name"] if match else ""


class IngressWeightsRouter:
    """Keeps the promises of `Router`. Raises `SpecError` when the options are wrong.

    Few of these gateways say when they have a change: without a probe the layer gets `settleSeconds`.
    """

    def __init__(self, api: Api, caches: Informers, layer: RouterContext) -> None:
        self._options = read(layer)
        self._layer = layer
        self.name = layer.name
        self._api = api
        self._caches = caches
        self._namespace = layer.rollout.namespace
        self._services = RevisionServices(api, self._namespace, self._options.root_service, layer.rollout.name)
        self._asked: dict[RevisionId, tuple[str, ...]] = {}
        self._seen = LastLook("0")

    async def observe(self) -> RouterState:
        there = dict[Slot, Object]()
        for slot in self._options.fields:
            there[slot], seen = await self._find(slot)
            if slot is Slot.ACTIVE:
                self._seen.look(seen)
        shown = {slot: self._shown(slot, one) for slot, one in there.items()}
        revisions = await self._services.revisions() - {NO_REVISION}
        active = shown[Slot.ACTIVE]
        notes = [_refusal(one) for one in there.values()]
        if isinstance(active, str) and active not in revisions:
            notes.append(f"revision {active} cannot be reached until it is prepared anew")
        apart = (
            Slot.PREVIEW in there
            and self._options.fields[Slot.PREVIEW].where != self._options.fields[Slot.ACTIVE].where
        )
        return RouterState(
            active=active,
            version=_version(there[Slot.ACTIVE]),
            preview=shown.get(Slot.PREVIEW),
            preview_version=_version(there[Slot.PREVIEW]) if apart else None,
            converged=not any(notes),
            prepared=frozenset(Target(one, self._asked.get(one, ())) for one in revisions),
            note="; ".join(dict.fromkeys(filter(None, notes))),
            settle_s=self._options.settle_s,
        )

    async def prepare(self, targets: Collection[Target]) -> None:
        shown = [self._shown(slot, (await self._find(slot))[0]) for slot in self._options.fields]
        wanted = {target.revision for target in targets} | {RevisionId(one) for one in shown if isinstance(one, str)}
        await self._services.ensure_only(wanted | ({NO_REVISION} if Slot.PREVIEW in self._options.fields else set()))
        # A revision is reached by its name. The addresses are kept to be compared with what was asked for.
        self._asked.update((target.revision, target.addresses) for target in targets)

    async def point(self, slot: Slot, revision: RevisionId | Nothing, *, if_version: str) -> None:
        at = self._options.fields[slot]
        name = NO_REVISION if isinstance(revision, Nothing) else revision
        found, _ = await self._find(slot)
        if _version(found) != if_version:
            raise Conflict(f"{self._where(at)} changed since it was read")
        if name not in await self._services.revisions():
            raise BackendError(f"revision {name} is not prepared on layer {self.name} yet")
        led = _SERVICE.sub(rf"\g<scheme>{self._options.root_service}-{name}\g<rest>", at.text(found), count=1)
        values = {
            "/metadata/resourceVersion": found["metadata"]["resourceVersion"],
            "/metadata/annotations": {**annotations_of(found), **new_write()},
            at.path: led,
        }
        steps = [
            {"op": "add" if path.startswith("/meta") else "replace", "path": path, "value": one}
            for path, one in values.items()
        ]
        await self._api.patch(at.kind, self._namespace, at.name, steps)

    async def changed(self) -> None:
        seen = self._seen.wait()
        fields = self._options.fields.values()
        newer = (self._caches.newer(one.kind, self._namespace, seen, name=one.name) for one in fields)
        await first_of(*newer, self._services.changed(self._caches, seen))

    async def _find(self, slot: Slot) -> tuple[Object, str]:
        """The slot's object, read live, and the version at which it was so. Raises `PermanentBackendError` when it
        cannot be switched."""
        at = self._options.fields[slot]
        found, version = await self._api.list(at.kind, self._namespace, fields=f"metadata.name={at.name}")
        if not found:
            raise Missing(f"{self._where(at)} does not exist: create it, and the layer goes on")
        if wrong := problems({"kind": at.kind.name, **found[0]}, self._layer):
            raise PermanentBackendError(
                f"{self._where(at)}: {wrong[0].path}: {wrong[0].message}", remedy=wrong[0].remedy
            )
        return found[0], version

    def _shown(self, slot: Slot, found: Object) -> Shown:
        root = self._options.root_service
        name = _name_in(self._options.fields[slot].text(found))
        if name == root:
            return EVERYTHING
        revision = name.removeprefix(f"{root}-")
        if revision == name:
            return Foreign(f"Service {name}")
        return NOTHING if revision == NO_REVISION else RevisionId(revision)

    def _where(self, at: ServiceField) -> str:
        return f"{at.kind.name} {self._namespace}/{at.name}"


def _version(found: Object) -> str:
    return str(found["metadata"]["resourceVersion"])


def _refusal(found: Object) -> str:
    """What the gateway has against the object: F5's says so."""
    status = found.get("status") or {}
    return f"{status.get('reason', '')}: {status.get('message', '')}" if status.get("state") == "Invalid" else ""
