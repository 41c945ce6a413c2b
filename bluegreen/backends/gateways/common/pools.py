"""Assigns each running revision to a pool: one of a fixed set of backend groups, such as ALB target groups."""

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
    """Assign revisions to pools (backend groups, such as ALB target groups), and return each pool's revision.

    - `before`: the previous assignment.
    - `desired`: the replica addresses of each revision that needs a pool.
    - `routed`: the revisions that get traffic.
    - `members`: the addresses that are now in each pool.

    A revision in `desired` or `routed` keeps its previous pool, if it had one.

    A `desired` revision without a pool gets a free one. A pool that already contains its replicas is preferred, which
    recovers an assignment that was lost. The next choice is the pool with the fewest members. If no pool is free, the
    revision is left out of the result.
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
    """Raise `BackendError` if a revision in `desired` was not assigned a backend group.

    For the message, `pool` is the load balancer's term for a group ("target group"), and `option` is the router option
    that lists the groups ("targetGroups").
    """
    if unassigned := sorted(set(desired) - set(assigned.values())):
        message = f"no {pool} is free for revision {unassigned[0]}: other revisions use {', '.join(sorted(assigned))}"
        remedy = f"add another {pool} to the router option `{option}`, or wait until an old revision is scaled down"
        raise BackendError(f"{message} ({remedy})")
