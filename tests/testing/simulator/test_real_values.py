"""A simulated build has values in each metric's own units."""

from __future__ import annotations

import math
import statistics
from datetime import timedelta

import pytest
from attrs import evolve

from bluegreen.backends.memory import NEVER
from bluegreen.core.record import Degraded, Healthy, PauseReason
from bluegreen.core.spec import Comparison, Direction, Metric, SequentialTest
from bluegreen.testing import invariants
from bluegreen.testing.simulator import (
    Build,
    Errors,
    Noise,
    Recorded,
    Silence,
    SimulatedWorld,
    StepChange,
    simulate,
    steady,
    step,
)
from bluegreen.testing.simulator.value_draws import measured
from bluegreen.testing.simulator.value_syntax import parse_values
from tests.testing.simulator.policies import error_metric, poisson, shop

ERRORS = error_metric(count=4)
SEQUENTIAL = evolve(ERRORS, success_condition="", sequential_test=SequentialTest(0.01, 0.05))
LOAD = Metric("errors", "load", {"duration": "2m"}, "result.success >= 0.99")
COMPARED = evolve(
    ERRORS, success_condition="", query={"q": "{{revision}}"}, count=6, comparison=Comparison(Direction.HIGHER)
)
JOB = Metric("errors", "job", {}, "result.succeeded", "result.failed")
TIMED_JOB = Metric("errors", "job", {}, "result.p99 < 250")


def released(rollout, stable=None, seed=0, **build):
    world = SimulatedWorld.of(rollout, Build("v2", **build), stable=Build("stable", values=stable or {}), seed=seed)
    return simulate(rollout, world, for_s=200)


def reading(condition):
    return evolve(ERRORS, success_condition=condition)


def draws(value, metric=ERRORS, count=2000):
    return [measured(metric, value, 0, str(seed)) for seed in range(count)]


def test_a_comparison_of_a_query_with_itself_pauses_the_release():
    assert isinstance(released(shop(COMPARED)).phase, Healthy)
    assert released(shop(evolve(COMPARED, query={}))).phase.reason is PauseReason.INCONCLUSIVE


def test_a_wrong_threshold_promotes_a_build_that_the_right_one_rolls_back():
    right = released(shop(ERRORS), values={"errors": 0.05})
    wrong = released(shop(reading("result[0] < 5")), values={"errors": 0.05})
    invariants.check(right)
    assert isinstance(right.phase, Degraded)
    assert isinstance(wrong.phase, Healthy)
    assert str(wrong).endswith("Measured values of errors for v2:\n  0.05 at 0:02 (4 times)")


def test_live_values_start_with_live_traffic_and_each_analysis_gets_its_own_shape():
    rollout = shop(ERRORS, pre=[error_metric("result.ratio < 0.05", count=2)])
    trace = released(rollout, values={"errors": 0.01}, live_values={"errors": StepChange(0.02, 0.3, at_s=15)})
    assert [entry.value for entry in trace.measured] == [{"ratio": 0.01}, {"ratio": 0.01}, [0.02], [0.3], [0.3]]


def test_metrics_without_values_follow_the_level_and_an_outage_affects_all():
    rollout = shop(ERRORS, evolve(ERRORS, name="other"))
    assert "metric other expected" in released(rollout, values={"errors": 0}, metrics=steady(1)).phase.message
    outage = released(rollout, values={"errors": 0, "other": 0}, metrics=steady(Silence.ERROR))
    assert "unreachable" in outage.phase.message


@pytest.mark.parametrize(("stable", "phase"), [(100, Degraded), (200, Healthy)])
@pytest.mark.parametrize(
    "metric", [COMPARED, evolve(reading("result.preview[0] < 1.2 * result.active[0]"), query={"q": "{{revision}}"})]
)
def test_the_stable_revision_has_its_own_values(metric, stable, phase):
    trace = released(shop(metric), {"errors": Noise(stable, 2)}, values={"errors": Noise(200, 2)})
    assert isinstance(trace.phase, phase), trace


