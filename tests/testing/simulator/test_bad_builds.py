"""How long a bad build was live: from when it had turned bad, and not from when it was released."""

from datetime import timedelta

import pytest

from bluegreen.testing.simulator import Build, SimulatedWorld, simulate, steady, step
from tests.support.worlds import rollout

SHOP = rollout(auto_promotion_enabled=True)


@pytest.mark.parametrize(
    ("build", "good_s"),
    [
        (Build("v2"), None),
        (Build("v2", live_metrics=step(9999)), None),
        (Build("v2", metrics=step(200), live_metrics=steady()), None),
        (Build("v2", live_metrics=step(120)), 120),
        (Build("v2", live_metrics=step(0.25)), 0.25),
        (Build("v2", metrics=steady(1.0)), 0),
    ],
)
def test_a_bad_build_was_live_since_it_had_turned_bad(build: Build, good_s: float | None) -> None:
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, build), for_s=600)
    assert trace.live("v2") > timedelta(seconds=300)
    assert trace.bad_live == (timedelta(0) if good_s is None else trace.live("v2") - timedelta(seconds=good_s))


def test_a_build_that_dies_is_bad_from_then_on() -> None:
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, Build("v2", ready_after_s=1, dies_after_s=60)), for_s=600)
    assert timedelta(0) < trace.bad_live < trace.live("v2") - timedelta(seconds=50)
