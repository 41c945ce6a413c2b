"""Searches the rollout that another one waits for, together with the other's reads of it.

The dependent rollout cannot affect its dependency. The dependency is therefore searched first, completely, and its
states are grouped by what matters to the dependent rollout (`Exposure`). One group leads to another if any of its
states does. That keeps every real execution, and can only add others, so no violation is missed.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from enum import IntEnum
from functools import cache
from typing import NamedTuple

from attrs import evolve

from bluegreen.core.record import Healthy
from bluegreen.core.restrictions import dependencies
from bluegreen.core.snapshot import DependencyState, Observed, WorkloadsState
from bluegreen.core.spec.dependencies import VERSION_LABEL
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.states import NO_REVISION, InternTable, WorldState
from bluegreen.testing.explorer.successors import WORLD_SHIFT, StateGraph
from bluegreen.testing.invariants.trace_queries import has_failed

OLD = 0
"""The index of the dependency's old revision. Revision `v1` has the version label 1, and the next one has 2."""


class Undo(IntEnum):
    """Whether an operator has asked for the dependency's old revision again, and when."""

    NEVER = 0
    WHILE_OLD_ANSWERS = 1
    AFTER_OLD_IS_GONE = 2


class Exposure(NamedTuple):
    """The parts of the dependency's state that affect the rollout that waits for it.

    - `view`: the result of the last read, however old. It is empty during a read, which may time out.
    - `old_answers`: whether the old revision can answer a request. A pod keeps its connections until it has exited.
    """

    view: tuple[DependencyState, ...]
    old_answers: bool
    undo: Undo


class RestingState(NamedTuple):
    """How the dependency comes to rest once faults stop. `view` is the result of reading it then.

    It may be neither released nor back on its old revision, for example after a rollback that failed.
    """

    view: tuple[DependencyState, ...]
    is_released: bool
    is_old: bool


class _Node(NamedTuple):
    """A state of the dependency and its reader. `loaded` is the record that a read in progress holds, or -1."""

    state: int
    loaded: int
    view: int
    old_answers: bool
    undo: Undo


