"""Hypothesis draws builds with real values, and finds a wrong threshold with them."""

from __future__ import annotations

from datetime import timedelta

import pytest
from hypothesis import Phase, given, settings
from hypothesis import strategies as st

from bluegreen.backends.memory import NEVER
from bluegreen.testing.simulator import Build, simulate
from bluegreen.testing.simulator.value_draws import measured
from bluegreen.testing.strategies import builds_with, errors_between, values_between, worlds
from tests.testing.simulator.policies import error_metric, shop

pytestmark = pytest.mark.property


@given(values_between(0.05, 0.07), st.floats(0, 80_000), st.text(st.characters(codec="ascii"), max_size=3))
def test_drawn_values_never_leave_their_range(value, age_s, seed):
    assert 0.05 <= measured(error_metric(), value, age_s, seed)[0] <= 0.07


@given(builds_with(good={"errors": 0.01, "load": {"p99": st.just(9)}}, bad={"errors": 0.5}))
def test_a_drawn_build_turns_bad_when_it_says(build):
    value = {**build.values, **build.live_values}["errors"]
    assert build.bad
    assert build.values["load"] == {"p99": 9}
    assert measured(error_metric(), value, build.bad_after_s, "") == [0.5]
    assert not build.bad_after_s or measured(error_metric(), value, build.bad_after_s - 0.01, "") == [0.01]


@given(worlds(shop(), releases=3, builds=builds_with(good={"e": errors_between(0, 0.01, 3)}), stable=Build("s", 7)))
def test_a_world_of_good_builds_has_no_bad_one(world):
    assert (world.bad, world.stable.ready_after_s) == (None, 7)
    for release in world.releases:
        assert release.build.bad_after_s == NEVER
        assert release.build.values["e"].rate <= 0.01


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (builds_with, "give `good` or `bad`"),
        (lambda: builds_with(good={"a": 1}, bad={"b": 1}), "no values for b"),
        (lambda: values_between(2, 1), "low <= high"),
        (lambda: errors_between(1, 5, 3), "0.05 for 5%"),
    ],
)
def test_invalid_arguments_are_rejected_at_once(make, message):
    with pytest.raises(ValueError, match=message):
        make()


def test_a_counterexample_is_printed_as_a_call_of_build():
    @settings(database=None, derandomize=True, phases=[Phase.generate])
    @given(builds_with(bad={"errors": 0.5}))
    def rule(build):
        assert not build.bad

    with pytest.raises(AssertionError) as caught:
        rule()
    printed = "".join(caught.value.__notes__)
    assert "Build(" in printed
    assert "values={'errors': 0.5}" in printed


def check_three_minutes(condition):
    rollout = shop(error_metric(condition, count=10))

    @settings(max_examples=10, database=None, derandomize=True, deadline=None, phases=[Phase.generate])
    @given(worlds(rollout, builds=builds_with(bad={"errors": values_between(0.05, 1)})))
    def rule(world):
        trace = simulate(rollout, world)
        assert trace.live(world.bad) <= timedelta(minutes=3), str(trace)

    rule()


@pytest.mark.search
def test_a_build_with_5_percent_errors_is_live_three_minutes_at_most_only_with_the_right_threshold():
    check_three_minutes("result[0] < 0.05")
    with pytest.raises(AssertionError, match=r"Measured values of errors for next:\s+0.05 at"):
        check_three_minutes("result[0] < 5")
