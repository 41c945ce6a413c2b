"""Keeps the next attempt waiting until the hooks of the current one have ended."""

from __future__ import annotations

from bluegreen.core.decide.always_hooks import are_always_hooks_due
from bluegreen.core.decide.decision import Plan
from bluegreen.core.decide.gates import after_abort_pending, missing_abort_gates
from bluegreen.core.decide.hook_rules import started_hooks
from bluegreen.core.hook_runs import point_of
from bluegreen.core.record import Promoting, WaiverKind, has_ended, requests_full_promotion, waits_aborted
from bluegreen.core.retirement import unfinished_hooks
from bluegreen.core.spec import RevisionId
from bluegreen.core.undo import is_return


def returns(plan: Plan) -> bool:
    """Return True if the next attempt is a return."""
    return is_return(plan.record, plan.workloads) if plan.workloads else plan.record.is_return


def must_wait_for_hooks(plan: Plan, template: RevisionId, *, had_hooks: bool) -> bool:
    """Return True if the attempt for `template` cannot start yet. Traffic is rolled back meanwhile, if it has to be.

    `had_hooks` says whether a hook was running when this decision began. A failed attempt is saved with its result.
    """
    record = plan.record
    if unfinished_hooks(record) and plan.rollout.forced_revision != template:
        return True  # only a forced undo interrupts an afterRetirement hook; any other rollback would be held anyway
    if not plan.given_up:
        return bool(started_hooks(plan)) and not returns(plan)
    is_full = requests_full_promotion(record)
    if is_full and returns(plan):
        return False
    if had_hooks or after_abort_pending(plan, only_hooks=is_full):
        return True
    if is_full or returns(plan):
        return False
    return bool(missing_abort_gates(plan)) or are_always_hooks_due(plan, record.stable)


def note_queued(plan: Plan, template: RevisionId | None, *, waits: bool) -> None:
    """Store which revision `waits`, so that an abort can call it off. A return is never called off."""
    record = plan.record
    queued = template if waits and template != record.current and not returns(plan) else None
    is_aborted = waits_aborted(record, template) and not record.request  # a declaration or a retry withdraws the abort
    called_off = record.called_off if is_aborted else None
    if plan.workloads is not None and (queued, called_off) != (record.queued, record.called_off):
        plan.remember(queued=queued, called_off=called_off)


def report_hooks(plan: Plan) -> None:
    """Add to the message which hook delays the next attempt or promote-full, and which failed hook is not repeated."""
    record = plan.record
    waiver = None if has_ended(record) else record.waived()
    is_full = waiver is not None and waiver.kind is WaiverKind.PROMOTE_FULL
    if waits_aborted(record, record.queued):
        plan.add_message(f"the release of revision {record.queued}, which was waiting, is aborted")
        will_complete = record.current == record.stable or (waiver and isinstance(record.phase, Promoting))
        if not (will_complete or has_ended(record)):
            plan.add_message(f"revision {record.current} stays superseded unless it is declared again")
    elif record.queued or record.request or is_full:
        waiter = f"revision {record.queued}" if record.queued else "the release"
        for gate in started_hooks(plan):
            plan.add_message(f"{waiter} waits for hook {gate.name} (approve --gate {gate.name} cancels the hook)")
    for key in record.asked if record.is_return else ():
        if point_of(key.run) and key.attempt != record.attempt:
            plan.add_message(f"cancelling hook {key.run} of revision {key.revision}")
    for name in waiver.failed_hooks if waiver else ():
        plan.add_message(f"hook {name} has failed for this revision, and promote --full does not repeat it")
