"""Generates the events that the model checker explores besides the engines' own steps.

These are changes to pods and routers, the passing of time, user commands and outages.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed
from bluegreen.core.undo import undone_revisions
from bluegreen.errors import IllegalCommand, StaleCommand
from bluegreen.testing.explorer.canonical_records import NOW
from bluegreen.testing.explorer.coverage import add_phase_change
from bluegreen.testing.explorer.engine_transitions import EngineTransitions
from bluegreen.testing.explorer.record_loss import fully_restored, losses
from bluegreen.testing.explorer.replica_model import can_be_ready, crashed, placed, scaled_up, with_available
from bluegreen.testing.explorer.state_tables import StateSpace
from bluegreen.testing.explorer.states import (
    ALL_REVISIONS,
    NO_REVISION,
    RESTORE,
    WORKLOADS,
    Change,
    ReplicaCounts,
    WorldState,
    WorldTransition,
)

_COMMANDS: dict[str, Callable[..., Record]] = {
    "abort": commands.abort,
    "promote": commands.promote,
    "promote-full": commands.promote_full,
    "retry": commands.retry,
}


class EnvironmentTransitions:
    """Generates the model checker's transitions that no engine causes, such as a pod failure or a user's abort."""

    def __init__(self, space: StateSpace, engines: EngineTransitions) -> None:
        self._space = space
        self._scope = space.scope
        self._names = space.scope.revisions
        self._engines = engines

    def steps(self, number: int) -> tuple[WorldTransition, ...]:
        """Return every event outside the engines, such as a pod failure, that can follow the state with ID `number`."""
        world = self._space.worlds.values[number]
        return tuple(self._steps(world))

    def _steps(self, world: WorldState) -> Iterator[WorldTransition]:
        yield from self._pods(world)
        yield from self._exits(world)
        yield from self._propagation(world)
        yield from self._time(world)
        yield from self._engines.late(world)
        yield from self._operator_commands(world)
        if self._scope.outsiders:
            yield from self._external_changes(world)
        if self._scope.blind:
            yield from self._hide(world)
        if self._scope.record_losses:
            yield from self._restores(world)
        if "freeze" in self._scope.commands:
            yield self._restriction(world)

    def _restriction(self, world: WorldState) -> WorldTransition:
        """Start or end a freeze. Engines never read it late: that is equivalent to a change just after the decision."""
        after = self._space.worlds.intern(world._replace(restricted=not world.restricted))
        if world.restricted:
            return WorldTransition("# promotions are allowed again", after, -1)
        return WorldTransition("# a freeze, or missing approvals", after, -1, cost=self._space.cost["freeze"])

    def _step(
        self, label: str, before: WorldState, after: WorldState, part: int, *, cost: str = "", rewritten: int = 0
    ) -> WorldTransition:
        change = self._space.changed(before, after, part, rewritten)
        return WorldTransition(label, self._space.worlds.intern(after), -1, change, self._space.cost[cost])

    def _pods(self, world: WorldState) -> Iterator[WorldTransition]:
        record = self._space.records.record(world.record_id)
        for number, replicas in enumerate(world.workloads):
            if replicas is None:
                continue
            name = self._names[number]
            available = replicas[1]
            if (retried := scaled_up(self._scope, world.workloads, number, 0)) != replicas:
                after = _with_replicas(world, number, retried)
                yield self._step(f"# rejected pods of {name} get the free capacity", world, after, WORKLOADS)
            if available < can_be_ready(self._scope, world, number):
                after = _with_replicas(world, number, with_available(replicas, available + 1))
                yield self._step(f"pods of {name} become ready 1", world, after, WORKLOADS)
            for fewer in range(available if self._scope.pod_failures else 0):
                after = _with_replicas(world, number, with_available(replicas, fewer))
                label = f"pods of {name} fail {available - fewer}"
                yield self._step(label, world, after, WORKLOADS, cost="fail")
            has_replaced_another = record is not None and record.stable == name and number > 0
            if self._scope.pod_failures and placed(replicas) and has_replaced_another:
                after = _with_replicas(world, number, crashed(replicas))
                yield self._step(f"pods of {name} die after 0s", world, after, WORKLOADS, cost="fail")

    def _exits(self, world: WorldState) -> Iterator[WorldTransition]:
        """Let terminating pods exit. Engines never read that late, because it would only make them wait longer."""
        for number, name in enumerate(self._names):
            if world.terminating >> number & 1:
                after = self._space.worlds.intern(world._replace(terminating=world.terminating ^ 1 << number))
                yield WorldTransition(f"# the terminating pods of {name} exit", after, -1)

    def _propagation(self, world: WorldState) -> Iterator[WorldTransition]:
        for number, layer in enumerate(world.layers):
            if not layer.converged:
                after = _with_layer(world, number, layer._replace(converged=True))
                yield self._step(f"{self._scope.layers[number]} follows", world, after, number + 1)

    def _time(self, world: WorldState) -> Iterator[WorldTransition]:
        if world.record_id:
            wake_s = self._space.decide(world).wake_s
            if wake_s:
                yield self._engines.later(world, None, wake_s)

    # Operator commands.

    def _operator_commands(self, world: WorldState) -> Iterator[WorldTransition]:
        record = self._space.records.record(world.record_id)
        if record is None:
            return
        allowed = set(self._scope.commands)
        for name in sorted(allowed & set(_COMMANDS)):
            try:
                after = _COMMANDS[name](record, record.current, "ann", NOW)
            except IllegalCommand, StaleCommand:
                continue
            changed = world._replace(record_id=self._space.records.intern(after))
            add_phase_change(self._space.decisions.phase_changes, record, after)
            if changed != world:
                label = "promote --full" if name == "promote-full" else name
                yield self._saved(label, world, self._space.with_returns_tracked(world, changed, is_command=True), name)
        for later in range(world.declared + 1, len(self._names)) if "apply" in allowed else ():
            yield self._declared(world, later, "apply")
        if "undo" in allowed and world.declared:
            yield self._declared(world, world.declared - 1, "undo")
        if "undo" in allowed:
            yield from self._plain_undo(world, record)
        if world.editing != NO_REVISION:
            yield self._declared(world, world.editing, "")

    def _declared(self, world: WorldState, number: int, cost: str) -> WorldTransition:
        """Declare a revision. An `undo` that has yet to edit the spec leaves this declaration alone."""
        after = world._replace(declared=number, editing=NO_REVISION)
        return self._saved(f"apply {self._names[number]}", world, after, cost)

    def _plain_undo(self, world: WorldState, record: Record) -> Iterator[WorldTransition]:
        """Run the real `undo` without a revision: in one save, and with the spec edit as a later step."""
        inputs, _ = self._space.decision_input(world, self._space.idle)
        _, snapshot = self._space.decisions.look(inputs)
        if not isinstance(snapshot.workloads, Observed):
            return
        workloads = snapshot.workloads.value
        states = tuple(evolve(state, template={"revision": state.id}) for state in workloads.revisions)
        try:
            undone = commands.undo(self._scope.rollout, record, evolve(workloads, revisions=states))
            chosen = undone.template["revision"]
            stored = commands.store_undo(record, chosen, undone_revisions(record, workloads, chosen), "ann", NOW)
        except IllegalCommand:
            return
        declared = workloads.template
        log = world.returns.after_undo(record, chosen, declared).after(record, stored, is_command=True)
        if self._scope.commands.count("undo") > 1 and chosen != declared:  # only a later undo depends on this one
            log = log._replace(undone_to=chosen)
        problem = world.returns.undo_problem(declared, chosen) if chosen != declared else ""
        target = self._names.index(chosen)
        after = world._replace(record_id=self._space.records.intern(stored), returns=log, editing=NO_REVISION)
        step = self._saved("undo", world, after._replace(declared=target), "undo")
        yield step._replace(violation=problem and f"invariant 15: {problem}")
        if chosen != declared:  # a script replays the edit that is still to come as one that a sync has reversed
            yield self._saved(f"undo\napply {declared}", world, after._replace(editing=target), "undo")

    def _saved(self, label: str, before: WorldState, after: WorldState, cost: str) -> WorldTransition:
        return WorldTransition(
            label, self._space.worlds.intern(after), -1, self._space.recorded(before), self._space.cost[cost]
        )

    # External changes.

    def _external_changes(self, world: WorldState) -> Iterator[WorldTransition]:
        for number, layer in enumerate(world.layers):
            existing = [revision for revision, replicas in enumerate(world.workloads) if replicas is not None]
            for target in (*existing, NO_REVISION, ALL_REVISIONS):
                if target == layer.active:
                    continue
                target_name = {NO_REVISION: "nothing", ALL_REVISIONS: "everything"}.get(target) or self._names[target]
                after = _with_layer(world, number, layer._replace(active=target, converged=False))
                after = self._space.rewritten(
                    after._replace(engine_routed=world.engine_routed & ~(1 << number)), number
                )
                label = f"somebody points {self._scope.layers[number]} at {target_name}"
                yield self._step(label, world, after, number + 1, cost="outsider", rewritten=1)
        first = len(world.layers)
        for number, replicas in enumerate(world.workloads):
            if replicas is None:
                continue
            name = self._names[number]
            edited = self._space.rewritten(world, first + number)
            edited = edited._replace(emptied=world.emptied & ~(1 << number))
            if replicas[0]:
                after = _with_replicas(edited, number, (0, 0))
                label = f"somebody scales {name} to 0"
                yield self._step(label, world, after, WORKLOADS, cost="outsider", rewritten=1 << number)
            after = _with_replicas(edited, number, None)
            label = f"somebody deletes {name}"
            yield self._step(label, world, after, WORKLOADS, cost="outsider", rewritten=1 << number)

    def _restores(self, world: WorldState) -> Iterator[WorldTransition]:
        change = self._space.changes.intern(Change(RESTORE))
        for label, after in losses(self._scope, world, self._space.records.record(world.record_id)):
            yield WorldTransition(label, self._space.worlds.intern(after), -1, change, self._space.cost["restore"])
        if world.restoring != NO_REVISION:
            label = f"# the restore brings {self._names[world.restoring]} back"
            yield self._step(label, world, fully_restored(self._scope, world), WORKLOADS)

    def _hide(self, world: WorldState) -> Iterator[WorldTransition]:
        for part in range(self._space.parts):
            name = "workloads" if part == WORKLOADS else self._scope.layers[part - 1]
            after = world._replace(hidden=world.hidden ^ 1 << part)
            if world.hidden >> part & 1:
                yield self._step(f"show {name}", world, after, part)
            else:
                yield self._step(f"hide {name}", world, after, part, cost="hide")


def _with_replicas(world: WorldState, number: int, replicas: ReplicaCounts) -> WorldState:
    return world._replace(workloads=(*world.workloads[:number], replicas, *world.workloads[number + 1 :]))


def _with_layer(world: WorldState, number: int, layer: object) -> WorldState:
    return world._replace(layers=(*world.layers[:number], layer, *world.layers[number + 1 :]))  # type: ignore[arg-type]
