"""The rollback rates of a threshold and of the sequential test, simulated with the real analysis code.

The number of requests varies around its mean. The expected figures were computed without bluegreen, from sums over the
Poisson and binomial distributions. Run this module to print the table in docs/reference/analysis.md.
"""

import math
import random
import statistics
from datetime import UTC, datetime
from functools import cache
from typing import NamedTuple

import pytest

from bluegreen.core.analysis.measurement import judge
from bluegreen.core.analysis.verdict import add_measurement
from bluegreen.core.runs import AnalysisPhase, MetricResult
from bluegreen.core.snapshot import Key, Outcome
from bluegreen.core.spec import Metric, SequentialTest
from bluegreen.testing.simulator.metric_values import Errors, drawn_counts

RUNS = 2000
TABLE_RUNS = 10_000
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
    Row(0.01, 20, False, (0.804, 0.001)),
    Row(0.01, 60, False, (0.047, 0.001)),
    Row(0.01, 60, True, (0.187, 0.037)),
    Row(0.01, 600, True, (0.011, 0.006)),
    Row(0.05, 20, False, (1, 0.992), (4, 9)),
    Row(0.05, 60, False, (1, 1), (4, 4)),
    Row(0.05, 600, False, (1, 1), (4, 4)),
    Row(1, 60, False, (1, 1), (2, 1)),
]


@cache
def judged_ratio(ratio):
    return judge(THRESHOLD, Outcome(KEY, AT, AT, [ratio]))


def judge_quickly(metric, outcome):
    """Evaluate the threshold's condition once for each distinct value, which is most of the work otherwise."""
    return judged_ratio(outcome.value[0]) if metric is THRESHOLD else judge(metric, outcome)


def endings(metric, row, runs=RUNS):
    """Return the number of measurements of each run that failed, and the share of runs that were inconclusive."""
    traffic = Errors(row.rate, row.requests, burstiness=0.7 * row.bursty)
    rng = random.Random(f"{row.rate} {row.requests} {row.bursty}")
    taken = []
    inconclusive = 0
    for _ in range(runs):
        result = MetricResult(metric.name)
        while not result.phase.is_terminal:
            errors, requests = drawn_counts(traffic, 1, rng, fixed_rate=False)
            value = {"errors": errors, "requests": requests} if metric.sequential_test else [errors / requests]
            result = add_measurement(metric, result, Outcome(KEY, AT, AT, value))
        inconclusive += result.phase is AnalysisPhase.INCONCLUSIVE
        taken += [result.taken] * (result.phase is AnalysisPhase.FAILED)
    return taken, inconclusive / runs


@pytest.mark.sampled("1% of 60-threshold", "5% of 60-sequential")
@pytest.mark.sampled("1% of 60-threshold", "1% of 20-sequential", "5% of 60-sequential")
@pytest.mark.parametrize("column", [0, 1], ids=["threshold", "sequential"])
@pytest.mark.parametrize("row", TABLE, ids=lambda row: f"{row.rate:.0%} of {row.requests}" + " bursty" * row.bursty)
def test_rollback_rates_are_within_three_standard_errors_or_one_point(row, column, monkeypatch):
    monkeypatch.setitem(add_measurement.__globals__, "judge", judge_quickly)
    taken, inconclusive = endings((THRESHOLD, SEQUENTIAL)[column], row)
    assert inconclusive < 0.002
    expected = row.rolled_back[column]
    assert len(taken) / RUNS == pytest.approx(expected, abs=max(3 * math.sqrt(expected * (1 - expected) / RUNS), 0.01))
    if row.medians:
        # The median itself is unstable: in some rows, 49% of the runs have ended one measurement earlier.
        quantiles = statistics.quantiles(taken, n=25)
        assert quantiles[11] <= row.medians[column] <= quantiles[12]


if __name__ == "__main__":
    add_measurement.__globals__["judge"] = judge_quickly
    for each in TABLE:
        both = [endings(metric, each, TABLE_RUNS)[0] for metric in (THRESHOLD, SEQUENTIAL)]
        rates = " | ".join(f"{len(taken) / TABLE_RUNS:.1%}" for taken in both)
        medians = " and ".join(f"{statistics.median(taken):g}" for taken in both) if each.medians else ""
        print(f"| {each.rate:.0%}{', bursty' * each.bursty} | {each.requests} | {rates} | {medians} |")  # noqa: T201
