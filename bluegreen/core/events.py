"""Says what happened between two records. Notifications, Kubernetes Events, logs and metrics all start from here.

    events(before, after) -> list[RecordEvent]

To add an event, define its class here, add it to `RecordEvent`, and yield it from a function that `events` calls. Then
add a `case` to each consumer that should report it. A consumer only chooses words, and ignores other events:

    notifications.policy.events                  the messages of `notify`; their names are in `core.spec.notify`
    engine.release_log                           the logger `bluegreen.release`
    controller.observability.rollout_events      Kubernetes Events; `notifications.argo.names` lists their reasons
    controller.observability.metrics             the controller's counters
    controller.observability.log                 the controller's log
    controller.observability.release_counter     releases by outcome
    controller.observability.release_durations   how long releases and pauses take

An engine's actions, such as a traffic switch or a retry after an error, are not in the record. See `engine.events`.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime
from operator import attrgetter
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.attempts import Attempt, AttemptOutcome, attempts
from bluegreen.core.check_gate import check_gate_named
from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX
from bluegreen.core.hook_runs import running_hooks
from bluegreen.core.outages import reports_outage
from bluegreen.core.record import (
    RECOVERING,
    Degraded,
    Entry,
    EntryKind,
    GateMemory,
    Paused,
    PauseReason,
    Phase,
    Promoting,
    Reason,
    Record,
    Rollback,
    UnmetNeed,
    has_failed,
)
from bluegreen.core.retirement import failed_hook
from bluegreen.core.runs import AnalysisRun


@frozen
class AnalysisChanged:
    """An analysis run was created, or has entered another phase."""

    run: AnalysisRun


@frozen
class GateDecided:
    """A gate of the current attempt has passed or failed, or the hook that this attempt was waiting for."""

    gate: GateMemory


@frozen
class EntryAdded:
    """The history has a new entry, such as a start, a completion or an operator's command."""

    entry: Entry
    attempt: Attempt


@frozen
class AttemptEnded:
    """An attempt has an outcome, which the new history entry `entry` caused."""

    outcome: AttemptOutcome
    entry: Entry


@frozen
class PhaseChanged:
    """The phase, or its revision, attempt, reason or gate has changed. A new message alone is not a change."""

    before: Phase | None
    after: Phase


@frozen
class PauseEnded:
    """A pause has ended. `is_resumed` is False if another pause, a failure or a new attempt took its place."""

    reason: PauseReason
    since: datetime
    is_resumed: bool


@frozen
class PauseBegan:
    """The release has begun to wait for an operator or a timer."""

    reason: PauseReason


@frozen
class OperatorNeeded:
    """The release cannot continue until an operator promotes it, or approves `gate`."""

    gate: str


@frozen
class FailureHandled:
    """An engine has acted on the failure of an attempt: it rolls the traffic back, or has frozen the release.

    For an operator's abort, this comes one save after the history entry. `record` describes the failed attempt, and is
    the earlier of the two records if another attempt has started since. `by` is the user who aborted it, if any.
    """

    record: Record
    phase: Degraded
    had_live_traffic: bool
    by: str


@frozen
class AttemptStalled:
    """The attempt has become Degraded, but can still recover."""

    phase: Degraded


@frozen
class OutageBegan:
    """A revision that has live traffic, or should get it back, has no available replica or lacks a port."""


@frozen
class HookFailed:
    """An `afterRetirement` hook has failed. The release stays complete."""

    gate: GateMemory


@frozen
class DependencyUnmet:
    """A rollout that `after` names has gone missing, or has become older than a live revision needs."""

    need: UnmetNeed


RecordEvent = (
    AnalysisChanged
    | GateDecided
    | EntryAdded
    | AttemptEnded
    | PhaseChanged
    | PauseEnded
    | PauseBegan
    | OperatorNeeded
    | FailureHandled
    | AttemptStalled
    | OutageBegan
    | HookFailed
    | DependencyUnmet
)


