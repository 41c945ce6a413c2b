"""Operator commands: promote, approve, abort, retry, undo and others.

A command returns a changed record or a changed rollout, never both, and performs no I/O. A command that changes the
record takes the revision that the caller means to act on. It raises `StaleCommand` if that revision is no longer the
current one, and `IllegalCommand` if the command does not apply in the current phase. Commands are idempotent.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime
from typing import Final

from attrs import evolve

from bluegreen.core.gate_names import APPROVAL_GATE_PREFIX, APPROVER_PREFIX
from bluegreen.core.gates import PROMOTION
from bluegreen.core.history import with_entry
from bluegreen.core.hook_runs import due_abort_gates, follows_move
from bluegreen.core.record import (
    Approval,
    ApprovalKind,
    CalledOff,
    Degraded,
    EntryKind,
    Findings,
    Healthy,
    Paused,
    PauseReason,
    Promoting,
    Reason,
    Record,
    Request,
    Rollback,
    Undo,
    Waiver,
    WaiverKind,
    has_ended,
    has_failed,
    is_frozen,
    is_given_up,
    is_undo_target,
    requests_full_promotion,
    waits_aborted,
)
from bluegreen.core.rejections import with_rejection, without_rejection
from bluegreen.core.retirement import failed_hook, scheduled
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.core.spec import HookPoint, RevisionId, Rollout
from bluegreen.core.undo import choose_undo, rolled_back
from bluegreen.errors import IllegalCommand, Problem, SpecError, StaleCommand

_UNNAMED: Final = "an operator"


def _must_be_current(record: Record, revision: RevisionId, command: str) -> None:
    if revision != record.current:
        current = f"the current revision is {record.current}" if record.current else "no release has started yet"
        raise StaleCommand(f"cannot {command} revision {revision}: {current}; check the status and try again")


def promote(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Return the record with the pause before promotion ended, for this attempt only. No other gate is skipped.

    The command may be given early, while the revision is still starting. It is then remembered, and ends the pause when
    the release gets there.

    If the release is waiting on an inconclusive analysis, this command reruns the analysis, as in Argo. To accept the
    inconclusive result instead, use `approve`.
    """
    _must_be_current(record, revision, "promote")
    phase = record.phase
    if isinstance(phase, Paused | Promoting) and phase.reason is PauseReason.INCONCLUSIVE:
        rerun = Approval(phase.gate, revision, record.attempt, by, now, again=True, kind=ApprovalKind.RERUN)
        again = evolve(record, approvals=(*record.approvals, rerun), phase=evolve(phase, reason=PauseReason.GATE))
        return with_entry(again, EntryKind.RESUMED, now, by=by, why=f"running {phase.gate} again")
    return approve(record, revision, by, now, gate=PROMOTION)


def approve(record: Record, revision: RevisionId, by: str, now: datetime, *, gate: str, why: str = "") -> Record:
    """Approve the named gate for this revision in the current attempt. The history notes `why`."""
    _must_be_current(record, revision, "promote" if gate == PROMOTION else f"approve {gate} for")
    if gate.startswith((APPROVAL_GATE_PREFIX, APPROVER_PREFIX)):
        rule = gate.partition("/")[2]
        raise IllegalCommand(f"gate {gate} counts only RolloutApproval objects: use bluegreen approve --gate {rule}")
    if record.approved(gate):
        return record
    if not _may_still_run(record, gate):
        if has_failed(record):
            raise IllegalCommand(f"revision {revision} is Degraded: use retry to start a new attempt")
        raise IllegalCommand(f"revision {revision} is already promoted: there is nothing left to approve")
    approval = Approval(gate, revision, record.attempt, by, now)
    record = evolve(record, approvals=(*record.approvals, approval))
    if gate == PROMOTION:
        return with_entry(record, EntryKind.PROMOTED, now, by=by, why=why)
    return with_entry(record, EntryKind.APPROVED, now, gate=gate, by=by, why=why)


