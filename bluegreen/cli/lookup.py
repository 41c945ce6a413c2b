"""Finds the rollout that a CLI command refers to, in a Kubernetes cluster or a local state directory."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from contextlib import suppress
from difflib import get_close_matches
from functools import cache

from bluegreen.cli.options import KUBERNETES, CommonOptions
from bluegreen.deployment.stores.base import NoSuchRollout, RolloutHandle, RolloutStore
from bluegreen.deployment.stores.calendars import CalendarStore, LocalCalendarStore, hold_line
from bluegreen.deployment.stores.selection import open_store
from bluegreen.errors import BackendError, BluegreenError, PermanentBackendError

_CANNOT_LIST = "this account may not list ConfigMaps, so it cannot see rollouts that run without the controller"


@cache
def store_of(common: CommonOptions) -> RolloutStore:
    """Return the store that the options select: a Kubernetes namespace or a local state directory."""
    return open_store(
        common.backend,
        common.closing,
        state_dir=common.state_dir,
        context=common.context,
        namespace=common.namespace,
        secrets=common.secrets,
    )


async def calendar_store_of(common: CommonOptions) -> CalendarStore:
    """Return the release calendars of the cluster or the state directory that the options select."""
    if common.backend != KUBERNETES:
        return LocalCalendarStore(common.state_dir)
    from bluegreen.deployment.stores.cluster import ClusterRolloutStore  # The Kubernetes client is slow to import.

    store = store_of(common)
    assert isinstance(store, ClusterRolloutStore)
    return await store.calendars()


async def hold_notices(common: CommonOptions, handles: Iterable[RolloutHandle]) -> list[str]:
    """Return a line for each calendar that holds the promotions of any of these rollouts now, if it can be read."""
    lines = list[str]()
    with suppress(BackendError):
        store = await calendar_store_of(common)
        for namespace in sorted({handle.namespace for handle in handles}):
            calendars, errors = await store.all(namespace)
            lines += [*filter(None, map(hold_line, calendars)), *(f"a calendar is invalid: {text}" for text in errors)]
    return [f"note: {line}" for line in dict.fromkeys(lines)]


def backend_line(common: CommonOptions) -> str:
    """Return the `Using backend ...` line, which a command prints before it changes anything."""
    store = store_of(common)
    return f"Using backend {store.backend}, {store.where}"


def copy_notice(common: CommonOptions, handle: RolloutHandle) -> str:
    """Return why a local rollout seems to be down if its state is a copy of one that is in use, and "" otherwise."""
    if store_of(common).backend != "local":
        return ""
    from bluegreen.backends.local.state.access import original_of
    from bluegreen.deployment.stores.local import LocalRollout

    if not isinstance(handle, LocalRollout) or (original := original_of(handle.place)) is None:
        return ""
    return (
        f"{handle.place.folder} is a copy of {original}, so it does not show the live traffic. "
        f"For that, use --state-dir {shlex.quote(str(original.parent))}"
    )


def _names_of(handle: RolloutHandle) -> tuple[str, ...]:
    return handle.name, handle.plain, f"{handle.namespace}/{handle.plain}"


async def all_rollouts(common: CommonOptions) -> tuple[list[RolloutHandle], str]:
    """Return the rollouts with and without a controller, and a notice if only those with one can be listed."""
    store = store_of(common)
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


async def find_any(common: CommonOptions, name: str | None) -> RolloutHandle:
    """Like `find`, but `name` can also be a Rollout object that a controller manages."""
    store = store_of(common)
    controlled = await store.controlled(name) if name else None
    if controlled is None:
        return await find(common, name)
    if not await _is_managed(controlled):
        with suppress(PermanentBackendError):
            return next((handle for handle in await store.all() if name in _names_of(handle)), controlled)
    return controlled


async def _is_managed(controlled: RolloutHandle) -> bool:
    """Return False if the object has no current record. The rollout may then still be running without a controller."""
    from bluegreen.deployment.controlled.rollout_object import NotManaged, RolloutObject  # slow to import

    try:
        await RolloutObject.read(controlled)
    except NotManaged:
        return False
    return True


async def find(common: CommonOptions, name: str | None) -> RolloutHandle:
    """Return the rollout named `NAME` or `NAMESPACE/NAME`. If `name` is None, return the only rollout.

    Raises `NoSuchRollout` with a message that lists the existing rollouts.
    """
    store = store_of(common)
    known, refusal = await _uncontrolled(store)
    is_unknown = not any(name in _names_of(handle) for handle in known)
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
    matches = [handle for handle in known if name in _names_of(handle)]
    exact = [handle for handle in matches if name == handle.name]
    if len(matches) == 1 or len(exact) == 1:
        return (exact or matches)[0]
    if matches:
        choices = ", ".join(handle.name for handle in matches)
        raise NoSuchRollout(f"several rollouts are named {name}; specify one of: {choices}")
    near = get_close_matches(name, [handle.name for handle in known], 1)
    hint = f"did you mean {near[0]}?" if near else f"choose from: {names}"
    raise NoSuchRollout(f"no rollout named {name} in {store.where}; {hint}")
