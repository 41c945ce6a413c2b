"""Keeps the previous revision while the stable one is unsteady, and says when it must take the traffic back.

A build in a crash loop is available between two crashes, so one good observation is not a recovery.
"""

from __future__ import annotations

from typing import Final

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import RECOVERY_S, Hold
from bluegreen.core.spec import RevisionId

SCALE_DOWN_FRACTION: Final = 0.75
"""Fraction of the desired replicas that the stable revision needs available before a revision that served may go."""
DEAD_AFTER_S: Final = 30
"""Seconds between two moments without an available replica after which a revision counts as dead.

If the stable revision is dead, the next revision does not wait for traffic to return to it.
"""


def has_enough_replicas(plan: Plan) -> bool:
    """Return True if the stable revision has enough replicas available now to do without an old revision."""
    stable = plan.record.stable
    return stable in plan.revisions and plan.available(stable) >= SCALE_DOWN_FRACTION * plan.rollout.replicas


def update_hold(plan: Plan) -> None:
    """Start, continue or end the hold on the previous revision's scale-down."""
    hold = _next_hold(plan)
    if hold != plan.record.hold:
        plan.remember(hold=hold)


def _next_hold(plan: Plan) -> Hold | None:
    hold = plan.record.hold
    if not (plan.record.previous or plan.record.outage) or not plan.rollout.replicas:
        return None
    if plan.workloads is None:  # no evidence of a failure, nor of a recovery without a break
        return hold and Hold()
    if not has_enough_replicas(plan):
        return Hold()
    if hold is None:
        return None
    recovered_at = hold.recovered_at or plan.now
    return None if plan.passed(recovered_at, RECOVERY_S) else Hold(recovered_at)


def is_held(plan: Plan, revision: RevisionId) -> bool:
    """Return True if `revision` is the previous one, and its scale-down is held."""
    return plan.record.hold is not None and revision == plan.record.previous


def is_down(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision should have replicas, and was observed without an available one."""
    return plan.workloads is not None and plan.available(revision) == 0 and plan.rollout.replicas > 0


def can_take_over(plan: Plan, revision: RevisionId | None) -> bool:
    """Return True if the revision is fully available, and no scale-down of it is in flight."""
    return revision is not None and plan.is_fully_available(revision) and not plan.pending("revision", revision)


def has_died(plan: Plan, live: RevisionId, previous: RevisionId | None) -> str:
    """Return why `live` counts as dead, or "": it has nothing available, as `DEAD_AFTER_S` or more ago in this hold.

    `previous` must have been able to take over ever since. Otherwise the cause may be one that both revisions share.
    """
    since = plan.record.dead_since
    if not (can_take_over(plan, previous) and (is_down(plan, live) or plan.record.hold)):
        since = None
    elif is_down(plan, live):
        since = since or plan.now
    if since != plan.record.dead_since:
        plan.remember(dead_since=since)
    if not (is_down(plan, live) and since and plan.passed(since, DEAD_AFTER_S)):
        return ""
    return (
        f"revision {live} had no available replicas, and still or again had none {DEAD_AFTER_S} s or more later, "
        f"while revision {previous} was fully available"
    )
