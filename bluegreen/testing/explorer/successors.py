"""The model checker's state graph, which computes the states that can follow each state.

A state has three parts: the shared workloads, routers and record ("world"), the states of all engines ("group"), and
how many faults and commands are still allowed ("budget"). Expensive results are cached for each part.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import product
from typing import Final

from attrs import evolve, frozen

from bluegreen.core.record import Healthy
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.draft_transitions import DraftTransitions
from bluegreen.testing.explorer.engine_transitions import GIVEN_UP, LATE, EngineTransitions
from bluegreen.testing.explorer.environment_transitions import EnvironmentTransitions
from bluegreen.testing.explorer.liveness import LivenessCheck
from bluegreen.testing.explorer.state_tables import StateSpace
from bluegreen.testing.explorer.states import InternTable, WorldState, WorldTransition

WORLD_SHIFT = 40
GROUP_SHIFT = 16
"""Bit offsets for packing a search state into one integer.

From high bits to low, it holds the IDs of the shared state, the engines' states and the remaining fault allowance.
"""
GROUP_MASK = (1 << WORLD_SHIFT - GROUP_SHIFT) - 1
BUDGET_MASK = (1 << GROUP_SHIFT) - 1


@frozen
class StateTransition:
    """One edge of the model checker's state graph.

    `step` is what happens. `who` is the index of the engine that does it, or None for an outside event. `engines` holds
    the ID of each engine's state afterwards.
    """

    step: WorldTransition
    who: int | None
    engines: tuple[int, ...]


class StateGraph:
    """The graph of all states that the model checker can reach within the limits of `scope`.

    Engines are interchangeable, so their states are sorted. Swapping two engines then gives the same state.
    """

    def __init__(self, scope: Scope, *, liveness: bool) -> None:
        self.scope = scope
        self.space = StateSpace(scope)
        self._engine_transitions = EngineTransitions(self.space)
        self._searched = DraftTransitions(self.space) if scope.drafts else self._engine_transitions
        """Generates the engine steps for the main search, including decisions from a watch cache if those are enabled.

        The liveness check does not use the cache, because an engine that runs alone eventually makes an uncached read.
        """
        self._environment = EnvironmentTransitions(self.space, self._engine_transitions)
        good = [number for number, answer in enumerate(scope.answers, 1) if answer is True] or [1]
        bad = [number for number, answer in enumerate(scope.answers, 1) if answer is False] or good
        answers = {good[0], bad[0]} if liveness else set[int]()
        self.liveness = [
            LivenessCheck(self.space, self._engine_transitions, answer=number) for number in sorted(answers)
        ]
        self.groups: InternTable[tuple[int, ...]] = InternTable()
        self._budgets: InternTable[tuple[int, ...]] = InternTable()
        self._paid: dict[tuple[int, int], int] = {}
        self._by_world: dict[int, tuple[WorldTransition, ...]] = {}
        self._by_engine: dict[tuple[int, int], tuple[WorldTransition, ...]] = {}
        self._affected: dict[tuple[int, int], tuple[int, ...]] = {}
        self._joined: dict[tuple[int, int, int, int], tuple[int, ...]] = {}
        self.violation = ""
        """A description of the first invariant violation found, or an empty string."""

    @property
    def worlds(self) -> int:
        """The number of distinct states of the workloads, routers and record that the search has explored so far."""
        return len(self._by_world)

    def steps(self) -> Iterator[WorldTransition]:
        """Yield every state transition that the model checker has computed so far.

        An event, such as a pod failure, is yielded once for each state in which it can occur.
        """
        for table in (self._by_world.values(), self._by_engine.values()):
            for steps in table:
                yield from steps

    def first(self) -> int:
        """Return the initial state of the search."""
        group = (self.space.engines.intern(self.space.idle),) * self.scope.engines
        if self.scope.scaled_from is None:
            world = _initial_world(self.space, self._engine_transitions)
        else:
            world = _before_scaling(self.space, self.scope.scaled_from)
        return pack(world, self.groups.intern(group), self._budgets.intern(self.scope.budget()))

    def successors(self, state: int) -> list[int]:
        """Return the states that can follow this state. The list may contain duplicates."""
        successors = self._of_environment(state)
        self._of_engines(state, successors)
        return successors

    def _of_environment(self, state: int) -> list[int]:
        world = state >> WORLD_SHIFT
        group = state >> GROUP_SHIFT & GROUP_MASK
        budget = state & BUDGET_MASK
        successors: list[int] = []
        for _, after, _, change, cost, violation in self._by_world.get(world) or self._expand_world(world):
            remaining = self._pay(budget, cost) if cost else budget
            if remaining >= 0:
                self.violation = self.violation or violation
                base = after << WORLD_SHIFT | remaining
                for group_after in self._affected.get((group, change)) or self._affected_group(group, change):
                    successors.append(base | group_after << GROUP_SHIFT)
        return successors

    def _of_engines(self, state: int, successors: list[int]) -> None:
        world = state >> WORLD_SHIFT
        group = state >> GROUP_SHIFT & GROUP_MASK
        budget = state & BUDGET_MASK
        engines = self.groups.values[group]
        previous = -1
        for index, engine in enumerate(engines):
            if engine == previous:
                continue  # an engine in the same state has the same successors
            previous = engine
            for _, after, engine_after, change, cost, violation in self._by_engine.get(
                (world, engine)
            ) or self._expand_engine(world, engine):
                remaining = self._pay(budget, cost) if cost else budget
                if remaining < 0:
                    continue
                self.violation = self.violation or violation
                base = after << WORLD_SHIFT | remaining
                key = (group, index, engine_after, change)
                for group_after in self._joined.get(key) or self._joined_group(key):
                    successors.append(base | group_after << GROUP_SHIFT)

    def _expand_world(self, world: int) -> tuple[WorldTransition, ...]:
        for check in self.liveness:
            self.violation = self.violation or check.violation(world)
        steps = self._by_world[world] = self._environment.steps(world)
        return steps

    def _expand_engine(self, world: int, engine: int) -> tuple[WorldTransition, ...]:
        steps = self._by_engine[world, engine] = self._searched.steps(world, engine)
        return steps

    def _pay(self, budget: int, cost: int) -> int:
        """Deduct one event, such as a crash, from the number of such events that may still occur in this execution.

        `budget` is the ID of a tuple that holds the remaining count for each kind of event. `cost` is the index of this
        event's kind in the tuple. Return the ID of the updated tuple, or -1 if the count was already 0.
        """
        budget_id = self._paid.get((budget, cost))
        if budget_id is None:
            remaining = list(self._budgets.values[budget])
            remaining[cost] -= 1
            budget_id = self._paid[budget, cost] = -1 if remaining[cost] < 0 else self._budgets.intern(tuple(remaining))
        return budget_id

    def _affected_group(self, group: int, change: int) -> tuple[int, ...]:
        engines = self.groups.values[group]
        groups = self._affected[group, change] = self._groups_of(
            [self.space.observe_change(other, change) for other in engines]
        )
        return groups

    def _joined_group(self, key: tuple[int, int, int, int]) -> tuple[int, ...]:
        group, index, engine_after, change = key
        engines = enumerate(self.groups.values[group])
        groups = self._joined[key] = self._groups_of(
            [
                (engine_after,) if position == index else self.space.observe_change(other, change)
                for position, other in engines
            ]
        )
        return groups

    def _groups_of(self, options: list[tuple[int, ...]]) -> tuple[int, ...]:
        combinations = {tuple(sorted(combination)) for combination in product(*options)}
        return tuple(self.groups.intern(combination) for combination in sorted(combinations))

    def edited(self, state: int, world: WorldState) -> list[int]:
        """Return the states that follow when a user's command replaces the world of `state`, and saves the record."""
        change = self.space.recorded(self.space.worlds.values[state >> WORLD_SHIFT])
        groups = self._affected_group(state >> GROUP_SHIFT & GROUP_MASK, change)
        return [pack(self.space.worlds.intern(world), group, state & BUDGET_MASK) for group in groups]

    # For counterexamples.

    def describe(self, before: int, after: int | None) -> str:
        """Return in words the step between two states. If `after` is None, describe the step that is a violation."""
        step = next(
            option.step
            for option in self.transitions(before, self.groups.values[before >> GROUP_SHIFT & GROUP_MASK])
            if (option.step.violation if after is None else self.target(before, option) == after)
        )
        label = "{} stops waiting for a write" if step.label == GIVEN_UP else step.label
        return label.replace(LATE, "a late write").replace("{}", "the engine").replace("\n", "; ").removeprefix("# ")

    def transitions(self, state: int, engines: tuple[int, ...]) -> Iterator[StateTransition]:
        """Yield every transition from `state`, keeping track of which engine takes each step.

        `engines` holds the ID of each engine's current state. The search normally sorts these IDs, because engines are
        interchangeable. This method keeps their order, so that a counterexample can name each engine consistently.
        """
        world = state >> WORLD_SHIFT
        for step in self._by_world.get(world) or self._expand_world(world):
            for combination in product(*(self.space.observe_change(other, step.change) for other in engines)):
                yield StateTransition(step, None, combination)
        for index, engine in enumerate(engines):
            for step in self._by_engine.get((world, engine)) or self._expand_engine(world, engine):
                options = [self.space.observe_change(other, step.change) for other in engines]
                options[index] = (step.engine,)
                for combination in product(*options):
                    yield StateTransition(step, index, combination)

    def target(self, before: int, transition: StateTransition) -> int:
        """Return the state that `transition` leads to from the state `before`.

        Return -1 if the transition is an event, such as a crash, that has already occurred as often as is allowed.
        """
        budget = before & BUDGET_MASK
        remaining = self._pay(budget, transition.step.cost) if transition.step.cost else budget
        return (
            pack(transition.step.world, self.groups.intern(tuple(sorted(transition.engines))), remaining)
            if remaining >= 0
            else -1
        )


