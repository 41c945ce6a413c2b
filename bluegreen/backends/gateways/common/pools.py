"""Assigns each running revision to one of a fixed set of named pools, such as target groups."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from bluegreen.core.spec import RevisionId
from bluegreen.errors import BackendError


def assign(
    before: Mapping[str, RevisionId],
    desired: Mapping[RevisionId, Collection[str]],
    routed: Collection[object],
    members: Mapping[str, Collection[str]],
) -> dict[str, RevisionId]:
    """Return the revision of each pool. Every desired or routed revision gets a pool, as long as one is free.

    `before` is the previous assignment, and `members` has the addresses in each pool. A revision without a pool gets a
    free pool that already contains its replicas, which happens if the stored assignment was lost. Otherwise it gets the
    free pool with the fewest members.
    """
    assigned = {
        name: revision
        for name, revision in before.items()
        if name in members and (revision in desired or revision in routed)
    }
    free = sorted(members.keys() - assigned.keys(), key=lambda name: (len(members[name]), name))
    for revision in sorted(desired.keys() - assigned.values()):
        candidates = [name for name in free if set(members[name]) & set(desired[revision])] or free
        if candidates:
            assigned[candidates[0]] = revision
            free.remove(candidates[0])
    return assigned


def require_all(assigned: Mapping[str, RevisionId], desired: Collection[RevisionId], pool: str, option: str) -> None:
    """Raise `BackendError` if a desired revision has no pool. The message uses the terms `pool` and `option`."""
    if unassigned := sorted(set(desired) - set(assigned.values())):
        message = f"no {pool} is free for revision {unassigned[0]}: other revisions use {', '.join(sorted(assigned))}"
        raise BackendError(f"{message} (add one to `{option}`, or wait until an old revision is scaled down)")
