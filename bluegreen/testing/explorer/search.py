"""Breadth-first search of the state graph, so that the first counterexample is one of the shortest."""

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
    """How far a search has come: states found, those of them that were expanded (`done`), worlds, depth, seconds."""

    states: int
    done: int
    worlds: int
    depth: int
    seconds: float


@frozen
class Explored:
    """What a search found. `complete`: it came to its end, and has seen everything there is within its bounds.

    `states` are those found, `worlds` the different worlds (records included) in those that were expanded, `depth` the
    steps of the longest path, `decisions` how many were made on different inputs, `ways` from which phase to which the
    rollout went, inside of decisions too. `exercised` says what was met, and how often: what landed, was saved, or
    happened, and how many decisions each invariant could have objected to.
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
    """One search through one scope. With `liveness`, one engine by itself must bring every world to rest."""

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
        """Searches until everything was seen, an invariant is broken, or there are so many states or seconds.

        `progress` is told every so many seconds how far it is.
        """
        began = told_at = time.monotonic()
        depth = 0
        level_ends = 1
        done = 0
        graph = self._graph
        ends_s = math.inf if seconds is None else seconds
        collecting = gc.isenabled()
        gc.disable()  # nothing that is kept here forms a cycle, and there are millions of it
        try:
            with record_phase_changes(graph.space.decisions.phase_changes):
                self._add(graph.first(), -1)
                while done < len(self._states) and not graph.harm:
                    if done == level_ends:
                        depth = depth + 1
                        level_ends = len(self._states)
                    self._expand(done)
                    done += 1
                    if done & 255:
                        continue
                    now = time.monotonic()
                    if progress and now - told_at > every_s:
                        told_at = now
                        progress(SearchProgress(len(self._states), done, graph.worlds, depth, now - began))
                    if len(self._states) >= (limit_states or math.inf) or now - began >= ends_s:
                        break
        finally:
            if collecting:
                gc.enable()
        complete = done == len(self._states) and not graph.harm
        return Explored(
            states=len(self._states),
            worlds=graph.worlds,
            depth=depth + (not complete),
            seconds=time.monotonic() - began,
            decisions=len(graph.space.decisions),
            complete=complete,
            violation=counterexample(graph, self._path(done - 1)) if graph.harm else None,
            ways=frozenset(graph.space.decisions.phase_changes),
            exercised=coverage(graph.space, graph.steps(), graph.worlds if graph.liveness else 0),
        )

    def worlds(self) -> frozenset[tuple[WorldState, Record | None]]:
        """The worlds of all states found, each with its record, whatever numbers they have here."""
        space = self._graph.space
        found = (space.worlds.values[number] for number in {state >> WORLD_SHIFT for state in self._states})
        return frozenset((one._replace(record_id=0), space.records.record(one.record_id)) for one in found)

    def _expand(self, at: int) -> None:
        seen = self._seen
        for one in self._graph.successors(self._states[at]):
            if one not in seen:
                seen.add(one)
                self._states.append(one)
                self._parents.append(at)

    def _add(self, state: int, parent: int) -> None:
        self._seen.add(state)
        self._states.append(state)
        self._parents.append(parent)

    def _path(self, at: int) -> list[int]:
        """The states that lead to this one, the first of all first."""
        path = [at]
        while self._parents[path[-1]] >= 0:
            path.append(self._parents[path[-1]])
        return [self._states[number] for number in reversed(path)]
