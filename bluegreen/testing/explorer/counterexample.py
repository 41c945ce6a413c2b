"""The shortest path to a broken invariant, written as a trace script: one step a line, played again by real engines."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from attrs import frozen

from bluegreen.testing.explorer.bounds import Scope
from bluegreen.testing.explorer.engine_transitions import GIVEN_UP, LATE, describe_action
from bluegreen.testing.explorer.states import WORKLOADS, EngineState, PendingAction
from bluegreen.testing.explorer.successors import GROUP_MASK, GROUP_SHIFT, WORLD_SHIFT, StateGraph, StateTransition
from bluegreen.testing.scripts.initial_scene import fields_text

LETTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"


@frozen
class Counterexample:
    """The shortest path that was found to a broken invariant. `harm` says which, in words.

    `settings` are what a trace script begins with, `notes` what follows once nothing goes wrong any more.
    """

    harm: str
    lines: tuple[str, ...]
    settings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    def script(self) -> str:
        """The path as a trace script: kept in a file it is played on real engines, and its end says what is broken.

        The answers of a check that the search chose (`check of A says yes`), and drafts, are no part of that language.
        """
        head = [f"# {line}" for line in (f"A search found: {self.harm}", *self.notes)]
        return "\n".join([*head, *self.settings, "", *(f"> {line}" for line in (*self.lines, "check"))]) + "\n"


def counterexample(graph: StateGraph, states: Sequence[int]) -> Counterexample:
    """How these states, each followed by the next, lead to the harm that was found in the last."""
    engines = graph.groups.values[states[0] >> GROUP_SHIFT & GROUP_MASK]
    writer = _ScriptWriter(graph)
    for before, after in pairwise(states):
        taken = next(one for one in graph.transitions(before, engines) if graph.target(before, one) == after)
        writer.add(engines, taken)
        engines = taken.engines
    harmful = next((one for one in graph.transitions(states[-1], engines) if one.step.harm), None)
    notes = [_initial_state(graph.scope)]
    if harmful is not None:
        writer.add(engines, harmful)
    else:
        notes += _without_faults(graph, states[-1] >> WORLD_SHIFT)
    return Counterexample(graph.harm, tuple(writer.lines), _settings(graph.scope), tuple(notes))


def _initial_state(scope: Scope) -> str:
    layers = f"layers {', '.join(scope.layers)}; {scope.rollout.replicas} replicas; "
    if not scope.templates:
        return f"{layers}nothing is deployed, and v1 is applied"
    new = scope.templates[0]
    return layers + {
        "applied": f"v1 is Healthy, and {new} was applied",
        "promoting": f"v1 was Healthy, {new} was applied, and layer {scope.layers[0]} now shows it",
        "promoted": f"{new} was promoted after v1, and is Healthy",
    }.get(scope.begins, scope.begins)


def _without_faults(graph: StateGraph, world: int) -> Iterator[str]:
    yield "In the end nothing goes wrong any more, and one engine goes on by itself:"
    check = next(one for one in graph.liveness if one.violation(world))
    yield from (f"  {line}" for label in check.labels(world) for line in label.replace("{}", "it").splitlines())


def _settings(scope: Scope) -> tuple[str, ...]:
    """What a script has to declare before its first command."""
    begin = "v1 is live" if scope.templates else "nothing is deployed"
    return (f"rollout: {fields_text(scope.rollout)}", f"begin: {begin}", "pods: ready when told")


class _ScriptWriter:
    """Writes transitions as lines of a trace script, in which an engine that follows a dead one has a new letter."""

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

    def add(self, engines: tuple[int, ...], taken: StateTransition) -> None:
        """Adds a line for each thing that is done; `engines` are the engines' states before."""
        values = self._space.engines.values
        who = taken.who
        changed = [(values[old], values[new]) for old, new in zip(engines, taken.engines, strict=True)]
        others = [(self._names[at], *states) for at, states in enumerate(changed) if at != who]
        for name, before, after in others:
            self._observe(name, before, after)
        if who is None:
            self.lines += self._label(taken.step.label, "").splitlines()
        else:
            if taken.step.label == GIVEN_UP:
                before, after = changed[who]
                self._late.update((one, self._names[who]) for one in before.pending if one not in after.pending)
            self.lines += self._label(taken.step.label, self._names[who]).splitlines()
            if taken.step.label.endswith(" dies"):
                self._names[who] = LETTERS[self._started % len(LETTERS)]
                self._started += 1
                self.lines.append(f"engine {self._names[who]}")
        for name, before, after in others:
            self._fail(name, before, after)

    def _label(self, label: str, name: str) -> str:
        if not label.startswith(LATE):
            return label.replace("{}", name)
        words = label.removeprefix(f"{LATE} does ")
        owner = next(whose for action, whose in self._late.items() if describe_action(action, self._space) == words)
        return label.replace(LATE, owner)

    def _observe(self, name: str, before: EngineState, after: EngineState) -> None:
        """What another engine has read just before, for it is about to change."""
        if after.observed is None:
            return
        old = before.observed or (None,) * len(after.observed)
        parts = [self._part(number) for number, one in enumerate(after.observed) if one and old[number] is None]
        if parts:
            self.lines.append(f"{name} looks at {' and '.join(parts)}")

    def _part(self, number: int) -> str:
        return "workloads" if number == WORKLOADS else self._space.scope.layers[number - 1]

    def _fail(self, name: str, before: EngineState, after: EngineState) -> None:
        """What comes to nothing: a save over a record that has changed, an action whose object has."""
        if before.observed is not None and after.observed is None:
            self.lines.append(f"{name} saves")
        lost = [one for one in before.pending if one not in after.pending]
        self.lines += [f"{name} does {describe_action(one, self._space)}" for one in lost]
