"""The handlers of the rollout phases. Each updates the status message or moves the rollout to another phase."""

from __future__ import annotations

from typing import assert_never

from bluegreen.core.actions import router_names
from bluegreen.core.decide.advice import frozen_message, report_rollback, report_stranded
from bluegreen.core.decide.always_hooks import note_move, run_always_hooks
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import (
    after_abort_pending,
    ask,
    ask_after_abort,
    failure_message,
    reason_of,
    waiting_message,
)
from bluegreen.core.decide.progressing_phase import progressing
from bluegreen.core.decide.refusals import (
    concerns_router,
    postpone_deadline,
    refusal,
    refused_backend,
    refused_port,
    unanswered_routers,
)
from bluegreen.core.decide.release_lifecycle import complete, fail, fall_back
from bluegreen.core.decide.restrictions import restrictions
from bluegreen.core.decide.retirement_hooks import schedule_hooks
from bluegreen.core.decide.rollback_window import has_died
from bluegreen.core.decide.suspension import SUSPENDED, resume_analysis, suspend_analysis
from bluegreen.core.decide.timekeeping import in_time
from bluegreen.core.decide.traffic import (
    all_followed,
    bring_back,
    end_all_pending,
    end_pending,
    followed,
    hold,
    point,
    settled,
    track,
)
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import No, Stage, WaitUntil
from bluegreen.core.record import (
    RECOVERING,
    Degraded,
    Healthy,
    Paused,
    Progressing,
    Promoting,
    Reason,
    WaiverKind,
    is_rollback,
    rejection_of,
    waiver_kind,
)
from bluegreen.core.snapshot import ActionFailure, RouterState, Unobserved
from bluegreen.core.spec import RevisionId


def run_phase(plan: Plan) -> None:
    """Run the handler of the rollout's current phase. If it enters another phase, run that phase's handler too."""
    visited: list[type] = []
    while type(plan.record.phase) not in visited:
        visited.append(type(plan.record.phase))
        match plan.record.phase:
            case Progressing() | Paused():
                progressing(plan)
            case Promoting():
                promoting(plan)
            case Healthy():
                healthy(plan)
            case Degraded():
                degraded(plan)
            case _:
                assert_never(plan.record.phase)


def promoting(plan: Plan) -> None:
    """Handle the Promoting phase: switch the routers one at a time, then evaluate the post-promotion gates.

    Each switch must take effect before the next router is switched.
    """
    current = plan.record.current
    stable = plan.record.stable
    assert current is not None  # every attempt has a revision
    plan.preparing = True
    track(plan, current, in_turn=True)
    note_move(plan, current)
    if _is_suspended(plan, current):
        _suspend_promotion(plan, current)
        return
    resume_analysis(plan)
    if plan.record.dead_since:
        plan.remember(dead_since=None)
    moved = any(state is not None and state.active == current for _, state in plan.layers)
    is_undo = is_rollback(plan.record) and rejection_of(plan.record, stable) is not None
    # An undo keeps the traffic that it has moved, so it cannot fail before its switch has landed or is cancelled.
    may_have_moved = is_undo and not moved and plan.pending_layers()
    if plan.workloads is not None and plan.available(current) == 0 and not may_have_moved:
        why = f"revision {current} has nothing available: its replicas became unavailable during promotion"
        if moved and is_undo:
            _keep_rolling_back(plan, current, Reason.NOT_AVAILABLE, why)
        else:
            fail(plan, Reason.NOT_AVAILABLE, why, may_freeze=moved)
        return
    if not moved and _is_refused_before_switch(plan, current):
        plan.reset_router_deadlines()
        plan.enter(Progressing(current, plan.now))
    elif moved or not (_is_held(plan, current) or _awaits_later_routers(plan, current)):
        _switch_routers(plan, current, stable, moved=moved)


def _is_refused_before_switch(plan: Plan, current: RevisionId) -> bool:
    """Return True if a router refuses the revision or it lacks a port, and no switch has been requested yet.

    Replicas can be available before the router has answered. The release must then wait, as it does with slower ones.
    """
    has_started = plan.pending_layers() or _had_traffic(plan, current)
    return not has_started and bool(refused_backend(plan, current, wholly=False) or refused_port(plan, current))


