"""The backtest's cached verdicts and running totals give the same result as the engine, in every run."""

import math
import random
from collections import Counter
from datetime import UTC, datetime

import pytest
from attrs import evolve, frozen
from hypothesis import example, given
from hypothesis import strategies as st

from bluegreen.core.analysis.run import RunContext, advance
from bluegreen.core.json_values import encoded
from bluegreen.core.runs import AnalysisPhase, AnalysisRun
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, Comparison, Direction, Metric, OnNoData, SequentialTest
from bluegreen.testing.backtest.injection import Regression
from bluegreen.testing.backtest.progress import ProgressReporter
from bluegreen.testing.backtest.recording import Recording
from bluegreen.testing.backtest.replay import AnalysisReplay
from bluegreen.testing.history.series import MetricHistory, TimeSeries

START = 1_700_000_000
CONDITIONS = {
    "plain": [
        ("result[0] < 8", ""),
        ("result[0] <= 7", "result[0] > 9"),
        ("", "result[0] >= 9"),
        ("isNaN(result[0]) || result[0] < 8", ""),
        ("len(result) == 0 || result[0] < 8", ""),
        ("20 / result[0] > 2.4", ""),  # 0 is an error
        ("20 / result[0] > 2.8", "result[0] == 9"),
        ("all(result, # < 9)", ""),
        ("mean(result) * 2 < 15", "max(result) > 9"),
        ("count(result, # > 7) < 1", ""),
        ("result[len(result) - 2] < 9", ""),  # one series is an error
        ("abs(result[0] - 5) < 4", ""),
        ("result[0] * result[0] > 1 && result[0] != 6", ""),
        ("1 / (result[0] - 3) < 0.4", ""),
        ("", ""),
    ],
    "both": [("result.preview[0] <= result.active[0] * 1.1 + 1", ""), ("result.preview[0] < 9", "")],
    "comparison": [("", ""), ("", ""), ("30 / result.preview[0] > 3", "")],
    "sequential": [("", ""), ("", ""), ("result.errors[0] < 9", ""), ("1 / result.errors[0] > 0", "")],
}


@frozen
class Case:
    """A metric, its samples as {field: [{time: value}, ...]}, and the data's step."""

    metric: Metric
    fields: dict
    step: int


def draw_samples(rng, step, length, draw):
    samples = {}
    time = START
    while time < START + length:
        samples[time] = rng.choice([math.nan, math.inf]) if rng.random() < 0.02 else draw()
        time += step * rng.choice([20, 25, 40]) if len(samples) > 3 and rng.random() < 0.015 else step
    return samples | {time: draw()}


def draw_case(rng, name):
    kind = rng.choice(["plain", "plain", "plain", "both", "comparison", "sequential"])
    count = rng.choice([1, 2, 4, 6, 9, 14])
    metric = Metric(
        name,
        "prometheus",
        {"query": 'up{hash="{{revision}}"}' if kind in ("both", "comparison") else "up"},
        *rng.choice(CONDITIONS[kind]),
        count=count,
        interval_seconds=rng.choice([20, 30, 45, 60] + [0, 0, 0] * (count == 1)),
        initial_delay_seconds=rng.choice([0, 0, 7, 60]),
        failure_limit=rng.choice([-1, 0, 1, 3, 5]),
        inconclusive_limit=rng.choice([0, 1, 5]),
        consecutive_error_limit=rng.choice([0, 1, 4, 4, 12]),
        consecutive_success_limit=rng.choice([0, 0, 1, 2, 3]),
        dry_run=rng.random() < 0.1,
        on_no_data=rng.choice([None, None, None, *OnNoData]),
        min_samples=rng.choice([None, None, 0, 2, count]),
        error_backoff_seconds=rng.choice([10, 10, 25, 90]),
        error_total_seconds=rng.choice([300, 300, 30]),
    )
    step = rng.choice([15, 20, 30, 30, 60])
    length = 1800
    if kind == "sequential":
        queries = {"errors": "errors", "requests": "requests"}
        metric = evolve(metric, query={"queries": queries}, sequential_test=SequentialTest(0.01, 0.05, 0.05))
        most = rng.choice([1, 3, 5])
        errors = draw_samples(rng, step, length, lambda: float(rng.randint(0, most)))
        requests = {time: rng.choice([0.0, 40.0, 60.0, 60.0, 90.0, 90.0, 400.0]) for time in errors}
        return Case(metric, {"errors": [errors], "requests": [requests]}, step)
    if kind == "comparison":
        metric = evolve(metric, comparison=Comparison(rng.choice(list(Direction)), rng.choice([0, 0.25]), 0.8))
    columns = [draw_samples(rng, step, length, lambda: float(rng.randint(0, 10))) for _ in range(rng.choice([1, 1, 2]))]
    return Case(metric, {"": columns}, step)


