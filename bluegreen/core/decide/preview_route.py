"""Decides which revision each router's preview route reaches, and when it reaches none."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.actions import Point
from bluegreen.core.decide.connection_draining import settle_seconds
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.traffic import addressable, backoff_expired, mark_off_target
from bluegreen.core.preview import must_be_closed
from bluegreen.core.record import NO_REVISION
from bluegreen.core.snapshot import NOTHING, Nothing, RevisionState, RouterState, Shown, Slot
from bluegreen.core.spec import RevisionId

CLOCK_SKEW_S = 2
"""Seconds by which the clocks of two running engines may differ."""
PREVIEW_MOVE_S = 30
"""Seconds that a scale-down waits for a preview route that fails to leave the revision."""


def point_preview(plan: Plan) -> None:
    """Switch each router's preview route to the revision being released, once that has an available replica.

    A replica that becomes ready only once it is routed to counts as well. An aborted revision keeps the preview route
    while it has ready replicas, until its scale-down delay expires. At all other times, the route goes to the stable
    revision. It is never left on a revision that has no replicas.

    With `closePreview`, the route reaches only the revision being released, and otherwise nothing.
    """
    closes = plan.rollout.policy.close_preview
    if not plan.rollout.strategy.preview_service or (plan.workloads is None and not closes):
        return
    moved = {action.layer for action in plan.actions if isinstance(action, Point)}
    for name, state in plan.layers:
        if state is None or state.preview is None or (name in moved and state.preview_version is None):
            continue
        target = _release_or_nothing(plan, state.preview) if closes else _preview_target(plan, name, state.preview)
        if target is None:
            continue
        memory = plan.record.layer(f"{name}/preview")
        desired = target if isinstance(target, str) else NO_REVISION
        if state.preview == target:
            if memory.on != desired:
                plan.memorize(evolve(memory, on=desired, converged_at=plan.now, off_since=None))
            continue
        if memory.on is not None or memory.off_since is None:
            plan.memorize(mark_off_target(plan, memory, drifted=memory.on == desired))
        if isinstance(target, str) and not addressable(plan, state, target):
            continue
        if backoff_expired(plan, plan.record.layer(memory.name)):
            plan.act(Point(name, Slot.PREVIEW, target, state.token(Slot.PREVIEW)))


def _release_or_nothing(plan: Plan, shown: Shown) -> RevisionId | Nothing | None:
    """Return where a preview route should go with `closePreview`, or None to leave it on `shown`, where it goes now.

    Closing is always safe, so it does not need the workloads.
    """
    current = plan.record.current
    if current is None or must_be_closed(plan.rollout, plan.record):
        return NOTHING
    if _can_answer(plan, current):
        return current
    return None if shown == current else NOTHING


def _preview_target(plan: Plan, name: str, shown: Shown) -> RevisionId | Nothing | None:
    """Return where a router's preview route should go, or None to leave it as it is. `shown` is where it goes now."""
    current = plan.record.current
    stable = plan.record.stable
    state = plan.revisions.get(current) if current is not None else None
    if current is not None and not plan.given_up:
        if _can_answer(plan, current):
            return current
        if shown == current and _has_replicas(plan, current):
            return None  # otherwise a gate would measure the stable revision
    elif state is not None and _keeps_preview(plan, name, state, shown):
        return current
    if stable is not None and plan.available(stable):
        return stable
    if isinstance(shown, Nothing):
        return NOTHING
    return NOTHING if isinstance(shown, str) and not _has_replicas(plan, shown) else None


def _can_answer(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision has an available replica, or one that becomes ready only once it is routed to."""
    state = plan.revisions.get(revision)
    return state is not None and bool(state.available or state.awaiting_traffic)


def _keeps_preview(plan: Plan, name: str, aborted: RevisionState, shown: Shown) -> bool:
    """Return True if an aborted revision has ready replicas, and its scale-down is not due yet.

    The result is False if the router `name` mirrors live requests to its preview, because an abort must stop those.
    """
    if any(router.name == name and router.options.get("mirror") for router in plan.rollout.policy.routers):
        return False
    if not (aborted.replicas and (aborted.ready or aborted.available)) or plan.pending("revision", aborted.id):
        return False
    entry = next((entry for entry in plan.record.retained if entry.revision == aborted.id), None)
    if entry is not None and not entry.drains:  # a rollback has left it
        return False
    if entry is None or entry.since is None or entry.delay_s is None:
        return True
    # An engine whose clock is behind must not undo the move that another engine has just made.
    return not plan.passed(entry.since, entry.delay_s - (0 if shown == aborted.id else CLOCK_SKEW_S))


def _has_replicas(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision has replicas, or is about to be scaled up again."""
    state = plan.revisions.get(revision)
    if state is not None and (state.replicas or state.available):
        return True
    needed = revision == plan.record.stable or (revision == plan.record.current and not plan.given_up)
    known = state is not None or (plan.workloads is not None and plan.workloads.template == revision)
    return needed and known and plan.rollout.replicas > 0


def preview_behind(plan: Plan, revision: RevisionId) -> list[str]:
    """Return the names of the routers whose preview route is not yet confirmed to reach the revision.

    A route is confirmed when the router reports that the change has propagated. If the router cannot report that, it is
    confirmed after a fixed delay (`settleSeconds`). Until then another revision may answer preview requests, and a gate
    would measure the wrong revision. A router that cannot be observed confirms nothing.
    """
    return [
        name
        for name, state in plan.layers
        if plan.rollout.strategy.preview_service and (state is None or state.preview is not None)
        if state is None or state.preview != revision or not _preview_settled(plan, name, state, revision)
    ]


def _preview_settled(plan: Plan, name: str, state: RouterState, revision: RevisionId) -> bool:
    if state.preview_followed is not None:
        return state.preview_followed
    memory = plan.record.layer(f"{name}/preview")
    since = memory.converged_at if memory.on == revision and memory.converged_at else plan.now
    return plan.passed(since, settle_seconds(plan, state))


def in_use(plan: Plan, revision: RevisionId) -> bool:
    """Return True if clients may still be connected to an old revision, or a preview route has yet to leave it."""
    return any(
        state is not None and (state.busy(revision) or _preview_is_leaving(plan, name, state, revision))
        for name, state in plan.layers
    )


def _preview_is_leaving(plan: Plan, name: str, state: RouterState, revision: RevisionId) -> bool:
    memory = plan.record.layer(f"{name}/preview")
    if state.preview == revision:
        return memory.off_since is not None and not plan.passed(memory.off_since, PREVIEW_MOVE_S)
    moved_at = memory.converged_at if revision == plan.record.current else None
    return moved_at is not None and not plan.passed(moved_at, settle_seconds(plan, state))