def _is_held(plan: Plan, current: RevisionId) -> bool:
    """Evaluate the restrictions again before the first router moves. Return True if one no longer passes.

    A switch that was already requested is cancelled. If it takes effect first, the promotion continues.
    """
    gates = restrictions(plan)
    results = plan.record.gates
    if not gates or _had_traffic(plan, current) or (waiting := ask(plan, Stage.PRE_PROMOTION, gates)) is None:
        return False
    gate, answer = waiting
    plan.reset_router_deadlines()
    if isinstance(answer, No) or not plan.pending_layers():
        plan.enter(Progressing(current, plan.now))
        return True
    plan.remember(gates=results)  # they justify the requested switch until it is cancelled
    end_all_pending(plan)
    plan.set_message(f"the traffic switch is on hold; {waiting_message(gate, answer.reason)}")
    return True


def _awaits_later_routers(plan: Plan, current: RevisionId) -> bool:
    """Hold the first switch while a later router may still refuse the revision, which would then need a rollback."""
    stable = plan.record.stable
    if stable is None or not (names := unanswered_routers(plan, current)):
        return False
    plan.reset_router_deadlines()
    bring_back(plan, stable)
    plan.set_message(f"waiting for {router_names(names)} to add revision {current}")
    return True


def _had_traffic(plan: Plan, current: RevisionId) -> bool:
    """Return True if the record shows that this promotion has moved traffic, although no router shows that now."""
    later_gates = {gate.name for gate in gates_of(plan.rollout, Stage.POST_PROMOTION)}
    is_confirmed = any(plan.record.layer(name).on == current for name, _ in plan.layers)
    return is_confirmed or any(memory.gate in later_gates for memory in plan.record.gates)


def _switch_routers(plan: Plan, current: RevisionId, stable: RevisionId | None, *, moved: bool) -> None:
    for name, state in plan.layers:
        if _has_switched(plan, name, state, current):
            continue
        if why := _switch_failure(plan, name, refusal(plan, name, state, current), moved=moved):
            _fail_switch(plan, current, why)
            return
        message = f"switching router {name} to revision {current}" if state else f"cannot observe router {name}"
        plan.enter(Promoting(current, plan.record.phase.since, message))
        if state is not None and state.active != current and plan.available(current) >= max(plan.rollout.replicas, 1):
            point(plan, name, state, current, wholly=True)
        elif state is not None:
            end_pending(plan, name, state)
        if stable is not None:
            bring_back(plan, stable, empty_only=True, but=name)  # the other routers must serve until their turn
        return
    _ask_after_promotion(plan, current)


def _fail_switch(plan: Plan, current: RevisionId, why: str) -> None:
    """Fail the promotion, unless it is a rollback. That keeps the routers that have moved, and tries the rest."""
    if is_rollback(plan.record):
        _keep_rolling_back(plan, current, Reason.LAYER_DEADLINE, why)
    else:
        fail(plan, Reason.LAYER_DEADLINE, why)


def _keep_rolling_back(plan: Plan, current: RevisionId, reason: Reason, why: str) -> None:
    """Make the revision of a rollback stable in mid-promotion. A failure would send the traffic to the one it left."""
    fall_back(plan, current, reason, why)
    plan.enter(Progressing(current, plan.now))


def _is_suspended(plan: Plan, current: RevisionId) -> bool:
    """Return True if the promotion must wait because the rollout is scaled to zero, or has no replica again yet.

    A traffic switch that has started is finished first, because replicas are not scaled down during a switch.
    """
    is_empty = not plan.available(current) or plan.pending("revision", current)
    if plan.rollout.replicas:
        return is_empty and plan.record.findings.suspended
    return is_empty or (_has_post_gates(plan) and all_followed(plan, current))


def _has_post_gates(plan: Plan) -> bool:
    if plan.record.waived():
        return any(hook.always for hook in plan.rollout.policy.hooks)
    return bool(gates_of(plan.rollout, Stage.POST_PROMOTION))


def _suspend_promotion(plan: Plan, current: RevisionId) -> None:
    """Hold the promotion, without running its gates or deadlines.

    Fail the attempt if only the stable revision comes back, because a rollback then ends the outage.
    """
    suspend_analysis(plan, Stage.POST_PROMOTION)
    plan.reset_router_deadlines()
    end_all_pending(plan)
    message = f"the promotion of revision {current} is {SUSPENDED}, and continues when it has replicas"
    plan.enter(Promoting(current, plan.record.phase.since, message))
    plan.found(suspended=True)
    if why := has_died(plan, current, plan.record.stable):
        fail(plan, Reason.DIED, why, may_freeze=True)


