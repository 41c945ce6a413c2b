"""Draining: how long those whom a revision has served still need it, once live traffic has left it."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import LayerMemory
from bluegreen.core.snapshot import Everything, RouterState
from bluegreen.core.spec import RevisionId

UNSERVED = "unserved/"
"""How the name begins of what is remembered of a revision that no layer has shown since it last had no replicas. Where
nothing is remembered, the revision counts as one that has served."""


def mark_unserved(plan: Plan, revision: RevisionId) -> None:
    """Remembers that nobody can be connected to the revision, if it has no replicas yet."""
    if plan.workloads is not None and not _runs(plan, revision) and revision not in plan.record.may_show:
        plan.memorize(LayerMemory(f"{UNSERVED}{revision}", on=revision))


def unmark_unserved(plan: Plan, served: Collection[RevisionId]) -> None:
    """Forgets it of revisions that have live traffic, or may have some, and of those that are gone."""
    marks = unserved(plan)
    if not marks:
        return
    everything = any(state is not None and isinstance(state.active, Everything) for _, state in plan.layers)
    gone = {one.on for one in marks if plan.workloads is not None and one.on and not _runs(plan, one.on)}
    outdated = [one for one in marks if everything or one.on in served or one.on in gone - {plan.record.current}]
    if outdated:
        plan.remember(layers=tuple(one for one in plan.record.layers if one not in outdated))


def unserved(plan: Plan) -> tuple[LayerMemory, ...]:
    """What is remembered of the revisions that have had no live traffic; `on` names them."""
    return tuple(one for one in plan.record.layers if one.name.startswith(UNSERVED))


def is_unserved(plan: Plan, revision: RevisionId) -> bool:
    """The revision has had no live traffic: nobody can be connected to it."""
    return any(one.on == revision for one in unserved(plan))


def drain_seconds(plan: Plan, revision: RevisionId) -> float:
    """How long the revision is needed after every layer has left it: not at all if it has never had live traffic.

    Else new connections may still come until what stands in front of the layers has followed. A probe sees that; where
    there is none, it is given its time. Then what is in hand has the shortest drain to end.
    """
    if is_unserved(plan, revision):
        return 0
    follows = (settle_seconds(plan, state) for _, state in plan.layers if state is not None and not state.probed)
    return plan.rollout.policy.drain_min_seconds + max(follows, default=0)


def settle_seconds(plan: Plan, state: RouterState) -> float:
    """How long a layer without a probe is given to be followed by what stands in front of it."""
    return plan.rollout.policy.settle_seconds if state.settle_s is None else state.settle_s


def left_at(plan: Plan, since: datetime) -> datetime:
    """When live traffic had left a revision that no layer shows `since` then: earlier, if by that time every layer had
    been on the stable revision for a while."""
    layers = [plan.record.layer(name) for name, _ in plan.layers]
    moved = [one.converged_at for one in layers if one.converged_at and one.on == plan.record.stable]
    return min(since, max(moved)) if len(moved) == len(layers) else since


def _runs(plan: Plan, revision: RevisionId) -> bool:
    state = plan.revisions.get(revision)
    return state is not None and bool(state.replicas or state.available)
