"""Istio's objects, in whichever version of its API the cluster serves."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import VIRTUAL_SERVICE, Kind, Object, new_write
from bluegreen.core.spec import JSON

_OLD: Final = "networking.istio.io/v1beta1"
_NO_NOTES: Final[Mapping[str, str | None]] = {}


class IstioClient:
    """The objects of one namespace. An Istio older than 1.22 serves v1beta1 alone, which says the same as v1."""

    def __init__(self, api: Api, namespace: str) -> None:
        self.api = api
        self.namespace = namespace
        self._old = False

    def kind(self, kind: Kind) -> Kind:
        """The kind in the version that is served, as far as that is known yet."""
        return evolve(kind, version=_OLD) if self._old and kind.version == VIRTUAL_SERVICE.version else kind

    async def find(self, kind: Kind, name: str) -> tuple[Object | None, str]:
        """One object, read live, or None, and the resourceVersion at which that was so."""
        try:
            found, version = await self.api.list(self.kind(kind), self.namespace, fields=f"metadata.name={name}")
        except NotInstalled:
            self._old = not self._old
            if not self._old:  # neither of them, or not yet: a server that has just started does not know its kinds
                raise
            return await self.find(kind, name)
        return (found[0] if found else None), version

    async def all(self, kind: Kind) -> list[Object]:
        """All objects of a kind, read live, once one of them has been."""
        return (await self.api.list(self.kind(kind), self.namespace))[0]

    async def get(self, kind: Kind, name: str) -> Object:
        """One object, read live. Raises `NotFound`."""
        return self.needed(kind, name, (await self.find(kind, name))[0])

    def needed(self, kind: Kind, name: str, found: Object | None) -> Object:
        """What was found, if it was. Raises `NotFound`."""
        if found is None:
            raise NotFound(f"{kind.name} {self.namespace}/{name} does not exist: create it, and the layer goes on")
        return found

    async def patch(
        self, kind: Kind, found: Object, *steps: Object, notes: Mapping[str, str | None] = _NO_NOTES
    ) -> None:
        """Changes an object by a JSON patch, if it is still as it was found; else raises `Conflict`. `notes` are
        annotations; None removes one."""
        meta = found["metadata"]
        annotations = {**(meta.get("annotations") or {}), **new_write(), **notes}
        written = {key: one for key, one in annotations.items() if one is not None}
        body = [
            set_field("/metadata/resourceVersion", meta["resourceVersion"]),
            set_field("/metadata/annotations", written),
            *steps,
        ]
        await self.api.patch(self.kind(kind), self.namespace, meta["name"], body)


def set_field(pointer: str, value: JSON) -> Object:
    """The step of a JSON patch that adds or replaces the field at this pointer."""
    return {"op": "add", "path": pointer, "value": value}
