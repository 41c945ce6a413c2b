"""A reading from this process's own observation, and the work that must be finished before its verdict counts.

`verdict` says whether the release has ended. This module says whether the process may leave, because no controller
would finish the engine's work. A command that only watches waits for the same work, so that its result is the same.
"""

from __future__ import annotations

import os
from typing import Self

from attrs import evolve, field, frozen

from bluegreen.client.client import Reading
from bluegreen.client.state import RolloutState
from bluegreen.core.actions import Action, Cancel, Forget, Point, Prepare, Retire, RunHook, router_names
from bluegreen.core.decide import Decision
from bluegreen.core.exit_code import Exit
from bluegreen.core.outages import is_stopping
from bluegreen.core.progress import progress_of
from bluegreen.core.record import Degraded, Record, Rollback, rejection_of, waits_aborted
from bluegreen.core.retirement import scheduled
from bluegreen.core.snapshot import Observed, Slot, Snapshot
from bluegreen.core.standing import FAILED, Standing, standing_of, unconfirmed_probes
from bluegreen.core.verdict import NOT_DONE, Ending, Goal, Until


@frozen
class StoredReading(Reading):
    """Its record is the one that the engine would save next, unless that differs from the stored one in its phase."""

    state: RolloutState = field(kw_only=True)

    @classmethod
    def of(cls, state: RolloutState, *, only_reads: bool = False) -> Self:
        """Return the reading. With `only_reads` and no supervisor, nothing would save the next record, so it counts."""
        observation = state.observation
        record = observation.stored.record
        if record is None:
            return cls(None, state=state)
        if state.decision is not None:
            is_last_word = only_reads and state.driver is None and state.decision.record.current == record.current
            record = state.decision.record if state.is_saved or is_last_word else record
        progress = progress_of(observation.rollout, record, observation.snapshot, state.at)
        if only_reads and state.driver is None and isinstance(record.phase, Degraded):
            progress = evolve(progress, open_previews=())  # no process would close them
        return cls(record, progress, state=state)

    def ending(self, goal: Goal) -> Ending:
        ending = super().ending(goal)
        state = self.state
        stored = state.observation.stored.record
        if ending.code is None or state.decision is None or stored is None:
            return ending
        is_replaced = ending.is_superseded or (self.progress and self.progress.overruled)
        if is_replaced and stored.undo and state.driver == os.getpid():
            return Ending(None, "an undo has not finished, and no other process would finish it")
        if ending.is_superseded:  # the job that has declared the next revision takes over
            return ending
        if self.record is not state.decision.record:  # the user's next command must not see an older state
            return NOT_DONE
        has_failed_in_outage = ending.code is Exit.DEGRADED and self.progress and self.progress.shortfall
        if has_failed_in_outage or standing_of(self.record) is Standing.STALLED:  # that work would never end
            return ending
        return _unconfirmed_rollback(state, stored, ending) or _unfinished_work(goal, state, state.decision) or ending

    def stop_code(self, goal: Goal, stopped: Exit) -> Exit:
        cannot_finish = goal.only_reads and self.state.driver is None  # code 5 then says that a supervisor is missing
        return stopped if cannot_finish else super().stop_code(goal, stopped)


def _unconfirmed_rollback(state: RolloutState, stored: Record, ending: Ending) -> Ending | None:
    """Return a wait if the stored record has yet to confirm a rollback.

    The supervisor sees more. It may have a router that only its program knows, and on one machine it sends the probes.
    """
    is_done = state.decision is not None and state.decision.record.findings.rollback is Rollback.DONE
    if is_done and (routers := unconfirmed_probes(state.observation.rollout, stored)):
        return Ending(None, f"the probe of {router_names(routers)} has not confirmed the rollback")
    return NOT_DONE if ending.code is Exit.OK and stored.findings.rollback is Rollback.SWITCHING else None


def _unfinished_work(goal: Goal, state: RolloutState, decision: Decision) -> Ending | None:
    record = decision.record
    snapshot = state.observation.snapshot
    is_supervisor = state.driver == os.getpid()
    if waits_aborted(record, goal.revision):
        alone = "no other supervisor is running, so this process stays until the earlier hook has ended"
        return Ending(None, alone) if is_supervisor or state.driver is None else None
    if is_supervisor and _stops_rejected(record, snapshot):
        return Ending(None, "the replicas that were rolled back are still stopping")
    runs_retirement_hook = is_supervisor and not goal.rollback and any(k.run in scheduled(record) for k in record.asked)
    if runs_retirement_hook or any(_is_awaited(action, goal, state, record) for action in decision.actions):
        return NOT_DONE
    return NOT_DONE if goal.until is Until.RETIRED and record.outstanding else None


def _stops_rejected(record: Record, snapshot: Snapshot) -> bool:
    """Return True if a rejected revision is stopping. On one machine, only a supervisor kills a replica that hangs."""
    revisions = snapshot.workloads.value.revisions if isinstance(snapshot.workloads, Observed) else ()
    return any(is_stopping(old) and rejection_of(record, old.id) for old in revisions)


def _is_awaited(action: Action, goal: Goal, state: RolloutState, record: Record) -> bool:
    """Return True if the goal includes this action of the engine's next step."""
    match action:
        case Point(slot=Slot.PREVIEW):
            # It leaves an aborted revision only when that is scaled down, which can be long after the failure.
            if goal.only_reads and state.driver is None and isinstance(record.phase, Degraded):
                return False
            # Without a version, the route's object is missing or unusable, so the move may fail until an operator acts.
            return bool(action.if_version) or goal.until is Until.PAUSED
        case Point():
            return True
        case _ if goal.rollback:
            return False
        case _ if goal.until is Until.RETIRED:
            return True
        case RunHook() | Cancel():
            return action.key.run not in scheduled(record) or state.driver == os.getpid()
        case Prepare():
            return _prepares_needed_revision(action, record, state.observation.snapshot)
        case _:
            return not isinstance(action, Retire | Forget)


def _prepares_needed_revision(action: Prepare, record: Record, snapshot: Snapshot) -> bool:
    """Return False if the action only changes a router's backends for old revisions.

    Removing one is part of its scale-down, and a router may refuse to add an abandoned one until that is gone.
    """
    seen = next(layer.seen for layer in snapshot.layers if layer.name == action.layer)
    prepared = (seen.value.prepared if isinstance(seen, Observed) else None) or frozenset()
    changed = {target.revision for target in action.targets ^ prepared}
    needed = {record.stable} if standing_of(record) in FAILED else {record.stable, record.current}
    return not changed.isdisjoint({*needed, *record.may_show})
