"""Hypothesis draws builds with real values, and finds a wrong threshold with them."""

from __future__ import annotations

from datetime import timedelta

import pytest
from hypothesis import Phase, find, given, settings
from hypothesis import seed as with_seed
from hypothesis import strategies as st

from bluegreen.backends.memory import NEVER
from bluegreen.testing.simulator import Build, simulate
from bluegreen.testing.simulator.value_draws import measured
from bluegreen.testing.strategies import bad_builds, builds_with, errors_between, values_between, worlds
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


def onsets_within(within_s):
    builds = builds_with(good={"e": values_between(0, 0.02)}, bad={"e": values_between(0.05, 1)}, within_s=within_s)
    return builds.map(lambda build: build.bad_after_s)


ONSETS = {
    "values": (onsets_within(300), 200),
    "an hour": (onsets_within(3600), 2400),
    "levels": (bad_builds(kinds=["bad when live"], within_s=300).map(lambda build: build.live_metrics.bad_from_s), 200),
    "crashes": (bad_builds(kinds=["crash loop"], within_s=300).map(lambda build: build.dies_after_s), 200),
}


@pytest.mark.sampled("levels")
@pytest.mark.parametrize("name", ONSETS)
def test_nearly_every_short_search_tries_a_late_failure_and_an_earlier_one(name):
    strategy, late_s = ONSETS[name]

    def search(seed):
        drawn = []

        @with_seed(seed)
        @settings(max_examples=20, database=None, deadline=None, phases=[Phase.generate])
        @given(strategy)
        def collect(onset_s):
            drawn.append(onset_s)

        collect()
        return drawn

    searches = [search(seed) for seed in range(40)]
    assert sum(max(drawn) > late_s for drawn in searches) >= 38
    assert sum(any(0 < onset_s <= late_s for onset_s in drawn) for drawn in searches) >= 34


def test_a_late_failure_shrinks_to_the_earliest_round_time_that_fails():
    options = settings(database=None, derandomize=True, phases=[Phase.generate, Phase.shrink])
    assert find(onsets_within(300), lambda onset_s: onset_s > 100, settings=options) == 120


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