def events(before: Record | None, after: Record) -> list[RecordEvent]:
    """Return what happened between two records of a rollout. `before` is None if there was no record."""
    return [
        *_overtaken_abort(before, after),
        *_superseded_hook_events(before, after),
        *_gate_events(before, after),
        *_history_events(before, after),
        *_operator_events(before, after),
        *_trouble_events(before, after),
        *_phase_events(before, after),
        *_finding_events(before, after),
    ]


# The history.

_SUBJECT: Final = attrgetter("kind", "gate", "revision", "by")


def new_entries(before: Record | None, after: Record) -> tuple[Entry, ...]:
    """Return the history entries that `after` has added to `before`. There are none if `after` is the older record."""
    if before is None or not before.history:
        return after.history
    last = before.history[-1]
    # Old entries are dropped and shortened, and a decision moves a time that is in the future back to its own time.
    times = (last.at, min(last.at, after.saved_at or last.at))
    for position, entry in reversed(list(enumerate(after.history))):
        if entry.at in times and _SUBJECT(entry) == _SUBJECT(last):
            return after.history[position + 1 :]
    return tuple(entry for entry in after.history if entry.at > last.at)


def without_commands(record: Record) -> Record:
    """Return the record without the history entries of the commands that no engine has decided on yet.

    Use it as `before` to get the events of those commands with the next save. Their own save may still fail.
    """
    history = record.history
    while history and (record.saved_at is None or history[-1].at > record.saved_at):
        history = history[:-1]
    return record if history is record.history else evolve(record, history=history)


def _history_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    added = new_entries(before, after)

    def is_new(entry: Entry) -> bool:
        return any(entry is other for other in added)  # two entries of one decision can be equal

    for attempt in attempts(after) if added else ():
        yield from (EntryAdded(entry, attempt) for entry in attempt.entries if is_new(entry))
        yield from (AttemptEnded(outcome, entry) for entry, outcome in attempt.outcomes if is_new(entry))


# Gates.


def _superseded_hook_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    """Yield the hooks that ended in the decision that began the next attempt. Only the history has their results."""
    if before is None or before.attempt == after.attempt:
        return
    running = {memory.gate: memory for memory in before.gates if memory.gate in running_hooks(before)}
    for entry in new_entries(before, after):
        if entry.kind in (EntryKind.GATE_PASSED, EntryKind.GATE_FAILED) and (memory := running.pop(entry.gate, None)):
            has_passed = entry.kind is EntryKind.GATE_PASSED
            yield GateDecided(evolve(memory, answer="yes" if has_passed else "no", why=entry.why))


def _gate_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    known = before.gates if before else ()
    runs = {(gate.attempt, gate.run.id, gate.run.phase) for gate in known if gate.run}
    answers = {(gate.attempt, gate.gate, gate.answer) for gate in known}
    for gate in after.gates:
        if gate.run and (gate.attempt, gate.run.id, gate.run.phase) not in runs:
            yield AnalysisChanged(gate.run)
    for gate in sorted(after.gates, key=lambda gate: gate.asked_at):
        is_current = (gate.revision, gate.attempt) == (after.current, after.attempt)
        if is_current and gate.answer and (gate.attempt, gate.gate, gate.answer) not in answers:
            yield GateDecided(gate)


# Phases and pauses.


def reason_and_gate(phase: Phase) -> tuple[Reason | PauseReason | None, str]:
    """Return why the phase waits or has failed, and the gate that it waits for. They are None and "" if it has none."""
    match phase:
        case Paused() | Promoting():
            return phase.reason, phase.gate
        case Degraded():
            return phase.reason, ""
        case _:
            return None, ""


def pause_of(phase: Phase | None) -> tuple[PauseReason, str] | None:
    """Return the reason for a pause and the name of the gate that causes it, or None if the rollout is not paused.

    Waiting for a running analysis or hook does not count as a pause.
    """
    if not isinstance(phase, Paused | Promoting) or phase.reason in (None, PauseReason.GATE):
        return None
    return phase.reason, phase.gate


