"""`Decision`, the result of `decide`, and `Plan`, the mutable object that builds it."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime, timedelta
from operator import attrgetter
from typing import Any, Final

import attrs
from attrs import define, evolve, frozen

from bluegreen.core.actions import Action, Point, Retire
from bluegreen.core.history import with_entry
from bluegreen.core.record import (
    NO_FINDINGS,
    EntryKind,
    Findings,
    LayerMemory,
    Phase,
    Record,
    Write,
    is_given_up,
    is_rollback,
    is_switching,
)
from bluegreen.core.rejections import is_overruled, with_digests
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Key, Observed, RevisionState, RouterState, Slot, Snapshot, WorkloadsState
from bluegreen.core.spec import RevisionId, Rollout

_FIELD_INDEX: Final = {name: index for index, name in enumerate(field.name for field in attrs.fields(Record))}
_field_values = attrgetter(*_FIELD_INDEX)


@frozen
class Decision:
    """The result of `decide`: the record to save, the actions to run, and the latest time to decide again.

    Save the record before starting any action. `wake_at` is when the next timer or deadline expires, or None if none is
    running.
    """

    record: Record
    actions: tuple[Action, ...]
    wake_at: datetime | None
    errors: tuple[tuple[str, Exception], ...] = attrs.field(default=(), eq=False, repr=False)
    """Exceptions that gates raised, each with the gate's name. A correct gate never raises."""