def pack(world: int, group: int, budget: int) -> int:
    """Encode a model checker state as one integer, from the IDs of its three parts.

    `world` identifies the workloads, routers and record, `group` the states of all engines, and `budget` the numbers of
    faults and commands that may still occur.
    """
    assert group <= GROUP_MASK, "search too large: too many combinations of engine states; reduce the scope"
    assert budget <= BUDGET_MASK, "search too large: too many combinations of fault counts; allow fewer faults"
    return world << WORLD_SHIFT | group << GROUP_SHIFT | budget


def _is_promoting(space: StateSpace, world: WorldState) -> bool:
    return world.layers[0].active == 1


def _is_promoted(space: StateSpace, world: WorldState) -> bool:
    record = space.records.record(world.record_id)
    return record is not None and isinstance(record.phase, Healthy) and record.stable == space.scope.revisions[1]


_BEGINS: Final[Mapping[str, Callable[[StateSpace, WorldState], bool]]] = {
    "applied": lambda space, world: True,
    "promoting": _is_promoting,
    "promoted": _is_promoted,
}


def _before_scaling(space: StateSpace, replicas: int) -> int:
    """Return the ID in `space` of the starting state that a rollout with this many replicas would have."""
    earlier = StateSpace(evolve(space.scope, rollout=evolve(space.scope.rollout, replicas=replicas)))
    world = earlier.worlds.values[_initial_world(earlier, EngineTransitions(earlier))]
    return space.worlds.intern(world._replace(record_id=space.records.intern(earlier.records.record(world.record_id))))


