"""Generates an engine's possible next steps for the model checker, which explores every order of events.

An engine can decide and save the record, run an action, receive a measurement or hook result, or crash.
"""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.testing.explorer.decisions import DecisionInput, DecisionResult
from bluegreen.testing.explorer.record_loss import check_adoption, with_gates_tracked
from bluegreen.testing.explorer.replica_model import scaled_down, scaled_up
from bluegreen.testing.explorer.safety import check_history, check_landing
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

# Transition labels are trace script lines, with `{}` in place of the engine's name. `coverage` and `counterexample`
# match on them.
SAVES = "{} saves"
DIES = "{} dies"
RESULT = " of {} says "
"""The middle of a step description such as `check of A says yes`, which reports a measurement or hook result.

`{}` is replaced by the engine's name.
"""
GIVEN_UP = ""
"""The description of a step in which an engine stops waiting for a write.

It is empty because a trace script needs no command for this: starting the engine's next snapshot has that effect.
"""
LATE = "{late}"
"""A placeholder in a step description for the name of the engine whose timed-out write now takes effect."""


class EngineTransitions:
    """Generates, for the model checker, every step that an engine can take next from a given state."""

    def __init__(self, space: StateSpace) -> None:
        self._space = space
        self._scope = space.scope
        self._layers = len(space.scope.layers)

    def steps(self, world_id: int, engine_id: int) -> tuple[WorldTransition, ...]:
        """Return every step that one engine can take next in the model, such as saving the record or crashing.

        `engine_id` identifies the engine's own state, and `world_id` the state of the workloads, routers and record.
        Each step has a description such as `{} saves`, in which the caller replaces `{}` with the engine's name.
        """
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
            yield self._step(DIES, world, fresh, cost="crash")

    def _step(
        self,
        label: str,
        world: WorldState,
        engine: EngineState | int,
        change: int = 0,
        cost: str = "",
        violation: str = "",
    ) -> WorldTransition:
        after = engine if isinstance(engine, int) else self._space.engines.intern(engine)
        return WorldTransition(
            label, self._space.worlds.intern(world), after, change, self._space.cost[cost], violation
        )

    # Deciding.

    def _decide(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        inputs, fresh = self._space.decision_input(world, engine)
        result = self._space.decisions.decide(inputs)
        broken = result.broken or check_adoption(world, result.decision.record, self._scope.revisions)
        if broken := broken or check_history(world, result.turn):
            yield self._step(SAVES, world, engine, violation=broken)
            return
        yield from self._save(world, engine, result, inputs, fresh)
        if engine.age < self._space.records.life_s and engine.observed is None and result.wake_s:
            yield self.later(world, engine, result.wake_s)

    def _save(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        inputs: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> Iterator[WorldTransition]:
        outstanding = self._outstanding(world, engine, result, inputs, fresh)
        after = world._replace(record_id=result.record_id, outstanding=outstanding)
        after = with_gates_tracked(after, result.decision.record, self._scope.revisions)
        after = after._replace(watch=world.watch.after(result.turn))
        after = self._space.with_returns_tracked(world, after)
        if engine.loaded is not None:
            after = after._replace(declared=engine.loaded.declared)
        pending = tuple(action for action in result.pending if self._may_land(action, fresh))
        tasks = tuple(task for task in engine.tasks if task[1] == RUNNING)
        changed = after != world
        if not changed and not result.pending and tasks == engine.tasks:
            return
        change = self._space.recorded(world, decided=True) if changed else 0
        engines = [EngineState(engine.age, tasks, None, pending)]
        if self._scope.guards.caches and engine.observed and not pending:
            kept = tuple(part and part._replace(outstanding=None) for part in engine.observed)
            engines.append(EngineState(engine.age, tasks, kept))
        for successor in engines:
            yield self._step(SAVES, after, successor, change)

    def _outstanding(
        self,
        world: WorldState,
        engine: EngineState,
        result: DecisionResult,
        inputs: DecisionInput,
        fresh: tuple[bool, ...],
    ) -> tuple[int, ...]:
        """Return the model's flags for unconfirmed writes after a decision is saved, one value per router and revision.

        A write is unconfirmed if it is noted in the record, but the engine has not observed its effect yet. `fresh`
        says, for each router and revision, whether it is unchanged since the engine read it. A new write to one that
        has changed is flagged `STALE`, because its concurrency token (like resourceVersion) is out of date.
        """
        before = engine.loaded.outstanding if engine.loaded else world.outstanding
        outstanding: list[int] = []
        for input_bits, bits, current, stored in zip(
            inputs.outstanding, result.outstanding, fresh, before, strict=True
        ):
            outstanding.append(stored if bits == input_bits else bits if current else STALE if bits else 0)
        return tuple(outstanding)

    def _may_land(self, action: PendingAction, fresh: tuple[bool, ...]) -> bool:
        """Return True if the simulated backend would accept the action's concurrency token (like resourceVersion).

        `fresh` says, for each router and revision, whether it is unchanged since the engine read it. The result is
        always True for an action without a token, or if the model checker is configured not to check tokens.
        """
        guards = self._scope.guards
        if action.kind in ("point", "preview"):
            return fresh[action.on] or not (guards.cas_layers and guards.tokens_are_unique)
        if action.kind in ("retire", "forget"):
            return fresh[self._layers + action.on] or not guards.cas_workloads
        return True

    # Acting.

    def _act(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for index, action in enumerate(engine.pending):
            remaining = engine._replace(pending=(*engine.pending[:index], *engine.pending[index + 1 :]))
            label = f"{{}} does {describe_action(action, self._space)}"
            if action.kind in ("start", "cancel"):
                yield self._step(label, world, self._with_task(remaining, action))
                continue
            part = WORKLOADS if action.kind in ("ensure", "retire", "forget") else action.on + 1
            if world.hidden >> part & 1:
                yield self._step(label, world, remaining)
                continue
            if self._scope.refusals:
                refused = f"refuse {describe_action(action, self._space, call=True)}\n{label}"
                yield self._step(refused, world, remaining, cost="refuse")
            if self._scope.given_up:
                late = world._replace(late=tuple(sorted((*world.late, action))))
                yield self._step(GIVEN_UP, late, remaining, cost="give up")
            yield self._landed(world, remaining, action, label)

    def late(self, world: WorldState) -> Iterator[WorldTransition]:
        """Yield the model's steps in which a delayed write takes effect, one for each write that is still in flight.

        The engine that sent such a write has stopped waiting for it, and may have crashed since.
        """
        for index, action in enumerate(world.late):
            before = world._replace(late=(*world.late[:index], *world.late[index + 1 :]))
            yield self._landed(before, -1, action, f"{LATE} does {describe_action(action, self._space)}")

    def _landed(
        self, world: WorldState, engine: EngineState | int, action: PendingAction, label: str
    ) -> WorldTransition:
        scope = self._scope
        part = WORKLOADS if action.kind in ("ensure", "retire", "forget") else action.on + 1
        after = self._applied(world, action)
        if after is None:
            return self._step(label, world, engine)
        record = self._space.records.record(world.record_id)
        violation = check_landing(world, action, record, scope.revisions, scope.layers, scope.rollout.replicas)
        rewritten = 1 if part else 1 << action.on
        change = self._space.changed(world, after, part, rewritten)
        return self._step(label, after, engine, change, violation=violation)

    def _applied(self, world: WorldState, action: PendingAction) -> WorldState | None:
        """Return the state of the workloads and routers after the action, or None if the backend would reject it."""
        if action.kind in ("point", "preview", "prepare"):
            return self._applied_to_layer(world, action)
        counts = world.workloads[action.on]
        workloads = list(world.workloads)
        if action.kind == "ensure":
            if counts is None and action.on != world.declared and not self._scope.restorable:
                return None
            workloads[action.on] = scaled_up(self._scope, world.workloads, action.on, action.amount)
            emptied = world.emptied & ~(1 << action.on)
        elif counts is None:
            return None
        elif action.kind == "retire":
            workloads[action.on] = scaled_down(counts, action.amount)
            emptied = world.emptied | 1 << action.on
            if self._scope.terminating and counts[0] and not action.amount:
                world = world._replace(terminating=world.terminating | 1 << action.on)
        else:
            if counts[0]:
                return None
            workloads[action.on] = None
            emptied = world.emptied | 1 << action.on
        changed = world._replace(workloads=tuple(workloads), emptied=emptied)
        return self._space.rewritten(changed, self._layers + action.on)

    def _applied_to_layer(self, world: WorldState, action: PendingAction) -> WorldState | None:
        layer = world.layers[action.on]
        engine_routed = world.engine_routed
        if action.seen is not None and action.seen != layer._replace(converged=action.seen.converged):
            return None  # the version is a content hash, and the content has changed
        if action.kind == "prepare":
            in_use = [
                revision
                for revision in (layer.active, layer.preview)
                if revision >= 0 and layer.prepared >> revision & 1
            ]
            changed = layer._replace(prepared=action.amount | sum(1 << revision for revision in set(in_use)))
        elif action.kind == "preview":
            changed = layer._replace(preview=action.revision)
        else:
            moved = layer.active != action.revision
            changed = layer._replace(active=action.revision, converged=layer.converged and not moved)
            engine_routed = engine_routed | 1 << action.on if moved else engine_routed
        layers = (*world.layers[: action.on], changed, *world.layers[action.on + 1 :])
        return self._space.rewritten(world._replace(layers=layers, engine_routed=engine_routed), action.on)

    # Measurements and hooks.

    def _with_task(self, engine: EngineState, action: PendingAction) -> EngineState:
        tasks = dict(engine.tasks)
        if action.kind == "start":
            tasks.setdefault(action.on, RUNNING)
        elif tasks.get(action.on, RUNNING) == RUNNING:
            tasks[action.on] = CANCELLED
        return engine._replace(tasks=tuple(sorted(tasks.items())))

    def _receive_outcomes(self, world: WorldState, engine: EngineState) -> Iterator[WorldTransition]:
        for key, status in engine.tasks:
            if status != RUNNING:
                continue
            for number, answer in enumerate(self._scope.answers, 1):
                tasks = tuple((task, number if task == key else previous) for task, previous in engine.tasks)
                result = {True: "yes", False: "no", None: "nothing"}.get(answer, repr(answer))
                label = f"{self._space.decisions.keys.values[key].run}{RESULT}{result}"
                yield self._step(label, world, engine._replace(tasks=tasks))

    # Time.

    def later(self, world: WorldState, engine: EngineState | None, seconds: float) -> WorldTransition:
        """Return the model checker's step in which `seconds` pass.

        In the new state, the record's timestamps are that much older, and the engine's uptime is that much longer.
        """
        record_id = self._space.records.older(world.record_id, seconds)
        after = world._replace(record_id=record_id, watch=world.watch.older(seconds, seconds))
        change = self._space.changes.intern(Change(TIME, seconds=seconds))
        older = -1
        if engine is not None:
            (older,) = self._space.observe_change(self._space.engines.intern(engine), change)
        return self._step(f"tick {seconds:g}s", after, older, change, cost="" if self._scope.ticks is None else "tick")


def describe_action(action: PendingAction, space: StateSpace, *, call: bool = False) -> str:
    """Return a short description of an action, for the test script that replays a bug found by the model checker.

    For example, `point edge at v2` means that the router `edge` is switched to the revision `v2`. With `call=True`,
    return only the name of the backend call (`point edge`). A script uses that name to make the call fail.
    """
    scope = space.scope
    match action.kind:
        case "point":
            label = f"point {scope.layers[action.on]}"
            return label if call else f"{label} at {scope.revisions[action.revision]}"
        case "preview":
            label = f"point the preview of {scope.layers[action.on]}"
            target = scope.revisions[action.revision] if action.revision >= 0 else "nothing"
            return f"point {scope.layers[action.on]}" if call else f"{label} at {target}"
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
