"""The model checker's search. It is breadth-first, so it finds a shortest path to an invariant violation."""

from __future__ import annotations

import gc
import math
import time
from array import array
from collections.abc import Callable, Mapping

from attrs import frozen

from bluegreen.core.record import Record
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.counterexample import Counterexample, counterexample
from bluegreen.testing.explorer.coverage import coverage, record_phase_changes
from bluegreen.testing.explorer.states import WorldState
from bluegreen.testing.explorer.successors import WORLD_SHIFT, StateGraph


@frozen
class SearchProgress:
    """A progress report of the model checker.

    `states` counts the states found, and `done` those whose successors have been computed. `worlds` counts the distinct
    states of the workloads, routers and record, ignoring the engines. `depth` is the current number of steps from the
    start, and `seconds` the elapsed time.
    """

    states: int
    done: int
    worlds: int
    depth: int
    seconds: float


@frozen
class Explored:
    """The result of a model-checking search.

    - `states`: the number of states found.
    - `worlds`: the number of distinct states of the workloads, routers and record explored, ignoring the engines.
    - `depth`: the number of steps in the longest path.
    - `decisions`: the number of distinct inputs on which `decide` was called.
    - `complete`: whether the search covered every state within its bounds.
    - `ways`: the rollout phase transitions that occurred, as `(old, new)` pairs. One decision can make several.
    - `exercised`: coverage counts. They say how often each kind of action, phase and event occurred, and how often each
      invariant was relevant.
    """

    states: int
    worlds: int
    depth: int
    seconds: float
    decisions: int
    complete: bool
    violation: Counterexample | None
    ways: frozenset[tuple[str, str]]
    exercised: Mapping[str, int]


class Search:
    """One run of the model checker, within the limits of `scope`.

    With `liveness`, it also checks that a single engine can finish the rollout from every state once faults stop.
    """

    def __init__(self, scope: Scope, *, liveness: bool = True) -> None:
        self._graph = StateGraph(scope, liveness=liveness)
        self._states = array("Q")
        self._parents = array("l")
        self._seen: set[int] = set()

    def run(
        self,
        limit_states: int | None = None,
        seconds: float | None = None,
        progress: Callable[[SearchProgress], None] | None = None,
        every_s: float = 5.0,
    ) -> Explored:
        """Search until all states are covered, an invariant is violated, or `limit_states` or `seconds` is reached.

        `progress` is called every `every_s` seconds.
        """
        began = reported_at = time.monotonic()
        depth = 0
        level_ends = 1
        done = 0
        graph = self._graph
        ends_s = math.inf if seconds is None else seconds
        gc_was_enabled = gc.isenabled()
        gc.disable()  # the search keeps millions of objects, and none of them form reference cycles
        try:
            with record_phase_changes(graph.space.decisions.phase_changes):
                self._add(graph.first(), -1)
                while done < len(self._states) and not graph.violation:
                    if done == level_ends:
                        depth = depth + 1
                        level_ends = len(self._states)
                    self._expand(done)
                    done += 1
                    if done & 255:
                        continue
                    now = time.monotonic()
                    if progress and now - reported_at > every_s:
                        reported_at = now
                        progress(SearchProgress(len(self._states), done, graph.worlds, depth, now - began))
                    if len(self._states) >= (limit_states or math.inf) or now - began >= ends_s:
                        break
        finally:
            if gc_was_enabled:
                gc.enable()
        complete = done == len(self._states) and not graph.violation
        return Explored(
            states=len(self._states),
            worlds=graph.worlds,
            depth=depth + (not complete),
            seconds=time.monotonic() - began,
            decisions=len(graph.space.decisions),
            complete=complete,
            violation=counterexample(graph, self._path(done - 1)) if graph.violation else None,
            ways=frozenset(graph.space.decisions.phase_changes),
            exercised=coverage(graph.space, graph.steps(), graph.worlds if graph.liveness else 0),
        )

    def worlds(self) -> frozenset[tuple[WorldState, Record | None]]:
        """Return every state of the workloads and routers that the search found, each paired with its record.

        Records are returned by value rather than by ID, so that the results of two searches can be compared.
        """
        space = self._graph.space
        worlds = (space.worlds.values[number] for number in {state >> WORLD_SHIFT for state in self._states})
        return frozenset((world._replace(record_id=0), space.records.record(world.record_id)) for world in worlds)

    def _expand(self, index: int) -> None:
        seen = self._seen
        for state in self._graph.successors(self._states[index]):
            if state not in seen:
                seen.add(state)
                self._states.append(state)
                self._parents.append(index)

    def _add(self, state: int, parent: int) -> None:
        self._seen.add(state)
        self._states.append(state)
        self._parents.append(parent)

    def _path(self, index: int) -> list[int]:
        """Return the states on the path from the initial state to the state at `index`."""
        path = [index]
        while self._parents[path[-1]] >= 0:
            path.append(self._parents[path[-1]])
        return [self._states[number] for number in reversed(path)]
