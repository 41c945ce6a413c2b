"""Writes the shortest path to an invariant violation as a trace script that real engines can replay."""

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

    `harm` describes the violation. `lines` are the events as trace script commands, and `settings` are that script's
    header. `notes` describe the initial state, and what happens after the faults stop.
    """

    harm: str
    lines: tuple[str, ...]
    settings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def script(self) -> str:
        """Return a trace script that replays these events on real engines and then checks the invariants.

        Two kinds of event have no script command and cannot be replayed: a decision made from a watch cache, and a
        measurement result that the model checker chose (written as `check of A says yes`).
        """
        head = [f"# {line}" for line in (f"A search found: {self.harm}", *self.notes)]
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
    violating = next((option for option in graph.transitions(states[-1], engines) if option.step.violation), None)
    notes = [_describe_start(graph.scope)]
    if violating is not None:
        writer.add(engines, violating)
    else:
        notes += _without_faults(graph, states[-1] >> WORLD_SHIFT)
    return Counterexample(graph.violation, tuple(writer.lines), _settings(graph.scope), tuple(notes))


def _describe_start(scope: Scope) -> str:
    layers = f"routers {', '.join(scope.layers)}; replicas {scope.rollout.replicas}; "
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
    """Return the header lines of a trace script that sets up the same rollout and initial deployment as the search."""
    begin = "v1 is live" if scope.templates else "nothing is deployed"
    return (f"rollout: {fields_text(scope.rollout)}", f"begin: {begin}", "pods: ready when told")


class _ScriptWriter:
    """Converts the model checker's transitions into trace script commands.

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
        """Add the script lines for a transition. `engines` holds the engines' states before it."""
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
        """Add a script line such as `B looks at edge` if the engine `name` read a component just before it changed.

        `before` and `after` are that engine's states on either side of the transition.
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
        """Add script lines for any save or action of the engine `name` that another actor's change has made fail.

        `before` and `after` are that engine's states on either side of the change.
        """
        if before.observed is not None and after.observed is None:
            self.lines.append(f"{name} saves")
        lost = [action for action in before.pending if action not in after.pending]
        self.lines += [f"{name} does {describe_action(action, self._space)}" for action in lost]
