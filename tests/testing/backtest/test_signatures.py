"""A cached verdict is the verdict that `judge` gives for that very sample, whatever the condition is."""

import random

import pytest

from bluegreen.core.analysis.measurement import judge
from bluegreen.core.conditions import ConditionError, compiled
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Metric
from bluegreen.testing.backtest.judging import EPOCH, Judge, Verdicts, _bits
from bluegreen.testing.backtest.recording import SECOND, Recording
from bluegreen.testing.history.series import MetricHistory, TimeSeries

NUMBERS = [
    *("result[0]", "result[0]", "result[0]", "result[1]", "result[len(result) - 1]", "1", "2", "0.5", "-1"),
    *("sum(result)", "mean(result)", "median(result)", "min(result)", "max(result)", "len(result)"),
    *("count(result, # > 0 && # < 2)", "sum(result, # * 2)", "count(result, # == 1 || # < 0)"),
]
OPERATIONS = ["(N + N)", "(N - N)", "(N * N)", "(N / N)", "(-N)", "abs(N)", "int(N)", "max(N, N)", "(C ? N : N)"]
TESTS = ["C", "C", "C", "(T && T)", "(T || T)", "!(T)", "all(result, # < N)", "one(result, # >= N)", "!isNaN(N)"]


def expanded(rng, text, depth=0):
    choices = {
        "N": NUMBERS + OPERATIONS * (depth < 4),
        "C": [f"N {operator} N" for operator in ("<", "<=", ">", ">=", "==", "!=")],
        "T": TESTS if depth < 2 else ["C"],
    }
    parts = text.replace("isNaN", "$")
    return "".join(
        expanded(rng, rng.choice(choices[part]), depth + 1) if part in choices else part for part in parts
    ).replace("$", "isNaN")


def check(seed):
    rng = random.Random(seed)
    condition = expanded(rng, "T")
    try:
        compiled(condition)
    except ConditionError:
        return
    metric = Metric("m", "prometheus", {"query": "up"}, condition)
    times = range(25)
    columns = [[rng.randint(-6, 8) / 2 for _ in times] for _ in range(rng.choice([1, 1, 2, 3]))]
    history = MetricHistory(tuple(TimeSeries("", times, column) for column in columns))

    cached, _ = Verdicts(Judge(Recording(metric, history)), None).at(range(0, len(times) * SECOND, SECOND))

    for bits, *row in zip(cached, *columns, strict=True):
        assert bits == _bits(judge(metric, Outcome(Key("new", 0, "post"), EPOCH, EPOCH, row))), (condition, row)


@pytest.mark.nightly
@pytest.mark.parametrize("seeds", [range(15), pytest.param(range(15, 200), marks=pytest.mark.search)])
def test_cached_verdicts_are_those_of_judge_for_random_conditions(seeds):
    for seed in seeds:
        check(seed)
