"""Says which attempts are returns, and chooses the revisions that `undo` declares and rejects.

A return is an attempt that goes back to the stable revision after another was declared, or to a revision that first
became stable before the one that it leaves.
"""

from __future__ import annotations

from itertools import zip_longest

from attrs import evolve, frozen

from bluegreen.core.attempts import attempts
from bluegreen.core.changes import change_note
from bluegreen.core.record import EntryKind, Healthy, Record, has_ended, has_failed, is_undo_target, rejection_of
from bluegreen.core.record.stable_order import is_earlier, stable_before
from bluegreen.core.release_variables import container_images
from bluegreen.core.retirement import unfit_reason
from bluegreen.core.snapshot import RevisionState, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec.config_maps import config_maps_in, mark_in, undo_mark, with_mark
from bluegreen.errors import IllegalCommand, StaleCommand


def is_return(record: Record, workloads: WorkloadsState) -> bool:
    """Return True if the attempt of the declared revision is a return, whether or not it has started."""
    declared = workloads.template
    if declared == record.current:
        return record.is_return
    if rejection_of(record, declared) and not is_undo_target(record, declared):
        return False
    if declared == record.stable:
        return record.current is not None
    if declared in record.stable_order:
        return is_earlier(record.stable_order, declared)
    return _predates_record(record, workloads)


def is_exempt(record: Record, workloads: WorkloadsState) -> bool:
    """Return True if a client must not refuse the declared revision for a calendar or an approval that it lacks.

    That covers scaling, every return, and a revision that was stable and has not failed or been undone since.
    """
    return workloads.template in (record.stable, *record.proven) or is_return(record, workloads)


def _predates_record(record: Record, workloads: WorkloadsState) -> bool:
    """Return True if the declared revision is older than the one that was adopted, so it may have been stable."""
    numbers = {state.id: state.ordinal for state in workloads.revisions}
    if workloads.template not in numbers or not any(entry.kind is EntryKind.ADOPTED for entry in record.history):
        return False
    return any(numbers[workloads.template] < numbers.get(first, 0) for first in record.stable_order[:1])


@frozen
class UndoChoice:
    """The revision that `undo` rolls back to, and an explanation of why it was chosen."""

    revision: RevisionState
    why: str


def choose_undo(record: Record, workloads: WorkloadsState, to_revision: int | str | None = None) -> UndoChoice:
    """Choose the revision that `undo` rolls back to. `to_revision` selects one by its sequence number or its ID.

    Without `to_revision`, the first case that applies decides:

    1. A rollback is declared and has not completed: choose its revision again. If it has failed, refuse.
    2. The declared revision is not the stable one: choose the stable one, or that of a rollback still in progress.
       If the stable one is rejected, or has died while the one before it is good, choose the one before it.
    3. The latest attempt was a rollback: refuse, unless it only withdrew another that had moved no traffic.
    4. Choose the revision that was stable before.

    Raises `IllegalCommand` to refuse. It also refuses if the chosen revision is unknown or deleted, or if its last
    release failed. It never chooses another revision instead.
    """
    if to_revision is not None:
        for state in _newest_first(workloads):
            if to_revision == state.id or str(to_revision).lstrip("0") == str(state.ordinal):
                return UndoChoice(state, "it was requested")
        raise refusal("there is no such revision to roll back to", record, workloads)
    if record.undo and rejection_of(record, record.stable):  # whatever was declared since
        return _continued(record, evolve(workloads, template=record.undo.target))
    if is_return(record, workloads) and not _has_withdrawn_rollback(record, workloads):
        return _continued(record, workloads)
    target, why = _target(record, workloads)
    chosen = _state(workloads, target)
    if target is None:
        raise refusal("cannot undo: no earlier stable revision is known", record, workloads)
    if chosen is None:
        raise refusal(f"cannot undo: the revision to go back to, {target}, was deleted", record, workloads)
    if target in record.failed or rejection_of(record, target):
        raise refusal(f"cannot undo: the last release of {described(chosen)} failed or was undone", record, workloads)
    return UndoChoice(chosen, why)