def _may_still_run(record: Record, gate: str) -> bool:
    """Return True if the current attempt may still evaluate the gate, so that an approval would have an effect."""
    if isinstance(record.phase, Promoting):
        return gate != PROMOTION  # that pause is over
    if not has_ended(record) or gate in due_abort_gates(record):
        return True
    answers = {memory.gate: memory.answer for memory in record.gates}
    if follows_move(gate):
        return answers.get(gate) == ""
    if gate.startswith(f"{HookPoint.ON_ABORT}/") and (gate in answers or record.findings.hooks_due):
        return True
    if not (due := scheduled(record)):  # only `afterRetirement` hooks, and the gates before them, run after that
        return False
    return not answers[gate] if gate in answers else gate in due


def promote_full(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Return the record with the gates of this attempt skipped, except approvals, `after` and windows.

    Except in a return, a running hook finishes, and the `beforePreview` hooks that have no result still run. The
    history notes who requested it (`by`).

    If the attempt has already failed (Degraded), this requests a new attempt without gates. In both cases, traffic
    moves to the revision only once its replicas are available.
    """
    _must_be_current(record, revision, "fully promote")
    full = WaiverKind.PROMOTE_FULL
    if isinstance(record.phase, Healthy):
        raise IllegalCommand(f"revision {revision} is already promoted")
    if has_failed(record):
        if requests_full_promotion(record):
            return record
        record = evolve(record, request=Request(full.value, revision, by, now))
    else:
        if record.waived():
            return record
        record = record.ended_runs(now, f"skipped by {by}")
        record = evolve(record, waiver=Waiver(revision, record.attempt, full.value, by, now, kind=full))
    why = "this attempt skips all gates but approvals, dependencies and windows"
    why += "; beforePreview hooks without a result still run" if record.preview_hooks and not record.is_return else ""
    return with_entry(record, EntryKind.PROMOTED_FULLY, now, by=by, why=why)


def terminate(record: Record, revision: RevisionId, by: str, now: datetime, *, gate: str) -> Record:
    """Stop the analysis run of a gate. A run without a verdict becomes inconclusive, and an operator must decide."""
    _must_be_current(record, revision, f"terminate {gate} of")
    memory = next((entry for entry in record.gates if entry.gate == gate), None)
    if memory is None or memory.run is None:
        raise IllegalCommand(f"gate {gate} has no analysis run for revision {revision}: there is nothing to terminate")
    if memory.run.phase.is_terminal:
        return record
    ended = evolve(memory, run=memory.run.ended(now, f"terminated by {by}"))
    record = evolve(record, gates=tuple(ended if entry is memory else entry for entry in record.gates))
    return with_entry(record, EntryKind.TERMINATED, now, by=by, why=f"the analysis run of {gate}")


def abort_queued(
    record: Record, revision: RevisionId | None, by: str, *, interrupted: bool = False, why: str = ""
) -> Record:
    """Return the record with `revision` aborted if it is waiting to start. The hook that it waits for continues."""
    if revision is None or record.queued != revision or waits_aborted(record, revision):
        return record
    # An earlier request for a retry would withdraw this abort.
    return evolve(record, called_off=CalledOff(revision, by, interrupted, why), request=None)


def abort(record: Record, revision: RevisionId, by: str, now: datetime, *, why: str = "") -> Record:
    """Return the record with the release aborted, so that the engine rolls traffic back.

    During a release, traffic returns to the stable revision. After the release has completed (Healthy), traffic returns
    to the revision that was stable before. Raises `IllegalCommand` if that revision is no longer running, or if the
    completed release was itself a rollback.

    A newer revision that waits for a hook is aborted too. Otherwise the abort would start its release. If
    `revision` is that waiting revision, nothing else is aborted.
    """
    if revision == record.queued:
        return abort_queued(record, revision, by, why=why)
    _must_be_current(record, revision, "abort")
    record = abort_queued(record, record.queued, by, why=why)
    if record.queued and isinstance(record.phase, Healthy) and record.findings.awaits_policy:
        return record  # the abort is for the waiting release, as it would be if that had started
    if is_given_up(record):
        return evolve(record, request=None) if record.request else record
    if isinstance(record.phase, Healthy) and record.is_return:
        raise IllegalCommand(
            f"the rollback to revision {revision} has completed, so there is nothing to abort: "
            "to release another revision, use undo --to-revision N"
        )
    if isinstance(record.phase, Healthy) and record.previous is None:
        advice = "use undo to roll back"
        if any(mark.later_revision == revision for mark in record.unfit):
            advice = "release a fix, because after its afterRetirement hook only undo --force can roll back"
        raise IllegalCommand(f"revision {revision} is released and no previous revision is still running: {advice}")
    reason = f"aborted by {by}" + (f": {why}" if why else "")
    aborted = failed(record, Reason.ABORTED, reason, now, by=by or _UNNAMED)
    if record.is_return:  # the operator has changed their mind, which says nothing about the revision
        aborted = evolve(aborted, proven=record.proven, failed=record.failed, rejections=record.rejections, undo=None)
        aborted = without_rejection(aborted, aborted.stable)
    return with_entry(aborted, EntryKind.ABORTED, now, by=by, why=why)


def interrupt(record: Record, revision: RevisionId, by: str, now: datetime, *, why: str = "") -> Record:
    """Do what `give_up` does, for a job that was stopped. That rejects nothing."""
    if revision == record.queued:  # the hook that it waits for may outlast the job
        return abort_queued(record, revision, by, interrupted=True)
    aborted = give_up(record, revision, by, now, why=why)
    if aborted is record or has_ended(record):
        return aborted
    return evolve(aborted, interrupted=True, rejections=record.rejections)


def give_up(record: Record, revision: RevisionId, by: str, now: datetime, *, why: str = "") -> Record:
    """Return the record with an unfinished attempt aborted by its job, or without its request for a new one.

    A revision that is queued behind the attempt is another job's, and is left alone. So is an operator's `undo`.
    """
    _must_be_current(record, revision, "abort")
    awaits_attempt = record.request is not None and is_given_up(record)
    if (has_ended(record) and not awaits_attempt) or is_undo_target(record, revision):
        return record
    return evolve(abort(record, revision, by, now, why=why), called_off=record.called_off)


def marked_failed(record: Record, revision: RevisionId, *, by: str = "", crashed: bool = False) -> Record:
    """Return the record with the revision marked as failed, and rejected. See `Rejection` for `by` and `crashed`."""
    record = with_rejection(record, revision, by=by, crashed=crashed)
    return evolve(record, failed=tuple(sorted({*record.failed, revision})))


def attempt_failed(record: Record, *, by: str = "", crashed: bool = False) -> Record:
    """Return the record with the current revision marked as failed, unless it stays the stable one."""
    revision = record.current
    if revision is None or (revision == record.stable and not isinstance(record.phase, Healthy)):
        return record
    return marked_failed(record, revision, by=by, crashed=crashed)


def with_stable(record: Record, earlier: RevisionId | None) -> Record:
    """Return the record with an `earlier` revision as the stable one again. The notes on the other one go."""
    return evolve(record, stable=earlier, previous=None, released_at=None, dead_since=None, hold=None, outage=None)


def failed(record: Record, reason: Reason, why: str, now: datetime, *, by: str = "") -> Record:
    """Return a copy of the record in which the current attempt has failed. `by` is the operator who has aborted it.

    If the release had already completed, the previous revision becomes stable again.
    """
    if reason is not Reason.REJECTED:  # nothing was tried
        record = attempt_failed(record, by=by, crashed=reason in (Reason.DIED, Reason.NOT_AVAILABLE))
    if isinstance(record.phase, Healthy) and record.previous is not None:
        record = with_stable(record, record.previous)
    return evolve(
        record.ended_runs(now, why),
        phase=Degraded(record.current, now, reason, why, why),
        request=None,
        dead_since=None if isinstance(record.phase, Promoting) else record.dead_since,
        layers=tuple(evolve(layer, off_since=None, heals=0) for layer in record.layers),
        findings=Findings(rollback=Rollback.REQUESTED, recreating=record.findings.recreating),
        interrupted=False,
        freed=record.freed and evolve(record.freed, since=None, retried=False),
    )


def fast_track_reason(record: Record) -> str:
    """Return the reason that was recorded when the current attempt started on the fast track, or "" if it did not."""
    waiver = record.waived()
    return waiver.why if waiver is not None and waiver.kind is WaiverKind.FAST_TRACK else ""


def retry(record: Record, revision: RevisionId, by: str, now: datetime) -> Record:
    """Return the record with a request for a new attempt to release the same revision.

    The new attempt waits until no delayed traffic switch from the previous attempt can still take effect. If an
    `afterRetirement` hook has failed, the new attempt only runs the hooks that have not passed.
    """
    _must_be_current(record, revision, "retry")
    if not isinstance(record.phase, Degraded) and not failed_hook(record):
        raise IllegalCommand(  # no phase is named, because an outage is shown as Degraded in any phase of the record
            f"the release of revision {revision} has not failed, so there is nothing to retry: "
            "check the rollout's status for the next step"
        )
    if is_frozen(record):
        raise IllegalCommand(
            f"revision {revision} failed, but is frozen with traffic left in place, so it cannot "
            "be retried: use abort to roll back, or promote --full to accept the revision"
        )
    if record.request:
        return record
    return with_entry(evolve(record, request=Request("retry", revision, by, now)), EntryKind.RETRIED, now, by=by)


def pause(rollout: Rollout) -> Rollout:
    """Return the rollout with `spec.paused` set, so that no promotion starts. Scaling, analysis and aborts continue.

    The pause lasts until an operator resumes the rollout, even if another manifest is applied in between.
    """
    return evolve(rollout, paused=True, paused_by_hand=True)


def resume(rollout: Rollout) -> Rollout:
    """Return the rollout with `spec.paused` cleared."""
    return evolve(rollout, paused=False, paused_by_hand=False)


def keep_pause(rollout: Rollout, stored: Rollout | None) -> Rollout:
    """Carry a manual pause over from the `stored` rollout to the newly applied `rollout`, and return the result.

    This keeps a routine manifest update from ending a pause that an operator set. The pause is not carried over if
    `rollout` was returned by `resume`.
    """
    if rollout.paused_by_hand is None and stored is not None and stored.paused and stored.paused_by_hand:
        return pause(rollout)
    return rollout if rollout.paused_by_hand else evolve(rollout, paused_by_hand=None)


def set_image(rollout: Rollout, image: str, container: str | None = None) -> Rollout:
    """Return a copy of the rollout in which the container named `container` uses `image`.

    `container` may be omitted if there is only one. Raises `SpecError` if the container cannot be determined, or if the
    image name has unprintable characters.
    """
    if not image.isprintable():  # such as an unpaired surrogate, which could not be stored
        raise SpecError([Problem(("image",), f"{image!a} is not a valid image name", "use a name such as shop:v2")])
    return rollout.with_image(image, container)


def undo(
    rollout: Rollout,
    record: Record,
    workloads: WorkloadsState,
    *,
    to_revision: int | str | None = None,
    force: bool = False,
) -> Rollout:
    """Return the rollout with the pod template of an earlier revision, so that applying it rolls back.

    `to_revision` is that revision's number or ID. If it is None, `choose_undo` picks the revision. Raises
    `IllegalCommand` if that refuses, or if the revision's template is not stored. Unless `force` is set, it also raises
    that for a revision from before an `afterRetirement` hook.

    Applying the result is a revert, which rejects no revision. `Engine.undo` also keeps the undone revision out.
    """
    return rolled_back(rollout, choose_undo(record, workloads, to_revision).revision, record, workloads, force=force)


def store_undo(record: Record, target: RevisionId, undone: Iterable[RevisionId], by: str, now: datetime) -> Record:
    """Return the record with an `undo` to `target` in progress, and with the `undone` revisions rejected.

    Save it no later than the rollout that `undo` returns. If the latest attempt for `target` has failed, it is retried.
    """
    if target == record.current and has_failed(record):
        record = retry(record, target, by, now)
    if target == record.current == record.stable:  # no attempt will start and note it
        record = evolve(record, is_return=True)
    by = by or _UNNAMED
    for revision in undone:
        record = with_rejection(record, revision, by=by)
    return evolve(record, undo=Undo(target, by, now))
