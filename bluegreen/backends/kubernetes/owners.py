"""Owner references, which make Kubernetes delete a rollout's objects together with the caller's own object.

Garbage collection is asynchronous. When an owner is deleted and created again, it gets a new UID, and the objects of
its predecessor may still exist for a while. They must not be used.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.backends.kubernetes.workloads.replicaset_template import owner_reference
from bluegreen.errors import Conflict, Problem, SpecError


def read_owner(given: object, namespace: str) -> Object:
    """Return the fields that identify an owner, which is a mapping or a model object of the Kubernetes client.

    Raises `SpecError` if a field is missing, or if the owner is in a namespace other than `namespace`.
    """
    metadata = _field(given, "metadata")
    typed = {"apiVersion": _field(given, "apiVersion") or _field(given, "api_version"), "kind": _field(given, "kind")}
    named = {key: _field(metadata, key) for key in ("name", "uid")}
    if missing := [key for key, value in (typed | named).items() if not value or not isinstance(value, str)]:
        remedy = "pass the object as the API server returns it; for an item of a list, set its apiVersion and kind"
        raise SpecError([Problem(("owner",), f"the owner has no {', '.join(missing)}", remedy)])
    if (own := _field(metadata, "namespace")) and own != namespace:
        message = (
            f"the owner is in namespace {own} and the rollout in {namespace}, "
            "so Kubernetes would delete the rollout's pods at once"
        )
        raise SpecError([Problem(("owner",), message, f"set the rollout's namespace to {own}")])
    return {**typed, "metadata": named}


def _field(value: object, name: str) -> Any:
    return value.get(name) if isinstance(value, Mapping) else getattr(value, name, None)


def owned_by(owner: Object | None, existing: Object | None = None) -> dict[str, Any]:
    """Return the metadata that makes `owner` an object's controller, or nothing if `owner` is None.

    The references of the `existing` object that are not controllers are kept.
    """
    if owner is None:
        return {}
    reference = owner_reference(owner)
    known = (existing["metadata"].get("ownerReferences") or ()) if existing else ()
    others = [other for other in known if not other.get("controller") and other["uid"] != reference["uid"]]
    # To block the owner's deletion would need another RBAC permission.
    return {"ownerReferences": [*others, {**reference, "blockOwnerDeletion": False}]}


def controller_of(obj: Object) -> Object | None:
    """Return the reference to the object's controller, or None if it has none."""
    return next((entry for entry in obj["metadata"].get("ownerReferences") or () if entry.get("controller")), None)


def is_left_over(obj: Object, owner: Object | None) -> bool:
    """Return True if the object belongs to an owner with the kind and name of `owner`, but with another UID."""
    controller = controller_of(obj)
    if owner is None or controller is None or controller["uid"] == owner["metadata"]["uid"]:
        return False
    return bool((controller["kind"], controller["name"]) == (owner["kind"], owner["metadata"]["name"]))


async def discard(api: Api, kind: Kind, obj: Object) -> None:
    """Delete a left-over object unless it has changed. Without permission, leave it to the garbage collector."""
    metadata = obj["metadata"]
    with suppress(Conflict, Forbidden, NotFound):
        await api.delete(kind, metadata["namespace"], metadata["name"], if_version=metadata["resourceVersion"])
