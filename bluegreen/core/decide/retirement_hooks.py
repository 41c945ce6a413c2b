"""Runs the `afterRetirement` hooks of a completed release, once no replica of another revision is left.

Such a hook may remove what older revisions need. It therefore runs only for the newest revision, never after a
rollback, and the older revisions are marked as unfit in the same save that starts it. A failure rolls nothing back.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import timedelta

from attrs import evolve

from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import ask, cancel_unwanted, waiting_message
from bluegreen.core.decide.restrictions import why_unfit
from bluegreen.core.decide.traffic import all_followed
from bluegreen.core.gate_names import UNFIT_GATE
from bluegreen.core.gate_order import gates_of
from bluegreen.core.gates import HookGate, No, Stage
from bluegreen.core.record import DueHook, DueHooks, EntryKind, Healthy, UnfitMark
from bluegreen.core.restrictions.removed_hook import RemovedHookGate
from bluegreen.core.retirement import (
    GATE_PREFIX,
    declared_hooks,
    digest,
    due_hooks,
    failed_hook,
    has_pending_hooks,
    is_hook_running,
    scheduled,
    unfinished_hooks,
    unfit_mark,
    unfit_reason,
)
from bluegreen.core.spec import Hook

TERMINATION_POLL_S = 2
"""Seconds between checks whether the old replicas have terminated."""
NEXT_RELEASE_S = 0.1
"""Seconds from saving the last hook's result to the decision that starts a revision that was waiting for it."""


def schedule_hooks(plan: Plan) -> None:
    """Note which hooks belong to the release that has just completed. Its revision has proved that it is not unfit."""
    record = plan.record
    hooks = declared_hooks(plan.rollout)
    newest = max(plan.revisions.values(), key=lambda state: state.ordinal, default=None)
    was_unfit = any(memory.gate == UNFIT_GATE for memory in record.gates)
    is_rollback = record.is_return or newest is None or newest.id != record.current or was_unfit
    plan.remember(unfit=tuple(mark for mark in record.unfit if mark.revision != record.current))
    _store_due(plan, {} if is_rollback else hooks)
    if record.due_hooks and (dropped := [hook.gate for hook in record.due_hooks.hooks if hook.gate not in hooks]):
        why = f"it was removed from the policy before it had succeeded for revision {record.due_hooks.revision}"
        plan.note(EntryKind.SKIPPED, what=f"{EntryKind.SKIPPED} {', '.join(dropped)}", why=why)
    if hooks and is_rollback:
        why = "afterRetirement hooks do not run for an earlier revision, because it may need what they remove"
        plan.note(EntryKind.SKIPPED, what=f"{EntryKind.SKIPPED} {', '.join(hooks)}", why=why)


def _store_due(plan: Plan, hooks: Mapping[str, Hook]) -> None:
    record = plan.record
    assert record.current is not None  # only a release has hooks
    due = tuple(DueHook(name, digest(hooks[name]), hooks[name].deadline_seconds) for name in sorted(hooks))
    plan.remember(due_hooks=DueHooks(record.current, record.attempt, due) if due else None)


def close_hooks(plan: Plan, *, is_retry: bool) -> None:
    """Prepare for a new attempt. The hooks that have not passed stay due for the stable revision.

    A retry runs them as they are declared now.
    """
    record = plan.record
    for name in unfinished_hooks(record):
        plan.note(EntryKind.GATE_FAILED, gate=name, why="cancelled by undo --force")
    if (due := record.due_hooks) is None:
        return
    passed = {memory.gate for memory in record.gates if memory.answer == "yes"}
    left = {hook.gate: hook for hook in due.hooks if hook.gate not in passed and not record.approved(hook.gate)}
    if is_retry:
        _store_due(plan, {name: hook for name, hook in declared_hooks(plan.rollout).items() if name in left})
    else:
        plan.remember(due_hooks=evolve(due, hooks=tuple(left.values())) if left else None)