def _has_switched(plan: Plan, name: str, state: RouterState | None, current: RevisionId) -> bool:
    """Return True if the router `name` has switched to the new revision (`current`), so the promotion can continue.

    Normally the switch must also have had time to reach clients. Without that wait, a post-promotion gate could measure
    the old revision.

    The wait is skipped for the last router if there are no post-promotion gates. It is then enough that the router
    reports the switch as applied, because completing the release scales down no revision that is still needed.
    """
    nothing_follows = name == plan.layers[-1][0] and not _has_post_gates(plan)
    return followed(plan, name, state, current) if nothing_follows else settled(plan, name, state, current)


def _switch_failure(plan: Plan, name: str, refused: ActionFailure | None, *, moved: bool) -> str:
    """Return why the promotion fails at a router that has not switched yet, or "" to keep waiting."""
    if refused and not moved and waiver_kind(plan.record) is WaiverKind.FAST_TRACK:
        postpone_deadline(plan, name)  # failing would scale down the revision that the operator needs
        return ""
    if refused:
        return f"router {name} cannot be switched: {refused.error}"
    off_since = plan.record.layer(name).off_since or plan.now
    is_in_time = in_time(plan, off_since, plan.rollout.policy.layer_deadline_seconds)
    return "" if is_in_time else _router_timeout_message(plan, name)


def _router_timeout_message(plan: Plan, name: str) -> str:
    seen = next(layer.seen for layer in plan.snapshot.layers if layer.name == name)
    errors = [failure.error for failure in plan.snapshot.troubles if concerns_router(failure, name)]
    detail = seen.error if isinstance(seen, Unobserved) else "; ".join(errors) or seen.value.note
    problem = "could not be observed" if isinstance(seen, Unobserved) else "did not confirm the switch"
    message = f"router {name} {problem} within {plan.rollout.policy.layer_deadline_seconds} s"
    return f"{message} ({detail})" if detail else message


def _ask_after_promotion(plan: Plan, current: RevisionId) -> None:
    """Evaluate the post-promotion gates, and complete or fail the attempt.

    The phase stays Promoting while a gate is pending. Paused is used only before traffic has moved.
    """
    if rejection_of(plan.record, current):  # the attempt of its `undo` starts once the workloads can be read
        plan.set_message(f"revision {current} was undone, and the rollback has yet to start")
        return
    if (waiting := ask(plan, Stage.POST_PROMOTION)) is None:
        complete(plan)
        schedule_hooks(plan)
        return
    gate, answer = waiting
    if isinstance(answer, No):
        fail(plan, reason_of(plan, gate), failure_message(gate, answer.reason), may_freeze=True)
        return
    message = f"all traffic is on revision {current}; {waiting_message(gate, answer.reason)}"
    until = answer.when if isinstance(answer, WaitUntil) else None
    plan.enter(Promoting(current, plan.record.phase.since, message, answer.pause, gate.name, until))


def healthy(plan: Plan) -> None:
    """Handle the Healthy phase: keep every router on the stable revision."""
    stable = plan.record.stable
    assert stable is not None  # Healthy always has a stable revision
    plan.preparing = True
    track(plan, stable)
    bring_back(plan, stable)
    unobserved = [f"router {name}" for name, state in plan.layers if state is None]
    unobserved += ["the workloads"] if plan.workloads is None else []
    plan.set_message(f"cannot observe {', '.join(unobserved)}, so scale-downs are on hold" if unobserved else "")
    report_stranded(plan, stable)
    plan.add_message(run_always_hooks(plan, stable))


def degraded(plan: Plan) -> None:
    """Handle the Degraded phase: roll traffic back as soon as the stable revision has enough available replicas.

    There are two exceptions. If the release is frozen (`onFailure: freeze`), traffic stays where it is. If the attempt
    can still recover, for example after a missed progress deadline, it is handled like the Progressing phase.
    """
    phase = plan.record.phase
    assert isinstance(phase, Degraded)  # `run_phase` calls this for Degraded only
    if phase.reason in RECOVERING:
        progressing(plan)
        return
    if phase.reason is Reason.FROZEN:
        plan.preparing = True
        assert plan.record.current is not None  # every attempt has a revision
        hold(plan, plan.record.current)
        plan.set_message(frozen_message(phase))
        if all_followed(plan, plan.record.current):
            plan.add_message(run_always_hooks(plan, plan.record.current))
        return
    stable = plan.record.stable
    pending_hook = ""
    if stable is not None:
        track(plan, stable)
        pending_hook = run_always_hooks(plan, stable)
    pending_gates = ask_after_abort(plan, may_start_hooks=not pending_hook)
    if stable is not None:
        bring_back(plan, stable)
    report_rollback(plan, phase)
    plan.add_message(pending_hook)
    plan.add_message(pending_gates)
    plan.found(hooks_due=bool(pending_hook) or after_abort_pending(plan, only_hooks=True))
