"""Owner references, which make Kubernetes delete a rollout's objects together with the caller's own object.

Garbage collection is asynchronous. When an owner is deleted and created again, it gets a new UID, and the objects of
its predecessor may still exist for a while. They must not be used. An engine of the predecessor may also still run, and
must leave the new objects alone.

Only the API server can tell the two cases apart: if the owner exists after an object of its namesake was read, that
namesake came before it. Timestamps cannot, because they count whole seconds and an adopted object predates its owner.

A process that has no owner, such as the CLI while an operator is down, gives the record's owner to what it creates. It
adopts nothing for that owner, because it may not be allowed to check that the owner still exists. A rollback does not
wait for that check either: Kubernetes deletes what was created for a deleted owner.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from operator import itemgetter
from typing import Any, Final

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, Refused
from bluegreen.backends.kubernetes.client.kinds import Kind, Object
from bluegreen.errors import BackendError, Conflict, PermanentBackendError, Problem, SpecError

REOPEN: Final = "stop this engine, and open a new backend with the new object as its owner"
"""The remedy for an engine whose owner has been replaced."""

FindOwner = Callable[[], Object | None]
"""Returns the owner for a new object of the rollout, or None."""


class OwnerUnknown(BackendError):
    """An object belongs to a namesake of the owner, and it is unknown which of the two still exists."""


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


def owner_reference(owner: Object) -> dict[str, Any]:
    """Return the `ownerReferences` entry that makes Kubernetes delete an object together with `owner`."""
    metadata = owner["metadata"]
    named = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "name": metadata["name"], "uid": metadata["uid"]}
    return {**named, "controller": True, "blockOwnerDeletion": True}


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


def owner_of(obj: Object) -> Object | None:
    """Return the object's controller in the form of an owner, or None if it has none."""
    reference = controller_of(obj)
    return reference and {**reference, "metadata": reference}


def is_namesake(reference: Object | None, owner: Object | None) -> bool:
    """Return True if an owner reference has the API group, kind and name of `owner`, but another UID."""
    if owner is None or reference is None or reference["uid"] == owner["metadata"]["uid"]:
        return False
    own = owner["apiVersion"].rpartition("/")[0], owner["kind"], owner["metadata"]["name"]
    return bool((reference["apiVersion"].rpartition("/")[0], reference["kind"], reference["name"]) == own)


async def is_live(api: Api, namespace: str, owner: Object) -> bool | None:
    """Return whether `owner` exists and is not being deleted, or None if the API server does not tell."""
    version = owner["apiVersion"]
    with suppress(Forbidden, NotFound, Refused):
        discovery = await api.get(Kind(version, "APIResourceList", ""), "", "")
        for resource in discovery.get("resources") or ():
            if resource["kind"] == owner["kind"] and "/" not in resource["name"]:
                found, _ = await api.list(  # every operator may list its kind, but not every one may get it
                    Kind(version, owner["kind"], resource["name"]),
                    namespace if resource["namespaced"] else "",
                    fields=f"metadata.name={owner['metadata']['name']}",
                    keep=itemgetter("metadata"),
                )
                return any(one["uid"] == owner["metadata"]["uid"] and not one.get("deletionTimestamp") for one in found)
    return None


async def require_live(api: Api, namespace: str, owner: Object | None) -> None:
    """Raise `PermanentBackendError` if `owner` has been deleted, so that the garbage collector's work is not undone."""
    if owner is not None and await is_live(api, namespace, owner) is False:
        message = f"{owner['kind']} {owner['metadata']['name']}, which owns the rollout, has been deleted"
        raise PermanentBackendError(message, remedy="stop this engine, for example with `Engines.forget`")


async def may_adopt(api: Api, obj: Object, owner: Object) -> bool:
    """Return True if `owner` may become the object's controller. A deleted owner would get the object deleted."""
    live = await is_live(api, obj["metadata"]["namespace"], owner)
    return live is True if is_namesake(controller_of(obj), owner) else live is not False


async def is_left_over(api: Api, kind: Kind, obj: Object, owner: Object | None) -> bool:
    """Return True if the object belongs to a predecessor of `owner`, and False if it belongs to no namesake.

    Raises `PermanentBackendError` if it belongs to a namesake and `owner` has been deleted, and `OwnerUnknown` if
    the API server does not tell.
    """
    if owner is None or not is_namesake(controller_of(obj), owner):
        return False
    metadata = obj["metadata"]
    live = await is_live(api, metadata["namespace"], owner)
    if live:
        return True
    named = f"{owner['kind']} {owner['metadata']['name']}"
    fact = f"{kind.name} {metadata['namespace']}/{metadata['name']} belongs to another {named}"
    if live is None:
        message = f"{fact}, which may be newer than this backend's owner: waiting for Kubernetes to delete it"
        raise OwnerUnknown(message, retry_after_s=1)
    raise PermanentBackendError(f"{fact}, and this backend's owner has been deleted", remedy=REOPEN)


async def discard(api: Api, kind: Kind, obj: Object) -> None:
    """Delete a left-over object unless it has changed. Without permission, leave it to the garbage collector."""
    metadata = obj["metadata"]
    with suppress(Conflict, Forbidden, NotFound):
        await api.delete(kind, metadata["namespace"], metadata["name"], if_version=metadata["resourceVersion"])
