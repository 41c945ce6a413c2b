"""Gates whose code belongs to one program: plain functions, and placeholders for code that this process lacks.

A stored rollout has only the names of its gates. Each engine supplies the code from the rollout that it was given.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Iterable
from datetime import datetime, timedelta
from functools import partial
from itertools import count
from typing import ClassVar, Final, cast

from attrs import evolve, field, frozen

from bluegreen.core.actions import CallGate
from bluegreen.core.gates import (
    FIRST_RETRY_S,
    LAST_RETRY_S,
    Answer,
    CannotSay,
    Gate,
    No,
    Release,
    Stage,
    WaitUntil,
    Yes,
)
from bluegreen.core.snapshot import Key
from bluegreen.core.spec import OnDeadline, Rollout
from bluegreen.core.units import backoff_s

type GateFunction = Callable[[Release], bool | Awaitable[bool]] | Callable[[], bool | Awaitable[bool]]
"""A plain or coroutine function that returns True to pass a release, and False to abort it."""

CALLS_MAX: Final = 5
"""Number of times that a gate function may raise an exception in one attempt before the gate fails."""
MUST_HOLD_SUFFIX: Final = " (must hold until promotion)"
"""Ends the stored reason of a `must_hold` gate that passes."""
STAND_IN_NAMES: Final = {stage: f"declaration/{stage}" for stage in Stage}
"""The name of the `StandInGate` for all gates of a stage. It cannot be approved, because that would skip them all."""


@frozen
class FunctionGate:
    """A pre-promotion gate that has the engine call `function` in the background, once per attempt."""

    name: str
    function: GateFunction = field(repr=False)
    stage: Stage = field(default=Stage.PRE_PROMOTION, init=False)
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release, now: datetime) -> Answer:
        """Pass if the function returned True, and fail if it returned anything else. Retry after an exception."""
        outcomes = [outcome for outcome in release.outcomes if outcome.key.run == self.name]
        if outcomes:
            last = outcomes[-1]
            if not last.error:
                return Yes("the function returned True") if last.value is True else No("the function returned False")
            if not last.retry or len(outcomes) >= CALLS_MAX:
                return No(last.error)
            when = last.finished_at + timedelta(seconds=backoff_s(len(outcomes), FIRST_RETRY_S, LAST_RETRY_S))
            if now < when:
                return WaitUntil(when, f"{last.error}; retrying at {when:%H:%M:%S} UTC")
        key = Key(release.revision, release.attempt, self.name, number=len(outcomes))
        task = CallGate(key, "", timeout_s=math.inf, function=self.function, argument=release)
        return CannotSay(f"waiting for the function {self.name} to return", (task,))


@frozen
class MissingGate:
    """A placeholder for a stored gate whose code this process lacks. It never passes, and has no deadline.

    It blocks every stage of an attempt. After an abort, it delays the next attempt if `Record.abort_gates` names it.
    """

    name: str
    stage: Stage = field(default=Stage.PRE_PROMOTION, init=False)
    deadline_seconds: int | None = field(default=None, init=False)
    on_deadline: OnDeadline = field(default=OnDeadline.HOLD, init=False)

    def answer(self, release: Release | None, now: datetime) -> CannotSay:
        """Stay pending."""
        return CannotSay(
            f"this process does not have the code of gate {self.name}; run the program that defines the gate, "
            "approve the gate, or apply a rollout without it"
        )


class StandInGate:
    """The base of a gate that holds a release in place of gates whose declaration cannot be read.

    With `follows_analysis`, the pre-promotion analysis runs first. With `replaces_after`, it stands in for the policy's
    `after`, and is waived only when that would be.
    """

    __slots__ = ()
    follows_analysis: bool
    replaces_after: ClassVar[bool] = False


class GatesByName(tuple[Gate, ...]):
    """The gates of a rollout that was loaded from text. They were found by name, so they may not be those applied."""

    __slots__ = ()


def as_gates(given: Iterable[Gate | GateFunction]) -> tuple[Gate, ...]:
    """Return the gates, with each plain function wrapped in a gate that is named after it.

    A lambda is named `function`. A name that is already taken gets the suffix `-2`, `-3` and so on.
    """
    items = given if isinstance(given, tuple) else tuple(given)
    if not any(map(_is_function, items)):
        return cast(tuple[Gate, ...], items)
    taken = {cast(Gate, item).name for item in items if not _is_function(item)}
    gates = list[Gate]()
    for item in items:
        if not _is_function(item):
            gates.append(cast(Gate, item))
            continue
        stem = _name_of(item)
        names = (stem if number == 1 else f"{stem}-{number}" for number in count(1))
        name = next(name for name in names if name not in taken)
        taken.add(name)
        gates.append(FunctionGate(name, cast(GateFunction, item)))
    return tuple(gates)


def _is_function(item: object) -> bool:
    return callable(item) and not hasattr(item, "answer")


def _name_of(function: object) -> str:
    name = str(getattr(function.func if isinstance(function, partial) else function, "__name__", ""))
    return name if name.isidentifier() else "function"


def with_code_of(own: Rollout, stored: Rollout) -> Rollout:
    """Return the `stored` rollout, with each gate that was loaded by name replaced by the gate of that name in `own`.

    Gates that the stored policy declares are kept, because their options are stored with them.
    """
    is_by_name = isinstance(stored.gates, GatesByName)
    declared = {spec.name for spec in stored.policy.declared_gates}
    code = {gate.name: gate for gate in own.gates if not isinstance(gate, MissingGate)}
    gates = [
        code.get(gate.name, gate)
        if isinstance(gate, MissingGate) or (is_by_name and gate.name not in declared)
        else gate
        for gate in stored.gates
    ]
    if all(new is old for new, old in zip(gates, stored.gates, strict=True)):
        return stored
    return evolve(stored, gates=GatesByName(gates))
