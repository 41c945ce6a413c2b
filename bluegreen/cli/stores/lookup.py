"""Selects the store and the rollout that the command line names."""

from __future__ import annotations

from difflib import get_close_matches
from functools import cache

from bluegreen.cli.options import KUBERNETES, CommonOptions
from bluegreen.cli.stores.base import NoSuchRollout, RolloutHandle, RolloutStore


@cache
def store_of(common: CommonOptions) -> RolloutStore:
    """The store that the options name: a cluster's namespace, or a state directory of this machine."""
    if common.backend == KUBERNETES:
        from bluegreen.cli.stores.cluster import ClusterRolloutStore  # its client takes half a second to import

        return ClusterRolloutStore(common)
    from bluegreen.cli.stores.local import LocalRolloutStore

    return LocalRolloutStore(common.state_dir, common.secrets)


def backend_line(common: CommonOptions) -> str:
    """The first line of every command that changes something: which backend, and where."""
    store = store_of(common)
    return f"backend {store.backend}, {store.where}"


async def find(common: CommonOptions, name: str | None) -> RolloutHandle:
    """The rollout of this name (`NAME`, or `NAMESPACE/NAME`); with no name the only one there is.

    Raises `NoSuchRollout`, which says what there is.
    """
    store = store_of(common)
    known = await store.all()
    if not known:
        raise NoSuchRollout(f"no rollout is kept in {store.where}: begin with bluegreen run -f FILE{store.hint}")
    names = ", ".join(one.name for one in known)
    if name is None:
        if len(known) > 1:
            raise NoSuchRollout(f"several rollouts are kept in {store.where}, so name one of them: {names}")
        return known[0]
    found = [one for one in known if name in (one.name, one.plain, f"{one.namespace}/{one.plain}")]
    exact = [one for one in found if name == one.name]
    if len(found) == 1 or len(exact) == 1:
        return (exact or found)[0]
    if found:
        raise NoSuchRollout(f"several rollouts are named {name}, so say which: {', '.join(one.name for one in found)}")
    near = get_close_matches(name, [one.name for one in known], 1)
    hint = f"did you mean {near[0]}?" if near else f"there are: {names}"
    raise NoSuchRollout(f"no rollout named {name} is kept in {store.where}; {hint}")
