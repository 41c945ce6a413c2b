"""Lets the model checker call the real `decide`, by converting its compact states to and from the engine's types."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from typing import Any, NamedTuple

from attrs import evolve

from bluegreen.core.actions import Action, Cancel, Ensure, Forget, Measure, Point, Prepare, Retire, RunHook
from bluegreen.core.decide import Decision, _decide, decide
from bluegreen.core.decide.crash_watch import CONFIRM_S
from bluegreen.core.decide.retirement_hooks import NEXT_RELEASE_S
from bluegreen.core.record import Record, Write
from bluegreen.core.snapshot import (
    EVERYTHING,
    NOTHING,
    ApprovalDecision,
    DependencyState,
    Key,
    LayerSeen,
    Observed,
    Outcome,
    RevisionState,
    RouterState,
    Shown,
    Slot,
    Snapshot,
    Target,
    Unobserved,
    WorkloadsState,
)
from bluegreen.core.spec.windows import Calendar, Window, WindowKind
from bluegreen.engine.events import SnapshotTaken
from bluegreen.testing.assumed_dependencies import ready_dependencies
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.canonical_records import NOW, RecordTable
from bluegreen.testing.explorer.replica_model import exits_of, placed
from bluegreen.testing.explorer.safety import InvariantChecker
from bluegreen.testing.explorer.states import (
    ALL_REVISIONS,
    CANCELLED,
    FRESH,
    NO_REVISION,
    NO_SLOT,
    NOT_NEEDED,
    RUNNING,
    STALE,
    InternTable,
    LayerState,
    ObservedPart,
    PendingAction,
    Workloads,
)
from bluegreen.testing.trace import Turn

SEEN = "seen"
EARLIER = "earlier"
"""Placeholder concurrency tokens: `SEEN` is the token in the engine's snapshot, and `EARLIER` is any other."""
_FREEZE = Calendar("freeze", (Window(WindowKind.DENY),))


class DecisionInput(NamedTuple):
    """The inputs of one `decide` call, in the model checker's compact form. It is hashable, to serve as a cache key.

    - `workloads`: each revision's replica counts, or None if they could not be read.
    - `layers`: each router's state, or None for a router that could not be read.
    - `outstanding`: bit flags for the unconfirmed writes to each router and revision. Each write is conditional on a
      token like resourceVersion. Its flag is `FRESH` if that token matches the snapshot, and otherwise `STALE`.
    - `cached`: a bit mask that says which of the reads came from a cache.
    - `marked`: the index of the revision that the backend has marked as stable.
    - `restricted`: whether the release window is closed, or the approvals are missing.
    - `terminating`, `dependencies`: as in `WorldState`.
    """

    record_id: int
    declared: int
    age: float
    tasks: tuple[tuple[int, int], ...]
    workloads: Workloads | None
    layers: tuple[LayerState | None, ...]
    outstanding: tuple[int, ...]
    cached: int = 0
    marked: int = NO_REVISION
    restricted: bool = False
    terminating: int = 0
    dependencies: tuple[DependencyState, ...] | None = None


class DecisionResult(NamedTuple):
    """The result of one `decide` call, in the model checker's compact form.

    - `outstanding`: bit flags for the unconfirmed writes to each router and revision. Each write is conditional on a
      token like resourceVersion. Its flag is `FRESH` if that token matches the snapshot, and otherwise `STALE`.
    - `wake_s`: the number of seconds until the next decision is due.
    - `broken`: a description of the first invariant that the decision violates, or "".
    - `turn`: the decision with its snapshot, for the invariants that also depend on history.
    """

    record_id: int
    outstanding: tuple[int, ...]
    pending: tuple[PendingAction, ...]
    wake_s: float | None
    decision: Decision
    broken: str
    turn: Turn


