"""Searches two rollouts together, of which one declares `after` for the other.

Both use the explorer's ordinary transitions and the real `decide`. The real `dependency_state` connects them.

Safety: the new revision is never live while the dependency's old revision can answer, unless an operator approved the
gate, or rolled the dependency back after its old revision was gone.
Liveness: once faults stop and the dependency is released, the new revision is promoted, unless it has failed. If the
dependency ends on its old revision instead, and the new revision is live, the status warns.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache
from itertools import groupby, pairwise
from typing import NamedTuple

from attrs import frozen

from bluegreen.core import commands
from bluegreen.core.record import Healthy, Paused
from bluegreen.core.restrictions.dependencies import gate_name
from bluegreen.errors import IllegalCommand
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.canonical_records import NOW
from bluegreen.testing.explorer.states import ALL_REVISIONS, InternTable, WorldState
from bluegreen.testing.explorer.successors import WORLD_SHIFT, StateGraph
from bluegreen.testing.invariants.trace_queries import has_failed
from tests.testing.explorer.dependency_graph import DependencyGraph, Exposure, RestingState, Undo


@frozen
class PairScope:
    """The limits of a search of two rollouts. The last revision of `dependent` needs version 2 of `dependency`.

    With `approves`, an operator may approve the gate. With `selects_all`, the routers of a first deployment start
    with a route to all pods, as a Service without a revision in its selector does.
    """

    dependency: Scope
    dependent: Scope
    approves: bool = False
    selects_all: bool = False


@frozen
class PairResult:
    """The result of a search of two rollouts, which covered every state unless it found a violation.

    `dependency_states` counts the states of the dependency and its reader, and `states` the combined states.
    `harm` describes the violation, if any, and `steps` lead to it. `exercised` counts the situations that occurred.
    """

    dependency_states: int
    states: int
    seconds: float
    harm: str
    steps: tuple[str, ...]
    exercised: Mapping[str, int]

    def __str__(self) -> str:
        size = f"{self.dependency_states:,} states of the dependency, {self.states:,} of both, {self.seconds:.1f} s"
        return "\n  ".join([f"{size}: {self.harm or 'complete, no violation'}", *self.steps])


class _Pair(NamedTuple):
    """A combined state: the dependent rollout's, the ID of an `Exposure`, and whether the gate was approved."""

    state: int
    exposure: int
    approved: bool = False


