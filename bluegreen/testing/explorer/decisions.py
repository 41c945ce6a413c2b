"""Calls the real `decide`: builds from a state what an engine observes, and takes its decision back into a state."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from typing import Any, NamedTuple

from attrs import evolve

from bluegreen.core.actions import Action, Cancel, Ensure, Forget, Measure, Point, Prepare, Retire, RunHook
from bluegreen.core.decide import Decision, decide
from bluegreen.core.record import Record, Write
from bluegreen.core.snapshot import (
    EVERYTHING,
    NOTHING,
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
from bluegreen.engine.events import SnapshotTaken
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.canonical_records import NOW, RecordTable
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
"""The token that a look shows, and one that it does not."""


class DecisionInput(NamedTuple):
    """What a decision depends on: the record, what is outstanding by the tokens of this look, and the look itself.

    A part is None when it could not be seen. `cached` are the bits of the parts that say they may be out of date.
    """

    record_id: int
    declared: int
    age: float
    tasks: tuple[tuple[int, int], ...]
    workloads: Workloads | None
    layers: tuple[LayerState | None, ...]
    outstanding: tuple[int, ...]
    cached: int = 0


class DecisionResult(NamedTuple):
    """What was decided. `outstanding` are bits by the tokens of the look, `wake_s` says when it is due again.

    `broken` is the first invariant that the decision breaks.
    """

    record_id: int
    outstanding: tuple[int, ...]
    pending: tuple[PendingAction, ...]
    wake_s: float | None
    decision: Decision
    broken: str


class DecisionCache:
    """Decides, and never twice on the same input."""

    def __init__(self, scope: Scope, records: RecordTable) -> None:
        self.keys: InternTable[Key] = InternTable()
        self.tasks: dict[int, Action] = {}
        self.phase_changes: set[tuple[str, str]] = set()
        self._scope = scope
        self._records = records
        self._names = scope.revisions
        self._objects = (*(f"layer:{one}" for one in scope.layers), *(f"revision:{one}" for one in self._names))
        self._layer_number = {name: number for number, name in enumerate(scope.layers)}
        self._number = {name: number for number, name in enumerate(self._names)}
        self._results: dict[DecisionInput, DecisionResult] = {}
        self._parts: dict[Any, Any] = {}
        self._checker = InvariantChecker(scope.rollout)

    def __len__(self) -> int:
        return len(self._results)

    def decide(self, given: DecisionInput) -> DecisionResult:
        """What `decide` says."""
        found = self._results.get(given)
        if found is None:
            found = self._results[given] = self._decide(given)
        return found

    def decided(self) -> Iterator[tuple[tuple[Shown | None, ...], Decision]]:
        """All decisions so far, each with what the layers showed; None where one could not be looked at."""
        for given, result in self._results.items():
            yield tuple(one and self.slot(one.active) for one in given.layers), result.decision

    def look(self, given: DecisionInput) -> tuple[Record | None, Snapshot]:
        """What the engine sees."""
        record = self._records.record(given.record_id)
        if record is not None:
            record = evolve(record, outstanding=tuple(self._writes(given.outstanding)))
        running = frozenset(self.keys.values[key] for key, how in given.tasks if how == RUNNING)
        ended = tuple(self._outcome(key, how) for key, how in given.tasks if how != RUNNING)
        snapshot = Snapshot(
            self._workloads(given.workloads, given.declared, not given.cached & 1),
            tuple(
                self._layer(number, layer, not given.cached >> number + 1 & 1)
                for number, layer in enumerate(given.layers)
            ),
            NOW - timedelta(seconds=given.age),
            outcomes=ended,
            running=running,
        )
        return record, snapshot

    def _decide(self, given: DecisionInput) -> DecisionResult:
        record, snapshot = self.look(given)
        decision = decide(self._scope.rollout, record, snapshot, NOW)
        wake_s = None if decision.wake_at is None else (decision.wake_at - NOW).total_seconds()
        turn = Turn(0, 0.0, "an engine", SnapshotTaken(record, snapshot, NOW, self._scope.rollout), decision)
        after = decision.record if record is not None or decision.record.saved_at else None
        return DecisionResult(
            self._records.intern(after),
            self._bits(decision.record),
            tuple(sorted({self._pending(one, decision.record, given) for one in decision.actions})),
            wake_s,
            decision,
            self._checker.check_decision(turn),
        )

    # From a state to what is seen.

    def _writes(self, outstanding: tuple[int, ...]) -> list[Write]:
        found: list[Write] = []
        for name, bits in zip(self._objects, outstanding, strict=True):
            if bits & STALE:
                found.append(Write(name, EARLIER))
            if bits & FRESH:
                found.append(Write(name, SEEN))
        return found

    def _workloads(
        self, workloads: Workloads | None, declared: int, live: bool
    ) -> Observed[WorkloadsState] | Unobserved:
        if workloads is None:
            return Unobserved(NOW, "connection refused")
        key = (workloads, declared, live)
        found = self._parts.get(key)
        if found is None:
            states = tuple(
                RevisionState(self._names[number], number + 1, one[0], one[1], SEEN, ready=one[1])
                for number, one in enumerate(workloads)
                if one is not None
            )
            found = self._parts[key] = Observed(WorkloadsState(self._names[declared], states), NOW, live)
        seen: Observed[WorkloadsState] = found
        return seen

    def _layer(self, number: int, layer: LayerState | None, live: bool) -> LayerSeen:
        key = (number, layer, live)
        found = self._parts.get(key)
        if found is None:
            found = self._parts[key] = LayerSeen(self._scope.layers[number], self._state(layer, live))
        seen: LayerSeen = found
        return seen

    def _state(self, layer: LayerState | None, live: bool) -> Observed[RouterState] | Unobserved:
        if layer is None:
            return Unobserved(NOW, "connection refused")
        prepared = None
        if layer.prepared != NOT_NEEDED:
            prepared = frozenset(Target(one) for bit, one in enumerate(self._names) if layer.prepared >> bit & 1)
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
        """What a slot of this number shows."""
        return NOTHING if number == NO_REVISION else EVERYTHING if number == ALL_REVISIONS else self._names[number]

    def _outcome(self, key: int, how: int) -> Outcome:
        name = self.keys.values[key]
        if how == CANCELLED:
            return Outcome(name, NOW, NOW, error="cancelled", retry=False)
        answer = self._scope.answers[how - 1]
        if isinstance(self.tasks[key], Measure) or answer is True:
            return Outcome(name, NOW, NOW, None if isinstance(self.tasks[key], RunHook) else answer)
        return Outcome(name, NOW, NOW, error="it failed" if answer is False else "it did not begin", retry=not answer)

    # From a decision back to a state.

    def _bits(self, record: Record) -> tuple[int, ...]:
        if not record.outstanding:
            return (0,) * len(self._objects)
        bits = dict.fromkeys(self._objects, 0)
        for write in record.outstanding:
            bits[write.object] |= FRESH if write.token == SEEN else STALE
        return tuple(bits.values())

    def _pending(self, action: Action, record: Record, given: DecisionInput) -> PendingAction:
        match action:
            case Point(layer, slot, revision):
                on = self._layer_number[layer]
                forward = slot is Slot.ACTIVE and revision != record.stable
                kind = "point" if slot is Slot.ACTIVE else "preview"
                seen = given.layers[on] if not self._scope.guards.tokens_are_unique else None
                number = self._number[revision] if isinstance(revision, str) else -1
                return PendingAction(kind, on, number, 0, record.attempt if forward else 0, seen)
            case Ensure(revision, replicas):
                return PendingAction("ensure", self._number[revision], self._number[revision], replicas)
            case Retire(revision, _, replicas):
                return PendingAction("retire", self._number[revision], self._number[revision], replicas)
            case Forget(revision):
                return PendingAction("forget", self._number[revision], self._number[revision])
            case Prepare(layer, targets):
                bits = sum(1 << self._number[one.revision] for one in targets)
                return PendingAction("prepare", self._layer_number[layer], 0, bits)
            case Measure(key) | RunHook(key):
                number = self.keys.intern(key)
                self.tasks[number] = action
                return PendingAction("start", number)
            case Cancel(key):
                return PendingAction("cancel", self.keys.intern(key))


def outstanding_as_seen(part: ObservedPart, now: tuple[int, ...]) -> tuple[int, ...]:
    """What is outstanding on the part's objects, by the tokens that it shows; `now` is by those of the world."""
    if part.outstanding is not None and part.value is not None:
        return part.outstanding
    if part.outstanding is not None:
        return now
    # Read before the record was loaded: what is outstanding on a later token than the one read looks like an earlier.
    return tuple(bits if part.fresh >> number & 1 else STALE if bits else 0 for number, bits in enumerate(now))