@pytest.mark.parametrize(
    ("metric", "value", "phase"),
    [
        (JOB, True, Healthy),
        (JOB, False, Degraded),
        (JOB, {"exitCode": 2}, Degraded),
        (TIMED_JOB, 200, Healthy),
        (TIMED_JOB, False, Degraded),
        (TIMED_JOB, {"p99": 200, "exitCode": 1}, Degraded),
        (TIMED_JOB, {"p99": 200, "failed": True}, Degraded),
    ],
)
def test_one_field_says_whether_a_job_failed_and_a_failed_job_fails(metric, value, phase):
    trace = released(shop(metric), values={"errors": value})
    assert isinstance(trace.phase, phase), trace


def test_a_missing_value_can_be_written_on_the_command_line():
    values = parse_values(["a=Silence.NAN", "b=StepChange(1, Silence.ERROR, 5)"])
    assert values == {"a": Silence.NAN, "b": StepChange(1, Silence.ERROR, 5)}


def test_the_same_seed_gives_the_same_trace_and_another_seed_another():
    first, again, other = (
        released(shop(ERRORS), seed=seed, values={"errors": Noise(0.01, 0.002)}) for seed in (1, 1, 2)
    )
    assert str(first) == str(again) != str(other)
    assert len({entry.value[0] for entry in first.measured}) == 4


@pytest.mark.parametrize("requests_per_s", [1, 3, 50_000])
def test_errors_are_binomial_over_the_requests_of_one_interval(requests_per_s):
    ratios = [ratio for (ratio,) in draws(Errors(0.05, requests_per_s), count=1000)]
    deviation = math.sqrt(0.05 * 0.95 / (20 * requests_per_s))
    assert statistics.mean(ratios) == pytest.approx(0.05, abs=4 * deviation / math.sqrt(1000))
    assert statistics.stdev(ratios) == pytest.approx(deviation, rel=0.12)


@pytest.mark.parametrize("mean", [0, 0.002, 2, 9.5, 60, 5000, 1e9, 1e15])
def test_the_number_of_requests_has_a_poisson_distribution(mean):
    counts = [count for (count,) in draws(Errors(0, mean / 1e6, "requests", window_s=1e6), count=2000)]
    for deviations in (-2, -1, 0, 1, 2):
        bound = math.floor(mean + deviations * math.sqrt(mean))
        share = statistics.NormalDist().cdf(deviations)
        if mean <= 5000:
            share = sum(poisson(count, mean) for count in range(bound + 1)) if mean else 1
        tolerance = 4 * math.sqrt(share * (1 - share) / 2000)
        assert sum(count <= bound for count in counts) / 2000 == pytest.approx(share, abs=tolerance)


def test_a_load_test_sends_the_same_number_of_requests_each_time():
    assert {result["count"] for result in draws(Errors(0.1, 3), LOAD, 20)} == {360}


def test_bursts_keep_the_mean_and_widen_the_spread():
    ratios = [ratio for (ratio,) in draws(Errors(0.01, 5000, burstiness=0.7), count=1000)]
    assert statistics.mean(ratios) == pytest.approx(0.01, rel=0.1)
    assert sum(ratio > 0.02 for ratio in ratios) == pytest.approx(1000 / 11, rel=0.3)


def test_a_window_without_requests_has_no_ratio():
    ratios = [ratio for (ratio,) in draws(Errors(0, 0.01), count=500)]
    assert sum(map(math.isnan, ratios)) == pytest.approx(500 * math.exp(-0.2), abs=35)


def test_noise_stays_within_its_bounds_and_fields_are_independent():
    results = draws({"a": Noise(1, 1, at_most=2), "b": Noise(50, 5)}, reading("result.a < result.b"), 500)
    bounded, free = ([result[name] for result in results] for name in "ab")
    assert (min(bounded), max(bounded)) == (0, 2)
    assert (statistics.mean(free), statistics.stdev(free)) == pytest.approx((50, 5), abs=0.7)
    assert abs(statistics.correlation(bounded, free)) < 0.15


