"""Says which hooks an attempt must run or let finish, and when one may start. Checks can be skipped; work cannot."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gates import HOOK_STAGES, Gate, HookGate, MoveHookGate, Stage
from bluegreen.core.hook_runs import final_outcome, follows_move, has_passed, point_of, running_hooks
from bluegreen.core.python_gates import StandInGate
from bluegreen.core.record import GateMemory, Promoting, WaiverKind, has_ended, waiver_kind
from bluegreen.core.restrictions.removed_hook import RemovedHookGate
from bluegreen.core.spec import Hook, HookPoint, OnDeadline, OnHookFailure


def are_hooks_unknown(plan: Plan) -> bool:
    """Return True if the rollout's own policy cannot be read. A gate then stands in at every stage."""
    return any(isinstance(gate, StandInGate) and gate.stage is Stage.ON_ABORT for gate in plan.rollout.gates)


def hook_gates(plan: Plan) -> dict[str, HookGate]:
    """Return the gates of the declared hooks by name. An `always` hook cannot fail or hold a return."""
    is_return = plan.record.is_return
    gates = (HookGate(_harmless(hook) if hook.always and is_return else hook) for hook in plan.rollout.policy.hooks)
    return {gate.name: gate for gate in gates}


def move_gates(plan: Plan) -> tuple[MoveHookGate, ...]:
    """Return the `always` hooks that are due, as gates that run outside a promotion."""
    move = plan.record.move
    if move is None:
        return ()
    return tuple(
        MoveHookGate(_harmless(gate.hook), move) for name, gate in hook_gates(plan).items() if name in move.due
    )


def _harmless(hook: Hook) -> Hook:
    return evolve(hook, on_failure=OnHookFailure.CONTINUE, on_deadline=OnDeadline.CONTINUE)


def started_hooks(plan: Plan) -> tuple[Gate, ...]:
    """Return the gates of the hooks that must be left to finish, or whose result has just arrived.

    They need not be declared any more. `retirement_hooks` follows the `afterRetirement` hooks.
    """
    record = plan.record
    running = running_hooks(record)
    return tuple(
        _started_gate(plan, memory, point)
        for memory in record.gates
        if not memory.answer and (point := point_of(memory.gate)) and _may_finish(plan, memory.gate, point)
        if memory.gate in running or final_outcome(record, memory.gate)
    )


def _may_finish(plan: Plan, name: str, point: HookPoint) -> bool:
    record = plan.record
    if any(gate.name == name for gate in plan.rollout.gates):  # a custom gate may have any name
        return False
    if follows_move(name) or point is HookPoint.ON_ABORT:
        return True
    if has_ended(record) or (isinstance(record.phase, Promoting) and point is not HookPoint.AFTER_PROMOTION):
        return False
    is_always = record.move is not None and name in record.move.due
    return is_always or not (record.is_return and record.waived())


def _started_gate(plan: Plan, memory: GateMemory, point: HookPoint) -> Gate:
    """Return the gate of a started hook. A new declaration waits for the deadline with which the hook started."""
    gate = {**hook_gates(plan), **{gate.name: gate for gate in move_gates(plan)}}.get(memory.gate)
    if gate is None:
        deadline_s = memory.deadline_seconds or Hook("", point, "").deadline_seconds
        is_harmless = not (plan.is_superseded or point is HookPoint.ON_ABORT) or follows_move(memory.gate)
        return RemovedHookGate(memory.gate, deadline_s, HOOK_STAGES[point], is_harmless)
    if not plan.is_superseded:
        return gate
    hook = gate.hook
    on_deadline = OnDeadline.ABORT if hook.on_deadline is OnDeadline.HOLD else hook.on_deadline
    deadline_s = memory.deadline_seconds or hook.deadline_seconds
    return evolve(gate, hook=evolve(hook, deadline_seconds=deadline_s, on_deadline=on_deadline))


def unwaived_hooks(plan: Plan, stage: Stage) -> list[str]:
    """Return the hooks of `stage` that an attempt must pass although it skips its gates."""
    record = plan.record
    waiver = record.waived()
    assert waiver is not None  # any other attempt runs all hooks
    names = [memory.gate for memory in record.gates if memory.answer == "no"]
    if stage is Stage.PRE_PREVIEW and waiver.kind is WaiverKind.PROMOTE_FULL and not record.is_return:
        names += [name for name in preview_hooks(plan) if name not in (*waiver.passed_hooks, *waiver.failed_hooks)]
    if waiver_kind(record) is WaiverKind.FIRST_DEPLOYMENT:  # its retry moves no traffic, but must repeat a failed hook
        names += [name for name, gate in hook_gates(plan).items() if gate.hook.always]
    elif record.move and not (record.is_return and are_hooks_unknown(plan)):
        names += record.move.due
    unpassed = (name for name in names if not (are_hooks_unknown(plan) and has_passed(record, name)))
    return [name for name in unpassed if (point := point_of(name)) and HOOK_STAGES[point] is stage]


def preview_hooks(plan: Plan) -> tuple[str, ...]:
    """Return the names of the `beforePreview` hooks. While the policy cannot be read, those in the record count."""
    if are_hooks_unknown(plan):
        return plan.record.preview_hooks
    return tuple(name for name, gate in hook_gates(plan).items() if gate.stage is Stage.PRE_PREVIEW)


def hook_in_the_way(plan: Plan, name: str) -> str:
    """Return the hook that must end, or confirm its cancellation, before the hook `name` starts. Return "" if none.

    Only the `onAbort` hooks of one attempt run together.
    """
    record = plan.record
    running = running_hooks(record)
    for key in record.asked:
        is_running = key.attempt == record.attempt and key.run in running
        is_peer = key.run == name or point_of(key.run) is point_of(name) is HookPoint.ON_ABORT
        if point_of(key.run) and not (is_running and is_peer):
            return key.run
    return ""