def _initial_world(space: StateSpace, engines: EngineTransitions) -> int:
    """Return the ID of the model checker's starting state, which covers the workloads, the routers and the record.

    To compute it, one engine runs without faults until the release reaches the point that `Scope.begins` names:
    `applied`, `promoting` or `promoted`. Raises `ValueError` if the release never reaches that point.
    """
    empty = space.worlds.intern(space.empty())
    if not space.scope.templates:
        return empty
    fault_free = LivenessCheck(space, engines)
    if violation := fault_free.violation(empty):
        raise ValueError(f"the initial deployment never finishes even without faults: {violation}")
    *_, settled = fault_free.worlds(empty)
    record = space.records.record(space.worlds.values[settled].record_id)
    if record is None or not isinstance(record.phase, Healthy):
        phase = record and record.phase
        raise ValueError(f"the initial revision v1 does not become Healthy even without faults; its phase is {phase}")
    applied = space.worlds.intern(space.worlds.values[settled]._replace(declared=1))
    begins = _BEGINS[space.scope.begins]
    initial = next(
        (number for number in fault_free.worlds(applied) if begins(space, space.worlds.values[number])), None
    )
    if initial is None:
        raise ValueError(
            f"cannot start the search at begins={space.scope.begins!r}: "
            "the release does not get that far without a manual command"
        )
    return initial
