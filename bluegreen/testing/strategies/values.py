"""Hypothesis strategies for builds whose metrics have values in their own units."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Any

from hypothesis import strategies as st

from bluegreen.backends.memory import NEVER
from bluegreen.testing.simulator.metric_values import Errors, ErrorUnit, Noise, Recorded, StepChange, Value
from bluegreen.testing.simulator.world_spec import Build
from bluegreen.testing.strategies.common import as_strategy, first, onsets

_RECORDED_S = 86_400.0
"""The seconds between the samples that extend a drawn recording."""


def values_between(low: float, high: float, *, within_s: float = 60.0) -> st.SearchStrategy[Value]:
    """Return a strategy for a metric's values that never leave the range from `low` to `high`.

    It draws a constant, a step, noise or a recorded series, and shrinks to the constant `low`. Steps happen within
    `within_s` seconds.
    """
    number = _numbers(low, high)
    noise = st.builds(Noise, number, _numbers(0.0, high - low), st.just(low), st.just(high))
    recorded = st.builds(_recording, st.lists(number, min_size=1, max_size=20), first(30.0, 5.0, 60.0))
    return st.one_of(number, st.builds(StepChange, number, number, onsets(within_s)), noise, recorded)


def errors_between(
    low: float, high: float, requests_per_s: float | st.SearchStrategy[float], *, unit: ErrorUnit | None = None
) -> st.SearchStrategy[Value]:
    """Return a strategy for `Errors` with a rate from `low` to `high`. It shrinks to the rate `low`.

    `requests_per_s` is a number or a strategy. Single measurements can lie outside the range.
    """
    for rate in (low, high):
        Errors(rate, 1.0, unit)  # raises for an invalid rate or unit now, instead of at some later draw
    return st.builds(Errors, _numbers(low, high), as_strategy(requests_per_s), st.just(unit))


def builds_with(
    *, good: Mapping[str, Any] | None = None, bad: Mapping[str, Any] | None = None, within_s: float = 60.0
) -> st.SearchStrategy[Build]:
    """Return a strategy for builds named `next` that have real values.

        builds_with(good={"errors": 0.01}, bad={"errors": values_between(0.05, 1)})

    `good` and `bad` map metric names to a value or to a strategy for one. The fields of a map can be strategies too.

    With only `good`, the builds are good. With only `bad`, they are faulty from the start. With both, they are faulty
    from the start or turn faulty within `within_s` seconds of live traffic. Each build has its `bad_after_s` set.
    """
    if not good and not bad:
        raise ValueError('give `good` or `bad` values by metric name, as in bad={"errors": values_between(0.05, 1)}')
    if good and bad and (missing := sorted(bad.keys() - good.keys())):
        raise ValueError(f"`good` has no values for {', '.join(missing)}, which a build needs until it turns faulty")
    onset_s = _optional_onsets(onsets(within_s)) if good and bad else st.none()
    drawn = st.tuples(_drawn(good or {}), _drawn(bad or {}), onset_s, first(1.0, 0.0, 5.0, 20.0))
    return drawn.flatmap(lambda parts: _build(*parts))


@st.composite
def _optional_onsets(draw: st.DrawFn, times_s: st.SearchStrategy[float]) -> float | None:
    """Draw one of `times_s`, or in one of six cases None, which stands for a build that is faulty from the start."""
    return draw(times_s) if draw(st.integers(0, 5)) else None


def _build(
    good: Mapping[str, Value], bad: Mapping[str, Value], onset_s: float | None, ready_s: float
) -> st.SearchStrategy[Build]:
    """Return a strategy for one build. With `st.builds`, Hypothesis prints it as a call that can be put in a test."""
    fields: dict[str, Any] = {"values": {**good, **bad}, "bad_after_s": 0.0 if bad else NEVER}
    if onset_s is not None:
        live_values = {name: StepChange(good[name], value, onset_s) for name, value in bad.items()}
        fields = {"values": good, "live_values": live_values, "bad_after_s": onset_s}
    named = {"name": "next", "ready_after_s": ready_s, **fields}
    return st.builds(Build, **{name: st.just(value) for name, value in named.items()})


def _drawn(value: Any) -> st.SearchStrategy[Any]:
    if isinstance(value, Mapping):
        return st.fixed_dictionaries({name: _drawn(item) for name, item in value.items()})
    return as_strategy(value)


def _numbers(low: float, high: float) -> st.SearchStrategy[float]:
    """Return a strategy for numbers from `low` to `high` that are easy to read. Both bounds are drawn often."""
    if not (low <= high and math.isfinite(high - low)):
        raise ValueError(f"low and high must be finite numbers with low <= high, not {low} and {high}")
    inner = st.integers(1, 999).map(lambda step: min(max(float(f"{low + (high - low) * step / 1000:.6g}"), low), high))
    return first(low, high) | inner


def _recording(values: list[float], step_s: float) -> Recorded:
    """Return a recording of `values` that never runs out during a simulation."""
    samples = [(index * step_s, value) for index, value in enumerate(values)]
    # Long steps outnumber the short ones, which makes them the usual step, so that no sample becomes stale.
    tail = [(samples[-1][0] + _RECORDED_S * (index + 1), values[-1]) for index in range(len(values))]
    return Recorded([*samples, *tail])
