"""Turns an invariant violation that the model checker found into a text script that replays it on real engines."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from attrs import frozen

from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.engine_transitions import DIES, GIVEN_UP, LATE, describe_action
from bluegreen.testing.explorer.states import WORKLOADS, EngineState, PendingAction
from bluegreen.testing.explorer.successors import GROUP_MASK, GROUP_SHIFT, WORLD_SHIFT, StateGraph, StateTransition
from bluegreen.testing.scripts.initial_scene import fields_text

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


@frozen
class Counterexample:
    """The shortest sequence of events that the model checker found to violate an invariant.

    - `harm`: a description of the violation.
    - `lines`: the events, as commands of a replayable test script (see `bluegreen.testing.scripts`).
    - `settings`: the header lines of that script, which set up the rollout.
    - `notes`: comments on the initial state, and on what happens after the faults stop.
    """

    harm: str
    lines: tuple[str, ...]
    settings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def script(self) -> str:
        """Return the text of a test script that replays this counterexample on real engines and checks the invariants.

        Some events cannot be replayed: a decision made from a watch cache, a measurement result that the model checker
        chose, limited capacity and a lost record.
        """
        head = [f"# {line}" for line in (f"The model checker found: {self.harm}", *self.notes)]
        return "\n".join([*head, *self.settings, "", *(f"> {line}" for line in (*self.lines, "check"))]) + "\n"


def counterexample(graph: StateGraph, states: Sequence[int]) -> Counterexample:
    """Build a replayable `Counterexample` from the sequence of search states that led to an invariant violation."""
    engines = graph.groups.values[states[0] >> GROUP_SHIFT & GROUP_MASK]
    writer = _ScriptWriter(graph)
    for before, after in pairwise(states):
        transition = next(
            option for option in graph.transitions(before, engines) if graph.target(before, option) == after
        )
        writer.add(engines, transition)
        engines = transition.engines
    options = (option for option in graph.transitions(states[-1], engines) if option.step.violation)
    violating = next((option for option in options if graph.target(states[-1], option) >= 0), None)
    notes = [_describe_start(graph.scope)]
    if violating is not None:
        writer.add(engines, violating)
    else:
        notes += _without_faults(graph, states[-1] >> WORLD_SHIFT)
    return Counterexample(graph.violation, tuple(writer.lines), _settings(graph.scope), tuple(notes))


def _describe_start(scope: Scope) -> str:
    layers = f"routers {', '.join(scope.layers)}; replicas {scope.rollout.replicas}; "
    layers += "" if scope.scaled_from is None else f"just scaled from {scope.scaled_from}; "
    layers += "" if scope.capacity is None else f"capacity for {scope.capacity}; "
    layers += "replicas are ready only once routed to; " if scope.needs_traffic else ""
    if not scope.templates:
        return f"{layers}nothing is deployed, and v1 is applied"
    new = scope.templates[0]
    return layers + {
        "applied": f"v1 is Healthy, and {new} was applied",
        "promoting": f"v1 was Healthy, {new} was applied, and router {scope.layers[0]} now routes to it",
        "promoted": f"{new} was promoted after v1, and is Healthy",
    }.get(scope.begins, scope.begins)


def _without_faults(graph: StateGraph, world: int) -> Iterator[str]:
    yield "After the faults stop, a single engine continues:"
    check = next(candidate for candidate in graph.liveness if candidate.violation(world))
    yield from (f"  {line}" for label in check.labels(world) for line in label.replace("{}", "it").splitlines())


def _settings(scope: Scope) -> tuple[str, ...]:
    """Return the header of a counterexample's replay script, which sets up the rollout as the model checker had it."""
    begin = "v1 is live" if scope.templates else "nothing is deployed"
    return (f"rollout: {fields_text(scope.rollout)}", f"begin: {begin}", "pods: ready when told")


class _ScriptWriter:
    """Converts the steps of a model checker counterexample into the commands of a test script that replays them.

    Engines are named A, B and so on. An engine that replaces a crashed one gets the next letter.
    """

    def __init__(self, graph: StateGraph) -> None:
        scope = graph.scope
        self._space = graph.space
        self._names = list(LETTERS[: scope.engines])
        self._started = scope.engines
        self._late: dict[PendingAction, str] = {}
        self.lines = [] if scope.prepared else [f"{name} needs no preparing" for name in scope.layers]
        self.lines += [] if scope.probed else [f"{name} has no probe" for name in scope.layers]
        self.lines += [f"engine {name}" for name in self._names]
        self.lines += [f"apply {name}" for name in scope.templates[:1]]

    def add(self, engines: tuple[int, ...], transition: StateTransition) -> None:
        """Append the script commands that replay one step (`transition`) of the counterexample.

        `engines` holds the ID of each engine's state before that step.
        """
        values = self._space.engines.values
        who = transition.who
        changed = [(values[old], values[new]) for old, new in zip(engines, transition.engines, strict=True)]
        others = [(self._names[index], *states) for index, states in enumerate(changed) if index != who]
        for name, before, after in others:
            self._observe(name, before, after)
        if who is None:
            self.lines += self._label(transition.step.label, "").splitlines()
        else:
            if transition.step.label == GIVEN_UP:
                before, after = changed[who]
                self._late.update(
                    (action, self._names[who]) for action in before.pending if action not in after.pending
                )
            self.lines += self._label(transition.step.label, self._names[who]).splitlines()
            if transition.step.label == DIES:
                self._names[who] = LETTERS[self._started % len(LETTERS)]
                self._started += 1
                self.lines.append(f"engine {self._names[who]}")
        for name, before, after in others:
            self._add_conflicts(name, before, after)

    def _label(self, label: str, name: str) -> str:
        if not label.startswith(LATE):
            return label.replace("{}", name)
        description = label.removeprefix(f"{LATE} does ")
        owner = next(
            engine for action, engine in self._late.items() if describe_action(action, self._space) == description
        )
        return label.replace(LATE, owner)

    def _observe(self, name: str, before: EngineState, after: EngineState) -> None:
        """If the engine `name` read a router or the workloads just before a change, add that read to the replay script.

        For example, `B looks at edge` makes engine B read the router `edge`. `before` and `after` are the engine's
        states before and after the change.
        """
        if after.observed is None:
            return
        old = before.observed or (None,) * len(after.observed)
        parts = [self._part(number) for number, part in enumerate(after.observed) if part and old[number] is None]
        if parts:
            self.lines.append(f"{name} looks at {' and '.join(parts)}")

    def _part(self, number: int) -> str:
        return "workloads" if number == WORKLOADS else self._space.scope.layers[number - 1]

    def _add_conflicts(self, name: str, before: EngineState, after: EngineState) -> None:
        """Add script commands that make the engine `name` attempt the writes that another actor has just invalidated.

        These writes, a save of the record or pending actions, fail with a conflict in the replay. `before` and `after`
        are the engine's states before and after the other actor's change.
        """
        if before.observed is not None and after.observed is None:
            self.lines.append(f"{name} saves")
        lost = [action for action in before.pending if action not in after.pending]
        self.lines += [f"{name} does {describe_action(action, self._space)}" for action in lost]
