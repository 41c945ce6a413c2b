"""The rollback rates of a threshold and of the sequential test, simulated with the real analysis code.

The expected figures come from an independent simulation of the same formulas. Run this module to print the table in
docs/reference/analysis.md.
"""

import math
import random
import statistics
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple

import pytest

from bluegreen.core.analysis import judge
from bluegreen.core.analysis.verdict import add_measurement
from bluegreen.core.runs import AnalysisPhase, MetricResult
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Metric, SequentialTest

RUNS = 2000
COUNT = 30
THRESHOLD = Metric("errors", "web", {}, "result[0] < 0.05", count=COUNT, interval_seconds=20, failure_limit=1)
SEQUENTIAL = Metric("errors", "web", count=COUNT, interval_seconds=20, sequential_test=SequentialTest(0.01, 0.05, 0.01))
KEY = Key("v2", 1, "post")
AT = datetime(2026, 1, 1, tzinfo=UTC)


class Row(NamedTuple):
    rate: float
    requests: int
    bursty: bool
    rolled_back: tuple[float, float]
    """By the threshold, and by the sequential test. `medians` are the measurements until the rollback."""
    medians: tuple[int, int] | None = None


TABLE = [
    Row(0.01, 20, False, (0.98, 0.001)),
    Row(0.01, 60, False, (0.14, 0.001)),
    Row(0.01, 60, True, (0.36, 0.035)),
    Row(0.01, 600, True, (0.012, 0.002)),
    Row(0.05, 20, False, (1, 0.995), (3, 9)),
    Row(0.05, 60, False, (1, 1), (3, 4)),
    Row(0.05, 600, False, (1, 1), (3, 4)),
    Row(1, 60, False, (1, 1), (2, 1)),
]


def errors_in(row, rng):
    """Draw from the binomial distribution, by skipping the geometric runs of successful requests."""
    rate = row.rate * (math.exp(0.7 * rng.gauss() - 0.7**2 / 2) if row.bursty else 1)
    if rate >= 1:
        return row.requests
    errors = position = 0
    while (position := position + int(math.log(1 - rng.random()) / math.log1p(-rate)) + 1) <= row.requests:
        errors += 1
    return errors


@cache
def judged_ratio(ratio):
    return judge(THRESHOLD, Outcome(KEY, AT, AT, [ratio]))


def judge_quickly(metric, outcome):
    """Evaluate the threshold's condition once for each distinct value, which is most of the work otherwise."""
    return judged_ratio(outcome.value[0]) if metric is THRESHOLD else judge(metric, outcome)


def rollbacks(metric, row):
    """Return the number of measurements of each run that failed."""
    rng = random.Random(f"{row.rate} {row.requests} {row.bursty}")
    taken = []
    for _ in range(RUNS):
        result = MetricResult(metric.name)
        for errors in [errors_in(row, rng) for _ in range(COUNT)]:
            value = {"errors": errors, "requests": row.requests} if metric.sequential_test else [errors / row.requests]
            result = add_measurement(metric, result, Outcome(KEY, AT, AT, value))
            if result.phase.is_terminal:
                break
        assert result.phase in (AnalysisPhase.SUCCESSFUL, AnalysisPhase.FAILED)
        taken += [result.taken] * (result.phase is AnalysisPhase.FAILED)
    return taken


@pytest.mark.sampled("1% of 60-threshold", "5% of 60-sequential")
@pytest.mark.sampled("1% of 60-threshold", "1% of 20-sequential", "5% of 60-sequential")
@pytest.mark.search
@pytest.mark.parametrize("column", [0, 1], ids=["threshold", "sequential"])
@pytest.mark.parametrize("row", TABLE, ids=lambda row: f"{row.rate:.0%} of {row.requests}" + " bursty" * row.bursty)
def test_rollback_rates_are_within_three_standard_errors_or_one_point(row, column, monkeypatch):
    monkeypatch.setitem(add_measurement.__globals__, "judge", judge_quickly)
    taken = rollbacks((THRESHOLD, SEQUENTIAL)[column], row)
    expected = row.rolled_back[column]
    assert len(taken) / RUNS == pytest.approx(expected, abs=max(3 * math.sqrt(expected * (1 - expected) / RUNS), 0.01))
    if row.medians:
        assert statistics.median(taken) == row.medians[column]


if __name__ == "__main__":
    for each in TABLE:
        both = [rollbacks(metric, each) for metric in (THRESHOLD, SEQUENTIAL)]
        rates = " | ".join(f"{len(taken) / RUNS:.1%}" for taken in both)
        medians = " and ".join(f"{statistics.median(taken):g}" for taken in both) if each.medians else ""
        print(f"| {each.rate:.0%}{', bursty' * each.bursty} | {each.requests} | {rates} | {medians} |")  # noqa: T201
