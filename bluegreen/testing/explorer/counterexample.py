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
    """The shortest path found to an invariant violation. `harm` describes the violation.

    `settings` are the trace script's opening settings. `notes` describe the initial state, and what happens after the
    faults stop.
    """

    harm: str
    lines: tuple[str, ...]
    settings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def script(self) -> str:
        """Return the path as a trace script that replays it on real engines and ends by reporting the violation.

        The script language cannot express drafts, or the results that the search chose (`check of A says yes`).
        """
        head = [f"# {line}" for line in (f"A search found: {self.harm}", *self.notes)]
        return "\n".join([*head, *self.settings, "", *(f"> {line}" for line in (*self.lines, "check"))]) + "\n"


def counterexample(graph: StateGraph, states: Sequence[int]) -> Counterexample:
    """Return the counterexample for a path of states whose last state has a violation."""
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
    """Return the script settings that reproduce the scope."""
    begin = "v1 is live" if scope.templates else "nothing is deployed"
    return (f"rollout: {fields_text(scope.rollout)}", f"begin: {begin}", "pods: ready when told")


class _ScriptWriter:
    """Writes transitions as trace script lines. An engine that replaces a crashed one gets a new letter."""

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
        """Add a line for the parts that another engine read just before they change."""
        if after.observed is None:
            return
        old = before.observed or (None,) * len(after.observed)
        parts = [self._part(number) for number, part in enumerate(after.observed) if part and old[number] is None]
        if parts:
            self.lines.append(f"{name} looks at {' and '.join(parts)}")

    def _part(self, number: int) -> str:
        return "workloads" if number == WORKLOADS else self._space.scope.layers[number - 1]

    def _add_conflicts(self, name: str, before: EngineState, after: EngineState) -> None:
        """Add lines for another engine's save or actions that fail because the record or the object has changed."""
        if before.observed is not None and after.observed is None:
            self.lines.append(f"{name} saves")
        lost = [action for action in before.pending if action not in after.pending]
        self.lines += [f"{name} does {describe_action(action, self._space)}" for action in lost]
