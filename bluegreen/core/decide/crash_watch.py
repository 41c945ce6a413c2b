"""Watches the stable revision, whatever the latest attempt is doing, and rolls back to the one before if it dies.

The revision before it must be fully available, and is never a rejected one. It takes over in these cases:

- Every replica has exited, there were two exits, and the revision before has stayed fully available.
- Nothing was available at two moments that are 30 s apart, and the revision before has stayed fully available.
- The revision before was down too, or had to be started again. The cause may then be one that both share, such as a
  database, and the stable revision may only be waiting for its next restart. So it must crash once more.
"""

from __future__ import annotations

from typing import Final

from attrs import evolve

from bluegreen.core.actions import Ensure
from bluegreen.core.commands import marked_failed
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.release_lifecycle import fail, fall_back
from bluegreen.core.decide.rollback_window import DEAD_AFTER_S, can_take_over, has_died, is_down
from bluegreen.core.record import Healthy, Outage, Reason, elapsed, has_failed, is_promoted
from bluegreen.core.snapshot import RevisionState
from bluegreen.core.spec import OnFailure, RevisionId
from bluegreen.core.undo import fallback_of

CONFIRM_S: Final = 1.5
"""Seconds between a crash and its rollback. A cause that both revisions share does not show in both at one instant."""
RESTART_WITHIN_S: Final = 600
"""Seconds after a release in which a crash starts the revision before it again."""


def watch_stable(plan: Plan) -> None:
    """Follow an outage of the stable revision, and roll back if that has died."""
    record = plan.record
    stable = record.stable
    earlier = fallback_of(record)
    is_returning = earlier == record.current and not has_failed(record)
    is_watched = not (is_promoted(record) or is_returning)
    if stable is None or earlier is None or not is_watched:
        _remember(plan, None)
        return
    outage = _next_outage(plan, stable, earlier)
    _remember(plan, outage)
    why = has_died(plan, stable, record.previous if earlier == record.previous else None)
    if outage is None:
        return
    if outage.crashed_at and plan.passed(outage.crashed_at, CONFIRM_S):
        why = f"every replica of revision {stable} has crashed, while revision {earlier} was fully available"
        _roll_back(plan, stable, earlier, why)
    elif why and not outage.is_shared:
        _roll_back(plan, stable, earlier, why)
    elif outage.is_dead and outage.is_shared and record.previous is None:
        _start_again(plan, outage, earlier)


def _remember(plan: Plan, outage: Outage | None) -> None:
    if outage != plan.record.outage:
        plan.remember(outage=outage)


def _next_outage(plan: Plan, stable: RevisionId, earlier: RevisionId) -> Outage | None:
    """Start, continue or end the outage. It ends with the hold, because one good observation is no recovery."""
    outage = plan.record.outage if plan.record.hold else None
    if is_down(plan, stable):
        outage = outage or Outage(plan.now)
        outage = evolve(outage, is_dead=outage.is_dead or plan.passed(outage.since, DEAD_AFTER_S))
    state = plan.revisions.get(stable)
    if outage is None or state is None:
        return outage and evolve(outage, fatal_exits=None, crashed_at=None)
    if not can_take_over(plan, earlier):
        return evolve(outage, is_shared=outage.is_shared or state.exited > 0, fatal_exits=None, crashed_at=None)
    fatal_exits = _fatal_exits(outage, state)
    have_all_exited = not state.available and state.exited >= max(state.replicas - state.rejected, 1)
    has_crashed = have_all_exited and fatal_exits is not None and state.exits >= fatal_exits
    return evolve(outage, fatal_exits=fatal_exits, crashed_at=outage.crashed_at or (plan.now if has_crashed else None))


def _fatal_exits(outage: Outage, state: RevisionState) -> int | None:
    """Return the count of exits that causes a rollback. The backend's count may include exits from long ago."""
    one_more = state.exits + 1
    if outage.fatal_exits is not None:
        return min(outage.fatal_exits, one_more)  # the count drops when a replica is ready again, or is replaced
    if outage.is_shared or state.exited == 1:
        return one_more
    return state.exits if state.exited else None


def _roll_back(plan: Plan, stable: RevisionId, earlier: RevisionId, why: str) -> None:
    if plan.rollout.policy.on_failure is not OnFailure.FREEZE:
        plan.record = marked_failed(plan.record, stable, crashed=True)
        fall_back(plan, earlier, Reason.DIED, why)
    elif isinstance(plan.record.phase, Healthy):
        fail(plan, Reason.DIED, why, may_freeze=True)


def _start_again(plan: Plan, outage: Outage, earlier: RevisionId) -> None:
    """Start the revision before the stable one. As the previous revision, it is then held until the outage ends."""
    released_at = plan.record.released_at
    state = plan.revisions.get(earlier)
    is_recent = released_at is not None and elapsed(released_at, outage.since).total_seconds() <= RESTART_WITHIN_S
    if state is None or not is_recent or plan.rollout.policy.on_failure is OnFailure.FREEZE:
        return
    if state.replicas:
        plan.remember(previous=earlier)
    else:
        plan.act(Ensure(earlier, plan.rollout.replicas))
