"""Makes the `always` hooks due when all routers have settled on another revision, and runs them after a rollback.

In a promotion, they are among the post-promotion gates.
"""

from __future__ import annotations

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask
from bluegreen.core.decide.hook_rules import are_hooks_unknown, hook_gates, move_gates
from bluegreen.core.decide.traffic import followed, settled
from bluegreen.core.gates import Stage
from bluegreen.core.hook_runs import final_outcome
from bluegreen.core.record import TrafficMove
from bluegreen.core.spec import RevisionId


def note_move(plan: Plan, target: RevisionId) -> None:
    """Make the `always` hooks due, if all routers have settled on `target` and last did so on another revision."""
    if are_hooks_unknown(plan):
        return
    names = tuple(name for name, gate in hook_gates(plan).items() if gate.hook.always)
    if not names and plan.record.move is None:
        return
    move = plan.record.move or TrafficMove(plan.record.stable)
    if move.revision != target and all(settled(plan, name, state, target) for name, state in plan.layers):
        move = TrafficMove(target, move.number + 1, names)
    if move != plan.record.move:
        plan.remember(move=move)


def run_always_hooks(plan: Plan, live: RevisionId) -> str:
    """Run the `always` hooks for the revision that has the traffic back. Return what they wait for, or "" if done."""
    note_move(plan, live)
    if not are_always_hooks_due(plan, live):
        return ""
    move = plan.record.move
    if move is None or move.revision != live:
        return f"the afterPromotion hooks with always: true run when all routers have settled on revision {live}"
    waiting = ask(plan, Stage.POST_PROMOTION, move_gates(plan))
    return waiting[1].reason if waiting else ""


def are_always_hooks_due(plan: Plan, live: RevisionId | None) -> bool:
    """Return True if an `always` hook has yet to finish for `live`, which has the traffic or is getting it back.

    A router that misses its deadline ends the wait, because the rollback may need an `onAbort` hook or a new release.
    """
    move = plan.record.move
    if move is None or live is None or not any(hook.always for hook in plan.rollout.policy.hooks):
        return False
    if move.revision == live:
        return bool(move_gates(plan))
    behind = (plan.record.layer(name) for name, state in plan.layers if not followed(plan, name, state, live))
    deadline_s = plan.rollout.policy.layer_deadline_seconds
    return not any(plan.passed(router.off_since or plan.now, deadline_s) for router in behind)


def report_always_hooks(plan: Plan) -> None:
    """Add to the message which `always` hooks have failed for the latest move, if that could not fail the attempt."""
    record = plan.record
    if (move := record.move) is None:
        return
    declared = [name for name, gate in hook_gates(plan).items() if gate.hook.always]
    names = [f"{name}.{move.number}" for name in declared]
    if record.is_return and move.revision == record.current:
        names += declared
    for memory in (memory for memory in record.gates if memory.gate in names):
        outcome = final_outcome(record, memory.gate)
        if memory.late or (outcome and outcome.error):
            plan.add_message(f"hook {memory.gate} failed for the live revision {move.revision}: do its work by hand")
