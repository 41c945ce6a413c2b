"""Helpers shared by the Hypothesis strategies: choices that shrink well, and fields fixed (pinned) by the caller."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import Any, Final

import attrs
from hypothesis import strategies as st

from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy
from bluegreen.testing.parameter_space import Choices

type Pins = Mapping[str, Any]
"""A mapping from field names to the values, or the strategies, that the caller has fixed for them."""

STRATEGY_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(BlueGreen))
POLICY_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(RolloutPolicy))
OWN_FIELDS: Final = frozenset(attribute.name for attribute in attrs.fields(Rollout)) - {"strategy", "policy"}

ROUND_S: Final = (0.0, 1.0, 2.0, 5.0, 10.0, 20.0, 30.0, 60.0, 90.0, 120.0, 180.0, 300.0, 600.0, 900.0, 1800.0, 3600.0)
"""Round durations in seconds. Generated times shrink to one of these, so that failing examples are easy to read."""


def first[T](simplest: T, *others: T) -> st.SearchStrategy[T]:
    """Return a strategy that picks one of the arguments and shrinks to the first."""
    return st.sampled_from((simplest, *others))


def fields(choices: Choices) -> dict[str, st.SearchStrategy[Any]]:
    """Convert a mapping of field names to possible values into a mapping of field names to strategies."""
    return {name: st.sampled_from(values) for name, values in choices.items()}


def seconds(most_s: float, least_s: float = 0.0) -> st.SearchStrategy[float]:
    """Return a Hypothesis strategy for a time between `least_s` and `most_s` seconds, in steps of 0.1.

    About half of the values are round numbers such as 30 or 600, and values shrink to round numbers.
    """
    return _moments(_spans(least_s, most_s))


def onsets(most_s: float, least_s: float = 0.0) -> st.SearchStrategy[float]:
    """Like `seconds`, for the time at which a build turns bad. Over half of the values are late in the range.

    A late failure is the one that an analysis misses. Most round times are early, so a short search with `seconds`
    often tries none.
    """
    spans = _spans(least_s, most_s)
    first_s = spans[0][0]
    last_s = spans[-1][1]
    later_spans = [span for span in spans if span[1] > last_s / 5]
    spans = sorted(spans + 2 * later_spans)
    last_quarter = (last_s - (last_s - first_s) / 4, last_s)
    return _moments(spans + [last_quarter] * len(spans))


def _spans(least_s: float, most_s: float) -> list[tuple[float, float]]:
    """Split a range at the round times, into pairs of a start and an end. The first pair is the lower bound alone."""
    round_s = sorted({least_s, most_s, *(time_s for time_s in ROUND_S if least_s < time_s < most_s)})
    return list(pairwise([round_s[0], *round_s]))


@st.composite
def _moments(draw: st.DrawFn, spans: Sequence[tuple[float, float]]) -> float:
    """Draw a time in seconds, in such a way that Hypothesis shrinks it to a round value.

    The time is the end of one of the sorted `spans`, sometimes minus a random offset. Shrinking removes the offset, so
    587.3 becomes 600. Shrinking therefore makes the time later, and a test that fails only for late times keeps
    failing.
    """
    start_s, end_s = spans[draw(st.integers(0, len(spans) - 1))]
    tenths = round((end_s - start_s) * 10)
    offset = draw(st.integers(0, 2 * tenths - 1)) if tenths else 0
    return round(end_s - offset / 10, 3) if offset < tenths else end_s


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
