"""Helpers shared by the Hypothesis strategies: choices that shrink well, and fields fixed (pinned) by the caller."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Final, TypeAlias, TypeVar

import attrs
from hypothesis import strategies as st

from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy
from bluegreen.testing.parameter_space import Choices

T = TypeVar("T")

Pins: TypeAlias = Mapping[str, Any]
"""A mapping from field names to the values, or the strategies, that the caller has fixed for them."""

STRATEGY_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(BlueGreen))
POLICY_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(RolloutPolicy))
OWN_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(Rollout)) - {"strategy", "policy"}

ROUND_S: Final = (0.0, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 90.0, 120.0, 180.0, 300.0, 600.0, 900.0, 1800.0, 3600.0)
"""Round durations in seconds. Generated times shrink to one of these, so that failing examples are easy to read."""


def first(simplest: T, *others: T) -> st.SearchStrategy[T]:
    """Return a strategy that picks one of the arguments and shrinks to the first."""
    return st.sampled_from((simplest, *others))


def fields(choices: Choices) -> dict[str, st.SearchStrategy[Any]]:
    """Convert a mapping of field names to possible values into a mapping of field names to strategies."""
    return {name: st.sampled_from(values) for name, values in choices.items()}


def seconds(most_s: float, least_s: float = 0.0) -> st.SearchStrategy[float]:
    """Return a Hypothesis strategy for a time between `least_s` and `most_s` seconds, in steps of 0.1.

    About half of the values are round numbers such as 30 or 600, and values shrink to round numbers.
    """
    return _moments(sorted({least_s, most_s, *(time_s for time_s in ROUND_S if least_s < time_s < most_s)}))


@st.composite
def _moments(draw: st.DrawFn, round_s: Sequence[float]) -> float:
    """Draw a time in seconds, in such a way that Hypothesis shrinks it to a round value.

    The time is one of the sorted values in `round_s`, sometimes minus a random offset. Shrinking removes the offset, so
    587.3 becomes 600. Shrinking therefore makes the time later, and a test that fails only for late times keeps
    failing.
    """
    index = draw(st.integers(0, len(round_s) - 1))
    tenths = round((round_s[index] - round_s[index - 1]) * 10) if index else 0
    offset = draw(st.integers(0, 2 * tenths - 1)) if tenths else 0
    return round(round_s[index] - offset / 10, 3) if offset < tenths else round_s[index]


def pinned(pins: Pins, **drawn: st.SearchStrategy[Any]) -> dict[str, st.SearchStrategy[Any]]:
    """Return a Hypothesis strategy for each field, by field name, with the caller's overrides applied.

    `drawn` holds the default strategy of each field. `pins` maps field names to a fixed value or another strategy to
    use instead. Raises `TypeError` if `pins` names a field that is not in `drawn`.
    """
    if unknown := sorted(set(pins) - set(drawn)):
        raise TypeError(
            f"cannot override unknown fields: {', '.join(unknown)}; choose from: {', '.join(sorted(drawn))}"
        )
    return {name: as_strategy(pins[name]) if name in pins else strategy for name, strategy in drawn.items()}


def as_strategy(value: Any) -> st.SearchStrategy[Any]:
    """Return a strategy unchanged, or wrap any other value in a strategy that always generates it."""
    return value if isinstance(value, st.SearchStrategy) else st.just(value)
