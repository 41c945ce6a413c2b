"""Liveness: faults stop, and one engine runs by itself. Does it settle, agreed, on something available?"""

from __future__ import annotations

from collections.abc import Iterator

from bluegreen.engine.events import SnapshotTaken
from bluegreen.testing.explorer.canonical_records import NOW
from bluegreen.testing.explorer.engine_transitions import EngineTransitions
from bluegreen.testing.explorer.safety import InvariantChecker, truth_as_observed
from bluegreen.testing.explorer.state_tables import StateSpace
from bluegreen.testing.explorer.states import RUNNING, WorldTransition
from bluegreen.testing.trace import Turn

STEPS_MAX = 2000
"""So many steps of one engine by itself are an end that never comes."""


class LivenessCheck:
    """What becomes of each world once nothing goes wrong any more.

    `answer` is the number of what all measurements come back with then.
    """

    def __init__(self, space: StateSpace, engines: EngineTransitions, *, answer: int = 1) -> None:
        self._space = space
        self._engines = engines
        self._answer = answer
        self._checker = InvariantChecker(space.scope.rollout)
        self._known: dict[tuple[int, int], str] = {}

    def violation(self, number: int) -> str:
        """Why an engine that is left alone in this world does not settle as it should; empty when it does."""
        state = (self._calm(number), self._space.engines.intern(self._space.idle))
        passed: dict[tuple[int, int], None] = {}
        why = ""
        while state not in self._known:
            if state in passed or len(passed) > STEPS_MAX:
                why = "invariant 7: one engine by itself never comes to rest"
                break
            passed[state] = None
            step = self._next(*state)
            if step is None:
                why = self._end(state[0])
                break
            if step.harm:
                why = step.harm
                break
            state = (self._calm(step.world), step.engine)
        else:
            why = self._known[state]
        self._known.update(dict.fromkeys(passed, why))
        return why

    def worlds(self, number: int) -> Iterator[int]:
        """The worlds through which an engine that is left alone takes this one, until it comes to rest."""
        state = (self._calm(number), self._space.engines.intern(self._space.idle))
        for _ in range(STEPS_MAX):
            yield state[0]
            step = self._next(*state)
            if step is None:
                return
            state = (self._calm(step.world), step.engine)

    def labels(self, number: int) -> list[str]:
        """The labels of the steps that one engine takes from this world, until they begin to repeat themselves."""
        state = (self._calm(number), self._space.engines.intern(self._space.idle))
        labels = list[str]()
        passed = set[tuple[int, int]]()
        while state not in passed and (step := self._next(*state)) is not None:
            passed.add(state)
            labels.append(step.label)
            if step.harm:
                break
            state = (self._calm(step.world), step.engine)
        return labels

    def _calm(self, number: int) -> int:
        """The same world with nothing hidden or on its way, pods ready that can be, and layers where pointed."""
        world = self._space.worlds.values[number]
        workloads = tuple(one and (one[0], one[0]) for one in world.workloads)
        layers = tuple(layer._replace(converged=True) for layer in world.layers)
        return self._space.worlds.intern(world._replace(hidden=0, workloads=workloads, layers=layers, late=()))

    def _next(self, number: int, engine_id: int) -> WorldTransition | None:
        engine = self._space.engines.values[engine_id]
        running = [place for place, (_, how) in enumerate(engine.tasks) if how == RUNNING]
        if running:
            tasks = list(engine.tasks)
            tasks[running[0]] = (tasks[running[0]][0], self._answer)
            answered = engine._replace(tasks=tuple(tasks))
            return WorldTransition("a measurement comes back", number, self._space.engines.intern(answered))
        for step in self._engines.steps(number, engine_id):
            if not step.cost:
                return step
        world = self._space.worlds.values[number]
        wake_s = self._space.decide(world).wake_s
        if wake_s:
            step = self._engines.later(world, engine, wake_s)
            if (step.world, step.engine) != (number, engine_id):
                return step
        return None

    def _end(self, number: int) -> str:
        world = self._space.worlds.values[number]
        given, _ = self._space.decision_input(world, self._space.idle)
        record, snapshot = self._space.decisions.look(given)
        decision = self._space.decisions.decide(given).decision
        turn = Turn(0, 0.0, "an engine", SnapshotTaken(record, snapshot, NOW, self._space.scope.rollout), decision)
        return self._checker.check_end(turn, truth_as_observed(turn))
