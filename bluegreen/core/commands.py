"""Commands that people give: promote, approve, abort, retry, undo and so on.

A command changes either the record or the declaration, never both; none touches the world. Each names the revision
that it is for and raises, changing nothing, when that is no longer the one in question (`StaleCommand`) or when the
phase has no use for it (`IllegalCommand`). Asking twice for the same thing is the same as asking once.
"""

from __future__ import annotations

from datetime import datetime

from attrs import evolve, frozen

from bluegreen.core import stored_text
from bluegreen.core.gates import PROMOTION
from bluegreen.core.history import note_declaration as note_declaration
from bluegreen.core.history import noted as noted
from bluegreen.core.record import (
    RECOVERING,
    Approval,
    Degraded,
    Healthy,
    Paused,
    PauseReason,
    Progressing,
    Promoting,
    Reason,
    Record,
    Request,
    Waiver,
)
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import HookPoint, RevisionId, Rollout
from bluegreen.errors import IllegalCommand, Problem, SpecError, StaleCommand


def _must_be_current(record: Record, revision: RevisionId, command: str) -> None:
    if revision != record.current:
        now_in_hand = f"revision {record.current} is" if record.current else "nothing is yet"
        raise StaleCommand(f"{command} {revision}: {now_in_hand} in progress; look again and name that one")