def measured(case, time, shift):
    """Return the value that a measurement reads, or None for no data."""
    fields = {}
    for name, columns in case.fields.items():
        newest = [(max(at for at in column if at <= time), column) for column in columns]
        fields[name] = [column[at] for at, column in newest if time - at <= 300]
    if not any(fields.values()):
        return None
    if "" in fields:
        return [value + shift for value in fields[""]]
    (errors,), (requests,) = fields.values()
    if shift and requests and math.isfinite(errors + requests):
        fields["errors"] = [min(1, max(0, errors / requests + shift / 100)) * requests]
    return fields


def engine_run(cases, start, shift):
    """Return the verdict of one run and its time. The first metric's values are shifted."""
    analysis = Analysis(tuple(case.metric for case in cases.values()))
    now = datetime.fromtimestamp(start, UTC)
    run = AnalysisRun("post", "new", 0, now)
    outcomes = []
    while True:
        progress = advance(analysis, run, outcomes, RunContext("new", "old"), now)
        run = progress.run
        if run.phase.is_terminal:
            return run.phase, now.timestamp()
        outcomes = []
        for task in progress.tasks:
            name, _, side = task.key.metric.partition("/")
            value = measured(cases[name], now.timestamp(), shift if name == "m0" and side != "active" else 0)
            empty = {"errors": [], "requests": []} if cases[name].metric.sequential_test else []
            outcomes.append(Outcome(task.key, now, now, encoded(value or empty), no_data=value is None))
        if not outcomes:
            now = progress.when


def recording_of(case):
    series = [
        TimeSeries(name, list(column), list(column.values()))
        for name, columns in case.fields.items()
        for column in columns
    ]
    return Recording(case.metric, MetricHistory(tuple(series)))


def check(seed, runs):
    rng = random.Random(seed)
    cases = {f"m{number}": draw_case(rng, f"m{number}") for number in range(rng.choice([1, 1, 1, 2, 3]))}
    shift = rng.choice([0, 0, 1, 2, -2, 3])
    amount = shift / 100 if cases["m0"].metric.sequential_test else shift
    step = rng.choice([None, None, 13_000_000])
    replay = AnalysisReplay("post", [recording_of(case) for case in cases.values()], None, step, [])
    regressions = {"m0": Regression("", "+", amount)} if shift else {}
    quiet = ProgressReporter(None, 1)
    endings = replay.combined({name: replay.endings(name, regressions.get(name), quiet) for name in cases})
    phases = Counter()
    for index in rng.sample(range(len(replay.starts)), min(runs, len(replay.starts))):
        phase, time = engine_run(cases, replay.starts[index] / 1e6, shift)
        assert endings.phases[index] is phase, (seed, index)
        assert phase is AnalysisPhase.SUCCESSFUL or endings.times[index] / 1e6 == time, (seed, index)
        phases[phase] += 1
    return phases


@pytest.mark.search
def test_each_run_ends_with_the_engines_verdict_at_the_engines_time():
    phases = sum((check(seed, 4) for seed in range(30)), Counter())

    assert len(phases) == 4, "the cases must reach every verdict"


@pytest.mark.parametrize("requests", [100.0, 400.0, 700.0, 1000.0, 6000.0])
def test_a_score_that_reaches_its_limit_exactly_is_rounded_as_in_the_engine(requests):
    times = range(START, START + 900, 30)
    test = SequentialTest(0.01, 0.05)
    metric = Metric("m0", "prometheus", {}, count=9, interval_seconds=30, sequential_test=test)
    columns = {"errors": [dict.fromkeys(times, requests / 20)], "requests": [dict.fromkeys(times, requests)]}
    case = Case(metric, columns, 30)
    replay = AnalysisReplay("post", [recording_of(case)], None, None, [])

    endings = replay.endings("m0", None, ProgressReporter(None, 1))

    delays = {(time - start) / 1e6 for start, time in zip(replay.starts, endings.times, strict=True)}
    assert delays == {engine_run({"m0": case}, START, 0)[1] - START}


@pytest.mark.property
@given(st.lists(st.tuples(st.sampled_from([0, 0, 0, 0.5, 2, math.nan]), st.integers(0, 90)), min_size=10, max_size=18))
@example([(0, 50)] * 6 + [(2, 50)] * 6)
def test_a_sequential_test_with_few_requests_ends_as_in_the_engine(counts):
    times = range(START, START + 30 * len(counts), 30)
    metric = Metric("m0", "prometheus", {}, count=5, interval_seconds=30, sequential_test=SequentialTest(0.01, 0.05))
    errors, requests = (dict(zip(times, map(float, column), strict=True)) for column in zip(*counts, strict=True))
    case = Case(metric, {"errors": [errors], "requests": [requests]}, 30)
    replay = AnalysisReplay("post", [recording_of(case)], None, None, [])

    endings = replay.endings("m0", None, ProgressReporter(None, 1))

    assert list(endings.phases) == [engine_run({"m0": case}, start / 1e6, 0)[0] for start in replay.starts]


@pytest.mark.nightly
def test_each_run_ends_as_in_the_engine_for_many_more_policies():
    for seed in range(30, 250):
        check(seed, 6)
