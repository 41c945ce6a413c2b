"""Decides when a command that runs or reports a release is done, and with which exit code.

- A command exits with code 0 only if the latest observation shows the requested state, and the active revision is
  fully available. With `replicas: 0`, no replica is required.
- While the active revision has too few available replicas, a command that runs the release keeps running until a
  timeout or a signal. So exit code 4 (paused) also means that the active revision is fully available.
- The exception is an active revision that the stored state has lost. Nothing will scale it up, so a release that
  pauses or fails beside it ends the command.
- With `closePreview`, a release that has ended is not done until every preview route is closed.
- On a timeout, the exit code is 3 if the release has already failed, and 5 otherwise.
- A command whose release fails waits for the scale-down of its own revision, but not for the delay of an earlier one.
- No command ends before the revision that a rollback has left is scaled down, if that is due at once.
- The rules are the same whether the command reconciles the rollout itself or watches another process do so.
- `afterRetirement` hooks count as part of the scale-down, and their failure does not fail the release. A command
  that does not wait for the scale-down still finishes a hook that its own engine has started.

`ending_of` implements these rules, from an observation of the rollout and the step that the engine would take next.
"""

from __future__ import annotations

import os
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Protocol, TypeGuard

from attrs import evolve, frozen

from bluegreen.client.state import RolloutState
from bluegreen.core.actions import Action, Cancel, Forget, Point, Prepare, Retire, RunHook, router_names
from bluegreen.core.decide import Decision
from bluegreen.core.exit_code import Exit
from bluegreen.core.gate_order import window_name
from bluegreen.core.hook_runs import due_abort_gates, holding_hooks, point_of
from bluegreen.core.outages import unknown_live_revision
from bluegreen.core.preview import must_be_closed
from bluegreen.core.record import (
    Degraded,
    EntryKind,
    Healthy,
    Paused,
    Promoting,
    Record,
    Retained,
    Rollback,
    is_called_off,
    is_given_up,
    is_switching,
    is_undo_target,
    owes_rollback,
    rejection_of,
    waits_aborted,
)
from bluegreen.core.retirement import declared_hooks, scheduled, unfinished_hooks
from bluegreen.core.snapshot import NOTHING, Observed, Slot, Snapshot
from bluegreen.core.spec import RevisionId, Rollout
from bluegreen.core.spec.check import PRE_ANALYSIS
from bluegreen.core.standing import FAILED, Serving, Standing, confirmed_live, standing_of, unconfirmed_probes
from bluegreen.engine.observation import Observation, awaits_calendars
from bluegreen.views.rollout import is_stopping, name_of, replica_shortfall, serving_in


class Until(StrEnum):
    """The values of --until: the point in a release at which the command exits."""

    PAUSED = "paused"
    PROMOTED = "promoted"
    HEALTHY = "healthy"
    RETIRED = "retired"


@frozen
class Goal:
    """The state that a command waits for before it exits.

    `until` is the point that the release must reach, as in --until. If `rollback` is True, the command instead waits
    for the revision to lose its live traffic. `revision` is the revision that the command applies to, or None for the
    revision of the current spec.
    """

    until: Until = Until.HEALTHY
    revision: RevisionId | None = None
    rollback: bool = False
    is_retry: bool = False
    is_unchanged: bool = False
    """Whether the command has changed nothing. It then finishes all scale-downs, even after a failure."""

    @property
    def requires_hooks(self) -> bool:
        """Whether a failed `afterRetirement` hook fails the command, although the release has succeeded."""
        return self.is_retry or self.until is Until.RETIRED

    def ending(self, state: RolloutState) -> Ending:
        """Decide from this observation whether a command that waits for this goal can exit, and with which code."""
        if state.decision is None or (state.driver is not None and not state.is_saved):
            return NOT_DONE
        decision = state.decision
        if self.until is not Until.PAUSED:  # a pipeline that stops at the pause tests the preview next
            decision = _without_missing_previews(decision)
        if self.until is not Until.RETIRED and state.driver != os.getpid():
            decision = _without_retirement_hooks(decision)
        if self.rollback and waits_aborted(decision.record, self.revision):
            ending = queued_abort_ending(state, Exit.OK)
        else:
            ending = ending_of(self, state.observation.rollout, decision, state.observation.snapshot, state.at)
        if ending.code is not None and state.driver == os.getpid() and _stops_rejected(state):
            return Ending(None, "the replicas that were rolled back are still stopping")
        return _when_rollback_is_stored(ending, state.observation, decision.record)


