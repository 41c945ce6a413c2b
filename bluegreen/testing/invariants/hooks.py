"""Invariants 17 to 19: checks can be skipped, but work cannot. A hook is work."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.core.actions import Cancel
from bluegreen.core.commands import fast_track_reason
from bluegreen.core.gates import HookGate
from bluegreen.core.hook_runs import point_of
from bluegreen.core.record import Healthy, Promoting, Record, elapsed, has_failed
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import HookPoint
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.trace import Turn


def check_hooks_do_not_overlap(facts: Facts) -> Iterator[Broken]:
    """Check invariant 17: a hook starts only when all others have ended. One attempt's `onAbort` hooks run together."""
    for turn in facts.turns:
        earlier = turn.look.record.asked if turn.look.record else ()
        ended = {outcome.key for outcome in turn.look.snapshot.outcomes}
        keys = dict.fromkeys((*earlier, *turn.decision.record.asked))
        hooks = [key for key in keys if point_of(key.run) and key not in ended]
        for key in (key for key in hooks if key not in earlier):
            for other in hooks:
                are_on_abort = point_of(key.run) is point_of(other.run) is HookPoint.ON_ABORT
                if other != key and not (are_on_abort and other.attempt == key.attempt):
                    yield Broken(turn.number, f"{turn.who} started {_named(key)} beside {_named(other)}")


def check_hooks_finish(facts: Facts) -> Iterator[Broken]:
    """Check invariant 18 for each cancellation of a hook, up to the decision that starts the next attempt."""
    for turn in facts.turns:
        before = turn.look.record
        if before is None:
            continue
        for key in (action.key for action in turn.decision.actions if isinstance(action, Cancel)):
            if key.attempt == before.attempt and point_of(key.run) and not _may_cancel(turn, before, key):
                yield Broken(turn.number, f"{turn.who} cut {_named(key)} short")


def _may_cancel(turn: Turn, before: Record, key: Key) -> bool:
    after = turn.decision.record
    is_cut_by_return = after.is_return and (after.attempt != key.attempt or after.waived())
    if before.approved(key.run) or is_cut_by_return:
        return True
    if point_of(key.run) is not HookPoint.ON_ABORT and (has_failed(before) or has_failed(after)):
        return True
    declared = [hook.deadline_seconds for hook in turn.look.rollout.policy.hooks if HookGate(hook).name == key.run]
    return any(
        memory.late or elapsed(memory.asked_at, turn.look.at).total_seconds() >= deadline_s
        for memory in before.gates
        if memory.gate == key.run
        for deadline_s in filter(None, (memory.deadline_seconds, *declared))
    )


def check_no_work_is_skipped(facts: Facts) -> Iterator[Broken]:
    """Check invariant 19: a promotion needs the `beforePreview` hooks, and a completed release the `always` hooks."""
    for turn in facts.turns:
        before = turn.look.record
        record = turn.decision.record
        if before is None or (type(before.phase), before.attempt) == (type(record.phase), record.attempt):
            continue
        waiver = record.waived()
        done = {memory.gate for memory in record.gates if memory.answer == "yes"}
        done.update((*waiver.passed_hooks, *waiver.failed_hooks) if waiver else ())
        for gate in map(HookGate, turn.look.rollout.policy.hooks):
            if gate.name not in done and _is_required(gate, record):
                event = f"{turn.who} made {record.current} {type(record.phase).__name__}"
                yield Broken(turn.number, f"{event} without hook {gate.name}")


def _is_required(gate: HookGate, record: Record) -> bool:
    if gate.hook.point is HookPoint.BEFORE_PREVIEW:
        return isinstance(record.phase, Promoting) and not (record.is_return or fast_track_reason(record))
    if not gate.hook.always or record.queued:  # a superseded attempt starts nothing more
        return False
    has_run = record.move is not None and record.move.revision == record.current and gate.name not in record.move.due
    return isinstance(record.phase, Healthy) and not has_run


def _named(key: Key) -> str:
    return f"hook {key.run} of attempt {key.attempt}"