def _stage(record: Record) -> tuple[object, ...]:
    return type(record.phase), record.phase.revision, record.attempt, reason_and_gate(record.phase)


def _phase_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    if before and _stage(before) == _stage(after):
        return
    yield PhaseChanged(before.phase if before else None, after.phase)
    is_same_attempt = before is not None and before.attempt == after.attempt
    old_pause = pause_of(before.phase) if before else None
    new_pause = pause_of(after.phase)
    if is_same_attempt and old_pause == new_pause:
        return
    if before and old_pause:
        is_resumed = is_same_attempt and not new_pause and not isinstance(after.phase, Degraded)
        yield PauseEnded(old_pause[0], before.phase.since, is_resumed)
    if new_pause:
        yield PauseBegan(new_pause[0])


def _awaited(record: Record | None) -> tuple[int, PauseReason, str] | None:
    """Identify the decision that the release needs from an operator, or return None if it needs none."""
    if record is None or not isinstance(phase := record.phase, Paused | Promoting):
        return None
    if phase.gate.startswith(APPROVAL_GATE_PREFIX):  # also while the approvals cannot be read
        return record.attempt, PauseReason.PERSON, phase.gate
    if check_gate_named(phase.gate):  # the job that applied the revision approves this gate
        return None
    if phase.reason in (PauseReason.PERSON, PauseReason.INCONCLUSIVE):
        return record.attempt, phase.reason, phase.gate
    return None


def _operator_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    awaited = _awaited(after)
    if awaited is None or awaited == _awaited(before):
        return
    attempt, reason, gate = awaited
    if before and reason is PauseReason.PERSON and reason_and_gate(before.phase)[1] != gate:
        # A release leaves its pause to repair a router or to replace replicas. Its return is not a new request.
        pending = {(memory.attempt, memory.gate) for memory in before.gates if not memory.answer}
        if (attempt, gate) in pending:
            return
    yield OperatorNeeded(gate)


# Failures.


def _failure(record: Record | None) -> tuple[object, ...] | None:
    """Identify the failure of the record's attempt, or return None if it has not failed."""
    return _stage(record) if record and has_failed(record) else None


def _is_unhandled_abort(record: Record | None) -> bool:
    """Return True if the record has an abort that no engine has acted on."""
    if record is None or record.findings.rollback is not Rollback.REQUESTED:
        return False
    return isinstance(record.phase, Degraded) and record.phase.reason is Reason.ABORTED


def _failure_handled(record: Record) -> FailureHandled:
    assert isinstance(record.phase, Degraded)  # both callers have checked this
    if not record.history:
        return FailureHandled(record, record.phase, had_live_traffic=False, by="")
    *_, attempt = attempts(record)
    by = next((entry.by for entry in attempt.entries if entry.kind is EntryKind.ABORTED), "")
    return FailureHandled(record, record.phase, attempt.had_live_traffic, by)


def _overtaken_abort(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    """Yield the failure of an attempt that was aborted and then retried or replaced while no engine was running."""
    if before and _is_unhandled_abort(before) and _failure(before) != _failure(after):
        yield _failure_handled(before)


def _trouble_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    phase = after.phase
    is_known = _failure(before) == _failure(after) and not _is_unhandled_abort(before)
    if _failure(after) and not is_known and not _is_unhandled_abort(after):
        yield _failure_handled(after)

    same_attempt = before if before and before.attempt == after.attempt else None
    was_degraded = same_attempt is not None and isinstance(same_attempt.phase, Degraded)
    if isinstance(phase, Degraded) and phase.reason in RECOVERING and not was_degraded:
        yield AttemptStalled(phase)

    if (hook := failed_hook(after)) and not (same_attempt and failed_hook(same_attempt)):
        yield HookFailed(hook)


def _finding_events(before: Record | None, after: Record) -> Iterator[RecordEvent]:
    if reports_outage(after) and not (before and reports_outage(before)):
        yield OutageBegan()
    for need in after.findings.unmet_needs:
        if before is None or need not in before.findings.unmet_needs:
            yield DependencyUnmet(need)