@define
class Plan:
    """The working state of one call of `decide`: its inputs, and the record and actions that it has built so far."""

    rollout: Rollout
    record: Record
    snapshot: Snapshot
    now: datetime
    layers: tuple[tuple[str, RouterState | None], ...]
    """The name and state of each router, in promotion order. The state is None if it could not be observed."""
    workloads: WorkloadsState | None = None
    revisions: dict[RevisionId, RevisionState] = attrs.field(factory=dict[RevisionId, RevisionState])
    actions: list[Action] = attrs.field(factory=list[Action])
    wake_at: datetime | None = None
    preparing: bool = False
    """Whether the current revision may have replicas. It may not while traffic is being rolled back."""
    full_size: bool = True
    """Whether the current revision gets all its replicas, not only previewReplicaCount."""
    awaited: dict[str, tuple[Key, ...]] = attrs.field(factory=dict[str, tuple[Key, ...]])
    """For each gate evaluated in this decision, by name, the keys of the tasks that it is waiting for."""
    errors: list[tuple[str, Exception]] = attrs.field(factory=list[tuple[str, Exception]])
    expired: frozenset[RevisionId] = frozenset()
    """Revisions whose scale-down delay has expired. They are scaled down as soon as that is safe."""
    deadline_since: datetime | None = None
    """The start of the progress or router deadline that this decision found running, if any."""
    ignores_spec: bool = False
    """Whether the spec holds a rejected template during an `undo`. `workloads.template` is then the undo's target."""
    undo_target: RevisionId | None = None
    """The target of an `undo`, if it runs beside the current attempt."""
    findings: Findings = NO_FINDINGS
    """The facts behind the message so far. Until this decision ends, the record has those of the one before."""

    @staticmethod
    def of(rollout: Rollout, record: Record, snapshot: Snapshot, now: datetime) -> Plan:
        """Return a new `Plan`, the builder of one decision, with these inputs and no actions yet."""
        layers = tuple(
            (layer.name, layer.seen.value if isinstance(layer.seen, Observed) else None) for layer in snapshot.layers
        )
        seen = snapshot.workloads
        if not isinstance(seen, Observed):
            return Plan(rollout, record, snapshot, now, layers)
        revisions = {state.id: state for state in seen.value.revisions}
        plan = Plan(rollout, record, snapshot, now, layers, seen.value, revisions)
        if record.rejections:
            plan.record = with_digests(record, rollout, seen.value)
        if record.undo and is_overruled(plan.record, rollout, seen.value):
            plan.workloads = evolve(seen.value, template=record.undo.target)
            plan.ignores_spec = True
        return plan

    # Queries.

    def available(self, revision: RevisionId | None) -> int:
        """Return the number of available replicas of the revision, or 0 if it was not observed."""
        state = self.revisions.get(revision) if revision is not None else None
        return state.available if state else 0

    def is_fully_available(self, revision: RevisionId | None) -> bool:
        """Return True if the revision was observed with all desired replicas available."""
        state = self.revisions.get(revision) if revision is not None else None
        return state is not None and state.available >= self.rollout.replicas

    @property
    def given_up(self) -> bool:
        """Whether the current attempt has failed permanently.

        False if the rollout is Degraded but may still recover, or is frozen (failed, with traffic left in place).
        """
        return is_given_up(self.record)

    @property
    def is_paused(self) -> bool:
        """Whether `spec.paused` holds the current attempt. No pause holds a rollback."""
        return self.rollout.paused and not is_rollback(self.record)

    @property
    def is_superseded(self) -> bool:
        """Whether another revision than that of the current attempt is declared, or was when that was last observed."""
        return self.workloads.template != self.record.current if self.workloads else self.record.queued is not None

    def pending(self, kind: str, name: str) -> bool:
        """Return True if an earlier traffic switch or scale-down of the named object may still take effect.

        `kind` is "layer" for a router, or "revision" for a revision.
        """
        if not self.record.outstanding:
            return False
        object_name = f"{kind}:{name}"
        return any(write.object == object_name for write in self.record.outstanding)

    def pending_layers(self) -> bool:
        """Return True if a traffic switch that was requested earlier may still take effect on any router."""
        return is_switching(self.record)

    def passed(self, since: datetime, seconds: float) -> bool:
        """Return True if `seconds` have elapsed since `since`. If not, schedule another decision for that time."""
        try:
            due = since + timedelta(seconds=seconds)
        except OverflowError:  # beyond the largest datetime, so it is never due
            return False
        if self.now >= due:
            return True
        self.wake(due)
        return False

    # Changes.

    def wake(self, at: datetime) -> None:
        """Schedule another decision at or before `at`. A time that is not in the future is ignored."""
        if at > self.now and (self.wake_at is None or at < self.wake_at):
            self.wake_at = at

    def remember(self, **changes: Any) -> None:
        """Update the given fields in the record that this decision will save."""
        values = list(_field_values(self.record))
        for name, value in changes.items():
            values[_FIELD_INDEX[name]] = value
        self.record = Record(*values)  # `evolve` takes twice as long, and this runs in every decision

    def enter(self, phase: Phase) -> None:
        """Store `phase`, such as Paused with its reason and message, as the rollout's phase in the record."""
        self.findings = NO_FINDINGS
        if phase != self.record.phase:
            self.remember(phase=phase)

    def set_message(self, message: str) -> None:
        """Replace the message of the current phase. The findings that went with the old one are dropped."""
        self.findings = NO_FINDINGS
        if self.record.phase.message != message:
            self.remember(phase=evolve(self.record.phase, message=message))

    def add_message(self, text: str) -> None:
        """Append text to the message of the current phase, unless the message already contains it."""
        message = self.record.phase.message
        if text not in message:
            self.remember(phase=evolve(self.record.phase, message=f"{message}; {text}" if message else text))

    def found(self, **findings: Any) -> None:
        """Set fields of `Findings`, for the facts that the message reports."""
        self.findings = evolve(self.findings, **findings)

    def note(self, kind: EntryKind, **fields: Any) -> None:
        """Add an entry to the rollout's history. `fields` are further fields of `Entry`, such as `by` and `why`."""
        self.record = with_entry(self.record, kind, self.now, **fields)

    def archive_runs(self, runs: Iterable[AnalysisRun]) -> None:
        """Add finished analysis runs to the record, keeping only the newest within the rollout's history limits."""
        all_runs = (*self.record.runs, *runs)
        limits = (True, self.rollout.successful_run_history_limit), (False, self.rollout.unsuccessful_run_history_limit)
        remaining = dict(limits)
        kept = list[AnalysisRun]()
        for run in reversed(all_runs):
            successful = run.phase is AnalysisPhase.SUCCESSFUL
            if remaining[successful]:
                remaining[successful] -= 1
                kept.append(run)
        self.remember(runs=tuple(reversed(kept)))

    def memorize(self, memory: LayerMemory) -> None:
        """Store in the record what is known about one router's active or preview route, such as when it switched."""
        if memory == self.record.layer(memory.name):
            return
        others = (layer for layer in self.record.layers if layer.name != memory.name)
        self.remember(layers=tuple(sorted((*others, memory), key=lambda layer: layer.name)))

    def reset_router_deadlines(self) -> None:
        """Let the time that a router may take to switch start again, because no switch is due now."""
        self.remember(layers=tuple(evolve(layer, off_since=None) for layer in self.record.layers))

    def act(self, action: Action) -> None:
        """Add an action to the decision.

        A switch of live traffic or a scale-down is also noted in the record, so that later decisions know that it may
        still take effect.
        """
        self.actions.append(action)
        match action:
            case Point(layer, Slot.ACTIVE, revision, if_version):
                self._add_pending_write(Write(f"layer:{layer}", if_version))
                if revision not in self.record.may_show:
                    self.remember(may_show=tuple(sorted((*self.record.may_show, revision))))
            case Retire(revision, if_version):
                self._add_pending_write(Write(f"revision:{revision}", if_version))
            case _:
                pass

    def _add_pending_write(self, write: Write) -> None:
        if write not in self.record.outstanding:
            self.remember(outstanding=(*self.record.outstanding, write))
