"""Finds the rollout and the revision that a user names, in a Kubernetes cluster or a local state directory."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from contextlib import suppress
from difflib import get_close_matches

from bluegreen.client.stores.base import NoSuchRollout, RolloutHandle, RolloutStore
from bluegreen.client.stores.observe import read_state
from bluegreen.client.stores.selection import KUBERNETES
from bluegreen.core.spec import RevisionId
from bluegreen.errors import BluegreenError, PermanentBackendError

_CANNOT_LIST = "this account may not list ConfigMaps, so it cannot see rollouts that run without the controller"
_ID_LENGTH = 8
"""An argument with this many digits or more is a revision ID that happens to have no letters."""


def names_of(handle: RolloutHandle) -> tuple[str, ...]:
    """Return each form in which a user can name the rollout."""
    return handle.name, handle.plain, f"{handle.namespace}/{handle.plain}"


async def all_rollouts(store: RolloutStore) -> tuple[list[RolloutHandle], str]:
    """Return the rollouts with and without a controller, and a notice if only those with one can be listed."""
    known, refusal = await _uncontrolled(store)
    objects = await store.all_controlled()
    if refusal and objects is None:
        raise refusal
    if objects:
        handles = {handle.name: handle for handle in objects}
        for handle in known:
            with suppress(BluegreenError):  # the object's own row reports it
                if handle.name not in handles or not await _is_managed(handles[handle.name]):
                    handles[handle.name] = handle
        known = [handles[name] for name in sorted(handles)]
    return known, f"note: {_CANNOT_LIST}" if refusal else ""


async def _uncontrolled(store: RolloutStore) -> tuple[list[RolloutHandle], PermanentBackendError | None]:
    """Return the rollouts without a controller, or the API server's refusal. The controller's user roles get one."""
    if store.backend != KUBERNETES:
        return await store.all(), None
    from bluegreen.backends.kubernetes.client.errors import Forbidden  # The Kubernetes client is slow to import.

    try:
        return await store.all(), None
    except Forbidden as error:
        return [], error


async def find_any(store: RolloutStore, name: str | None) -> RolloutHandle:
    """Like `find`, but `name` can also be a Rollout object that a controller manages."""
    controlled = await store.controlled(name) if name else None
    if not name or controlled is None:
        return await find(store, name)
    if not await _is_managed(controlled):
        with suppress(PermanentBackendError, NoSuchRollout):
            return next(iter(await find_all(store, [name])), controlled)
    return controlled


async def _is_managed(controlled: RolloutHandle) -> bool:
    """Return False if the object has no current record. The rollout may then still be running without a controller."""
    from bluegreen.client.controlled.rollout_object import NotManaged, RolloutObject  # slow to import

    try:
        await RolloutObject.read(controlled)
    except NotManaged:
        return False
    return True


async def find(store: RolloutStore, name: str | None) -> RolloutHandle:
    """Return the rollout named `NAME` or `NAMESPACE/NAME`. If `name` is None, return the only rollout.

    Raises `NoSuchRollout` with a message that lists the existing rollouts.
    """
    store = await store.containing(name) if name else store
    known, refusal = await _uncontrolled(store)
    is_unknown = not any(name in names_of(handle) for handle in known)
    if name and is_unknown and await store.controlled(name):
        raise NoSuchRollout(f"{name} is a Rollout object, which its controller manages: use kubectl for this")
    if not known and (objects := await store.all_controlled()):
        problem = f"no Rollout object named {name}" if name else "a Rollout object must be specified by name"
        problem += f" in {store.where}; choose from: {', '.join(handle.name for handle in objects)}"
        raise PermanentBackendError(problem, remedy=_CANNOT_LIST) if refusal else NoSuchRollout(problem)
    if refusal:
        raise refusal
    if not known:
        raise NoSuchRollout(f"no rollouts in {store.where}: start with bluegreen run -f FILE{store.hint}")
    names = ", ".join(handle.name for handle in known)
    if name is None:
        if len(known) > 1:
            raise NoSuchRollout(f"there are several rollouts in {store.where}; specify one of: {names}")
        return known[0]
    matches = [handle for handle in known if name in names_of(handle)]
    exact = [handle for handle in matches if name == handle.name]
    if len(matches) == 1 or len(exact) == 1:
        return (exact or matches)[0]
    if matches:
        choices = ", ".join(handle.name for handle in matches)
        raise NoSuchRollout(f"several rollouts are named {name}; specify one of: {choices}")
    near = get_close_matches(name, [handle.name for handle in known], 1)
    hint = f"did you mean {near[0]}?" if near else f"choose from: {names}"
    raise NoSuchRollout(f"no rollout named {name} in {store.where}; {hint}")


async def find_all(store: RolloutStore, names: Sequence[str]) -> list[RolloutHandle]:
    """Return the existing rollouts without a controller that have one of these names. Without names, return all."""
    if not names:
        return await store.all()
    by_namespace = defaultdict[str, list[str]](list)
    for name in names:
        by_namespace[name.rpartition("/")[0]].append(name)
    found = dict[str, RolloutHandle]()
    for group in by_namespace.values():
        known = await (await store.containing(group[0])).all()
        found |= {handle.name: handle for handle in known if not set(group).isdisjoint(names_of(handle))}
    return list(found.values())


async def revision_id(handle: RolloutHandle, number_or_id: str) -> RevisionId:
    """Return the ID of the revision with this number. Anything that is not a known number is taken as an ID."""
    is_number = number_or_id.isdecimal() and len(number_or_id) < _ID_LENGTH
    revisions = (await read_state(handle)).view().revisions if is_number else ()
    ids = {str(revision.ordinal): revision.id for revision in revisions}
    return RevisionId(ids.get(number_or_id, number_or_id))
