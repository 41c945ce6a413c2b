"""Connection draining: how long clients still need a revision after live traffic has left it."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import LayerMemory
from bluegreen.core.snapshot import Everything, RouterState
from bluegreen.core.spec import RevisionId

UNSERVED = "unserved/"
"""Name prefix of the `LayerMemory` entries that mark a revision as unserved.

A revision is unserved if no router has routed to it since it last had zero replicas. A revision without such an entry
is assumed to have served traffic.
"""


def mark_unserved(plan: Plan, revision: RevisionId) -> None:
    """Record that the revision has had no live traffic, so it can later be scaled down without draining connections.

    Does nothing if the revision already has replicas, or if a router may route to it.
    """
    if plan.workloads is not None and not _has_replicas(plan, revision) and revision not in plan.record.may_show:
        plan.memorize(LayerMemory(f"{UNSERVED}{revision}", on=revision))


def unmark_unserved(plan: Plan, served: Collection[RevisionId]) -> None:
    """Clear the record's "has had no live traffic" flag for the revisions in `served`, which may now have traffic.

    The flag lets a revision skip connection draining. It is also cleared for old revisions that have no replicas left,
    and for every revision if a router selects all revisions at once.
    """
    marks = unserved(plan)
    if not marks:
        return
    selects_all = any(state is not None and isinstance(state.active, Everything) for _, state in plan.layers)
    gone = {mark.on for mark in marks if plan.workloads is not None and mark.on and not _has_replicas(plan, mark.on)}
    outdated = [mark for mark in marks if selects_all or mark.on in served or mark.on in gone - {plan.record.current}]
    if outdated:
        plan.remember(layers=tuple(memory for memory in plan.record.layers if memory not in outdated))


def unserved(plan: Plan) -> tuple[LayerMemory, ...]:
    """Return the record's entries that flag a revision as having had no live traffic. Their `on` is the revision ID."""
    return tuple(memory for memory in plan.record.layers if memory.name.startswith(UNSERVED))


def is_unserved(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision has had no live traffic, so no client can be connected to it."""
    return any(memory.on == revision for memory in unserved(plan))


def drain_seconds(plan: Plan, revision: RevisionId) -> float:
    """Return how many seconds a revision must keep running after every router has switched away from it.

    The result is 0 if the revision never had live traffic. Otherwise new connections may arrive until the change has
    propagated to whatever is in front of the routers. A router's HTTP probe detects when that has happened. For a
    router without a probe, a fixed delay (`settleSeconds`) is added instead. After that, requests in flight get the
    minimum drain time to finish.
    """
    if is_unserved(plan, revision):
        return 0
    settle_times = (settle_seconds(plan, state) for _, state in plan.layers if state is not None and not state.probed)
    return plan.rollout.policy.drain_min_seconds + max(settle_times, default=0)


def settle_seconds(plan: Plan, state: RouterState) -> float:
    """Return how many seconds to allow for a change to propagate from a router that has no probe."""
    return plan.rollout.policy.settle_seconds if state.settle_s is None else state.settle_s


def left_at(plan: Plan, since: datetime) -> datetime:
    """Return the time from which an old revision's connection draining is counted.

    This is `since`, the start of its scale-down timer. If every router had already finished switching to the stable
    revision before then, it is the time at which the last router finished.
    """
    layers = [plan.record.layer(name) for name, _ in plan.layers]
    moved = [memory.converged_at for memory in layers if memory.converged_at and memory.on == plan.record.stable]
    return min(since, max(moved)) if len(moved) == len(layers) else since


def _has_replicas(plan: Plan, revision: RevisionId) -> bool:
    state = plan.revisions.get(revision)
    return state is not None and bool(state.replicas or state.available)
