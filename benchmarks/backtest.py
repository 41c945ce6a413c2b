"""Benchmark a backtest of three metrics at 30-second steps, compared with the engine's `advance` on the same runs."""

from __future__ import annotations

import multiprocessing
import random
import resource
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

from bluegreen.core.analysis.run import RunContext, advance
from bluegreen.core.runs import AnalysisRun
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Analysis, Metric, RevisionId
from bluegreen.testing.backtest import backtest

START = 1_767_225_600
STEP_S = 30
ENGINE_MEASUREMENTS = 6000
"""The engine is timed on about this many measurements, because it would need minutes or hours for all runs."""
METRICS = {
    "latency": ("result[0] < 300", 200.0, 30.0),
    "errors": ("result[0] <= 0.02", 0.01, 0.003),
    "success": ("isNaN(result[0]) || result[0] * 100 >= 97", 0.985, 0.0045),
}
"""The success condition of each metric, and the mean and standard deviation of its values."""


def _analysis(count: int) -> Analysis:
    settings = {"count": count, "interval_seconds": STEP_S, "failure_limit": 1 + count // 200}
    return Analysis(
        tuple(Metric(name, "prometheus", {"query": name}, METRICS[name][0], **settings) for name in METRICS)
    )


def _values(name: str, days: int) -> list[float]:
    rng = random.Random(name)
    return [rng.gauss(*METRICS[name][1:]) for _ in range(days * 86400 // STEP_S)]


def _backtest(days: int, count: int) -> tuple[int, Counter[str], float]:
    """Return the number of runs, the CPU seconds of each stage, and the peak memory of the process in MB."""
    with tempfile.TemporaryDirectory() as folder:
        files = {name: Path(folder, f"{name}.csv") for name in METRICS}
        for name, path in files.items():
            times = (datetime.fromtimestamp(START + index * STEP_S, UTC) for index in range(days * 86400 // STEP_S))
            rows = (
                f"{at:%Y-%m-%dT%H:%M:%SZ},{value!r}\n" for at, value in zip(times, _values(name, days), strict=True)
            )
            path.write_text("".join(["timestamp,value\n", *rows]))
        marks = [("Reading", time.process_time())]
        result = backtest(
            _analysis(count),
            data=files,
            on_progress=lambda _done, _total, text: marks.append((text.split()[0], time.process_time())),
        )
    stages = Counter[str]()
    for (stage, began), (_, ended) in zip(marks, marks[1:], strict=False):  # noqa: RUF007
        stages[stage] += ended - began
    return result.analyses[0].runs, stages, resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


def _engine_seconds_per_run(days: int, count: int) -> float:
    analysis = _analysis(count)
    values = {name: _values(name, days) for name in METRICS}
    context = RunContext(RevisionId("new"))
    runs = max(1, ENGINE_MEASUREMENTS // (count * len(METRICS)))
    began = time.process_time()
    for number in range(runs):
        now = datetime.fromtimestamp(START + number * count * STEP_S, UTC)
        progress = advance(analysis, AnalysisRun("post", context.revision, 0, now), (), context, now)
        while not progress.run.phase.is_terminal:
            index = int(now.timestamp() - START) // STEP_S
            outcomes = [Outcome(task.key, now, now, [values[task.key.metric][index]]) for task in progress.tasks]
            now = now if outcomes else progress.when or now
            progress = advance(analysis, progress.run, outcomes, context, now)
    return (time.process_time() - began) / runs


def main() -> None:
    """Print the CPU time and memory for 7, 14 and 28 days, and for a large `count`. Each runs in a new process."""
    for days, count in ((7, 10), (14, 10), (28, 10), (14, 1000)):
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as process:
            runs, stages, memory_mb = process.submit(_backtest, days, count).result()
        one_pass_s = stages["Reading"] + stages["Replaying"]
        engine_s = runs * _engine_seconds_per_run(days, count)
        print(
            f"{days} days, count {count}, {runs:,} runs: one pass {one_pass_s:.1f} s "
            f"({stages['Reading']:.1f} s for the CSV files), {engine_s / one_pass_s:,.0f} x as fast as the engine; "
            f"smallest regressions {stages['Searching']:.1f} s more; {memory_mb:.0f} MB",
            flush=True,
        )
