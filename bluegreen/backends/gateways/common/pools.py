"""Pools with fixed names, of which each revision that runs gets one."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError


def assign(
    before: Mapping[str, RevisionId],
    wanted: Mapping[RevisionId, Collection[str]],
    shown: Collection[object],
    there: Mapping[str, Collection[str]],
) -> dict[str, RevisionId]:
    """The revision of each pool: one for all that are wanted or shown, as far as there are any.

    `there` has the addresses in each pool. One that has a revision's replicas already is its own, though nothing says
    so: what did was lost. Else the emptiest is taken.
    """
    found = {name: one for name, one in before.items() if name in there and (one in wanted or one in shown)}
    free = sorted(there.keys() - found.keys(), key=lambda name: (len(there[name]), name))
    for revision in sorted(wanted.keys() - found.values()):
        mine = [name for name in free if set(there[name]) & set(wanted[revision])] or free
        if mine:
            found[mine[0]] = revision
            free.remove(mine[0])
    return found


def require_all(assigned: Mapping[str, RevisionId], wanted: Collection[RevisionId], pool: str, option: str) -> None:
    """Raises `BackendError` when a revision has found no pool."""
    if left := sorted(set(wanted) - set(assigned.values())):
        message = f"no {pool} is free for revision {left[0]}: {', '.join(sorted(assigned))} have others"
        raise BackendError(f"{message} (add one to `{option}`, or wait until one is gone)")
