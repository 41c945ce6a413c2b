"""What an engine can do next: decide and save, carry out one of its actions, receive an outcome, or crash."""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.testing.explorer.decisions import DecisionInput, DecisionResult
from bluegreen.testing.explorer.safety import check_landing
from bluegreen.testing.explorer.state_tables import StateSpace
from bluegreen.testing.explorer.states import (
    CANCELLED,
    RUNNING,
    STALE,
    TIME,
    WORKLOADS,
    Change,
    EngineState,
    PendingAction,
    WorldState,
    WorldTransition,
)

GIVEN_UP = ""
LATE = "{late}"
"""That an engine gives something up needs no line in a script: its next look says so. Later `{late}` is its name."""


class EngineTransitions:
    """The transitions that an engine takes, from every world and every state that it may be in."""

    def __init__(self, space: StateSpace) -> None:
        self._space = space
        self._scope = space.scope
        self._layers = len(space.scope.layers)

    def steps(self, world_id: int, engine_id: int) -> tuple[WorldTransition, ...]:
        """All that this engine can do now. `{}` in a label stands for its name."""
        world = self._space.worlds.values[world_id]
        engine = self._space.engines.values[engine_id]
        return tuple(self._steps(world, engine))

    def _steps(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        if engine.pending:
            yield from self._act(world, engine)
        else:
            yield from self._decide(world, engine)
        if engine.observed is None:
            yield from self._receive_outcomes(world, engine)
        fresh = EngineState(0.0)
        if engine != fresh and self._scope.crashes:
            yield self._step("{} dies", world, fresh, cost="crash")

    def _step(
        self, label: str, world: WorldState, engine: EngineState | int, change: int = 0, cost: str = "", harm: str = ""
    ) -> WorldTransition:
        after = engine if isinstance(engine, int) else self._space.engines.intern(engine)
        return WorldTransition(label, self._space.worlds.intern(world), after, change, self._space.cost[cost], harm)

    # Deciding.

    def _decide(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        given, fresh = self._space.decision_input(world, engine)
        result = self._space.decisions.decide(given)
        if result.broken:
            yield self._step("{} saves", world, engine, harm=result.broken)
            return
        yield from self._save(world, engine, result, given, fresh)
        if engine.age < self._space.records.life_s and engine.observed is None and result.wake_s:
            yield self.later(world, engine, result.wake_s)

    def _save(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        given: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> Iterator[WorldTransition]:
        outstanding = self._outstanding(world, engine, result, given, fresh)
        after = world._replace(record_id=result.record_id, outstanding=outstanding)
        if engine.loaded is not None:
            after = after._replace(declared=engine.loaded.declared)
        pending = tuple(one for one in result.pending if self._may_land(one, fresh))
        tasks = tuple(one for one in engine.tasks if one[1] == RUNNING)
        changed = after != world
        if not changed and not result.pending and tasks == engine.tasks:
            return
        change = self._space.recorded(world, decided=True) if changed else 0
        engines = [EngineState(engine.age, tasks, None, pending)]
        if self._scope.guards.caches and engine.observed and not pending:
            kept = tuple(one and one._replace(outstanding=None) for one in engine.observed)
            engines.append(EngineState(engine.age, tasks, kept))
        for one in engines:
            yield self._step("{} saves", after, one, change)

    def _outstanding(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        given: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> tuple[int, ...]:
        """What is outstanding now: a write on a token that the object does not have any more is one on an earlier."""
        before = engine.loaded.outstanding if engine.loaded else world.outstanding
        found: list[int] = []
        for asked, bits, current, known in zip(given.outstanding, result.outstanding, fresh, before, strict=True):
            found.append(known if bits == asked else bits if current else STALE if bits else 0)
        return tuple(found)

    def _may_land(self, action: PendingAction, fresh: tuple[bool, ...]) -> bool:
        """Its token is the object's present one, or is not looked at."""
        guards = self._scope.guards
        if action.kind in ("point", "preview"):
            return fresh[action.on] or not (guards.cas_layers and guards.tokens_are_unique)
        if action.kind in ("retire", "forget"):
            return fresh[self._layers + action.on] or not guards.cas_workloads
        return True

    # Acting.

    def _act(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for place, action in enumerate(engine.pending):
            left = engine._replace(pending=(*engine.pending[:place], *engine.pending[place + 1 :]))
            words = f"{{}} does {describe_action(action, self._space)}"
            if action.kind in ("start", "cancel"):
                yield self._step(words, world, self._with_task(left, action))
                continue
            part = WORKLOADS if action.kind in ("ensure", "retire", "forget") else action.on + 1
            if world.hidden >> part & 1:
                yield self._step(words, world, left)
                continue
            if self._scope.refusals:
                refused = f"refuse {describe_action(action, self._space, call=True)}\n{words}"
                yield self._step(refused, world, left, cost="refuse")
            if self._scope.given_up:
                late = world._replace(late=tuple(sorted((*world.late, action))))
                yield self._step(GIVEN_UP, late, left, cost="give up")
            yield self._landed(world, left, action, words)

    def late(self, world: WorldState) -> Iterator[WorldTransition]:
        """What an engine has given up may land all the same, at any time, whatever has become of the engine."""
        for place, action in enumerate(world.late):
            before = world._replace(late=(*world.late[:place], *world.late[place + 1 :]))
            yield self._landed(before, -1, action, f"{LATE} does {describe_action(action, self._space)}")

    def _landed(
        self, world: WorldState, engine: EngineState | int, action: PendingAction, words: str
    ) -> WorldTransition:
        scope = self._scope
        part = WORKLOADS if action.kind in ("ensure", "retire", "forget") else action.on + 1
        after = self._applied(world, action)
        if after is None:
            return self._step(words, world, engine)
        now = self._space.records.record(world.record_id)
        harm = check_landing(world, action, now, scope.revisions, scope.layers)
        rewritten = 1 if part else 1 << action.on
        change = self._space.changed(world, after, part, rewritten)
        return self._step(words, after, engine, change, harm=harm)

    def _applied(self, world: WorldState, action: PendingAction) -> WorldState | None:
        """The world once it has accepted the action; None when it does not."""
        if action.kind in ("point", "preview", "prepare"):
            return self._applied_to_layer(world, action)
        known = world.workloads[action.on]
        workloads = list(world.workloads)
        if action.kind == "ensure":
            if known is None and action.on != world.declared:
                return None
            known = known or (0, 0)
            workloads[action.on] = (max(known[0], action.amount), known[1])
            emptied = world.emptied & ~(1 << action.on)
        elif known is None:
            return None
        elif action.kind == "retire":
            workloads[action.on] = (min(known[0], action.amount), min(known[1], action.amount))
            emptied = world.emptied | 1 << action.on
        else:
            if known[0]:
                return None
            workloads[action.on] = None
            emptied = world.emptied | 1 << action.on
        changed = world._replace(workloads=tuple(workloads), emptied=emptied)
        return self._space.rewritten(changed, self._layers + action.on)

    def _applied_to_layer(self, world: WorldState, action: PendingAction) -> WorldState | None:
        layer = world.layers[action.on]
        ours = world.ours
        if action.seen is not None and action.seen != layer._replace(converged=action.seen.converged):
            return None  # a token that is a hash of the content
        if action.kind == "prepare":
            stays = [one for one in (layer.active, layer.preview) if one >= 0 and layer.prepared >> one & 1]
            changed = layer._replace(prepared=action.amount | sum(1 << one for one in set(stays)))
        elif action.kind == "preview":
            changed = layer._replace(preview=action.revision)
        else:
            moved = layer.active != action.revision
            changed = layer._replace(active=action.revision, converged=layer.converged and not moved)
            ours = ours | 1 << action.on if moved else ours
        layers = (*world.layers[: action.on], changed, *world.layers[action.on + 1 :])
        return self._space.rewritten(world._replace(layers=layers, ours=ours), action.on)

    # Measurements and hooks.

    def _with_task(self, engine: EngineState, action: PendingAction) -> EngineState:
        known = dict(engine.tasks)
        if action.kind == "start":
            known.setdefault(action.on, RUNNING)
        elif known.get(action.on, RUNNING) == RUNNING:
            known[action.on] = CANCELLED
        return engine._replace(tasks=tuple(sorted(known.items())))

    def _receive_outcomes(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for key, how in engine.tasks:
            if how != RUNNING:
                continue
            for number, answer in enumerate(self._scope.answers, 1):
                tasks = tuple((one, number if one == key else was) for one, was in engine.tasks)
                said = {True: "yes", False: "no", None: "nothing"}.get(answer, repr(answer))
                words = f"{self._space.decisions.keys.values[key].run} of {{}} says {said}"
                yield self._step(words, world, engine._replace(tasks=tasks))

    # Time.

    def later(self, world: WorldState, engine: EngineState | None, seconds: float) -> WorldTransition:
        """So many seconds later: what is remembered is older."""
        after = world._replace(record_id=self._space.records.older(world.record_id, seconds))
        change = self._space.changes.intern(Change(TIME, seconds=seconds))
        older = -1
        if engine is not None:
            (older,) = self._space.observe_change(self._space.engines.intern(engine), change)
        return self._step(f"tick {seconds:g}s", after, older, change, cost="" if self._scope.ticks is None else "tick")


def describe_action(action: PendingAction, space: StateSpace, *, call: bool = False) -> str:
    """A few words for an action; `call`: for the call that carries it out, whatever it is about."""
    scope = space.scope
    match action.kind:
        case "point":
            words = f"point {scope.layers[action.on]}"
            return words if call else f"{words} at {scope.revisions[action.revision]}"
        case "preview":
            words = f"point the preview of {scope.layers[action.on]}"
            shown = scope.revisions[action.revision] if action.revision >= 0 else "nothing"
            return f"point {scope.layers[action.on]}" if call else f"{words} at {shown}"
        case "prepare":
            return f"prepare {scope.layers[action.on]}"
        case "ensure":
            return f"ensure {scope.revisions[action.on]}"
        case "retire":
            return "scale down" if call else f"scale {scope.revisions[action.on]} down"
        case "forget":
            return f"forget {scope.revisions[action.on]}"
        case _:
            run = space.decisions.keys.values[action.on].run
            return f"{'measure' if action.kind == 'start' else action.kind} {run}"
