"""Reads and patches Istio objects, in whichever API version the cluster serves."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from attrs import evolve

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import VIRTUAL_SERVICE, Kind, Object, new_write
from bluegreen.core.spec import JSON

_OLD: Final = "networking.istio.io/v1beta1"
_NO_ANNOTATIONS: Final[Mapping[str, str | None]] = {}


class IstioClient:
    """Reads and patches the Istio objects in one namespace.

    It uses API version v1, and falls back to v1beta1 for Istio before 1.22. Both versions have the same schema.
    """

    def __init__(self, api: Api, namespace: str) -> None:
        self.api = api
        self.namespace = namespace
        self._old = False

    def kind(self, kind: Kind) -> Kind:
        """Return `kind` with the Istio API version to use: v1, or v1beta1 if the cluster turned out not to serve v1."""
        return evolve(kind, version=_OLD) if self._old and kind.version == VIRTUAL_SERVICE.version else kind

    async def find(self, kind: Kind, name: str) -> tuple[Object | None, str]:
        """Return the named Istio object (None if it does not exist), and the resourceVersion at which it was read."""
        try:
            objects, version = await self.api.list(self.kind(kind), self.namespace, fields=f"metadata.name={name}")
        except NotInstalled:
            self._old = not self._old
            if not self._old:  # neither version is served, perhaps because the API server has just started
                raise
            return await self.find(kind, name)
        return (objects[0] if objects else None), version

    async def all(self, kind: Kind) -> list[Object]:
        """Return all objects of a kind. Call `find` first: it detects which Istio API version the cluster serves."""
        return (await self.api.list(self.kind(kind), self.namespace))[0]

    async def get(self, kind: Kind, name: str) -> Object:
        """Return an object. Raises `NotFound`."""
        return self.required(kind, name, (await self.find(kind, name))[0])

    def required(self, kind: Kind, name: str, obj: Object | None) -> Object:
        """Return `obj`. If it is None, raise `NotFound` with a message that tells the user to create the object."""
        if obj is None:
            raise NotFound(f"{kind.name} {self.namespace}/{name} does not exist: create it, and the release continues")
        return obj

    async def patch(
        self, kind: Kind, obj: Object, *steps: Object, notes: Mapping[str, str | None] = _NO_ANNOTATIONS
    ) -> None:
        """Apply a JSON patch. Raises `Conflict` if the object has changed since it was read.

        `notes` are annotations to set. A value of None removes the annotation.
        """
        meta = obj["metadata"]
        annotations = {**(meta.get("annotations") or {}), **new_write(), **notes}
        written = {key: value for key, value in annotations.items() if value is not None}
        body = [
            set_field("/metadata/resourceVersion", meta["resourceVersion"]),
            set_field("/metadata/annotations", written),
            *steps,
        ]
        await self.api.patch(self.kind(kind), self.namespace, meta["name"], body)


def set_field(pointer: str, value: JSON) -> Object:
    """Return the JSON patch operation that adds or replaces the field at `pointer`."""
    return {"op": "add", "path": pointer, "value": value}
