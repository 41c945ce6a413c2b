"""Adds to the status message where the traffic is, what is wrong, and what an operator can do about it.

Each fact that code needs is also set in `Plan.findings`, so that no code has to read the message.
"""

from __future__ import annotations

from datetime import UTC

from bluegreen.core.actions import failure_text, router_names
from bluegreen.core.commands import fast_track_reason
from bluegreen.core.decide.connection_draining import is_unserved
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.traffic import stranded
from bluegreen.core.outages import (
    is_lost,
    lost_revision_text,
    missing_port_text,
    unknown_live_revision,
    unserved_routers,
)
from bluegreen.core.record import Degraded, Healthy, Rollback, is_promoted, rejection_of, scale_down_at
from bluegreen.core.record.stable_order import is_earlier
from bluegreen.core.snapshot import Unobserved
from bluegreen.core.spec import RevisionId
from bluegreen.core.standing import unconfirmed_probes
from bluegreen.core.undo import fallback_of, has_stable_died

FAILING_S = 2
"""Seconds for which an action must have been failing before the status message names it."""
_RETRY = "Use retry to start a new attempt, or release a fix"


def frozen_message(phase: Degraded) -> str:
    """Return the message of a release that has failed and keeps the live traffic."""
    return (
        f"{phase.why}; the release is frozen: traffic is not rolled back, and both revisions are kept. "
        "Use abort to roll back, or promote --full to accept the new revision"
    )


def report_rollback(plan: Plan, phase: Degraded) -> None:
    """Set the message of a failed attempt: its cause, where the traffic is, and what to do next."""
    stable = plan.record.stable
    if stable is None:
        plan.set_message(f"{phase.why}; there is no stable revision to roll back to{_way_forward(plan)}")
        return
    rollback, outage, text = _whereabouts(plan, stable)
    plan.set_message(f"{phase.why}; {text}")
    plan.found(rollback=rollback, outage=outage)


def _way_forward(plan: Plan) -> str:
    """Say what the operator can do after a failure without a stable revision. After a restore, that may be urgent."""
    if plan.record.waived() or not unserved_routers(plan.rollout, plan.snapshot):
        return f". {_RETRY}"
    return (
        ", so live traffic reaches no replica. Restore the stable revision, release a fix, "
        f"or use promote --full to send traffic to revision {plan.record.current}"
    )


def _whereabouts(plan: Plan, stable: RevisionId) -> tuple[Rollback, bool, str]:
    """Return how far the rollback has come, whether to report an outage, and the words for that."""
    current = plan.record.current
    promote_full = f"Use promote --full to send traffic to revision {current}"
    way_out = _undo_advice(plan) or promote_full
    off = {name: state for name, state in plan.layers if state is None or state.active != stable}
    routers = router_names(off)
    is_down = plan.workloads is not None and not plan.available(stable)
    if lost := lost_revision_text(plan.rollout, plan.record, plan.snapshot):
        return Rollback.BLOCKED, True, lost
    if is_down and unknown_live_revision(plan.snapshot):  # users are served, so nothing should be forced
        text = f"revision {stable} has nothing available, so traffic is not rolled back to it. {_RETRY}"
        return Rollback.BLOCKED, True, text
    if not off and is_down and plan.rollout.replicas:
        text = f"live traffic is routed to revision {stable}, which has nothing available. {way_out}"
        return Rollback.BLOCKED, True, text
    if not off and plan.rollout.replicas and (port := missing_port_text(plan.snapshot, plan.record)):
        return Rollback.BLOCKED, True, f"live traffic is routed to revision {stable}, but {port}"
    if not off:
        return Rollback.DONE, False, f"{_switched_back(plan, stable)}. {_RETRY}"
    if plan.workloads is None:
        text = f"cannot observe the workloads; the rollback to revision {stable} is not confirmed on {routers}"
        return Rollback.BLOCKED, False, text
    if plan.undo_target:
        return Rollback.SWITCHING, False, f"traffic returns to revision {plan.undo_target} once that has started"
    if not is_down and rejection_of(plan.record, stable):
        text = f"traffic does not return to the undone revision {stable}. Use undo, or release a fix"
        return Rollback.BLOCKED, False, text
    if not is_down:
        return Rollback.SWITCHING, False, f"rolling traffic back to revision {stable} (waiting for {routers})"
    active = {state.active for state in off.values() if state and isinstance(state.active, str)}
    if running := ", ".join(sorted(f"revision {revision}" for revision in active if plan.available(revision))):
        down = "was deleted and has" if is_lost(stable, plan.snapshot) else "has"
        text = (
            f"revision {stable} {down} nothing available, so traffic on {routers} stays on {running}. "
            f"Use promote --full to send all traffic to revision {current}"
        )
        return Rollback.BLOCKED, True, text
    neither = f"neither revision {stable} nor the revision that is active on {routers} has available replicas"
    if plan.available(current):
        return Rollback.BLOCKED, True, f"{neither}. {promote_full}"
    return Rollback.BLOCKED, True, f"{neither}; holding still: traffic is not moved, and both revisions are kept"


def _switched_back(plan: Plan, stable: RevisionId) -> str:
    """Say where the traffic is once every router routes to `stable`. A probe may still show otherwise."""
    if not plan.rollout.replicas:
        return f"traffic is routed to revision {stable}, but spec.replicas is 0"
    if names := unconfirmed_probes(plan.rollout, plan.record):
        return f"traffic was switched to revision {stable}, which the probe of {router_names(names)} has not confirmed"
    return f"all traffic is on revision {stable}"


