"""The graph that is searched: from a state to all that may follow it.

What takes long is done once for each world, group of engines or budget, and then looked up.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import product
from typing import Final

from attrs import frozen

from bluegreen.core.record import Healthy
from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.draft_transitions import DraftTransitions
from bluegreen.testing.explorer.engine_transitions import EngineTransitions
from bluegreen.testing.explorer.environment_transitions import EnvironmentTransitions
from bluegreen.testing.explorer.liveness import LivenessCheck
from bluegreen.testing.explorer.state_tables import StateSpace
from bluegreen.testing.explorer.states import InternTable, WorldState, WorldTransition

WORLD_SHIFT = 40
GROUP_SHIFT = 16
"""A state is three numbers in one: the world's, that of the engines' states, and, lowest, the budget's."""
GROUP_MASK = (1 << WORLD_SHIFT - GROUP_SHIFT) - 1
BUDGET_MASK = (1 << GROUP_SHIFT) - 1


@frozen
class StateTransition:
    """A step from a state, who takes it (None: no engine), and the state of each engine after it, at its place."""

    step: WorldTransition
    who: int | None
    engines: tuple[int, ...]


class StateGraph:
    """The states of one scope. Engines are interchangeable: their states are kept sorted, as a group."""

    def __init__(self, scope: Scope, *, liveness: bool) -> None:
        self.scope = scope
        self.space = StateSpace(scope)
        self._engine_transitions = EngineTransitions(self.space)
        self._searched = DraftTransitions(self.space) if scope.drafts else self._engine_transitions
        """Who is left alone looks live sooner or later."""
        self._environment = EnvironmentTransitions(self.space, self._engine_transitions)
        good = [number for number, answer in enumerate(scope.answers, 1) if answer is True] or [1]
        bad = [number for number, answer in enumerate(scope.answers, 1) if answer is False] or good
        ends = {good[0], bad[0]} if liveness else set[int]()
        self.liveness = [LivenessCheck(self.space, self._engine_transitions, answer=one) for one in sorted(ends)]
        self.groups: InternTable[tuple[int, ...]] = InternTable()
        self._budgets: InternTable[tuple[int, ...]] = InternTable()
        self._paid: dict[tuple[int, int], int] = {}
        self._by_world: dict[int, tuple[WorldTransition, ...]] = {}
        self._by_engine: dict[tuple[int, int], tuple[WorldTransition, ...]] = {}
        self._affected: dict[tuple[int, int], tuple[int, ...]] = {}
        self._joined: dict[tuple[int, int, int, int], tuple[int, ...]] = {}
        self.harm = ""
        """The first invariant that was seen broken."""

    @property
    def worlds(self) -> int:
        """How many worlds were expanded."""
        return len(self._by_world)

    def steps(self) -> Iterator[WorldTransition]:
        """All steps found so far, each once for the world, and the engine, that it starts from."""
        for known in (self._by_world.values(), self._by_engine.values()):
            for steps in known:
                yield from steps

    def first(self) -> int:
        """The state in which the search begins."""
        group = (self.space.engines.intern(self.space.idle),) * self.scope.engines
        world = _initial_world(self.space, self._engine_transitions)
        return pack(world, self.groups.intern(group), self._budgets.intern(self.scope.budget()))

    def successors(self, state: int) -> list[int]:
        """The states that may follow this one, some of them several times."""
        found = self._of_environment(state)
        self._of_engines(state, found)
        return found

    def _of_environment(self, state: int) -> list[int]:
        world = state >> WORLD_SHIFT
        group = state >> GROUP_SHIFT & GROUP_MASK
        budget = state & BUDGET_MASK
        found: list[int] = []
        for _, after, _, change, cost, _ in self._by_world.get(world) or self._expand_world(world):
            left = self._pay(budget, cost) if cost else budget
            if left >= 0:
                base = after << WORLD_SHIFT | left
                for group_after in self._affected.get((group, change)) or self._affected_group(group, change):
                    found.append(base | group_after << GROUP_SHIFT)
        return found

    def _of_engines(self, state: int, found: list[int]) -> None:
        world = state >> WORLD_SHIFT
        group = state >> GROUP_SHIFT & GROUP_MASK
        budget = state & BUDGET_MASK
        engines = self.groups.values[group]
        twin = -1
        for place, engine in enumerate(engines):
            if engine == twin:
                continue  # another engine in the same place
            twin = engine
            for _, after, own, change, cost, harm in self._by_engine.get((world, engine)) or self._expand_engine(
                world, engine
            ):
                left = self._pay(budget, cost) if cost else budget
                if left < 0:
                    continue
                self.harm = self.harm or harm
                base = after << WORLD_SHIFT | left
                key = (group, place, own, change)
                for group_after in self._joined.get(key) or self._joined_group(key):
                    found.append(base | group_after << GROUP_SHIFT)

    def _expand_world(self, world: int) -> tuple[WorldTransition, ...]:
        for check in self.liveness:
            self.harm = self.harm or check.violation(world)
        steps = self._by_world[world] = self._environment.steps(world)
        return steps

    def _expand_engine(self, world: int, engine: int) -> tuple[WorldTransition, ...]:
        steps = self._by_engine[world, engine] = self._searched.steps(world, engine)
        return steps

    def _pay(self, budget: int, cost: int) -> int:
        """The number of the budget that is left; -1 when there is not enough."""
        found = self._paid.get((budget, cost))
        if found is None:
            left = list(self._budgets.values[budget])
            left[cost] -= 1
            found = self._paid[budget, cost] = -1 if left[cost] < 0 else self._budgets.intern(tuple(left))
        return found

    def _affected_group(self, group: int, change: int) -> tuple[int, ...]:
        engines = self.groups.values[group]
        found = self._affected[group, change] = self._groups_of(
            [self.space.observe_change(one, change) for one in engines]
        )
        return found

    def _joined_group(self, key: tuple[int, int, int, int]) -> tuple[int, ...]:
        group, place, own, change = key
        engines = enumerate(self.groups.values[group])
        found = self._joined[key] = self._groups_of(
            [(own,) if at == place else self.space.observe_change(one, change) for at, one in engines]
        )
        return found

    def _groups_of(self, each: list[tuple[int, ...]]) -> tuple[int, ...]:
        mixes = {tuple(sorted(mix)) for mix in product(*each)}
        return tuple(self.groups.intern(mix) for mix in sorted(mixes))

    # For counterexamples.

    def transitions(self, state: int, engines: tuple[int, ...]) -> Iterator[StateTransition]:
        """All transitions from a state, each engine at its own place, with every effect on the others."""
        world = state >> WORLD_SHIFT
        for step in self._by_world.get(world) or self._expand_world(world):
            for mix in product(*(self.space.observe_change(one, step.change) for one in engines)):
                yield StateTransition(step, None, mix)
        for place, engine in enumerate(engines):
            for step in self._by_engine.get((world, engine)) or self._expand_engine(world, engine):
                each = [self.space.observe_change(one, step.change) for one in engines]
                each[place] = (step.engine,)
                for mix in product(*each):
                    yield StateTransition(step, place, mix)

    def target(self, before: int, taken: StateTransition) -> int:
        """The state to which a transition leads; -1 when the budget does not allow it."""
        budget = before & BUDGET_MASK
        left = self._pay(budget, taken.step.cost) if taken.step.cost else budget
        return pack(taken.step.world, self.groups.intern(tuple(sorted(taken.engines))), left) if left >= 0 else -1


