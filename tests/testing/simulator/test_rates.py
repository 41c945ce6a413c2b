"""`outcome_rates` estimates how often a build is rolled back, and agrees with full simulations."""

from __future__ import annotations

import math
from collections import Counter

import pytest
from attrs import evolve

from bluegreen.core.gates import No, Yes
from bluegreen.core.record import Degraded
from bluegreen.core.spec import Comparison, Direction, SequentialTest
from bluegreen.testing.simulator import (
    Build,
    Errors,
    Noise,
    SimulatedWorld,
    StepChange,
    outcome_rates,
    rates,
    simulate,
)
from tests.support.worlds import Says
from tests.testing.simulator.policies import error_metric, poisson, shop

GOOD = Build("v2", values={"errors": Errors(0.01, 3)})
SHORT = error_metric(count=4)
NOISY = {"errors": Errors(0.03, 3)}


def test_the_report_has_the_shares_and_the_values_of_a_release_that_was_rolled_back():
    result = outcome_rates(shop(SHORT), Build("v2", values=NOISY), runs=40)
    assert 0 < result.rolled_back < result.promoted < 1
    assert (
        repr(result)
        == f"<40 releases: {result.promoted:.1%} promoted, {result.rolled_back:.1%} rolled back, 0.0% paused>"
    )
    example = str(result).split("A release that was rolled back:")[1]
    assert "Degraded" in example
    assert "Measured values of errors for v2:" in example


def test_inconclusive_runs_with_and_without_data_are_counted_apart():
    metric = evolve(SHORT, success_condition="result[0] < 0", failure_condition="result[0] > 1")
    build = Build("v2", values={"errors": Errors(0, 0.04, unit="error ratio")})  # half of the windows are empty
    result = outcome_rates(shop(metric), build, runs=20)
    assert (result.promoted, result.paused > 0, result.rolled_back > 0) == (0, True, True)


def test_a_live_build_with_too_few_requests_for_a_verdict_is_rolled_back():
    metric = evolve(SHORT, success_condition="", sequential_test=SequentialTest(0.01, 0.05))
    assert outcome_rates(shop(metric), Build("v2", values={"errors": Errors(0, 0.5)}), runs=3).rolled_back == 1


@pytest.mark.parametrize(
    ("arguments", "runs", "message"),
    [((GOOD,), 0, "runs must be"), ((Build("v2"),), 9, "has no values"), ((GOOD, Build("v3")), 9, "one build, not 2")],
)
def test_a_question_without_an_answer_is_rejected(arguments, runs, message):
    with pytest.raises(ValueError, match=message):
        outcome_rates(shop(SHORT), SimulatedWorld.of(shop(SHORT), *arguments), runs=runs)


def test_a_rollout_without_metrics_is_rejected():
    with pytest.raises(ValueError, match="no metrics"):
        outcome_rates(shop(), GOOD)


def test_a_quiet_service_is_seldom_promoted_because_some_window_has_no_requests():
    build = Build("v2", values={"errors": Errors(0.0, requests_per_s=0.1)})
    result = outcome_rates(shop(error_metric(failure_limit=0)), build, runs=200)
    assert result.promoted == pytest.approx((1 - poisson(0, 2)) ** 30, abs=0.025)


@pytest.mark.nightly
def test_fewer_than_2_percent_of_good_builds_are_rolled_back_only_with_the_right_threshold():
    tail = sum(poisson(bad, 0.6) * poisson(good, 59.4) for bad in range(1, 20) for good in range(19 * bad + 1))
    exact = 1 - (1 - tail) ** 30 - 30 * tail * (1 - tail) ** 29
    too_low = outcome_rates(shop(error_metric("result[0] < 0.05")), GOOD, runs=300)
    assert too_low.rolled_back == pytest.approx(exact, abs=3 * math.sqrt(exact * (1 - exact) / 300))
    assert outcome_rates(shop(error_metric("result[0] < 0.08")), GOOD, runs=100).rolled_back < 0.02


CASES = {
    "two analyses": (
        shop(SHORT, evolve(SHORT, name="latency", interval_seconds=7), pre=[error_metric(count=3)]),
        {"values": NOISY, "live_values": {"latency": StepChange(0, Noise(0.04, 0.01), 10)}},
    ),
    "a comparison": (
        shop(
            evolve(
                SHORT,
                success_condition="",
                query={"q": "{{revision}}"},
                count=7,
                comparison=Comparison(Direction.HIGHER, 0.1),
            )
        ),
        {"values": {"errors": Noise(125, 10)}},
    ),
    "a sequential test with few requests": (
        shop(evolve(SHORT, success_condition="", count=6, sequential_test=SequentialTest(0.01, 0.1))),
        {"values": {"errors": Errors(0.05, 3)}},
    ),
    "windows without requests": (
        shop(evolve(SHORT, success_condition="", failure_condition="result[0] > 0.5")),
        {"values": {"errors": Errors(0.3, 0.045)}},
    ),
    "replicas that die during the analysis": (shop(SHORT), {"values": NOISY, "dies_after_s": 50}),
    "a gate that fails later": (
        shop(pre=[SHORT], gates=(Says("late", lambda release, _: No("no") if release.stable else Yes("first")),)),
        {"values": NOISY},
    ),
}


@pytest.mark.search
@pytest.mark.parametrize("name", CASES)
def test_the_shares_equal_those_of_full_simulations(name, monkeypatch):
    rollout, build = CASES[name]
    stable = Build("stable", values={"errors": Noise(100, 10)} if "comparison" in name else {})
    world = SimulatedWorld.of(rollout, Build("v2", **build), stable=stable, seed=5)
    traces = [simulate(rollout, evolve(world, seed=seed)) for seed in range(5, 17)]
    endings = Counter((bool(trace.promotions), isinstance(trace.phase, Degraded)) for trace in traces)
    full = []
    real = rates.simulate_with_providers
    monkeypatch.setattr(rates, "simulate_with_providers", lambda *given: full.append(given) or real(*given))
    result = outcome_rates(rollout, world, runs=12)
    assert (result.promoted, result.paused) == (endings[True, False] / 12, endings[False, False] / 12)
    assert len(full) < 7 or "die" in name
