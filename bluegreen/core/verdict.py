"""`verdict` says whether the wait for a release or a rollback is over, and with which exit code.

Every command and library call uses it, in every mode. docs/reference/exit-codes.md describes its rules for users.

- Code 0 needs the requested state, with the live revision fully available. So does code 4: a pause is no result during
  an outage. With `replicas: 0`, no replica is required.
- A failure is reported once its rollback and its `onAbort` hooks have finished, whether or not there is an outage.
- A failed release waits for the scale-down of its own revision, but not for the delay of an earlier one.
- With `closePreview`, a release that has ended is not done until every preview route is closed.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final

from attrs import frozen

from bluegreen.core.actions import router_names
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_names import WINDOW_GATE
from bluegreen.core.hook_runs import runs_abort_hooks
from bluegreen.core.progress import OldRevision, Progress, Retirement
from bluegreen.core.record import (
    Paused,
    Promoting,
    Record,
    Rollback,
    WaiverKind,
    has_ended,
    is_called_off,
    is_given_up,
    is_promoted,
    is_rollback,
    is_undo_target,
    rejection_of,
    waits_aborted,
    waiver_kind,
)
from bluegreen.core.retirement import failed_hook, scheduled
from bluegreen.core.spec import RevisionId
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.core.standing import FAILED, Standing, standing_of


class Until(StrEnum):
    """The values of --until: the point in a release at which the command exits."""

    PAUSED = "paused"
    PROMOTED = "promoted"
    HEALTHY = "healthy"
    RETIRED = "retired"


@frozen
class Goal:
    """The state that a caller waits for.

    `until` is the point that the release must reach. If `rollback` is True, the caller instead waits for the revision
    to lose its live traffic. `revision` is None for whichever revision is declared.
    """

    until: Until = Until.HEALTHY
    revision: RevisionId | None = None
    rollback: bool = False
    is_unchanged: bool = False
    """Whether the command has changed nothing. It then finishes all scale-downs, even after a failure."""
    has_dependents: bool = False
    """Whether another release starts after this one. It needs the old revisions to be gone."""
    only_reads: bool = False
    """Whether the caller would not supervise the rollout, and so need not see a rollback through to its scale-down."""


@frozen
class Ending:
    """Whether a wait is over. `code` is the exit code, or None if the wait continues.

    `reason` tells the user what is still awaited, or what is left unfinished. It is empty if the rollout's phase
    already explains that.
    """

    code: Exit | None
    reason: str = ""
    is_deleted: bool = False
    """Whether the rollout was deleted, so that its last status no longer holds."""
    is_superseded: bool = False
    """Whether another revision is declared, so that the rollout's status describes another release."""

    def if_final(self) -> Ending | None:
        """Return this ending if the wait is over, and otherwise None."""
        return self if self.code is not None else None


NOT_DONE: Final = Ending(None)


def verdict(goal: Goal, record: Record, progress: Progress) -> Ending:
    """Return whether a caller that waits for `goal` has its answer."""
    if goal.rollback:
        ending = _rollback_verdict(goal, record, progress)
    elif progress.spec_error and not _ignores_invalid_spec(record):
        return Ending(Exit.DEGRADED)
    elif progress.declared is None:
        return _unobserved(progress)
    elif early := _before_the_attempt(goal.revision, record, progress):
        return early
    else:
        ending = _release_verdict(goal, record, progress)
    if record.findings.rollback is Rollback.DONE and progress.unconfirmed_probes:
        return Ending(None, f"the probe of {router_names(progress.unconfirmed_probes)} has not confirmed the rollback")
    if progress.open_previews and (ending.code is not None or not ending.reason):
        return Ending(None, f"the preview route of {router_names(progress.open_previews)} is not closed yet")
    return ending


def is_superseded(revision: RevisionId | None, record: Record, progress: Progress) -> bool:
    """Return True if another revision is declared. An `undo` completes whatever is declared meanwhile."""
    is_replaced = None not in (revision, progress.declared) and revision != progress.declared
    return is_replaced and not is_undo_target(record, revision)


def keeps_traffic(revision: RevisionId | None, record: Record, progress: Progress) -> bool | None:
    """Return whether a superseded revision was released and still serves, or None until the routers show that."""
    if revision != record.stable or rejection_of(record, revision):
        return False
    if progress.serving.live == revision and not progress.is_switching:
        return not progress.is_down
    return False if is_promoted(record) else None


