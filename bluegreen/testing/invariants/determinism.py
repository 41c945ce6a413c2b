"""Invariant 8: the same inputs give the same decision, and an idle engine has no work before its next wake-up."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import timedelta
from typing import Any

from attrs import evolve, fields

from bluegreen.core.decide import Decision, decide
from bluegreen.core.gates import must_hold
from bluegreen.core.record import Record
from bluegreen.core.snapshot import Observed, Unobserved
from bluegreen.testing.invariants.trace_queries import Broken, Facts
from bluegreen.testing.trace import Turn
from bluegreen.testing.trace.timeline import format_action

DEFAULT_HORIZON = timedelta(days=1)
"""How far into the future to check that an idle engine stays idle, if it has scheduled no wake-up time."""


def check_decisions_deterministic(facts: Facts) -> Iterator[Broken]:
    """Check invariant 8: calling `decide` again with the same inputs gives the same decision.

    If the engine decided to do nothing, that must also remain the decision until its next scheduled wake-up. To save
    time, consecutive do-nothing decisions with the same inputs are checked only once.
    """
    settled: Turn | None = None
    for turn in facts.turns:
        inputs = turn.look
        decision = turn.decision
        if decision.wake_at is not None and decision.wake_at < inputs.at:
            yield Broken(turn.number, f"{turn.who} schedules a wake-up in the past, at {decision.wake_at}")
        is_idle = not decision.actions and same_record(inputs.record, decision.record)
        if is_idle and settled is not None and _same_inputs(settled, turn):
            continue
        repeated = decide(inputs.rollout, inputs.record, inputs.snapshot, inputs.at)
        if repeated != decision:
            yield Broken(
                turn.number, f"{turn.who} decides differently on the same inputs: {_difference(decision, repeated)}"
            )
        if is_idle:
            yield from _check_stays_settled(turn)
            settled = turn


def _same_inputs(earlier: Turn, turn: Turn) -> bool:
    """Return True if two decisions had the same inputs and wake-up time, ignoring when their snapshots were taken."""
    before = earlier.look.snapshot
    now = turn.look.snapshot
    return (
        turn.look.record is earlier.look.record
        and turn.look.rollout is earlier.look.rollout
        and turn.decision.wake_at == earlier.decision.wake_at
        and _without_timestamp(now.workloads) == _without_timestamp(before.workloads)
        and [_without_timestamp(layer.seen) for layer in now.layers]
        == [_without_timestamp(layer.seen) for layer in before.layers]
        and (now.outcomes, now.running, now.troubles) == (before.outcomes, before.running, before.troubles)
    )


def _without_timestamp(observation: Observed[Any] | Unobserved) -> object:
    return (observation.value, observation.live) if isinstance(observation, Observed) else observation


def _check_stays_settled(turn: Turn) -> Iterator[Broken]:
    """Check that an engine that decided to do nothing would not have had work before its scheduled wake-up time.

    `decide` is called again with the same snapshot, halfway to the wake-up time and just before it. The check is
    skipped if the rollout has a gate that must keep passing (`must_hold`), such as a time window, because the check
    cannot know when that gate closes.
    """
    inputs = turn.look
    wake_at = turn.decision.wake_at
    if any(must_hold(gate) for gate in inputs.rollout.gates):
        return
    until = wake_at if wake_at is not None else inputs.at + DEFAULT_HORIZON
    for at in (inputs.at + (until - inputs.at) / 2, until - timedelta(microseconds=1)):
        later = decide(inputs.rollout, inputs.record, inputs.snapshot, max(at, inputs.at))
        if later.actions or not same_record(inputs.record, later.record):
            due = "never" if wake_at is None else f"in {(wake_at - inputs.at).total_seconds():.3f} s"
            yield Broken(
                turn.number,
                f"{turn.who} would miss work while idle (next wake-up: {due}): given the same snapshot"
                f" {(at - inputs.at).total_seconds():.3f} s later it decides differently:"
                f" {_difference(turn.decision, later)}",
            )
            return


def same_record(first: Record | None, second: Record | None) -> bool:
    """Return True if both records exist and are equal apart from `saved_at`."""
    if first is second:
        return first is not None
    return first is not None and second is not None and evolve(first, saved_at=None) == evolve(second, saved_at=None)


def _difference(first: Decision, second: Decision) -> str:
    if first.actions != second.actions:
        return f"{[format_action(a) for a in first.actions]} and {[format_action(a) for a in second.actions]}"
    if first.wake_at != second.wake_at and first.record == second.record:
        return f"wake_at {first.wake_at} and {second.wake_at}"
    names = [field.name for field in fields(Record)]
    differing = [name for name in names if getattr(first.record, name) != getattr(second.record, name)]
    return ", ".join(f"{n}: {getattr(first.record, n)} and {getattr(second.record, n)}" for n in differing)