def awaited_route(plan: Plan, stable: RevisionId) -> str:
    """Say what happens until `stable` has all live traffic. That is a rollback only if another revision has some."""
    if set(plan.record.may_show) - {stable}:
        return f"rolling traffic back to revision {stable}"
    return f"waiting for revision {stable} to be available and to have all live traffic"


def report_open_connections(plan: Plan) -> None:
    """After a rollback, say until when the revision that lost its traffic can be reached on connections that are open.

    A switch, such as that of a Service's selector, affects only new connections.
    """
    record = plan.record
    if not (plan.given_up or record.is_return):
        return
    for revision in (entry.revision for entry in record.retained if entry.drains):
        if _was_rolled_back(plan, revision) and _may_have_clients(plan, revision):
            due = scale_down_at(record, revision)
            when = f"is due at {due.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC or later" if due else "is not scheduled"
            plan.add_message(f"open connections can reach revision {revision} until its scale-down, which {when}")


def _was_rolled_back(plan: Plan, revision: RevisionId) -> bool:
    """Return True if the revision had live traffic, and lost it to a rollback instead of to a later release."""
    if is_unserved(plan, revision) or revision in (*plan.record.may_show, *plan.record.proven):
        return False
    return revision == plan.record.current or not is_earlier(plan.record.stable_order, revision)


def _may_have_clients(plan: Plan, revision: RevisionId) -> bool:
    return any(state and (state.in_flight is None or state.busy(revision)) for _, state in plan.layers)


def report_stranded(plan: Plan, stable: RevisionId, advice: str = "") -> None:
    """Add a note, followed by `advice`, if a rollback is blocked because the stable revision has nothing available."""
    if why := stranded(plan, stable):
        plan.add_message(why + advice)
        plan.found(outage=True)


def report_outage(plan: Plan) -> None:
    """Add a note to the status message if live traffic is routed to a revision that lacks replicas or a port.

    Do nothing after a failed attempt, whose message already says where the traffic is.
    """
    if plan.workloads is None or plan.rollout.replicas == 0 or plan.given_up:
        return
    if port := missing_port_text(plan.snapshot, plan.record):
        plan.add_message(f"live traffic is refused: {port}")
        plan.found(outage=True)
    down: dict[RevisionId, list[str]] = {}
    for name, state in plan.layers:
        if state and isinstance(state.active, str) and not plan.available(state.active):
            down.setdefault(state.active, []).append(name)
    if not down or unknown_live_revision(plan.snapshot):
        return
    notes = []
    for dead, names in down.items():
        is_own = dead in plan.revisions or dead == plan.record.stable
        scope = "" if is_own else " in this rollout"  # after a rename, the old rollout's replicas serve
        advice = f". {_undo_advice(plan)}" if dead == plan.record.stable and _undo_advice(plan) else ""
        notes.append(f"revision {dead} (active on {router_names(names)}) has nothing available{scope}{advice}")
    plan.add_message(lost_revision_text(plan.rollout, plan.record, plan.snapshot) or "; ".join(notes))
    plan.found(outage=True)


def _undo_advice(plan: Plan) -> str:
    """Advise `undo` if the stable revision has died, and that command would go back to the one before it."""
    earlier = fallback_of(plan.record)
    if plan.record.outage is None or plan.workloads is None or earlier is None:
        return ""
    has_died = has_stable_died(plan.record, plan.workloads, earlier)
    return f"Use undo to roll back to revision {earlier}" if has_died else ""


def report_recreation(plan: Plan) -> None:
    """During an outage, record that the deleted stable revision is being created again from this process's memory."""
    stable = plan.record.stable
    if not plan.findings.outage or plan.workloads is None:
        return
    if stable in plan.workloads.restorable and stable != plan.workloads.template:
        plan.found(recreating=stable)


def report_fast_track(plan: Plan) -> None:
    """Add a note to the status message if gates and hooks are being skipped for a rollback to a recent revision."""
    if (why := fast_track_reason(plan.record)) and not isinstance(plan.record.phase, Healthy | Degraded):
        plan.add_message(why)


def report_undo(plan: Plan) -> None:
    """Add a note if the undone revision still has traffic, and the message is about another attempt than the undo's."""
    stable = plan.record.stable
    target = plan.undo_target
    if target not in (None, stable) and stable in plan.record.may_show and not is_promoted(plan.record):
        plan.add_message(f"revision {stable} is undone, and revision {target} replaces it once it has started")


def report_mistakes(plan: Plan) -> None:
    """Add the actions that keep failing, and any unexpected exceptions from adapters, to the status message.

    An unexpected exception is probably a bug in the adapter, whose author will look at the status message first.
    """
    seen = plan.snapshot.workloads
    errors = list[str]()
    if plan.workloads and plan.workloads.note:
        errors.append(plan.workloads.note)
        plan.found(backend_retries=True)
    if isinstance(seen, Unobserved) and seen.unexpected:
        errors.append(f"unexpected error from the workloads: {seen.error}")
    for layer in plan.snapshot.layers:
        if isinstance(layer.seen, Unobserved) and layer.seen.unexpected:
            errors.append(f"unexpected error from router {layer.name}: {layer.seen.error}")
    for failure in plan.snapshot.troubles:
        # `passed` schedules the next decision, so it is called whatever the message says.
        is_due = failure.unexpected or failure.permanent or plan.passed(failure.since, FAILING_S)
        is_repeated = not failure.unexpected and failure.error in plan.record.phase.message
        if is_due and not is_repeated:
            errors.append(failure_text(failure))
    for error in errors:
        plan.add_message(error)