def _has_withdrawn_rollback(record: Record, workloads: WorkloadsState) -> bool:
    """Return True if the stable revision was declared again before a rollback from it had moved any traffic."""
    earlier = list(attempts(record))[:-1]
    if not (earlier and isinstance(record.phase, Healthy) and workloads.template == record.current):
        return False
    last = earlier[-1]
    goes_back = last.is_undo and last.entries[0].revision == stable_before(record.stable_order)
    return goes_back and not last.had_live_traffic


def _continued(record: Record, workloads: WorkloadsState) -> UndoChoice:
    """Choose the declared revision, whose attempt is a return. A second `undo` must never reverse the first."""
    state = _state(workloads, workloads.template)
    subject = f"the rollback to {described(state) if state else f'revision {workloads.template}'}"
    has_started = workloads.template == record.current
    if has_started and isinstance(record.phase, Healthy):
        raise refusal(f"nothing to undo: {subject} has already completed", record, workloads)
    if has_started and has_failed(record) and not record.request:
        raise refusal(f"cannot undo: {subject} has failed or was aborted; use retry to repeat it", record, workloads)
    if state is None:
        raise refusal(f"nothing to undo: {subject} is in progress, and has yet to create it again", record, workloads)
    return UndoChoice(state, "the rollback to it is still in progress (to cancel it, choose another revision)")


def _target(record: Record, workloads: WorkloadsState) -> tuple[RevisionId | None, str]:
    if record.is_return and not has_ended(record):  # the stable revision is still the one that was undone
        return record.current, f"the rollback to it continues, and revision {workloads.template} is withdrawn"
    if workloads.template == record.stable or rejection_of(record, record.stable):
        return stable_before(record.stable_order), "it was stable before the current revision"
    if (earlier := fallback_of(record)) and has_stable_died(record, workloads, earlier):
        return earlier, f"the stable revision {record.stable} has died, and this one was stable before it"
    traffic = "no traffic moves" if set(record.may_show) == {record.stable} else "live traffic returns to it"
    return record.stable, f"it is the stable revision, and {traffic}"


def fallback_of(record: Record) -> RevisionId | None:
    """Return the revision that may replace the stable one if that dies, or None."""
    if record.previous:
        return None if rejection_of(record, record.previous) else record.previous
    earlier = stable_before(record.stable_order)
    return earlier if earlier in record.proven and not unfit_reason(record, earlier) else None


def has_stable_died(record: Record, workloads: WorkloadsState, earlier: RevisionId) -> bool:
    """Return True if the stable revision has nothing available and is not just starting, and `earlier` still exists."""
    stable = _state(workloads, record.stable)
    standby = _state(workloads, earlier)
    if stable is None or standby is None:
        return False
    is_down = stable.replicas > 0 and not stable.available
    has_lasted = record.outage is not None and record.outage.is_dead
    return is_down and any((stable.exited, standby.available, has_lasted))


def undone_revisions(record: Record, workloads: WorkloadsState, target: RevisionId) -> tuple[RevisionId, ...]:
    """Return the revisions that an `undo` to `target` rejects. One that goes forward rejects none."""
    goes_back = is_earlier(record.stable_order, target) or _predates_record(record, evolve(workloads, template=target))
    if target != record.stable and not goes_back:
        return ()
    left = {workloads.template, record.current, record.stable} - {target}
    # An earlier revision is declared only by a rollback, which this one replaces.
    return tuple(sorted(other for other in left if other and not is_earlier(record.stable_order, other)))


def rolled_back(
    rollout: Rollout, chosen: RevisionState, record: Record, workloads: WorkloadsState, *, force: bool = False
) -> Rollout:
    """Return the rollout with the pod template of the `chosen` revision, or refuse, as `commands.undo` describes."""
    problem = f"cannot roll back to {described(chosen)}"
    if chosen.template is None:
        remedy = "use abort" if chosen.id in (record.stable, record.previous) else "apply its manifest"
        raise refusal(f"{problem}: its pod template is no longer stored; {remedy} instead", record, workloads)
    reason = unfit_reason(record, chosen.id)
    if reason and not force:
        remedy = "Release a fix instead, or restore what the hook removed and use undo --force"
        raise refusal(f"{problem}: {reason}. {remedy}", record, workloads)
    template = chosen.template
    if (chosen._config or workloads._config) and config_maps_in(template):
        mark = undo_mark(template, chosen.id, f"{workloads.template}/{record.attempt}", workloads._originals)
        template = with_mark(template, mark_in(rollout.template) if chosen.id == workloads.template else mark)
    return evolve(rollout.with_template(template), forced_revision=chosen.id if reason else None)