@pytest.mark.parametrize(
    ("metric", "value", "result"),
    [
        (ERRORS, Errors(1, 3, "error percent"), [100]),
        (ERRORS, Errors(1, 3, "success ratio"), [0]),
        (ERRORS, Errors(0, 3, "success percent"), [100]),
        (ERRORS, Errors(1, 3, "errors", window_s=60), [180]),
        (SEQUENTIAL, Errors(1, 3), {"errors": 60, "requests": 60}),
        (SEQUENTIAL, {"errors": Errors(1, 3), "p99": 7}, {"errors": 60, "requests": 60, "p99": 7}),
        (reading("result.errors[0] < result.requests[0]"), Errors(0, 3), {"errors": [0], "requests": [60]}),
        (LOAD, Errors(1, 3), {"success": 0, "count": 360}),
        (LOAD, {"success": StepChange(1, Errors(0, 3), 0), "p99": 7}, {"success": 1, "count": 360, "p99": 7}),
        (reading("result.status == 'ok'"), "down", {"status": "down"}),
        (ERRORS, [0.1, StepChange(0.2, 0.3, 5)], [0.1, 0.2]),
        (LOAD, {"success": Silence.NO_DATA}, Silence.NO_DATA),
    ],
)
def test_a_value_becomes_what_the_query_returns(metric, value, result, monkeypatch):
    monkeypatch.setattr("bluegreen.testing.simulator.metric_values._poisson", lambda mean, _: round(mean))
    assert measured(metric, value, 0, "seed") == result


def test_the_fields_of_one_result_describe_the_same_requests():
    value = {
        "failed": Errors(0.5, 3, "errors"),
        "ok": Errors(0.5, 3, "success ratio"),
        "all": Errors(0.5, 3, "requests"),
    }
    for result in draws(value, reading("result.failed < result.ok"), 20):
        assert result["ok"] == pytest.approx(1 - result["failed"] / result["all"])


@pytest.mark.parametrize(("rate", "phase"), [(0.005, Healthy), (0.2, Degraded)])
def test_a_sequential_test_judges_drawn_errors(rate, phase):
    assert isinstance(released(shop(SEQUENTIAL), values={"errors": Errors(rate, 300)}).phase, phase)


@pytest.mark.parametrize("empty", [[], {}, Silence.NO_DATA])
def test_an_empty_result_passes_a_condition_that_accepts_it(empty):
    lenient = evolve(reading("len(result) == 0 || result.p99 < 5"), provider="web", min_samples=0)
    assert isinstance(released(shop(lenient), values={"errors": empty}).phase, Healthy)


def test_a_recording_gives_its_newest_sample_until_that_is_stale():
    recorded = Recorded([(1060, 2), (1000, 1), (1120, 3), (3000, 4)])
    seen = [measured(ERRORS, recorded, age_s, "") for age_s in (0, 59, 60, 420, 421, 2000, 2301)]
    assert seen == [[1], [1], [2], [3], Silence.NO_DATA, [4], Silence.NO_DATA]
    assert measured(ERRORS, Recorded([(0, 1), (3600, 2)], skip_s=3000), 0, "") == [1]


def test_a_recording_is_read_from_a_csv_file(tmp_path):
    path = tmp_path / "errors.csv"
    path.write_text("time,blue,green\n2026-01-01T00:00:00Z,0.01,0.02\n2026-01-01T00:00:30Z,0.01,0.2\n")
    trace = released(shop(ERRORS), values={"errors": Recorded.from_csv(path, "green")})
    assert [entry.value for entry in trace.measured] == [[0.02], [0.02], [0.2], [0.2]]
    with pytest.raises(ValueError, match=r"choose from: 'blue', 'green'.*\{NAME: Recorded.from_csv"):
        Recorded.from_csv(path)