def pack(world: int, group: int, budget: int) -> int:
    """The three numbers in one."""
    assert group <= GROUP_MASK, "more groups of engines than there are numbers for"
    assert budget <= BUDGET_MASK, "more budgets than there are numbers for"
    return world << WORLD_SHIFT | group << GROUP_SHIFT | budget


def _moved(space: StateSpace, world: WorldState) -> bool:
    return world.layers[0].active == 1


def _done(space: StateSpace, world: WorldState) -> bool:
    record = space.records.record(world.record_id)
    return record is not None and isinstance(record.phase, Healthy) and record.stable == space.scope.revisions[1]


_BEGINS: Final[Mapping[str, Callable[[StateSpace, WorldState], bool]]] = {
    "applied": lambda space, world: True,
    "promoting": _moved,
    "promoted": _done,
}


def _initial_world(space: StateSpace, engines: EngineTransitions) -> int:
    """The number of the world in which the search begins.

    Raises `ValueError` when a calm world does not lead there.
    """
    empty = space.worlds.intern(space.empty())
    if not space.scope.templates:
        return empty
    calm = LivenessCheck(space, engines)
    if why := calm.violation(empty):
        raise ValueError(f"left alone, the rollout does not settle: {why}")
    *_, settled = calm.worlds(empty)
    record = space.records.record(space.worlds.values[settled].record_id)
    if record is None or not isinstance(record.phase, Healthy):
        raise ValueError(f"left alone, v1 is never Healthy, but {record and record.phase}")
    applied = space.worlds.intern(space.worlds.values[settled]._replace(declared=1))
    begins = _BEGINS[space.scope.begins]
    found = next((one for one in calm.worlds(applied) if begins(space, space.worlds.values[one])), None)
    if found is None:
        raise ValueError(f"left alone, the rollout never is {space.scope.begins}")
    return found