@frozen
class Ending:
    """Whether a command can exit yet. `code` is its exit code, or None if it must keep running.

    `reason` tells the user what the command is still waiting for, or what it leaves unfinished. It is empty if the
    rollout's phase already explains that.
    """

    code: Exit | None
    reason: str = ""
    is_deleted: bool = False
    """Whether the rollout was deleted, so that its last status no longer holds."""
    has_failed: bool = False
    """Whether the command has failed although it keeps running, and no attempt shows that."""

    def if_final(self) -> Ending | None:
        """Return this ending if the command can exit, and otherwise None, as `follow` expects."""
        return self if self.code is not None else None


NOT_DONE = Ending(None)
UNFINISHED_ROLLBACK = "timed out before the rollback and any onAbort hooks had finished"
"""Explains exit code 3 after a timeout. The failed revision may still have the live traffic."""


class EndCondition(Protocol):
    """Decides from each observation whether a wait is over. `Goal` and `ReleaseJob` implement it."""

    def ending(self, state: RolloutState) -> Ending:
        """Return the exit code and its reason. The code is None if the caller must keep waiting."""


def ending_of(goal: Goal, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    """Decide whether a command that waits for `goal` can exit now, and with which exit code.

    `decision` is the engine's next step, computed from `snapshot`.
    """
    record = decision.record
    workloads = snapshot.workloads
    if not isinstance(workloads, Observed):
        return Ending(None, f"cannot observe the workloads: {workloads.error}")
    if (shortfall := replica_shortfall(rollout, record, snapshot)) and not _rests_beside_unknown(record, snapshot):
        return Ending(None, shortfall)
    if goal.rollback:
        return _when_preview_is_closed(_rollback_ending(goal, decision, snapshot), rollout, record, snapshot)
    if (unobserved := _unobserved_routers(snapshot)) and not isinstance(record.phase, Degraded):
        return Ending(None, unobserved)
    template = workloads.value.template
    if goal.revision and goal.revision == record.current and is_undo_target(record, goal.revision):
        template = goal.revision  # no rejected template supersedes it
    if (restored := restored_ending(goal, record, confirmed_live(snapshot))) and not owes_rollback(record):
        return restored
    if record.request or template != record.current:
        return Ending(None, _awaited_hook(rollout, record))
    ending = _release_ending(goal, rollout, decision, snapshot, now)
    if ending.code is not None and goal.revision not in (None, template):
        return superseded_ending(goal, record, confirmed_live(snapshot))
    return _when_preview_is_closed(ending, rollout, record, snapshot)


def _stops_rejected(state: RolloutState) -> bool:
    """Return True if a rejected revision is stopping. On one machine, only a supervisor kills a replica that hangs."""
    record = state.observation.stored.record
    return record is not None and any(rejection_of(record, old) for old in _stopping(state.observation.snapshot))


def _when_rollback_is_stored(ending: Ending, observation: Observation, decided: Record) -> Ending:
    """Return `ending`, unless the stored record has yet to confirm a rollback.

    The supervisor sees more. It may have a router that only its program knows, and on one machine it sends the probes.
    """
    stored = observation.stored.record or decided
    if decided.findings.rollback is Rollback.DONE and (routers := unconfirmed_probes(observation.rollout, stored)):
        return Ending(None, f"the probe of {router_names(routers)} has not confirmed the rollback")
    return NOT_DONE if ending.code is Exit.OK and stored.findings.rollback is Rollback.SWITCHING else ending


def _unobserved_routers(snapshot: Snapshot) -> str:
    """Return which routers cannot be observed, and why, or "" if all can."""
    errors = [
        f"router {layer.name}: {layer.seen.error}" for layer in snapshot.layers if not isinstance(layer.seen, Observed)
    ]
    return f"cannot observe {'; '.join(errors)}" if errors else ""


def restored_ending(goal: Goal, record: Record, live: str | None) -> Ending | None:
    """Return the ending of an `undo` that has completed beside the release of a later push, and otherwise None."""
    was_restored = any(entry.kind is EntryKind.ROLLED_BACK and entry.stable == live for entry in record.history)
    if not (was_restored and goal.revision == record.stable == live != record.current):
        return None
    return Ending(Exit.OK, f"Revision {live} has the live traffic. Revision {record.current} was declared since.")


def superseded_ending(goal: Goal, record: Record, live: str | None) -> Ending:
    """Return the ending of a command whose revision is no longer the declared one. `live` has the live traffic."""
    has_succeeded = goal.revision == record.stable == live and is_given_up(record)
    if has_succeeded and not goal.requires_hooks:  # its `afterRetirement` hooks wait until it is declared again
        later = f"The later release of revision {record.current} has failed or was aborted."
        return Ending(Exit.OK, f"Revision {goal.revision} has the live traffic. {later}")
    failure = "has failed, and " if goal.revision in record.failed else ""
    return Ending(Exit.DEGRADED, f"revision {goal.revision} {failure}was superseded by revision {record.current}")


def _awaited_hook(rollout: Rollout, record: Record) -> str:
    """Return which hook delays the next release, or "" if none does."""
    for hook in holding_hooks(record):
        is_removed = hook in unfinished_hooks(record) and hook not in declared_hooks(rollout)
        removed = ", although it was removed from the policy" if is_removed else ""
        return f"hook {hook} of the previous release must finish first{removed}; approve --gate {hook} ends the wait"
    return ""


def _when_preview_is_closed(ending: Ending, rollout: Rollout, record: Record, snapshot: Snapshot) -> Ending:
    """Return `ending`, unless `closePreview` has yet to close a preview route. The result then names the routers.

    The decision alone does not show that: it has no action while it backs off from another writer.
    """
    if (ending.code is None and ending.reason) or not must_be_closed(rollout, record):
        return ending
    states = {layer.name: layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)}
    if names := [name for name, state in states.items() if state.preview not in (None, NOTHING)]:
        return Ending(None, f"the preview route of {router_names(names)} is not closed yet")
    return ending


