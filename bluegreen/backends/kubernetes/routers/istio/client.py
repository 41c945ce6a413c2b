"""Reads and patches Istio objects."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import NotFound
from bluegreen.backends.kubernetes.client.kinds import Kind, Object, new_write
from bluegreen.core.spec import JSON

_NO_ANNOTATIONS: Final[Mapping[str, str | None]] = {}


class IstioClient:
    """Reads and patches the Istio objects in one namespace."""

    def __init__(self, api: Api, namespace: str) -> None:
        self.api = api
        self.namespace = namespace

    async def find(self, kind: Kind, name: str) -> tuple[Object | None, str]:
        """Return the named Istio object (None if it does not exist), and the resourceVersion at which it was read."""
        objects, version = await self.api.list(kind, self.namespace, fields=f"metadata.name={name}")
        return (objects[0] if objects else None), version

    async def all(self, kind: Kind) -> list[Object]:
        """Return all objects of a kind."""
        return (await self.api.list(kind, self.namespace))[0]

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
        await self.api.patch(kind, self.namespace, meta["name"], body)


def set_field(pointer: str, value: JSON) -> Object:
    """Return the JSON patch operation that adds or replaces the field at `pointer`."""
    return {"op": "add", "path": pointer, "value": value}