def resume_hooks(plan: Plan) -> None:
    """Make the hooks of the stable revision due again, now that a later attempt has ended without replacing it."""
    due = plan.record.due_hooks
    if due is not None and due.revision == plan.record.current:
        plan.remember(due_hooks=evolve(due, attempt=plan.record.attempt))


def run_retirement_hooks(plan: Plan) -> None:
    """Run the hooks that are due, in order, and add their state to the status message."""
    if not scheduled(plan.record):
        return
    if has_pending_hooks(plan.rollout, plan.record):
        _advance(plan)
        cancel_unwanted(plan)
        if plan.is_superseded and not unfinished_hooks(plan.record):
            plan.wake(plan.now + timedelta(seconds=NEXT_RELEASE_S))
    if failure := failed_hook(plan.record):
        plan.add_message(f"{failure.gate} failed, but the release is complete and is not rolled back: {failure.why}")
        plan.add_message("use retry to run it again")
    due = due_hooks(plan.rollout, plan.record)
    for name in declared_hooks(plan.rollout):
        if name in scheduled(plan.record) and name not in due:
            plan.add_message(f"hook {name} was changed after the release completed, so it runs after the next one")


def _advance(plan: Plan) -> None:
    """Evaluate the hooks in order. Once an unfit revision is declared, no further hook starts."""
    due = due_hooks(plan.rollout, plan.record)
    has_started = any(memory.gate.startswith(GATE_PREFIX) for memory in plan.record.gates)
    if not (has_started or _only_stable_remains(plan)):
        plan.add_message(f"hook {next(iter(due))} waits until only the stable revision is running")
        return
    declared = gates_of(plan.rollout, Stage.POST_RETIREMENT, with_missing=True)
    stored = scheduled(plan.record)
    unfinished = unfinished_hooks(plan.record)
    is_reverted = plan.workloads is not None and bool(unfit_reason(plan.record, plan.workloads.template))
    gates = (
        *(gate for gate in declared if not isinstance(gate, HookGate)),
        *(RemovedHookGate(name, stored[name].deadline_seconds) for name in unfinished if name not in due),
        *(HookGate(hook) for name, hook in due.items() if name in unfinished or not is_reverted),
    )
    if (waiting := ask(plan, Stage.POST_RETIREMENT, gates)) is None:
        return
    gate, answer = waiting
    if isinstance(answer, No):
        plan.note(EntryKind.GATE_FAILED, gate=gate.name, why=answer.reason)
        return
    plan.add_message(waiting_message(gate, answer.reason))
    if is_hook_running(plan.record):
        _mark_unfit(plan, gate.name)
    if plan.is_superseded:
        plan.add_message("the next release starts when the hook has finished")


def _only_stable_remains(plan: Plan) -> bool:
    """Return True if the stable revision is serving, and no other has a replica or can get traffic back."""
    record = plan.record
    stable = record.stable
    if plan.workloads is None or stable is None or plan.workloads.template != stable:
        return False
    if record.previous or record.retained or record.outstanding or not all_followed(plan, stable):
        return False
    if plan.workloads.running_besides(stable):
        plan.wake(plan.now + timedelta(seconds=TERMINATION_POLL_S))
        return False
    return bool(plan.available(stable)) or not plan.rollout.replicas


def _mark_unfit(plan: Plan, hook: str) -> None:
    """Mark every older revision as unfit. One that is already marked keeps its first cause."""
    current = plan.record.current
    if current is None or current not in plan.revisions:
        return
    older = sorted(state.id for state in plan.revisions.values() if state.ordinal < plan.revisions[current].ordinal)
    plan.remember(unfit=tuple(unfit_mark(plan.record, old) or UnfitMark(old, hook, current) for old in older))


def report_unfit(plan: Plan) -> None:
    """Add a warning to the status message while an unfit revision is being released."""
    if not isinstance(plan.record.phase, Healthy) and (reason := why_unfit(plan)):
        plan.add_message(reason)