def status_ending(state: RolloutState) -> Ending:
    """Decide whether `status` can exit. It waits for the same result as `run`, but not for any part of a scale-down.

    The preview route leaves an aborted revision only when that is scaled down, which can be long after the failure.
    """
    decision = state.decision
    stored = state.observation.stored.record
    if decision is None or stored is None or decision.record.current != stored.current:
        return NOT_DONE  # no supervisor has started this release, even if it has no traffic to move
    decision = evolve(decision, record=evolve(decision.record, retained=()))
    state = evolve(state, decision=decision)
    if state.driver is None and isinstance(decision.record.phase, Degraded):
        actions = tuple(action for action in decision.actions if not _moves_preview(action))
        rollout = state.observation.rollout
        rollout = evolve(rollout, policy=evolve(rollout.policy, close_preview=False))  # no process would close it
        observation = evolve(state.observation, rollout=rollout)
        state = evolve(state, decision=evolve(decision, actions=actions), observation=observation)
    return Goal().ending(state)


def _moves_preview(action: Action) -> TypeGuard[Point]:
    return isinstance(action, Point) and action.slot is Slot.PREVIEW


def _without_missing_previews(decision: Decision) -> Decision:
    """Return the decision without the moves of preview routes that have no concurrency token.

    Such a route's object is missing or unusable, so the move may fail until an operator acts. The status says so.
    """
    actions = tuple(action for action in decision.actions if not _moves_preview(action) or action.if_version)
    return evolve(decision, actions=actions)


def _without_retirement_hooks(decision: Decision) -> Decision:
    """Return the decision without the `afterRetirement` hooks that it runs or cancels."""
    record = decision.record
    hooks = scheduled(record)
    if not hooks:
        return decision
    asked = tuple(key for key in record.asked if key.run not in hooks)
    actions = tuple(
        action for action in decision.actions if not (isinstance(action, RunHook | Cancel) and action.key.run in hooks)
    )
    return evolve(decision, record=evolve(record, asked=asked), actions=actions)


def release_failed(record: Record, snapshot: Snapshot) -> bool:
    """Return True if the release of the rollout's current pod template has failed.

    A command that times out uses this to choose its exit code: 3 (failed) if True, and otherwise 5 (timed out).
    """
    workloads = snapshot.workloads
    declared = workloads.value.template if isinstance(workloads, Observed) else record.current
    return record.current == declared and standing_of(record) in FAILED