class DependencyGraph:
    """All states of a dependency, starting before its new template is applied. The scope must allow `apply`."""

    def __init__(self, scope: Scope) -> None:
        self.graph = StateGraph(scope, liveness=True)
        self._space = self.graph.space
        self._views: InternTable[tuple[DependencyState, ...]] = InternTable()
        self._views.intern(())
        self._successors: dict[int, list[int]] = {}
        self._workloads: InternTable[WorkloadsState] = InternTable()
        self._workloads_of = cache(self._observe)
        self._reads: dict[int, tuple[int, ...]] = {}
        self._loaded: dict[int, int] = {}
        first = self.graph.first()
        (state,) = self.graph.edited(first, self._world(first)._replace(declared=OLD))
        self._start = _Node(state, -1, 0, old_answers=True, undo=Undo.NEVER)
        self.first = self._exposure(self._start)
        self.edges: dict[Exposure, dict[Exposure, None]] = defaultdict(dict)
        self.endings: dict[Exposure, dict[RestingState, None]] = defaultdict(dict)
        self.states = 0
        self.situations = Counter[str]()

    def search(self) -> None:
        """Fill in `edges`, `endings` and the counts. Raises `ValueError` if the dependency violates an invariant."""
        self._search_alone()
        self._group_records()
        ending = cache(self._ending)
        nodes = [self._start]
        seen = {self._start}
        edges = dict[tuple[tuple[int, bool, Undo], tuple[int, bool, Undo]], None]()
        for node in nodes:
            for after in self._following(node):
                if after[2:] != node[2:]:
                    edges[node[2:], after[2:]] = None
                if after not in seen:
                    seen.add(after)
                    nodes.append(after)
        for source, target in edges:
            self.edges[self._exposure(_Node(0, 0, *source))][self._exposure(_Node(0, 0, *target))] = None
        for world, group in dict.fromkeys((node.state >> WORLD_SHIFT, node[2:]) for node in nodes):
            self.endings[self._exposure(_Node(0, 0, *group))][ending(world)] = None
        self.states = len(nodes)
        self.situations.update(situation for node in nodes for situation in self._situations(node))

    def _situations(self, node: _Node) -> Iterator[str]:
        world = self._world(node.state)
        record = self._space.records.record(world.record_id)
        if record is not None and has_failed(record) and node.undo is Undo.NEVER and world.layers[0].active > OLD:
            yield "the dependency fails while its new revision is live"
        if node.old_answers and world.terminating >> OLD & 1:
            yield "an old pod of the dependency is terminating"
        if node.loaded not in (-1, self._loaded[world.record_id]):
            yield "the record of the dependency changes during a read"
        if world.late:
            yield "a write of the dependency is late"

    def _search_alone(self) -> None:
        states = [self._start.state]
        seen = set(states)
        for state in states:
            following = self._successors[state] = list(dict.fromkeys(self.graph.successors(state)))
            if self.graph.violation:
                raise ValueError(f"the dependency fails by itself, so explore it alone: {self.graph.violation}")
            states += [after for after in following if after not in seen]
            seen.update(following)

    def _group_records(self) -> None:
        """Evaluate every record against every state of the workloads, and merge the records with equal results."""
        worlds = dict.fromkeys(state >> WORLD_SHIFT for state in self._successors)
        for world in worlds:
            self._workloads_of(world)
        groups: dict[tuple[int, ...], int] = {}
        for record_id in dict.fromkeys(self._space.worlds.values[world].record_id for world in worlds):
            views = tuple(self._views.intern(self._read(record_id, seen)) for seen in self._workloads.values)
            self._reads[record_id] = views
            self._loaded[record_id] = groups.setdefault(views, record_id)

    def _observe(self, number: int) -> int:
        world = self._space.worlds.values[number]._replace(hidden=0)
        _, snapshot = self._space.decisions.look(self._space.decision_input(world, self._space.idle)[0])
        assert isinstance(snapshot.workloads, Observed)  # nothing is hidden
        return self._workloads.intern(snapshot.workloads.value)

    def _read(self, record_id: int, workloads: WorkloadsState) -> tuple[DependencyState, ...]:
        rollout = self._space.scope.rollout
        record = self._space.records.record(record_id)
        labelled = tuple(
            evolve(state, template={"metadata": {"labels": {VERSION_LABEL: str(state.ordinal)}}})
            for state in workloads.revisions
        )
        seen = evolve(workloads, revisions=labelled)
        state = dependencies.dependency_state(rollout.name, rollout.namespace, record, seen)
        return (evolve(state, obstacle=state.obstacle and "is not ready"),)  # the wording decides nothing

    def _ending(self, world: int) -> RestingState:
        last = self.graph.liveness[0].last_world(world)
        record_id = self._space.worlds.values[last].record_id
        record = self._space.records.record(record_id)
        is_healthy = record is not None and isinstance(record.phase, Healthy)
        is_old = any(layer.active == OLD for layer in self._space.worlds.values[last].layers)
        view = self._read(record_id, self._workloads.values[self._workloads_of(last)])
        return RestingState(view, is_healthy and not is_old, is_old)

    def _world(self, state: int) -> WorldState:
        return self._space.worlds.values[state >> WORLD_SHIFT]

    def _exposure(self, node: _Node) -> Exposure:
        return Exposure(self._views.values[node.view], node.old_answers, node.undo)

    def _following(self, node: _Node) -> Iterator[_Node]:
        """Yield the nodes after the reader's next step, and after each step of the dependency."""
        state, loaded, view, old_answers, undo = node
        before = self._world(state)
        if loaded < 0:
            yield _Node(state, self._loaded[before.record_id], 0, old_answers, undo)
        else:
            yield _Node(state, -1, self._reads[loaded][self._workloads_of(state >> WORLD_SHIFT)], old_answers, undo)
        if_undone = Undo.WHILE_OLD_ANSWERS if old_answers else Undo.AFTER_OLD_IS_GONE
        for successor in self._successors[state]:
            after = self._world(successor)
            if after.editing != NO_REVISION:  # an undo in two steps shows a reader nothing new, at many times the cost
                continue
            asked = if_undone if after.declared < before.declared else undo
            yield _Node(successor, loaded, view, _old_answers(after, before=old_answers), asked)

    def steps_through(self, exposures: Sequence[Exposure]) -> list[list[str]] | None:
        """Return a shortest execution that passes through these groups in order, as the steps that lead to each.

        Return None if there is no such execution.
        """
        start = (self._start, 0)
        parents = {start: start}
        queue = [start]
        for position in queue:
            node, reached = position
            if reached == len(exposures):
                return self._described(parents, position)
            has_arrived = self._exposure(node) == exposures[reached]
            for after in [(node, reached + 1)] if has_arrived else [(one, reached) for one in self._following(node)]:
                if after not in parents:
                    parents[after] = position
                    queue.append(after)
        return None

    def _described(
        self, parents: dict[tuple[_Node, int], tuple[_Node, int]], end: tuple[_Node, int]
    ) -> list[list[str]]:
        name = self._space.scope.rollout.name
        steps: list[list[str]] = [[] for _ in range(end[1])]
        while (before := parents[end]) != end:
            node, reached = end
            if node.state != before[0].state:
                steps[reached].insert(0, f"{name}: {self.graph.describe(before[0].state, node.state)}")
            elif node.loaded != before[0].loaded:
                view = self._views.values[node.view]
                result = view and (view[0].obstacle or f"runs only {view[0].revision}")
                read = f"the workloads of {name} are read: it {result}" if view else f"the record of {name} is read"
                steps[reached].insert(0, read)
            end = before
        return steps


def _old_answers(world: WorldState, *, before: bool) -> bool:
    """Return True if a router routes to the old revision, or it could answer `before` and still has a pod."""
    counts = world.workloads[OLD]
    has_pod = bool(counts and counts[0]) or bool(world.terminating >> OLD & 1)
    return (before and has_pod) or any(layer.active == OLD for layer in world.layers)