def has_failed_for(goal: Goal, record: Record, progress: Progress) -> bool:
    """Return True if the release has failed, even if its rollback is unfinished. A timeout then gives code 3."""
    if progress.overruled and goal.revision == progress.declared:
        return True
    return progress.declared in (None, record.current) and standing_of(record) in FAILED


def _ignores_invalid_spec(record: Record) -> bool:
    """Return True for an unfinished rollback or `promote --full`, which the controller completes with any spec."""
    is_forced = is_rollback(record) or waiver_kind(record) is WaiverKind.PROMOTE_FULL
    return record.undo is not None or (is_forced and not has_ended(record))


def _before_the_attempt(revision: RevisionId | None, record: Record, progress: Progress) -> Ending | None:
    """Return the verdict if the record's attempt is not the one that the caller waits for, and otherwise None."""
    if progress.overruled and revision == progress.declared:
        return Ending(Exit.DEGRADED, progress.overruled.why)
    if is_superseded(revision, record, progress):
        return _superseded_verdict(revision, record, progress)
    revision = revision or progress.declared
    if waits_aborted(record, revision):
        return Ending(Exit.DEGRADED, _called_off_notice(record))
    if record.request or record.current != revision:
        return Ending(None, progress.awaited_hook)
    return None


def _superseded_verdict(revision: RevisionId | None, record: Record, progress: Progress) -> Ending:
    has_succeeded = keeps_traffic(revision, record, progress)
    if has_succeeded is False:
        failure = "has failed, and " if revision in record.failed else ""
        reason = f"revision {revision} {failure}was superseded by revision {progress.declared}"
        return Ending(Exit.DEGRADED, reason, is_superseded=True)
    if has_succeeded is None or progress.owes_rollback:
        return NOT_DONE
    later = f"Revision {progress.declared} was declared since."
    if record.current == progress.declared and is_given_up(record):
        later = f"The later release of revision {record.current} has failed or was aborted."
    return Ending(Exit.OK, f"Revision {revision} has the live traffic. {later}", is_superseded=True)


def _release_verdict(goal: Goal, record: Record, progress: Progress) -> Ending:
    phase = record.phase
    standing = standing_of(record, progress.serving)
    has_failed = standing in FAILED
    if standing is Standing.STALLED:  # the engine never stops trying
        return Ending(Exit.DEGRADED)
    if not has_failed and progress.shortfall:
        return Ending(None, progress.shortfall)
    if not has_failed and progress.serving.has_unread_parts:
        return _unobserved(progress)
    may_scale_down = not progress.shortfall  # nothing is scaled down while the live revision lacks replicas
    if progress.owes_rollback and may_scale_down and not goal.only_reads:
        return Ending(None, "a rollback has not finished")
    if progress.is_switching or runs_abort_hooks(record) or _runs_checks(record):
        return NOT_DONE
    if progress.awaits_calendars and isinstance(phase, Paused) and phase.gate.endswith(WINDOW_GATE):
        return NOT_DONE  # the window may turn out to be open
    code = _exit_code(goal.until, standing, record, progress)
    if code is None or code is Exit.PAUSED or goal.until is not Until.RETIRED or not may_scale_down:
        return Ending(code)
    if standing is Standing.SUSPENDED and goal.has_dependents:
        return Ending(Exit.PAUSED)
    return _retirement_verdict(goal, standing, record, progress)


def _runs_checks(record: Record) -> bool:
    """Return True if a measurement or a hook has not ended, other than an `afterRetirement` hook."""
    return any(key.run not in scheduled(record) for key in record.asked)


def _exit_code(until: Until, standing: Standing, record: Record, progress: Progress) -> Exit | None:
    """Return the exit code for where the attempt stands, or None if a caller with this `until` keeps waiting."""
    phase = record.phase
    if standing in (Standing.RELEASED, Standing.SUSPENDED):
        return Exit.OK
    if standing is Standing.ROLLING_BACK:
        return None
    if standing in FAILED:
        return Exit.DEGRADED
    if until is Until.PAUSED and isinstance(phase, Paused):
        is_between_measurements = standing is Standing.TIMED_PAUSE and phase.gate == PRE_ANALYSIS
        return None if is_between_measurements else Exit.OK
    has_traffic = isinstance(phase, Promoting) and progress.serving.live == phase.revision
    if until in (Until.PAUSED, Until.PROMOTED) and has_traffic:
        return Exit.OK
    # The record is the engine's answer to the approval, so an approval that has left the gate closed is not enough.
    return Exit.PAUSED if standing in (Standing.WAITING, Standing.APPROVED) else None