def _rests_beside_unknown(record: Record, snapshot: Snapshot) -> bool:
    """Return True if a release paused or failed while a revision from a lost record is live.

    Nothing will scale that revision up. A pause counts only if its replicas are seen to serve.
    """
    if isinstance(record.phase, Paused):
        return unknown_live_revision(snapshot) not in (None, record.stable, record.current)
    if not release_failed(record, snapshot) or record.stable or not isinstance(snapshot.workloads, Observed):
        return False
    known = {revision.id for revision in snapshot.workloads.value.revisions}
    return all(isinstance(layer.seen, Observed) and layer.seen.value.active not in known for layer in snapshot.layers)


def _release_ending(goal: Goal, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    until = goal.until
    record = decision.record
    phase = record.phase
    serving = serving_in(rollout, record, snapshot)
    standing = standing_of(record, serving)
    if standing is Standing.STALLED:  # the engine never stops trying
        return Ending(Exit.DEGRADED)
    if owes_rollback(record):
        return Ending(None, "a rollback has not finished")
    if record.asked or _is_busy(until, decision, snapshot):
        return NOT_DONE
    if runs_abort_hooks(record):
        return NOT_DONE
    if isinstance(phase, Paused) and phase.gate == window_name(rollout) and awaits_calendars(snapshot):
        return NOT_DONE  # the window may turn out to be open
    code = exit_code_of(until, record, serving)
    if code is not None and until is Until.RETIRED and isinstance(phase, Healthy | Degraded):
        if isinstance(phase, Degraded) and not goal.is_unchanged:
            decision = _without_earlier_delays(decision)
        return _scale_down_ending(code, rollout, decision, snapshot, now)
    if code is Exit.OK and until is Until.RETIRED and _stopping(snapshot):  # a new revision with 0 replicas
        return Ending(None, "the old replicas are still stopping")
    return Ending(code)


def _without_earlier_delays(decision: Decision) -> Decision:
    """Return the decision without the scale-down timers of revisions other than the current one."""
    record = decision.record
    own = tuple(old for old in record.retained if old.revision == record.current)
    return decision if own == record.retained else evolve(decision, record=evolve(record, retained=own), wake_at=None)


def _is_busy(until: Until, decision: Decision, snapshot: Snapshot) -> bool:
    """Return True if the engine has actions to start or finish, so the command must not exit yet.

    Scale-downs of old revisions count only with `--until retired`. With any other value, the command does not wait for
    them.
    """
    if until is Until.RETIRED:
        return bool(decision.actions or decision.record.outstanding)
    remaining = [action for action in decision.actions if not isinstance(action, Retire | Forget)]
    remaining = [action for action in remaining if not _concerns_only_old_revisions(action, decision.record, snapshot)]
    return bool(remaining) or any(not write.object.startswith("revision:") for write in decision.record.outstanding)


def _concerns_only_old_revisions(action: Action, record: Record, snapshot: Snapshot) -> bool:
    """Return True if the action only changes a router's backends for old revisions.

    Removing one is part of its scale-down, and a router may refuse to add an abandoned one until that is gone.
    """
    if not isinstance(action, Prepare):
        return False
    seen = next(layer.seen for layer in snapshot.layers if layer.name == action.layer)
    prepared = (seen.value.prepared if isinstance(seen, Observed) else None) or frozenset()
    changed = {target.revision for target in action.targets ^ prepared}
    needed = {record.stable} if standing_of(record) in FAILED else {record.stable, record.current}
    return changed.isdisjoint({*needed, *record.may_show})


def exit_code_of(until: Until, record: Record, serving: Serving) -> Exit | None:
    """Return the exit code for where the attempt stands, or None if a command with this `--until` keeps following."""
    standing = standing_of(record, serving)
    if standing in (Standing.RELEASED, Standing.SUSPENDED):
        return Exit.OK
    if standing in (Standing.ROLLING_BACK, Standing.CHECKING):
        return None
    if standing in FAILED:
        return Exit.DEGRADED
    if until is Until.PAUSED and isinstance(record.phase, Paused):
        is_between_measurements = standing is Standing.TIMED_PAUSE and record.phase.gate == PRE_ANALYSIS
        return None if is_between_measurements else Exit.OK
    is_promoted = isinstance(record.phase, Promoting) and serving.live == record.phase.revision
    if until in (Until.PAUSED, Until.PROMOTED) and is_promoted:
        return Exit.OK
    # The record is the engine's answer to the approval, so an approval that has left the gate closed is not enough.
    return Exit.PAUSED if standing in (Standing.WAITING, Standing.APPROVED) else None


def _rollback_ending(goal: Goal, decision: Decision, snapshot: Snapshot) -> Ending:
    """Decide whether a command that waits for a rollback can exit now, and with which exit code.

    The rollback has succeeded when the stable revision has the live traffic. If there is no stable revision, it has
    succeeded when the aborted revision has no live traffic.
    """
    record = decision.record
    stable = record.stable
    if is_switching(record) or any(isinstance(action, Point) for action in decision.actions):
        return NOT_DONE
    if unobserved := _unobserved_routers(snapshot):
        return Ending(None, unobserved)
    active = {layer.seen.value.active for layer in snapshot.layers if isinstance(layer.seen, Observed)}
    has_succeeded = goal.revision not in active and stable in (None, confirmed_live(snapshot))
    if runs_abort_hooks(record):
        return Ending(None, "the rollback is complete, but a hook has not finished" if has_succeeded else "")
    if owes_rollback(record):
        return NOT_DONE
    if has_succeeded:
        return Ending(Exit.OK, called_off_notice(record))
    if stable is None:
        reason = f"there is no stable revision to roll back to, so revision {goal.revision} keeps the live traffic"
        return Ending(Exit.DEGRADED, reason)
    if stable == goal.revision:
        return Ending(Exit.DEGRADED, f"revision {goal.revision} was released again before its rollback had finished")
    return NOT_DONE


def queued_abort_ending(state: RolloutState, code: Exit) -> Ending:
    """Decide whether a command that has aborted a waiting revision can exit. The earlier hook needs a supervisor."""
    if state.driver in (None, os.getpid()):
        return Ending(None, "no other supervisor is running, so this process stays until the earlier hook has ended")
    return Ending(code)


def called_off_notice(record: Record) -> str:
    """Return the notice that an abort has stopped a revision that was waiting to start, or ""."""
    if record.called_off is None and not is_called_off(record):
        return ""
    revision = record.called_off.revision if record.called_off else record.current
    return f"Revision {revision} was waiting to start, and is aborted. Use retry to release it."


def is_holding_gate(gate: str, record: Record | None) -> bool:
    """Return True for the gate of a hook, or an on-abort gate that is due. The next attempt may be waiting for it."""
    return point_of(gate) is not None or (record is not None and gate in due_abort_gates(record))


def runs_abort_hooks(record: Record) -> bool:
    """Return True if a hook of an aborted attempt is running, is being stopped, or has yet to start."""
    return is_given_up(record) and (record.findings.hooks_due or any(point_of(key.run) for key in record.asked))


def _scale_down_ending(code: Exit, rollout: Rollout, decision: Decision, snapshot: Snapshot, now: datetime) -> Ending:
    """Decide whether a command that waits for old revisions to be scaled down can exit now.

    The command exits with `code` once the old revisions are scaled down. It also stops waiting, with the same code, if
    the wait might never end. That is the case if only open connections keep the old revisions running, and the policy
    sets no maximum drain time.
    """
    assert isinstance(snapshot.workloads, Observed)  # Checked by `ending_of`.
    state = snapshot.workloads.value
    record = decision.record
    stopping = _stopping(snapshot)
    retained = [old for old in record.retained if old.delay_s is not None]
    if not stopping and not retained and decision.wake_at is None:
        return Ending(code)
    revisions = (*stopping, *(old.revision for old in retained))
    names = ", ".join(name_of(state, revision) for revision in revisions)
    if retained and not stopping and all(_held_open(rollout, record, old, snapshot, now) for old in retained):
        return Ending(code, f"connections to {names} are still open")
    if retained:
        return Ending(None, f"the scale-down delay of {names} has not ended; bluegreen get shows when it does")
    return Ending(None, f"the replicas of {names} are still stopping" if names else "")


def _stopping(snapshot: Snapshot) -> list[RevisionId]:
    """Return the revisions that are scaled down, but still have replicas."""
    revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
    return [old.id for old in revisions if is_stopping(old)]


def _held_open(rollout: Rollout, record: Record, old: Retained, snapshot: Snapshot, now: datetime) -> bool:
    """Return True if only open connections keep the old revision running, with no time limit.

    That means that its scale-down delay has passed, and that the policy sets no maximum drain time.
    """
    since = old.since or record.phase.since
    routers = [layer.seen.value for layer in snapshot.layers if isinstance(layer.seen, Observed)]
    busy = any(router.busy(old.revision) for router in routers)
    unbounded = rollout.policy.drain_max_seconds is None
    return busy and unbounded and now >= since + timedelta(seconds=old.delay_s or 0)