def undone_config_maps(workloads: WorkloadsState) -> list[str]:
    """Return the ConfigMaps that still have the values which an `undo` overrules."""
    return [name for name, digest in workloads._config.items() if workloads._originals.get(name, digest) != digest]


def require_corrected(workloads: WorkloadsState) -> None:
    """Raise `IllegalCommand` if a change of the image alone would also release values that were undone."""
    if names := ", ".join(undone_config_maps(workloads)):
        raise IllegalCommand(
            f"cannot set the image: ConfigMap {names} still has the values that were undone, and the new revision "
            "would get them. Correct them first, or apply your manifest with the new image"
        )


def config_warnings(undone: WorkloadsState, chosen: RevisionState, record: Record) -> list[str]:
    """Return the warnings about an `undo`'s ConfigMaps. `undone` is an observation of the rollout that it declares.

    Raises `IllegalCommand` if the chosen revision has stopped, and has lost its values.
    """
    lost = [
        f"ConfigMap {name} was deleted, so the replicas cannot start with its values" for name in undone._lost_copies
    ]
    if lost and not chosen.available:
        raise refusal(f"cannot roll back to {described(chosen)}: {lost[0]}. Restore it if you can", record, undone)
    kept = [
        f"ConfigMap {name} keeps its newer values, and the next release will have them: correct it first"
        for name in undone_config_maps(undone)
    ]
    return [*lost, *kept, *undone._undo_warnings]


def with_undo(stored: Rollout, read: Rollout, undone: Rollout) -> Rollout:
    """Return the `stored` rollout with the pod template of `undone`, which `rolled_back` made from `read`.

    Raises `StaleCommand` if another pod template was declared in between.
    """
    if stored.template not in (read.template, undone.template):
        raise stale_undo(stored)
    return evolve(stored, template=undone.template, forced_revision=undone.forced_revision)


def stale_undo(rollout: Rollout) -> StaleCommand:
    """Return the error for an `undo` whose choice is out of date."""
    return StaleCommand(
        f"cannot undo: {rollout.name} has changed since it was read, so this command changed nothing; check its status"
    )


def refusal(problem: str, record: Record, workloads: WorkloadsState) -> IllegalCommand:
    """Return the error for an `undo` that is refused. It lists the revisions from which an operator can choose."""
    lines = [f"{problem}. To choose a revision, use undo --to-revision N. Known revisions:"]
    states = _newest_first(workloads)
    contents = [(state.template, state._config) if state.template else None for state in states]
    for state, content, older in zip_longest(states, contents, contents[1:]):
        images = ", ".join(container_images(state.template).values()) or "image unknown"
        note = change_note(older, content)
        lines.append(f"  {described(state)}  {images}{note and f' ({note})'}  {outcome(record, state.id)}")
    return IllegalCommand("\n".join(lines if workloads.revisions else [problem]))


def outcome(record: Record, revision: RevisionId) -> str:
    """Say what became of the revision."""
    if revision == record.stable:
        return "stable, although its release failed" if revision in record.failed else "stable"
    if revision == record.current and not has_failed(record):
        return "being released"
    if revision in record.failed:
        return "failed or aborted"
    if revision not in record.stable_order and rejection_of(record, revision):
        return "undone"
    if revision not in record.stable_order:
        return "not known to have been stable"
    return "was stable, and was undone" if was_undone(record, revision) else "was stable"


def was_undone(record: Record, revision: RevisionId) -> bool:
    """Return True if a return has left the revision, or was to leave it, since its last completed release."""
    order = record.stable_order
    return revision in order and revision not in (order[0], *record.proven, *record.failed)


def described(state: RevisionState) -> str:
    """Return the revision's number and ID, as messages give them."""
    return f"revision {state.ordinal} ({state.id})"


def _state(workloads: WorkloadsState, revision: RevisionId | None) -> RevisionState | None:
    return next((state for state in workloads.revisions if state.id == revision), None)


def _newest_first(workloads: WorkloadsState) -> list[RevisionState]:
    return sorted(workloads.revisions, key=lambda state: state.ordinal, reverse=True)
