"""Benchmark the steps per second of a running analysis with five metrics, with and without new measurements."""

from __future__ import annotations

import time
from collections.abc import Callable
from datetime import UTC, datetime, timedelta

from bluegreen.core.analysis.comparison import compare
from bluegreen.core.analysis.run import RunContext, advance, definition_of
from bluegreen.core.conditions import compiled
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, Comparison, Metric, RevisionId

NOW = datetime(2026, 1, 1, tzinfo=UTC)
CONTEXT = RunContext(RevisionId("new"), RevisionId("old"))
SECONDS = 2.0


def _rate(work: Callable[[], object]) -> float:
    """Return calls per second: the best of three runs, each lasting a third of `SECONDS`."""
    best = 0.0
    for _ in range(3):
        count = 0
        began = time.perf_counter()
        while (elapsed := time.perf_counter() - began) < SECONDS / 3:
            for _ in range(10):
                work()
            count += 10
        best = max(best, count / elapsed)
    return best


def _outcomes(analysis: Analysis, run: AnalysisRun, now: datetime) -> tuple[Outcome, ...]:
    tasks = advance(analysis, run, (), CONTEXT, now).tasks
    return tuple(Outcome(task.key, now, now, [0.995]) for task in tasks)


def main() -> None:
    """Print the rates of both kinds of step, and the rate of comparisons with the largest sample size."""
    analysis = Analysis(
        tuple(
            Metric(f"metric-{number}", "told", {"query": "up"}, "result[0] >= 0.99", count=20, interval_seconds=30)
            for number in range(5)
        )
    )
    run = AnalysisRun("pre", CONTEXT.revision, 1, NOW, definition=definition_of(analysis))
    now = NOW
    for _ in range(10):
        run = advance(analysis, run, _outcomes(analysis, run, now), CONTEXT, now).run
        now += timedelta(seconds=30)
    outcomes = _outcomes(analysis, run, now)
    assert len(outcomes) == len(analysis.metrics)
    idle = _rate(lambda: advance(analysis, run, (), CONTEXT, now))
    busy = _rate(lambda: advance(analysis, run, outcomes, CONTEXT, now))
    condition = compiled("result[0] >= 0.99")
    evaluating = _rate(lambda: [condition.evaluate({"result": [0.995], "labels": None}) for _ in outcomes])
    print(
        f"5 metrics in mid-run: {idle:,.0f} steps/s; {busy:,.0f} steps/s that process 5 measurements, "
        f"{busy / evaluating:.2f} x the rate of evaluating their 5 conditions"
    )
    values = [float(number % 37) for number in range(200)]
    compared = _rate(lambda: compare([value + 1 for value in values], values, Comparison()))
    print(f"200 values for each revision: {compared:,.0f} comparisons/s")