class PairSearch:
    """One breadth-first search of two rollouts."""

    def __init__(self, scope: PairScope) -> None:
        self._scope = scope
        self._dependency = DependencyGraph(scope.dependency)
        self._graph = StateGraph(scope.dependent, liveness=True)
        self._rest = self._graph.liveness[0]
        self._graph.liveness = []  # what the rollout must reach depends on how its dependency ends
        self._space = self._graph.space
        self._name = scope.dependent.rollout.name
        self._other = scope.dependency.rollout.name
        self._gate = gate_name(self._other, "", "")
        self._new = scope.dependent.revisions[-1]
        self._exposures: InternTable[Exposure] = InternTable()
        self._counts = self._dependency.situations
        self._last_steps: list[str] = []
        self._checked = cache(self._check)
        self._ending_checked = cache(self._check_ending)
        self._moves = cache(self._dependency_moves)

    def run(self) -> PairResult:
        """Search until every state is covered, or a rule is violated."""
        began = time.monotonic()
        self._dependency.search()
        first = self._first()
        parents = {first: first}
        queue = [first]
        harm = ""
        steps: tuple[str, ...] = ()
        for pair in queue:
            harm = self._checked(pair.state >> WORLD_SHIFT, pair.exposure, approved=pair.approved)
            for after in () if harm else self._following(pair):
                if after not in parents:
                    parents[after] = pair
                    queue.append(after)
            if harm := harm or self._graph.violation:
                steps = tuple(self._steps(parents, pair))
                break
        return PairResult(self._dependency.states, len(queue), time.monotonic() - began, harm, steps, self._counts)

    def _first(self) -> _Pair:
        """Return the first state. The dependent rollout may stall there, which equals applying its template later."""
        state = self._graph.first()
        world = self._world(state)._replace(dependencies=self._dependency.first.view)
        if self._scope.selects_all:
            world = world._replace(layers=tuple(layer._replace(active=ALL_REVISIONS) for layer in world.layers))
        return _Pair(self._graph.edited(state, world)[0], self._exposures.intern(self._dependency.first))

    def _world(self, state: int) -> WorldState:
        return self._space.worlds.values[state >> WORLD_SHIFT]

    def _following(self, pair: _Pair) -> Iterator[_Pair]:
        state, exposure, approved = pair
        for after in self._graph.successors(state):
            yield _Pair(after, exposure, approved)
        for world_id, changed in self._moves(state >> WORLD_SHIFT, exposure):
            yield _Pair(state % (1 << WORLD_SHIFT) | world_id << WORLD_SHIFT, changed, approved)
        world = self._world(state)
        record = self._space.records.record(world.record_id)
        if self._scope.approves and not approved and record is not None:
            with suppress(IllegalCommand):
                if record.current == self._new:
                    saved = self._space.records.intern(commands.approve(record, self._new, "ann", NOW, gate=self._gate))
                    for after in self._graph.edited(state, world._replace(record_id=saved)):
                        yield _Pair(after, exposure, approved=True)

    def _dependency_moves(self, world_id: int, exposure: int) -> list[tuple[int, int]]:
        """Return the IDs of the world and the exposure after each change of the dependency, or of the read of it."""
        world = self._space.worlds.values[world_id]
        return [
            (self._space.worlds.intern(world._replace(dependencies=after.view)), self._exposures.intern(after))
            for after in self._dependency.edges[self._exposures.values[exposure]]
        ]

    # The rules.

    def _is_live(self, world: WorldState) -> bool:
        routes = {layer.active for layer in world.layers}
        return len(world.workloads) - 1 in routes or (ALL_REVISIONS in routes and any(world.workloads[-1] or ()))

    def _check(self, world_id: int, exposure_id: int, *, approved: bool) -> str:
        world = self._space.worlds.values[world_id]
        exposure = self._exposures.values[exposure_id]
        self._counts.update(self._situations(world, exposure, approved=approved))
        is_requested = approved or exposure.undo is Undo.AFTER_OLD_IS_GONE
        if self._is_live(world) and exposure.old_answers and not is_requested:
            return f"new {self._name} is live while old {self._other} can answer, and no operator asked for that"
        for ending in self._dependency.endings[exposure]:
            start = self._space.worlds.intern(world._replace(dependencies=ending.view))
            if harm := self._rest.violation(start) or self._ending_checked(self._rest.last_world(start), ending):
                self._last_steps = [label.replace("{}", "the engine") for label in self._rest.labels(start)]
                return f"after the faults stop, {harm}"
        return ""

    def _check_ending(self, world_id: int, ending: RestingState) -> str:
        world = self._space.worlds.values[world_id]
        record = self._space.decide(world).decision.record
        message = record.phase.message
        warns = f"revision {self._new} runs against an older {self._other}" in message
        if ending.is_released and not has_failed(record):
            self._counts["ends promoted"] += 1
            if not (isinstance(record.phase, Healthy) and record.stable == self._new) or warns:
                return f"{self._other} is released, but {self._name} is {type(record.phase).__name__}: {message}"
        elif ending.is_old and self._is_live(world):
            self._counts["ends with a warning"] += 1
            is_held = isinstance(record.phase, Paused) and record.phase.gate == self._gate  # the gate says why
            if not (warns or is_held):
                return f"new {self._name} is live against old {self._other}, but its status has no warning: {message}"
        return ""

    def _situations(self, world: WorldState, exposure: Exposure, *, approved: bool) -> Iterator[str]:
        record = self._space.records.record(world.record_id)
        if self._is_live(world):
            cause = "an approval" if approved else "an undo"
            yield f"live against the old revision after {cause}" if exposure.old_answers else "live"
        if any(action.kind == "point" for action in world.late):
            yield "a switch is late"
        if record is not None and isinstance(record.phase, Paused) and record.phase.gate == self._gate:
            yield "waits although its gates are waived" if record.waived() else "waits"
        for state in exposure.view:
            yield f"reads: {state.obstacle or f'runs only {state.revision}'}"
            if state.obstacle and not exposure.old_answers:
                yield "reads an obstacle after the old revision is gone"

    # Counterexamples.

    def _steps(self, parents: dict[_Pair, _Pair], last: _Pair) -> Iterator[str]:
        """Yield the steps of both rollouts that lead to `last`, and the step from there that violates an invariant."""
        path = [last]
        while parents[path[0]] != path[0]:
            path.insert(0, parents[path[0]])
        own = [(after.exposure, self._label(one, after)) for one, after in pairwise(path) if one[1] == after[1]]
        own.append((last.exposure, self._graph.describe(last.state, None) if self._graph.violation else ""))
        groups = [(number, [label for _, label in steps if label]) for number, steps in groupby(own, lambda s: s[0])]
        others = self._dependency.steps_through([self._exposures.values[number] for number, _ in groups])
        if others is None:
            yield f"(no single execution of {self._other} fits these steps, so this may be a false alarm)"
        for index, (_, labels) in enumerate(groups):
            yield from others[index] if others else ()
            yield from (f"{self._name}: {label}" for label in labels)
        if self._last_steps:
            yield f"the faults stop, and {self._other} comes to rest"
            yield from (f"{self._name}: {label}" for label in self._last_steps)

    def _label(self, before: _Pair, after: _Pair) -> str:
        is_approval = before.approved != after.approved
        return f"approve --gate {self._gate}" if is_approval else self._graph.describe(before.state, after.state)
