"""The state space of a search: all worlds and engine states met, interned; and how a change affects other engines."""

from __future__ import annotations

from typing import cast

from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.canonical_records import RecordTable
from bluegreen.testing.explorer.decisions import DecisionCache, DecisionInput, DecisionResult, outstanding_as_seen
from bluegreen.testing.explorer.states import (
    NO_SLOT,
    NOT_NEEDED,
    RECORD,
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
    """The tables of one search. `observe_change` says what becomes of an engine when something changes around it."""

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
        self._known: dict[tuple[int, int], tuple[int, ...]] = {}

    def empty(self) -> WorldState:
        """Nothing is deployed, and nothing remembered."""
        layer = LayerState(-1, -1 if self.scope.preview else NO_SLOT, True, 0 if self.scope.prepared else NOT_NEEDED)
        count = self._layer_count
        return WorldState(
            (None,) * len(self.scope.revisions), (layer,) * count, (0,) * (count + len(self.scope.revisions))
        )

    # Reading.

    def part(self, world: WorldState, number: int) -> ObservedPart:
        """What a look at this part shows now."""
        hidden = world.hidden >> number & 1
        if number == WORKLOADS:
            fresh = (1 << len(world.workloads)) - 1
            return ObservedPart(None if hidden else world.workloads, fresh, world.outstanding[self._layer_count :])
        value = None if hidden else world.layers[number - 1]
        return ObservedPart(value, 1, world.outstanding[number - 1 : number])

    def decision_input(self, world: WorldState, engine: EngineState) -> tuple[DecisionInput, tuple[bool, ...]]:
        """What `decide` is given when this engine looks at all that it has not looked at yet; and which objects still
        have the tokens that it saw."""
        record_id, outstanding, declared = engine.loaded or (world.record_id, world.outstanding, world.declared)
        if engine.observed is None:
            seen = world.layers if not world.hidden else self._seen_layers(world)
            workloads = None if world.hidden & 1 else world.workloads
            given = DecisionInput(record_id, declared, engine.age, engine.tasks, workloads, seen, outstanding)
            return given, (True,) * len(outstanding)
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
            cached = sum(1 << number for number, one in enumerate(engine.observed) if one and one.outstanding is None)
        workloads = cast("Workloads | None", workloads_part.value)
        given = DecisionInput(
            record_id, declared, engine.age, engine.tasks, workloads, tuple(layers), tuple(bits), cached
        )
        return given, tuple(fresh)

    def _seen_layers(self, world: WorldState) -> tuple[LayerState | None, ...]:
        return tuple(None if world.hidden >> number + 1 & 1 else one for number, one in enumerate(world.layers))

    def decide(self, world: WorldState) -> DecisionResult:
        """What an idle engine that looks at everything now decides."""
        return self.decisions.decide(self.decision_input(world, self.idle)[0])

    # Changing.

    def rewritten(self, world: WorldState, number: int) -> WorldState:
        """The world once this object has another token: what was on its way to it with the old one never lands."""
        outstanding = tuple(STALE if one and at == number else one for at, one in enumerate(world.outstanding))
        if not world.late:
            return world._replace(outstanding=outstanding)
        part = WORKLOADS if number >= self._layer_count else number + 1
        bit = 1 << number - self._layer_count if part == WORKLOADS else 1
        late = tuple(one for one in world.late if not self._lost(one, part, bit))
        return world._replace(outstanding=outstanding, late=late)

    def changed(self, before: WorldState, after: WorldState, part: int, rewritten: int = 0) -> int:
        """The number of the change that others notice: this part is another now."""
        old = self.part(before, part)
        new = self.part(after, part)
        if old == new and not rewritten:
            return 0
        return self.changes.intern(Change(part, old, new, rewritten))

    def recorded(self, before: WorldState, *, decided: bool = False) -> int:
        """The number of the change: another record was saved, by an engine if it was `decided`."""
        loaded = None
        if not self.scope.guards.cas_record:
            loaded = LoadedRecord(before.record_id, before.outstanding, before.declared)
        return self.changes.intern(Change(RECORD, loaded=loaded, decided=decided and self.scope.drafts))

    # What other engines make of it.

    def observe_change(self, engine: int, change: int) -> tuple[int, ...]:
        """The states that this engine may be in after the change: it may have looked just before, or not."""
        if not change:
            return (engine,)
        found = self._known.get((engine, change))
        if found is None:
            made = self._affected(self.engines.values[engine], self.changes.values[change])
            made = [lagging for one in made for lagging in self.lagging(one, change)]
            found = self._known[engine, change] = tuple(dict.fromkeys(self.engines.intern(one) for one in made))
        return found

    def lagging(self, engine: EngineState, number: int) -> list[EngineState]:
        """What may become of the engine's cache by this change: it stays as it is, or catches up until just before."""
        cache = engine.cache
        change = self.changes.values[number]
        if cache is None or change is None:
            return [engine]
        if change.decided:
            kept = tuple(one and one._replace(outstanding=None) for one in cache)
            return [engine._replace(cache=None if self.scope.guards.drafts_are_followed else kept)]
        if change.before is None:
            return [engine]
        at = change.part
        shown = [one for one in (cache[at], change.before) if one and one.value is not None]
        aged = [one._replace(fresh=one.fresh & ~change.rewritten) for one in shown]
        parts = [None if one == change.after else one for one in aged]
        return [engine._replace(cache=(*cache[:at], one, *cache[at + 1 :])) for one in parts] or [engine]

    def _affected(self, engine: EngineState, change: Change | None) -> list[EngineState]:
        assert change is not None  # number 0 is noticed by nobody
        if change.part == TIME:
            loaded = engine.loaded
            if loaded is not None:
                loaded = loaded._replace(record_id=self.records.older(loaded.record_id, change.seconds))
            return [engine._replace(age=min(engine.age + change.seconds, self.records.life_s), loaded=loaded)]
        if change.part == RECORD:
            return self._outdated(engine, change)
        if engine.loaded is not None:
            engine = engine._replace(loaded=self._rewritten_since(engine, change))
        if engine.pending:
            return [
                engine._replace(
                    pending=tuple(one for one in engine.pending if not self._lost(one, change.part, change.rewritten))
                )
            ]
        observed = engine.observed or (None,) * self.parts
        stored = observed[change.part]
        if stored is not None:
            kept = stored._replace(fresh=stored.fresh & ~change.rewritten)
            return [_with(engine, observed, change.part, None if kept == change.after else kept)]
        before = change.before
        assert before is not None  # a part that changes had a value
        fresh = before._replace(fresh=before.fresh & ~change.rewritten)
        if not self.scope.guards.record_first:
            fresh = fresh._replace(outstanding=None)
        return [engine, _with(engine, observed, change.part, fresh)]

    def _outdated(self, engine: EngineState, change: Change) -> list[EngineState]:
        """Its save would be lost, unless this world does not notice; it begins anew."""
        if engine.pending:
            return [engine]
        guards = self.scope.guards
        kept = engine.observed and tuple(one and one._replace(outstanding=None) for one in engine.observed)
        if not guards.record_first:
            return [engine._replace(observed=kept)]
        found = [engine._replace(observed=None, loaded=None)]
        if guards.caches and engine.observed:
            found.append(engine._replace(observed=kept))
        if not guards.cas_record:
            found.append(engine if engine.loaded else engine._replace(loaded=change.loaded))
        return found

    def _rewritten_since(self, engine: EngineState, change: Change) -> LoadedRecord:
        assert engine.loaded is not None  # asked only then
        first = change.part - 1 if change.part != WORKLOADS else self._layer_count
        lost = change.rewritten << first
        outstanding = tuple(
            STALE if one and lost >> at & 1 else one for at, one in enumerate(engine.loaded.outstanding)
        )
        return engine.loaded._replace(outstanding=outstanding)

    def _lost(self, action: PendingAction, part: int, rewritten: int) -> bool:
        """The action carries a token that the object does not have any more: it can never land."""
        guards = self.scope.guards
        if action.kind in ("point", "preview"):
            return part == action.on + 1 and bool(rewritten) and guards.cas_layers and guards.tokens_are_unique
        if action.kind in ("retire", "forget"):
            return part == WORKLOADS and bool(rewritten >> action.on & 1) and guards.cas_workloads
        return False


def _with(
    engine: EngineState, observed: tuple[ObservedPart | None, ...], number: int, part: ObservedPart | None
) -> EngineState:
    changed = (*observed[:number], part, *observed[number + 1 :])
    return engine._replace(observed=changed if any(changed) else None)
