"""Decides how much of an old revision may go while the stable revision lacks replicas, and reports what is held."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

from bluegreen.core.actions import Ensure, Retire
from bluegreen.core.decide.connection_draining import is_unserved
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.rollback_window import SCALE_DOWN_FRACTION, has_enough_replicas, is_held
from bluegreen.core.record import RECOVERY_S, FreedCapacity
from bluegreen.core.snapshot import RevisionState
from bluegreen.core.spec import RevisionId

RETRY_AFTER_S: Final = 5
"""Seconds that the backend gets to free the capacity of a scale-down, before rejected replicas are retried."""
RECOUNT_S: Final = 30
"""Seconds after that retry at which the backend's count of rejected replicas is trusted again."""


def is_spare(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the stable revision can do without this old revision at the moment."""
    return plan.record.stable is None or is_unserved(plan, revision) or has_enough_replicas(plan)


def may_go(plan: Plan, revision: RevisionId) -> bool:
    """Return True if all of this old revision may be scaled down, once its delay has expired."""
    return is_spare(plan, revision) and not is_held(plan, revision)


def stands_by(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision keeps its full size beyond its delay: it is held, and its capacity is not needed."""
    return is_held(plan, revision) and not (rejected(plan) or _freed(plan))


def rejected(plan: Plan) -> int:
    """Return the number of replicas of the stable revision that were rejected for lack of capacity."""
    stable = _stable(plan)
    return stable.rejected if stable else 0


def scale_down(plan: Plan, expired: Sequence[RevisionState]) -> None:
    """Scale down the revisions in `expired`, whose delays have ended, as far as the stable revision's state allows.

    A revision that may not go yet can still shrink by the stable revision's rejected replicas. Only one shrinks at a
    time, and the previous revision is the last.
    """
    leaving = [state for state in expired if may_go(plan, state.id)]
    staying = [state for state in expired if state not in leaving]
    donors = [state for state in staying if _may_shrink(plan, state)]
    donor = min(donors, key=lambda state: (state.id == plan.record.previous, state.ordinal), default=None)
    if leaving or (donor and not _is_count_current(plan, donor)):
        donor = None
    for state in leaving:
        plan.act(Retire(state.id, state.version))
    for state in staying:
        if state is donor:  # its own rejected replicas hold no capacity, so removing them frees none
            plan.act(Retire(state.id, state.version, max(state.replicas - state.rejected - rejected(plan), 0)))
        elif plan.pending("revision", state.id):
            plan.act(Ensure(state.id, state.replicas))  # held after all: invalidate the pending scale-down
    frees_capacity = bool(leaving or donor)
    if frees_capacity and (stable := _stable(plan)) and stable.rejected:
        plan.remember(freed=FreedCapacity(stable.id))


def _stable(plan: Plan) -> RevisionState | None:
    return plan.revisions.get(plan.record.stable) if plan.record.stable else None


def _freed(plan: Plan) -> FreedCapacity | None:
    """Return the note that capacity was freed, if that was for the revision that is stable now."""
    freed = plan.record.freed
    return freed if freed and freed.revision == plan.record.stable else None


def _may_shrink(plan: Plan, state: RevisionState) -> bool:
    """Return True if the stable revision lacks capacity, and works well enough to be given this revision's."""
    required = state.available if state.id == plan.record.previous else 1
    return rejected(plan) > 0 and plan.available(plan.record.stable) >= required


def _is_count_current(plan: Plan, donor: RevisionState) -> bool:
    """Return True unless the count of rejected replicas may be left over from before the last scale-down."""
    freed = _freed(plan)
    if freed is None or plan.pending("revision", donor.id):  # a pending scale-down has freed nothing yet
        return True
    return freed.retried and plan.passed(freed.since or plan.now, RECOUNT_S)


def retry_rejected(plan: Plan) -> None:
    """Prompt the backend, once, to retry the stable revision's rejected replicas after capacity was freed for them.

    A backend retries them with a backoff that can reach minutes, and reports them as rejected until then. Writing the
    revision again ends that wait.
    """
    record = plan.record
    if record.freed is None:
        return
    freed = _freed(plan)
    if freed is None or (plan.is_fully_available(freed.revision) and not record.retained):
        plan.remember(freed=None)
    elif record.outstanding or not rejected(plan):  # the wait starts once the scale-down has landed
        plan.remember(freed=FreedCapacity(freed.revision))
    elif not freed.retried:
        since = freed.since or plan.now
        plan.remember(freed=FreedCapacity(freed.revision, since))
        if plan.passed(since, RETRY_AFTER_S):
            plan.act(Ensure(freed.revision, plan.rollout.replicas))
            plan.remember(freed=FreedCapacity(freed.revision, plan.now, retried=True))
            plan.wake(plan.now + timedelta(seconds=RECOUNT_S))


def standby_size(plan: Plan, previous: RevisionState) -> int:
    """Return the number of replicas to scale the previous revision up to, while it has no traffic.

    The stable revision gets capacity first, so the previous one grows only as the stable one becomes available. If the
    stable revision is failing for another reason than capacity, the previous one gets all replicas for a rollback.
    """
    available = plan.available(plan.record.stable)
    desired = plan.rollout.replicas
    if available < desired and (rejected(plan) or _freed(plan)):
        return 0
    return min(available, desired) if available >= max(previous.available, 1) else desired


def shortage(plan: Plan, state: RevisionState) -> str:
    """Return why the stable revision cannot do without the old revision `state` yet."""
    stable = _stable(plan)
    if has_enough_replicas(plan):
        return (
            f"revision {plan.record.stable} had too few replicas available, "
            f"and must keep {SCALE_DOWN_FRACTION:.0%} for {RECOVERY_S} s"
        )
    cause = (
        f"revision {plan.record.stable} has {plan.available(plan.record.stable)} of {plan.rollout.replicas} "
        f"replicas available, and needs {SCALE_DOWN_FRACTION:.0%}"
    )
    if rejected(plan):
        cause += f"; there is no capacity for {rejected(plan)} of them"
        if not _may_shrink(plan, state):
            cause += f", but revision {state.id} has more available and keeps its replicas"
    # Other reasons have a restart count, so the record would be saved for each restart: see `with_unready_reasons`.
    return f"{cause} ({'; '.join(stable.reasons)})" if stable and stable.rejected and stable.reasons else cause


def report_held(plan: Plan, revision: RevisionId, cause: str) -> None:
    """Add a note to the status message that the revision's scale-down is on hold, and why."""
    plan.add_message(f"the scale-down of revision {revision} is on hold: {cause}")
