"""Replaces the status of an object: by an update, which costs the API server a third less than a patch does."""

from __future__ import annotations

from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden
from bluegreen.backends.kubernetes.client.kinds import Kind, Object


class StatusWriter:
    """That of a process. An account that may patch a status and not update it is asked to do that from then on."""

    def __init__(self) -> None:
        self._patched: set[Kind] = set()

    async def write(self, api: Api, kind: Kind, one: Object, status: Object, version: str) -> Object:
        """The object with this status in the place of its own. Raises `Conflict` unless it still has this version."""
        namespace = one["metadata"]["namespace"]
        name = one["metadata"]["name"]
        if kind not in self._patched:
            metadata = {key: value for key, value in one["metadata"].items() if key != "managedFields"}
            body = {**one, "metadata": {**metadata, "resourceVersion": version}, "status": status}
            try:
                return await api.update(kind, namespace, name, body, part="status")
            except Forbidden:
                self._patched.add(kind)
        change = {"metadata": {"resourceVersion": version}, "status": merge_patch(one.get("status") or {}, status)}
        return await api.patch(kind, namespace, name, change, part="status")


def merge_patch(before: Object, after: Object) -> dict[str, Any]:
    """The merge patch that turns the one into the other."""
    patch: dict[str, Any] = dict.fromkeys(key for key in before if key not in after)
    for key, value in after.items():
        if isinstance(value, dict) and isinstance(before.get(key), dict):
            if inner := merge_patch(before[key], value):
                patch[key] = inner
        elif key not in before or before[key] != value:
            patch[key] = value
    return patch