class DecisionCache:
    """Calls `decide` once for each distinct input, and caches the result."""

    def __init__(self, scope: Scope, records: RecordTable) -> None:
        self.keys: InternTable[Key] = InternTable()
        self.tasks: dict[int, Action] = {}
        self.phase_changes: set[tuple[str, str]] = set()
        self._scope = scope
        self._records = records
        self._names = scope.revisions
        self._objects = (*(f"layer:{name}" for name in scope.layers), *(f"revision:{name}" for name in self._names))
        self._layer_number = {name: number for number, name in enumerate(scope.layers)}
        self._number = {name: number for number, name in enumerate(self._names)}
        self._results: dict[DecisionInput, DecisionResult] = {}
        self._parts: dict[Any, Any] = {}
        self._ready = ready_dependencies(scope.rollout)
        self._checker = InvariantChecker(scope.rollout)

    def __len__(self) -> int:
        return len(self._results)

    def decide(self, inputs: DecisionInput) -> DecisionResult:
        """Return the engine's decision for these inputs, from the cache if they were seen before."""
        result = self._results.get(inputs)
        if result is None:
            result = self._results[inputs] = self._decide(inputs)
        return result

    def decided(self) -> Iterator[tuple[tuple[Shown | None, ...], Decision]]:
        """Yield `(routes, decision)` for every cached decision.

        `routes` says where each router sent live traffic in that decision's snapshot, or None if it could not be read.
        """
        for inputs, result in self._results.items():
            yield tuple(layer and self.slot(layer.active) for layer in inputs.layers), result.decision

    def look(self, inputs: DecisionInput) -> tuple[Record | None, Snapshot]:
        """Expand the model checker's compact `inputs` into the real record and snapshot that `decide` takes."""
        record = self._records.record(inputs.record_id)
        if record is not None:
            record = evolve(record, outstanding=tuple(self._writes(inputs.outstanding)))
        running = frozenset(self.keys.values[key] for key, status in inputs.tasks if status == RUNNING)
        ended = tuple(self._outcome(key, status) for key, status in inputs.tasks if status != RUNNING)
        snapshot = Snapshot(
            self._workloads(inputs, not inputs.cached & 1),
            tuple(
                self._layer(number, layer, not inputs.cached >> number + 1 & 1)
                for number, layer in enumerate(inputs.layers)
            ),
            NOW - timedelta(seconds=inputs.age),
            outcomes=ended,
            running=running,
            calendars=(_FREEZE,) if inputs.restricted and not self._scope.rollout.policy.approvals else (),
            approvals=() if inputs.restricted else tuple(self._approvals(record)),
            dependencies=self._ready if inputs.dependencies is None else inputs.dependencies,
        )
        return record, snapshot

    def _approvals(self, record: Record | None) -> Iterator[ApprovalDecision]:
        """Yield enough approvals for every approval gate of the record's attempt."""
        if record is not None and record.current is not None:
            for rule in self._scope.rollout.policy.approvals:
                for user in range(rule.min_approvals):
                    yield ApprovalDecision(rule.gate, record.current, record.attempt, f"user{user}", approved=True)

    def _decide(self, inputs: DecisionInput) -> DecisionResult:
        record, snapshot = self.look(inputs)
        decision = _decide(self._scope.rollout, record, snapshot, NOW, keeps_time=False)
        wake_s = None if decision.wake_at is None else (decision.wake_at - NOW).total_seconds()
        if wake_s in (CONFIRM_S, NEXT_RELEASE_S) and decision.record != record:
            wake_s = None  # until the save, this short wait would repeat, and give each timer countless values
        with_notes = decide(self._scope.rollout, record, snapshot, NOW)
        turn = Turn(0, 0.0, "an engine", SnapshotTaken(record, snapshot, NOW, self._scope.rollout), with_notes)
        after = decision.record if record is not None or decision.record.saved_at else None
        return DecisionResult(
            self._records.intern(after),
            self._bits(decision.record),
            tuple(sorted({self._pending(action, decision.record, inputs) for action in decision.actions})),
            wake_s,
            decision,
            self._checker.check_decision(turn),
            turn,
        )

    # Converting a state into an observation.

    def _writes(self, outstanding: tuple[int, ...]) -> list[Write]:
        writes: list[Write] = []
        for name, bits in zip(self._objects, outstanding, strict=True):
            if bits & STALE:
                writes.append(Write(name, EARLIER))
            if bits & FRESH:
                writes.append(Write(name, SEEN))
        return writes

    def _workloads(self, inputs: DecisionInput, live: bool) -> Observed[WorkloadsState] | Unobserved:
        workloads = inputs.workloads
        marked = inputs.marked
        if workloads is None:
            return Unobserved(NOW, "connection refused")
        key = (workloads, inputs.declared, marked, inputs.terminating, live)
        cached = self._parts.get(key)
        if cached is None:
            states = tuple(self._revision(number, counts, marked) for number, counts in enumerate(workloads) if counts)
            missing = frozenset(name for name, counts in zip(self._names, workloads, strict=True) if counts is None)
            restorable = missing if self._scope.restorable else frozenset()
            exiting = frozenset(name for bit, name in enumerate(self._names) if inputs.terminating >> bit & 1)
            state = WorkloadsState(self._names[inputs.declared], states, restorable=restorable, terminating=exiting)
            cached = self._parts[key] = Observed(state, NOW, live)
        observation: Observed[WorkloadsState] = cached
        return observation

    def _revision(self, number: int, counts: tuple[int, ...], marked: int) -> RevisionState:
        desired, available = counts[:2]
        return RevisionState(
            self._names[number],
            number + 1,
            desired,
            available,
            SEEN,
            ready=available,
            rejected=desired - placed(counts),
            awaiting_traffic=placed(counts) - available if self._scope.needs_traffic else 0,
            marked_stable=number == marked,
            exited=placed(counts) - available if exits_of(counts) else 0,
            exits=(placed(counts) - available) * exits_of(counts),
        )

    def _layer(self, number: int, layer: LayerState | None, live: bool) -> LayerSeen:
        key = (number, layer, live)
        cached = self._parts.get(key)
        if cached is None:
            cached = self._parts[key] = LayerSeen(self._scope.layers[number], self._state(layer, live))
        observation: LayerSeen = cached
        return observation

    def _state(self, layer: LayerState | None, live: bool) -> Observed[RouterState] | Unobserved:
        if layer is None:
            return Unobserved(NOW, "connection refused")
        prepared = None
        if layer.prepared != NOT_NEEDED:
            prepared = frozenset(Target(name) for bit, name in enumerate(self._names) if layer.prepared >> bit & 1)
        state = RouterState(
            active=self.slot(layer.active),
            version=SEEN,
            preview=None if layer.preview == NO_SLOT else self.slot(layer.preview),
            converged=layer.converged,
            probed=self._scope.probed,
            prepared=prepared,
        )
        return Observed(state, NOW, live)

    def slot(self, number: int) -> Shown:
        """Convert the integer code for a route's destination to a revision ID, `NOTHING` or `EVERYTHING`."""
        return NOTHING if number == NO_REVISION else EVERYTHING if number == ALL_REVISIONS else self._names[number]

    def _outcome(self, key: int, status: int) -> Outcome:
        name = self.keys.values[key]
        if status == CANCELLED:
            return Outcome(name, NOW, NOW, error="cancelled", retry=False)
        answer = self._scope.answers[status - 1]
        if isinstance(self.tasks[key], Measure) or answer is True:
            return Outcome(name, NOW, NOW, None if isinstance(self.tasks[key], RunHook) else answer)
        error = "the hook failed" if answer is False else "the hook did not start"
        return Outcome(name, NOW, NOW, error=error, retry=not answer)

    # Converting a decision into a state.

    def _bits(self, record: Record) -> tuple[int, ...]:
        if not record.outstanding:
            return (0,) * len(self._objects)
        bits = dict.fromkeys(self._objects, 0)
        for write in record.outstanding:
            bits[write.object] |= FRESH if write.token == SEEN else STALE
        return tuple(bits.values())

    def _pending(self, action: Action, record: Record, inputs: DecisionInput) -> PendingAction:
        match action:
            case Point(layer, slot, revision):
                on = self._layer_number[layer]
                forward = slot is Slot.ACTIVE and revision != record.stable
                kind = "point" if slot is Slot.ACTIVE else "preview"
                seen = inputs.layers[on] if not self._scope.guards.tokens_are_unique else None
                number = self._number[revision] if isinstance(revision, str) else -1
                return PendingAction(kind, on, number, 0, record.attempt if forward else 0, seen)
            case Ensure(revision, replicas):
                return PendingAction("ensure", self._number[revision], self._number[revision], replicas)
            case Retire(revision, _, replicas):
                return PendingAction("retire", self._number[revision], self._number[revision], replicas)
            case Forget(revision):
                return PendingAction("forget", self._number[revision], self._number[revision])
            case Prepare(layer, targets):
                bits = sum(1 << self._number[target.revision] for target in targets)
                return PendingAction("prepare", self._layer_number[layer], 0, bits)
            case Measure(key) | RunHook(key):
                number = self.keys.intern(key)
                self.tasks[number] = action
                return PendingAction("start", number)
            case Cancel(key):
                return PendingAction("cancel", self.keys.intern(key))


def outstanding_as_seen(part: ObservedPart, now: tuple[int, ...]) -> tuple[int, ...]:
    """Return which unconfirmed writes still seem able to succeed, to an engine whose read may be out of date.

    Each write is conditional on a token like resourceVersion. The model checker flags it `FRESH` if that token matches
    the router or revision being written, and `STALE` if not.

    `now` holds the true flags, one entry for each router or revision. `part` is the engine's earlier read of one router
    or of the workloads. The result holds the flags that the engine would derive from that read.
    """
    if part.outstanding is not None and part.value is not None:
        return part.outstanding
    if part.outstanding is not None:
        return now
    # The part was read before the record. A write on a newer version then looks like a write on an earlier version.
    return tuple(bits if part.fresh >> number & 1 else STALE if bits else 0 for number, bits in enumerate(now))