def _retirement_verdict(goal: Goal, standing: Standing, record: Record, progress: Progress) -> Ending:
    """Return the verdict for `--until retired`, once the attempt has ended.

    The caller also stops waiting if the wait might never end, unless another release depends on it.
    """
    has_failed = standing in FAILED
    is_needed = goal.has_dependents and not has_failed

    def is_awaited(old: OldRevision) -> bool:
        if old.state is Retirement.STOPPING or is_needed:
            return True
        is_own = standing is Standing.RELEASED or (has_failed and (goal.is_unchanged or old.id == record.current))
        return is_own and old.state in (Retirement.DELAYED, Retirement.CONNECTED)

    awaited = [old for old in progress.old if is_awaited(old)]
    names = ", ".join(old.name for old in awaited)
    states = {old.state for old in awaited}
    code = Exit.DEGRADED if has_failed or failed_hook(record) else Exit.OK
    if states == {Retirement.CONNECTED}:
        return Ending(None if is_needed else code, f"connections to {names} are still open")
    if states and states <= {Retirement.STOPPING, Retirement.LINGERING}:
        return Ending(None, f"the replicas of {names} are still stopping")
    if states:
        return Ending(None, f"the scale-down delay of {names} has not ended; bluegreen get shows when it does")
    may_run_hooks = all(old.state is not Retirement.KEPT for old in progress.old)
    return NOT_DONE if progress.awaits_hooks and may_run_hooks else Ending(code)


def _rollback_verdict(goal: Goal, record: Record, progress: Progress) -> Ending:
    """Return the verdict for an abort.

    It has succeeded when the stable revision has the live traffic. If there is no stable revision, it has succeeded
    when the aborted revision has no live traffic.
    """
    stable = record.stable
    if waits_aborted(record, goal.revision):
        return Ending(Exit.OK, _called_off_notice(record))
    if progress.declared is None or progress.serving.has_unread_parts:
        return _unobserved(progress)
    if progress.shortfall or progress.is_switching:
        return Ending(None, progress.shortfall)
    is_routed = progress.routes_to(goal.revision)
    if record.current != goal.revision and not (is_routed or is_called_off(record) or record.is_return):
        newer = f"The abort did not stop the release of the declared revision {record.current}"
        if progress.routes_to(record.current):
            return Ending(Exit.DEGRADED, f"{newer}, which has the live traffic now. Use undo to roll back.")
        return Ending(Exit.OK, f"{newer}, which continues. Use undo to stop it.")
    if record.current == goal.revision and standing_of(record) not in FAILED:
        return Ending(Exit.DEGRADED, f"revision {goal.revision} was released again before its rollback had finished")
    has_succeeded = not is_routed and stable in (None, progress.serving.live)
    if runs_abort_hooks(record):
        return Ending(None, "the rollback is complete, but a hook has not finished" if has_succeeded else "")
    if progress.owes_rollback or record.findings.rollback is Rollback.SWITCHING:
        return NOT_DONE
    if has_succeeded:
        return Ending(Exit.OK, _called_off_notice(record))
    if stable is None:
        reason = f"there is no stable revision to roll back to, so revision {goal.revision} keeps the live traffic"
        return Ending(Exit.DEGRADED, reason)
    return NOT_DONE


def _unobserved(progress: Progress) -> Ending:
    if progress.declared is None:
        return Ending(None, f"cannot observe the workloads: {progress.error}")
    errors = (f"router {route.router}: {route.error}" for route in progress.routes if route.error)
    return Ending(None, f"cannot observe {'; '.join(errors)}")


def _called_off_notice(record: Record) -> str:
    """Return the notice that an abort has stopped a revision that was waiting to start, or ""."""
    if record.called_off is None and not is_called_off(record):
        return ""
    revision = record.called_off.revision if record.called_off else record.current
    return f"Revision {revision} was waiting to start, and is aborted. Use retry to release it."