def promote(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Opens the pause before promotion, for this attempt only. It skips no other gate.

    It may come early, while the revision is still becoming available: it counts when the gate is asked, and once. Where
    an analysis came to no verdict, it is measured once more, as in Argo; `approve` is who says yes in its place.
    """
    _must_be_current(record, revision, "promote")
    phase = record.phase
    if isinstance(phase, Paused | Promoting) and phase.reason is PauseReason.INCONCLUSIVE:
        wish = Approval(phase.gate, revision, record.attempt, by, now, again=True)
        again = evolve(record, approvals=(*record.approvals, wish), phase=evolve(phase, reason=PauseReason.GATE))
        return noted(again, stored_text.RESUMED, now, by=by, why=f"{phase.gate} is asked once more")
    return approve(record, revision, by, now, gate=PROMOTION)


def approve(record: Record, revision: RevisionId, by: str, now: datetime, *, gate: str) -> Record:
    """Somebody's yes to the gate of this name, for this revision in this attempt."""
    _must_be_current(record, revision, "promote" if gate == PROMOTION else f"approve {gate} for")
    if record.approved(gate):
        return record
    phase = record.phase
    waiting = isinstance(phase, Progressing | Paused) or (isinstance(phase, Promoting) and gate != PROMOTION)
    recovering = isinstance(phase, Degraded) and phase.reason in RECOVERING
    follows = gate.startswith(f"{HookPoint.ON_ABORT}/") and any(one.gate == gate for one in record.gates)
    if not (waiting or recovering or follows):
        what = type(phase).__name__
        hint = "retry starts a new attempt" if isinstance(phase, Degraded) else "there is nothing left to approve"
        raise IllegalCommand(f"revision {revision} is {what}: {hint}")
    approval = Approval(gate, revision, record.attempt, by, now)
    record = evolve(record, approvals=(*record.approvals, approval))
    return noted(record, stored_text.PROMOTED if gate == PROMOTION else f"{stored_text.APPROVED} {gate}", now, by=by)


def promote_full(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Skips every gate of this attempt, recorded with who asked. From Degraded it starts a new attempt without gates.

    Availability is still required: traffic never moves to what is not there.
    """
    _must_be_current(record, revision, "promote --full")
    phase = record.phase
    if isinstance(phase, Healthy):
        raise IllegalCommand(f"revision {revision} is Healthy: it is promoted already")
    if isinstance(phase, Degraded) and phase.reason not in RECOVERING:
        if record.request and record.request.what == stored_text.PROMOTE_FULL:
            return record
        record = evolve(record, request=Request(stored_text.PROMOTE_FULL, revision, by, now))
    else:
        if record.waived():
            return record
        record = record.ended_runs(now, f"skipped by {by}")
        record = evolve(record, waiver=Waiver(revision, record.attempt, stored_text.PROMOTE_FULL, by, now))
    return noted(record, stored_text.PROMOTED_FULLY, now, by=by, why="every gate of this attempt is skipped")


def terminate(record: Record, revision: RevisionId, by: str, now: datetime, *, gate: str) -> Record:
    """Ends what this gate measures. A run that had no verdict yet has none for good: a person has to look."""
    _must_be_current(record, revision, f"terminate {gate} of")
    memory = next((one for one in record.gates if one.gate == gate), None)
    if memory is None or memory.run is None:
        raise IllegalCommand(f"{gate} has measured nothing of revision {revision}: there is no analysis run to end")
    if memory.run.phase.is_terminal:
        return record
    ended = evolve(memory, run=memory.run.ended(now, f"terminated by {by}"))
    record = evolve(record, gates=tuple(ended if one is memory else one for one in record.gates))
    return noted(record, stored_text.TERMINATED, now, by=by, why=f"the analysis run of {gate}")


def abort(record: Record, revision: RevisionId, by: str, now: datetime, *, why: str = "") -> Record:
    """Takes traffic back to the stable revision; in Healthy, while the previous one is retained, back to that one."""
    _must_be_current(record, revision, "abort")
    phase = record.phase
    if isinstance(phase, Degraded) and phase.reason not in RECOVERING | {Reason.FROZEN}:
        return evolve(record, request=None) if record.request else record
    if isinstance(phase, Healthy) and record.previous is None:
        raise IllegalCommand(
            f"revision {revision} is Healthy and no previous revision is retained: undo goes back instead"
        )
    reason = f"aborted by {by}" + (f": {why}" if why else "")
    return noted(failed(record, Reason.ABORTED, reason, now), stored_text.ABORTED, now, by=by, why=why)


def failed(record: Record, reason: Reason, why: str, now: datetime) -> Record:
    """The attempt is over and traffic goes back. A promoted revision gives its place back to the previous one."""
    stable = record.stable
    previous = record.previous
    if isinstance(record.phase, Healthy) and previous is not None:
        stable = previous
        previous = None
    return evolve(
        record.ended_runs(now, why),
        phase=Degraded(record.current, now, reason, why, why),
        stable=stable,
        previous=previous,
        request=None,
        dead_since=None,
        proven=tuple(one for one in record.proven if one != record.current),
        layers=tuple(evolve(layer, off_since=None, heals=0) for layer in record.layers),
    )


def retry(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Asks for a new attempt of the same revision; it starts when no write of the last one can land any more."""
    _must_be_current(record, revision, "retry")
    if not isinstance(record.phase, Degraded):
        raise IllegalCommand(
            f"revision {revision} is {type(record.phase).__name__}: only what is Degraded is tried again"
        )
    if record.phase.reason is Reason.FROZEN:
        raise IllegalCommand(f"revision {revision} is frozen: abort takes traffic back, promote --full accepts it")
    if record.request:
        return record
    return noted(evolve(record, request=Request("retry", revision, by, now)), stored_text.RETRIED, now, by=by)


def pause(rollout: Rollout) -> Rollout:
    """The rollout with `spec.paused` set: no promotion starts. Scaling, analysis and an abort go on.

    It stays so, whatever manifest is applied later, until somebody resumes it.
    """
    return evolve(rollout, paused=True, paused_by_hand=True)


def resume(rollout: Rollout) -> Rollout:
    """The rollout with `spec.paused` cleared."""
    return evolve(rollout, paused=False, paused_by_hand=False)


def keep_pause(rollout: Rollout, stored: Rollout | None) -> Rollout:
    """What is to be stored once this is declared over what is stored: a pause by hand outlives a manifest, which knows
    nothing of it, and ends with a rollout that somebody has resumed."""
    if rollout.paused_by_hand is None and stored is not None and stored.paused and stored.paused_by_hand:
        return pause(rollout)
    return rollout if rollout.paused_by_hand else evolve(rollout, paused_by_hand=None)


def set_image(rollout: Rollout, image: str, container: str | None = None) -> Rollout:
    """The rollout with another image. Raises `SpecError` when it is not clear for which container, or it is no text."""
    if not image.isprintable():  # half a character, for one, which nothing could store
        raise SpecError([Problem(("image",), f"{image!a} is no name of an image", "write it like shop:v2")])
    return rollout.with_image(image, container)


@frozen
class UndoChoice:
    """The revision that `undo` goes back to, and why that one, in words."""

    revision: RevisionState
    why: str


def choose_undo(record: Record, workloads: WorkloadsState, to_revision: int | RevisionId | None = None) -> UndoChoice:
    """The revision that `to_revision` (an ordinal or an identifier) names, or the best that differs from the declared
    one: the retained previous one, then the stable one, then the newest that served and was never taken back.

    Where none of these is left, the newest that has not failed; one that failed only where there is no other. Raises
    `IllegalCommand` when there is none.
    """
    known = sorted(workloads.revisions, key=lambda one: one.ordinal, reverse=True)
    if to_revision is None:
        found = [_reason_to_undo(record, one) for one in known if one.id != workloads.template]
        found.sort(key=lambda one: one[0])
    else:
        found = [(0, UndoChoice(one, "it was asked for")) for one in known if to_revision in (one.id, one.ordinal)]
    if not found:
        there = ", ".join(f"{one.ordinal} ({one.id})" for one in known) or "none"
        raise IllegalCommand(f"no such revision to go back to; known are: {there}")
    return found[0][1]


def _reason_to_undo(record: Record, state: RevisionState) -> tuple[int, UndoChoice]:
    """How far back in the queue this revision stands, and what speaks for it."""
    ended = [
        one.what
        for one in record.history
        if one.revision == state.id and one.what in (stored_text.COMPLETED, stored_text.ABORTED)
    ]
    if state.id == record.previous:
        rank = 0
        why = "it served before, and still runs"
    elif state.id == record.stable:
        rank = 1
        why = "it is the stable revision"
    elif state.id in record.proven:
        rank = 2
        why = "it is the newest that served and was never taken back"
    elif ended[-1:] != ["Aborted"]:
        rank = 3
        why = "no revision that served before is left, and this one has not failed"
    else:
        rank = 4
        why = "there is no other, although this one failed"
    return rank, UndoChoice(state, why)


def undo(
    rollout: Rollout, record: Record, workloads: WorkloadsState, *, to_revision: int | RevisionId | None = None
) -> Rollout:
    """The rollout with the template of an earlier revision: the one that `choose_undo` chooses.

    Raises `IllegalCommand` when there is none, or its template is lost.
    """
    chosen = choose_undo(record, workloads, to_revision).revision
    if chosen.template is None:
        raise IllegalCommand(f"revision {chosen.ordinal} ({chosen.id}) is known, but its pod template is not")
    return rollout.with_template(chosen.template)
