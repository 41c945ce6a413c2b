"""Connection draining: how long clients still need a revision after live traffic has left it."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Retained
from bluegreen.core.snapshot import Everything, RouterState
from bluegreen.core.spec import RevisionId


def mark_unserved(plan: Plan, revision: RevisionId) -> None:
    """Record that the revision has had no live traffic, so it can later be scaled down without draining connections.

    Does nothing if the revision already has replicas, or if a router may route to it.
    """
    if plan.workloads is not None and not _has_replicas(plan, revision) and revision not in plan.record.may_show:
        plan.remember(unserved=tuple(sorted({*plan.record.unserved, revision})))


def unmark_unserved(plan: Plan, served: Collection[RevisionId]) -> None:
    """Clear the record's "has had no live traffic" flag from revisions that should no longer have it.

    A revision with this flag is scaled down without connection draining. The flag is cleared for:

    - the revisions in `served`, which may now have traffic
    - old revisions that have no replicas left
    - every revision, if a router sends traffic to the pods of all revisions at once
    """
    unserved = plan.record.unserved
    if not unserved:
        return
    if any(state is not None and isinstance(state.active, Everything) for _, state in plan.layers):
        plan.remember(unserved=())
        return
    outdated = set(served)
    if plan.workloads is not None:
        outdated |= {old for old in unserved if old != plan.record.current and not _has_replicas(plan, old)}
    if outdated.intersection(unserved):
        plan.remember(unserved=tuple(revision for revision in unserved if revision not in outdated))


def is_unserved(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision has had no live traffic, so no client can be connected to it."""
    return revision in plan.record.unserved


def drain_seconds(plan: Plan, entry: Retained) -> float:
    """Return how many seconds a revision must keep running after every router has switched away from it.

    The result is 0 if the revision never had live traffic. Otherwise it is the sum of two times:

    - The time for the switch to reach clients (`settleSeconds`), during which new connections may still arrive. Routers
      with an HTTP probe add nothing here, because the probe has already confirmed the switch.
    - The policy's minimum drain time, in which requests in flight can finish. A rollback does not wait for them.
    """
    if is_unserved(plan, entry.revision):
        return 0
    settle_times = (settle_seconds(plan, state) for _, state in plan.layers if state is not None and not state.probed)
    return max(settle_times, default=0) + (plan.rollout.policy.drain_min_seconds if entry.drains else 0)


def settle_seconds(plan: Plan, state: RouterState) -> float:
    """Return how many seconds to wait for a router's traffic switch to reach clients, if no HTTP probe can check it."""
    return plan.rollout.policy.settle_seconds if state.settle_s is None else state.settle_s


def left_at(plan: Plan, since: datetime) -> datetime:
    """Return the time at which connection draining of an old revision is taken to have started.

    This is the earlier of two times: the start of the revision's scale-down timer (`since`), and the time when the last
    router finished switching to the stable revision. If a router has not finished yet, `since` is returned.
    """
    layers = [plan.record.layer(name) for name, _ in plan.layers]
    moved = [memory.converged_at for memory in layers if memory.converged_at and memory.on == plan.record.stable]
    return min(since, max(moved)) if len(moved) == len(layers) else since


def _has_replicas(plan: Plan, revision: RevisionId) -> bool:
    state = plan.revisions.get(revision)
    return state is not None and bool(state.replicas or state.available)
