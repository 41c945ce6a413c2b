"""Stores the model checker's states under integer IDs, and computes how a change affects each running engine."""

from __future__ import annotations

from typing import cast

from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.canonical_records import RecordTable
from bluegreen.testing.explorer.decisions import DecisionCache, DecisionInput, DecisionResult, outstanding_as_seen
from bluegreen.testing.explorer.states import (
    NO_SLOT,
    NOT_NEEDED,
    RECORD,
    RESTORE,
    STALE,
    TIME,
    WORKLOADS,
    Change,
    EngineState,
    InternTable,
    LayerState,
    LoadedRecord,
    ObservedPart,
    PendingAction,
    Workloads,
    WorldState,
)


class StateSpace:
    """Holds the tables in which the model checker stores its states under integer IDs.

    It also computes the snapshot that each simulated bluegreen process would see in a state, and updates those
    processes when the state changes.
    """

    def __init__(self, scope: Scope) -> None:
        self.scope = scope
        self.records = RecordTable(scope)
        self.decisions = DecisionCache(scope, self.records)
        self.worlds: InternTable[WorldState] = InternTable()
        self.engines: InternTable[EngineState] = InternTable()
        self.changes: InternTable[Change | None] = InternTable()
        self.changes.intern(None)
        self.parts = 1 + len(scope.layers)
        self.cost = {name: number for number, name in enumerate(scope.costs)}
        self.idle = EngineState(self.records.life_s)
        self._layer_count = len(scope.layers)
        self._states_after_change: dict[tuple[int, int], tuple[int, ...]] = {}

    def empty(self) -> WorldState:
        """Return the model's state before the first deployment: no revisions, no routes and no record."""
        layer = LayerState(-1, -1 if self.scope.preview else NO_SLOT, True, 0 if self.scope.prepared else NOT_NEEDED)
        count = self._layer_count
        return WorldState(
            (None,) * len(self.scope.revisions), (layer,) * count, (0,) * (count + len(self.scope.revisions))
        )

    # Reading.

    def part(self, world: WorldState, number: int) -> ObservedPart:
        """Return what a simulated engine would read from one component in the model checker's state `world`.

        `number` selects the component: 0 for the workloads, 1 for the first router, and so on.
        """
        hidden = world.hidden >> number & 1
        if number == WORKLOADS:
            fresh = (1 << len(world.workloads)) - 1
            return ObservedPart(None if hidden else world.workloads, fresh, world.outstanding[self._layer_count :])
        value = None if hidden else world.layers[number - 1]
        return ObservedPart(value, 1, world.outstanding[number - 1 : number])

    def decision_input(self, world: WorldState, engine: EngineState) -> tuple[DecisionInput, tuple[bool, ...]]:
        """Return the inputs that a modelled engine would pass to `decide` now.

        The engine may have read some routers or the workloads earlier, and keeps those possibly outdated values.
        Everything else is read from `world`, the current state of the workloads, routers and record.

        The second return value says, for each router and revision, whether it is unchanged since the engine read it.
        """
        record_id, outstanding, declared = engine.loaded or (world.record_id, world.outstanding, world.declared)
        current = (world.marked, world.restricted, world.terminating, world.dependencies)
        if engine.observed is None:
            seen = world.layers if not world.hidden else self._seen_layers(world)
            workloads = None if world.hidden & 1 else world.workloads
            inputs = DecisionInput(
                record_id,
                declared,
                engine.age,
                engine.tasks,
                workloads,
                seen,
                outstanding,
                0,
                *current,
            )
            return inputs, (True,) * len(outstanding)
        layers: list[LayerState | None] = []
        bits: list[int] = []
        fresh: list[bool] = []
        parts = [stored or self.part(world, number) for number, stored in enumerate(engine.observed)]
        for number, part in enumerate(parts[1:]):
            layers.append(cast("LayerState | None", part.value))
            bits += outstanding_as_seen(part, outstanding[number : number + 1])
            fresh.append(part.value is None or bool(part.fresh))
        workloads_part = parts[WORKLOADS]
        bits += outstanding_as_seen(workloads_part, outstanding[self._layer_count :])
        fresh += [
            workloads_part.value is None or bool(workloads_part.fresh >> number & 1)
            for number in range(len(world.workloads))
        ]
        cached = 0
        if self.scope.guards.caches == "marked":
            cached = sum(
                1 << number for number, read in enumerate(engine.observed) if read and read.outstanding is None
            )
        workloads = cast("Workloads | None", workloads_part.value)
        inputs = DecisionInput(
            record_id,
            declared,
            engine.age,
            engine.tasks,
            workloads,
            tuple(layers),
            tuple(bits),
            cached,
            *current,
        )
        return inputs, tuple(fresh)

    def _seen_layers(self, world: WorldState) -> tuple[LayerState | None, ...]:
        return tuple(None if world.hidden >> number + 1 & 1 else layer for number, layer in enumerate(world.layers))

    def decide(self, world: WorldState) -> DecisionResult:
        """Return what an idle engine would decide if it took a fresh, complete snapshot of the model state `world`."""
        return self.decisions.decide(self.decision_input(world, self.idle)[0])

    # Changing.

    def rewritten(self, world: WorldState, number: int) -> WorldState:
        """Return the model checker's state after one router or revision is written to.

        `world` is the state before the write. `number` is the object's index in a list of all routers followed by all
        revisions. The write gives the object a new concurrency token (like resourceVersion). In-flight writes that
        carry the old token can no longer succeed, so they are removed from the state.
        """
        outstanding = tuple(STALE if bits and index == number else bits for index, bits in enumerate(world.outstanding))
        if not world.late:
            return world._replace(outstanding=outstanding)
        part = WORKLOADS if number >= self._layer_count else number + 1
        bit = 1 << number - self._layer_count if part == WORKLOADS else 1
        late = tuple(action for action in world.late if not self._is_fenced(action, part, bit))
        return world._replace(outstanding=outstanding, late=late)

    def with_returns_tracked(self, before: WorldState, after: WorldState, *, is_command: bool = False) -> WorldState:
        """Return the state `after`, with the history for invariant 15 updated by the change of the record."""
        if "undo" not in self.scope.commands:
            return after
        records = self.records.record(before.record_id), self.records.record(after.record_id)
        return after._replace(returns=before.returns.after(*records, is_command=is_command))

    def changed(self, before: WorldState, after: WorldState, part: int, rewritten: int = 0) -> int:
        """Store how one component differs between the model checker's states `before` and `after`.

        Returns the ID of the stored `Change`, or 0 if nothing changed.

        `part` selects the component: 0 for the workloads, 1 for the first router, and so on. `rewritten` is a bit mask
        of the objects that got a new concurrency token (like resourceVersion). It has one bit per revision for the
        workloads, and a single bit for a router.
        """
        old = self.part(before, part)
        new = self.part(after, part)
        if old == new and not rewritten:
            return 0
        return self.changes.intern(Change(part, old, new, rewritten))

    def recorded(self, before: WorldState, *, decided: bool = False) -> int:
        """Store the event "the rollout's record was saved" in the model checker, and return the event's ID.

        `observe_change` takes that ID to work out how the save affects each simulated engine. `before` is the model's
        state before the save. `decided` is True if an engine saved the record, and False if a user did.
        """
        loaded = None
        if not self.scope.guards.cas_record:
            loaded = LoadedRecord(before.record_id, before.outstanding, before.declared)
        return self.changes.intern(Change(RECORD, loaded=loaded, decided=decided and self.scope.drafts))

    # Effects on other engines.

    def observe_change(self, engine: int, change: int) -> tuple[int, ...]:
        """Return the possible states of a simulated engine after another process changes something that it reads.

        There can be several, because the engine may or may not have read the old value just before the change.
        `engine` (the engine's current state), `change` and the results are all IDs in the model checker's tables.
        """
        if not change:
            return (engine,)
        numbers = self._states_after_change.get((engine, change))
        if numbers is None:
            states = self._affected(self.engines.values[engine], self.changes.values[change])
            states = [lagging for state in states for lagging in self.lagging(state, change)]
            numbers = self._states_after_change[engine, change] = tuple(
                dict.fromkeys(self.engines.intern(state) for state in states)
            )
        return numbers

    def lagging(self, engine: EngineState, number: int) -> list[EngineState]:
        """Return the possible states of a simulated engine whose cache has not yet seen a change.

        `number` is the ID of the change to a router or the workloads. There are up to two results. In one, the cache
        keeps the value that it already had. In the other, it holds the value from just before the change.
        """
        cache = engine.cache
        change = self.changes.values[number]
        if cache is None or change is None:
            return [engine]
        if change.decided:
            kept = tuple(part and part._replace(outstanding=None) for part in cache)
            return [engine._replace(cache=None if self.scope.guards.drafts_are_followed else kept)]
        if change.before is None:
            return [engine]
        index = change.part
        candidates = [part for part in (cache[index], change.before) if part and part.value is not None]
        aged = [part._replace(fresh=part.fresh & ~change.rewritten) for part in candidates]
        parts = [None if part == change.after else part for part in aged]
        return [engine._replace(cache=(*cache[:index], part, *cache[index + 1 :])) for part in parts] or [engine]

    def _affected(self, engine: EngineState, change: Change | None) -> list[EngineState]:
        assert change is not None  # `observe_change` handles change number 0
        if change.part == TIME:
            loaded = engine.loaded
            if loaded is not None:
                loaded = loaded._replace(record_id=self.records.older(loaded.record_id, change.seconds))
            return [engine._replace(age=min(engine.age + change.seconds, self.records.life_s), loaded=loaded)]
        if change.part == RESTORE:
            return [EngineState(0.0)]
        if change.part == RECORD:
            return self._after_record_change(engine, change)
        if engine.loaded is not None:
            engine = engine._replace(loaded=self._rewritten_since(engine, change))
        if engine.pending:
            return [
                engine._replace(
                    pending=tuple(
                        action
                        for action in engine.pending
                        if not self._is_fenced(action, change.part, change.rewritten)
                    )
                )
            ]
        observed = engine.observed or (None,) * self.parts
        stored = observed[change.part]
        if stored is not None:
            kept = stored._replace(fresh=stored.fresh & ~change.rewritten)
            return [_with_observed_part(engine, observed, change.part, None if kept == change.after else kept)]
        before = change.before
        assert before is not None  # a change to a part always has the old value
        fresh = before._replace(fresh=before.fresh & ~change.rewritten)
        if not self.scope.guards.record_first:
            fresh = fresh._replace(outstanding=None)
        return [engine, _with_observed_part(engine, observed, change.part, fresh)]

    def _after_record_change(self, engine: EngineState, change: Change) -> list[EngineState]:
        """Return the possible states of a simulated engine after another process has saved the record.

        An engine that is running actions continues. Any other engine discards its snapshot and starts again, because
        its own save would conflict.

        The model checker can turn off the engine's safeguards (see `Guards`) to show that they are needed. The engine
        may then keep its outdated snapshot.
        """
        if engine.pending:
            return [engine]
        guards = self.scope.guards
        kept = engine.observed and tuple(part and part._replace(outstanding=None) for part in engine.observed)
        if not guards.record_first:
            return [engine._replace(observed=kept)]
        states = [engine._replace(observed=None, loaded=None)]
        if guards.caches and engine.observed:
            states.append(engine._replace(observed=kept))
        if not guards.cas_record:
            states.append(engine if engine.loaded else engine._replace(loaded=change.loaded))
        return states

    def _rewritten_since(self, engine: EngineState, change: Change) -> LoadedRecord:
        assert engine.loaded is not None  # the caller checks this
        first = change.part - 1 if change.part != WORKLOADS else self._layer_count
        lost = change.rewritten << first
        outstanding = tuple(
            STALE if bits and lost >> index & 1 else bits for index, bits in enumerate(engine.loaded.outstanding)
        )
        return engine.loaded._replace(outstanding=outstanding)

    def _is_fenced(self, action: PendingAction, part: int, rewritten: int) -> bool:
        """Return True if the backend will reject `action`, because another write has changed the action's object.

        `part` is the component that was written: 0 for the workloads, 1 for the first router, and so on. `rewritten`
        is a bit mask of the objects that got a new concurrency token (like resourceVersion). It has one bit per
        revision for the workloads, and a single bit for a router.
        """
        guards = self.scope.guards
        if action.kind in ("point", "preview"):
            return part == action.on + 1 and bool(rewritten) and guards.cas_layers and guards.tokens_are_unique
        if action.kind in ("retire", "forget"):
            return part == WORKLOADS and bool(rewritten >> action.on & 1) and guards.cas_workloads
        return False


def _with_observed_part(
    engine: EngineState, observed: tuple[ObservedPart | None, ...], number: int, part: ObservedPart | None
) -> EngineState:
    changed = (*observed[:number], part, *observed[number + 1 :])
    return engine._replace(observed=changed if any(changed) else None)
