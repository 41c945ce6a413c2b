"""Recognizes ReplicaSets whose Rollout object has been deleted.

Garbage collection is asynchronous. So when a Rollout is deleted and a rollout with the same name is created, the old
ReplicaSets can still have ready pods. They must not become the stable revision or get traffic.
"""

from __future__ import annotations

from collections.abc import Iterable

from bluegreen.backends.kubernetes.client.api import Api
from bluegreen.backends.kubernetes.client.errors import Forbidden, NotFound, NotInstalled
from bluegreen.backends.kubernetes.client.kinds import REPLICA_SET, ROLLOUTS, Object
from bluegreen.backends.kubernetes.owners import controller_of, is_left_over, is_live, require_live


async def split_by_owner(
    api: Api, replica_sets: Iterable[Object], owner: Object | None
) -> tuple[list[Object], list[Object]]:
    """Return the ReplicaSets that will stay, and those that the garbage collector is about to delete.

    `owner` is the caller's Rollout object, if it has one. Its own ReplicaSets are recognized without an API request.
    Raises `BackendError` if a ReplicaSet may belong to the successor of an owner of another kind.
    """
    staying = list[Object]()
    garbage = list[Object]()
    deleted = {owner["metadata"]["uid"]: False} if owner else {}
    for body in replica_sets:
        references = body["metadata"].get("ownerReferences") or ()
        for reference in references:
            if reference["uid"] not in deleted:
                namespace = body["metadata"]["namespace"]
                is_replaced = await _is_replaced(api, body, reference, owner)
                deleted[reference["uid"]] = is_replaced or await _is_deleted_rollout(api, namespace, reference)
        is_garbage = references and all(deleted[reference["uid"]] for reference in references)
        (garbage if is_garbage else staying).append(body)
    return staying, garbage


async def refuse_deleted_owner(api: Api, namespace: str, owner: Object | None) -> None:
    """Raise if the caller's own object has been deleted, because Kubernetes would delete the pods that it adopts."""
    if owner is not None and not _is_rollout(owner):
        await require_live(api, namespace, owner)


async def is_deleted(api: Api, namespace: str, owner: Object) -> bool:
    """Return True if `owner` has been deleted or replaced, or is being deleted. `api` must not be a cache."""
    kind = next((kind for kind in ROLLOUTS if (kind.version, kind.name) == (owner["apiVersion"], owner["kind"])), None)
    if kind is None:
        return await is_live(api, namespace, owner) is False
    try:
        metadata = (await api.get(kind, namespace, owner["metadata"]["name"]))["metadata"]
    except Forbidden:
        return await is_live(api, namespace, owner) is False
    except NotFound:
        return True
    return metadata["uid"] != owner["metadata"]["uid"] or "deletionTimestamp" in metadata


def _is_rollout(owner: Object) -> bool:
    return any((kind.version, kind.name) == (owner["apiVersion"], owner["kind"]) for kind in ROLLOUTS)


async def _is_replaced(api: Api, body: Object, reference: Object, owner: Object | None) -> bool:
    """Return True if `owner`, an object of the caller's own kind, has replaced the one that `reference` names."""
    if owner is None or _is_rollout(owner):
        return False
    return reference == controller_of(body) and await is_left_over(api, REPLICA_SET, body, owner)


async def _is_deleted_rollout(api: Api, namespace: str, reference: Object) -> bool:
    """Return True only if it is certain that an owner reference names a Rollout that no longer exists."""
    for kind in ROLLOUTS:
        if (kind.version, kind.name) == (reference.get("apiVersion"), reference["kind"]):
            try:
                rollout = await api.get(kind, namespace, reference["name"])
            except Forbidden, NotInstalled:
                return False
            except NotFound:
                return True
            return bool(rollout["metadata"]["uid"] != reference["uid"])
    return False
