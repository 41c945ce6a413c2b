"""Reads from the record which hooks are running, and which have a result."""

from __future__ import annotations

from typing import Final

from bluegreen.core.record import Record, is_given_up
from bluegreen.core.retirement import unfinished_hooks
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import HookPoint

_POINTS: Final = {point.value: point for point in HookPoint}


def point_of(gate: str) -> HookPoint | None:
    """Return the hook point in a gate's name, such as `beforePreview/migrate`, or None if the gate is not a hook."""
    point, _, name = gate.partition("/")
    return _POINTS.get(point) if name else None


def follows_move(gate: str) -> bool:
    """Return True for the gate of an `always` hook that runs outside a promotion, such as `afterPromotion/purge.2`."""
    return point_of(gate) is HookPoint.AFTER_PROMOTION and "." in gate


def running_hooks(record: Record) -> list[str]:
    """Return the hooks of the current attempt that have started, and have neither ended nor had their gate decided."""
    decided = {memory.gate for memory in record.gates if memory.answer}
    started = (key.run for key in record.asked if key.attempt == record.attempt and point_of(key.run))
    return [gate for gate in started if gate not in decided]


def holding_hooks(record: Record) -> list[str]:
    """Return the hooks that must finish first. A working controller does not report a new template before that."""
    on_abort = (memory for memory in record.gates if memory.gate.startswith(f"{HookPoint.ON_ABORT}/"))
    pending = [*unfinished_hooks(record), *(memory.gate for memory in on_abort if not memory.answer)]
    return pending or (running_hooks(record) if record.queued else [])


def due_abort_gates(record: Record) -> list[str]:
    """Return the custom on-abort gates that the next attempt waits for."""
    decided = {memory.gate for memory in record.gates if memory.answer}
    is_due = is_given_up(record) and not record.skips_on_abort
    return [gate for gate in record.abort_gates if is_due and gate not in decided]


def waits_for_hooks(record: Record) -> bool:
    """Return True if a new template waits for a hook, even one that has yet to start, or for its policy."""
    return bool(record.queued or record.findings.hooks_due or holding_hooks(record))


def final_outcome(record: Record, gate: str) -> Outcome | None:
    """Return the result of a hook in the current attempt, or None. A try that failed to start is not a result."""
    outcomes = (outcome for outcome in record.outcomes if outcome.key.run == gate)
    return next((outcome for outcome in outcomes if not (outcome.error and outcome.retry)), None)


def has_passed(record: Record, gate: str) -> bool:
    """Return True if a hook has passed in the current attempt, or will when its gate is evaluated."""
    if answers := [memory.answer for memory in record.gates if memory.gate == gate and memory.answer]:
        return answers == ["yes"]
    outcome = final_outcome(record, gate)
    return record.approved(gate) is not None or (outcome is not None and not outcome.error)


def preview_results(record: Record) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the `beforePreview` hooks that have passed for the current revision, and those that have failed.

    A hook that was cut short has no result. Nor has one that passed before an `onAbort` hook, which may have undone it.
    """
    waiver = record.waived()
    passed = list(waiver.passed_hooks if waiver else ())
    failed = list(waiver.failed_hooks if waiver else ())
    for memory in (memory for memory in record.gates if point_of(memory.gate) is HookPoint.BEFORE_PREVIEW):
        if has_passed(record, memory.gate):
            passed.append(memory.gate)
        elif memory.answer and not memory.late:
            failed.append(memory.gate)
    started = (*record.asked, *(outcome.key for outcome in record.outcomes))
    may_be_undone = any(point_of(key.run) is HookPoint.ON_ABORT for key in started)
    return () if may_be_undone else tuple(passed), tuple(failed)


def is_holding_gate(gate: str, record: Record | None) -> bool:
    """Return True for the gate of a hook, or an on-abort gate that is due. The next attempt may be waiting for it."""
    return point_of(gate) is not None or (record is not None and gate in due_abort_gates(record))


def runs_abort_hooks(record: Record) -> bool:
    """Return True if a hook of an aborted attempt is running, is being stopped, or has yet to start."""
    return is_given_up(record) and (record.findings.hooks_due or any(point_of(key.run) for key in record.asked))