@pytest.mark.parametrize(
    ("metric", "build", "message"),
    [
        (ERRORS, {"live_values": {"error": 1}}, "build v2: unknown metric 'error'; the rollout has: errors"),
        (ERRORS, {"values": {"errors": "0.05"}}, "metric errors: .* cannot be evaluated"),
        (ERRORS, {"values": {"errors": StepChange(0, steady(0.05), 60)}}, "describe levels for `metrics`"),
        (ERRORS, {"values": {"errors": 0}, "live_metrics": step(9)}, "its bad level has no effect"),
        (reading("result[0] >= 0.99"), {"values": {"errors": Errors(0.05, 3)}}, 'unit="success ratio"'),
        (reading("result.errors < 3"), {"values": {"errors": Errors(0.05, 3)}}, "say what the query returns"),
        (reading("result.a < result.b"), {"values": {"errors": 1}}, "a value for each of a, b"),
        (reading("result.a < result.b"), {"values": {"errors": Errors(0.05, 3)}}, "give a map .* each of a, b"),
        (reading("default(result.a, 0) < 1"), {"values": {"errors": {"b": 1}}}, "no value for `a`"),
        (evolve(ERRORS, count=1, interval_seconds=0), {"values": {"errors": Errors(0.05, 3)}}, "window_s"),
        (SEQUENTIAL, {"values": {"errors": 0.05}}, "`errors` and `requests`"),
        (COMPARED, {"values": {"errors": 1}}, "build stable has no values"),
        (COMPARED, {"stable": {"errors": 1}}, "build v2 has no values"),
        (COMPARED, {"stable": {"errors": 1}, "values": {"errors": "slow"}}, "needs a number"),
        (evolve(COMPARED, query={}), {"stable": {"errors": 1}, "values": {"errors": 9}}, "same data for both"),
        (LOAD, {"values": {"errors": {"success": 1, "p95": 900}}}, "returns no field `p95`"),
        (LOAD, {"values": {"errors.p99": 900}}, "give the fields of errors as a map"),
        (evolve(LOAD, query={"rate": 2}), {"values": {"errors": Errors(0.01, 500)}}, "only 2 requests per second"),
        (JOB, {"values": {"errors": 1}}, "False for one that fails"),
        (JOB, {"values": {"errors": {"failed": 1}}}, "must be True or False"),
    ],
)
def test_values_that_do_not_fit_are_rejected_instead_of_causing_a_rollback(metric, build, message):
    with pytest.raises(ValueError, match=message):
        released(shop(metric), **build)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (lambda: Errors(5, 3), "0.05 for 5%"),
        (lambda: Errors(0.05, -1), "requests_per_s"),
        (lambda: Errors(0.05, 3, "ratio"), "unit must be one of"),
        (lambda: Noise(-5, 1), "at_least"),
        (lambda: Noise(5, math.nan), "deviation"),
        (lambda: StepChange(1, 2, -1), "at_s"),
        (lambda: Recorded([]), "at least one sample"),
        (lambda: Recorded([1, 2]), "pairs of seconds and a number"),
        (lambda: Recorded([(0, 1)], skip_s=5), "within the recording"),
        (lambda: Build("v2", metrics={"errors": 0.05}), "put real values in `values`"),
        (lambda: Build("v2", live_metrics=Noise(400, 1)), "put real values in `values`"),
        (lambda: simulate(shop(ERRORS), Build("v2")), "SimulatedWorld.of"),
        (lambda: Build("v2", values=0.05), "by metric name"),
        (lambda: Build("v2", bad_after_s=-1), "0 or more"),
    ],
)
def test_an_invalid_value_says_what_is_valid(make, message):
    with pytest.raises((ValueError, TypeError), match=message):
        make()


def test_only_the_user_can_say_whether_real_values_are_faulty():
    rollout = shop(reading("result[0] < 5"))
    build = Build("v2", values={"errors": 0.05})
    world = SimulatedWorld.of(rollout, build)
    with pytest.raises(ValueError, match="set bad_after_s"):
        _ = world.bad
    with pytest.raises(ValueError, match="set bad_after_s"):
        _ = simulate(rollout, world, for_s=10).bad_live
    assert SimulatedWorld.of(rollout, evolve(build, bad_after_s=NEVER)).bad is None
    world = SimulatedWorld.of(rollout, evolve(build, bad_after_s=30))
    trace = simulate(rollout, world, for_s=200)
    assert trace.bad_live == trace.live(world.bad) - timedelta(seconds=30) > timedelta(0)


def test_a_level_that_looks_like_a_real_value_is_pointed_out():
    trace = released(shop(reading("result[0] < 0.01")), live_metrics=steady(0.05))
    assert "0.0055 at 0:02" in str(trace)
    assert str(trace).endswith("use Build(values={METRIC: 0.05})")


def test_a_level_above_1_is_bad():
    assert Build("v2", metrics=steady(200)).bad
