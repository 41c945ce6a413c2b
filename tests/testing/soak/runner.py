"""Run a soak test: many random simulations, one per seed, in parallel processes until a run count or time limit."""

from __future__ import annotations

import gc
import itertools
import math
import multiprocessing
import time
from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, ProcessPoolExecutor, wait
from typing import Final

from attrs import define, field, frozen

from tests.testing.soak.draw import draw_scenario
from tests.testing.soak.scenario import SoakFailure, play_and_check

BATCH: Final = 10
"""The number of runs that are sent to a worker process at a time."""
PROGRESS_EVERY_S: Final = 5.0
"""The interval between progress reports, in seconds."""


@frozen
class SoakRun:
    """The result of one random simulation in a soak test.

    `virtual_s` is the simulated time and `cpu_s` the CPU time, both in seconds. `moments` is the number of entries in
    the simulation's log. `found` is the failure, or None if the run passed.
    """

    seed: int
    virtual_s: float
    cpu_s: float
    moments: int
    found: SoakFailure | None


@define
class SoakProgress:
    """Running totals of a soak test: runs, simulated time, CPU time, elapsed time, and the runs that failed."""

    runs: int = 0
    virtual_s: float = 0.0
    cpu_s: float = 0.0
    seconds: float = 0.0
    broken: list[SoakRun] = field(factory=list[SoakRun])

    def add(self, result: SoakRun) -> None:
        """Add a finished run to the totals."""
        self.runs += 1
        self.virtual_s += result.virtual_s
        self.cpu_s += result.cpu_s
        if result.found is not None:
            self.broken.append(result)


def run(seed: int) -> SoakRun:
    """Generate, simulate and check the scenario for a seed. An exception in the engine is returned as a failure."""
    began_s = time.process_time()
    trace, failure = play_and_check(draw_scenario(seed))
    moments = trace.moments if trace else []
    virtual_s = moments[-1].at_s if moments else 0.0
    return SoakRun(seed, virtual_s, time.process_time() - began_s, len(moments), failure)


def soak(
    first: int, runs: int | None, seconds: float | None, processes: int, report: Callable[[SoakProgress], None]
) -> SoakProgress:
    """Run one random simulation for each seed, counting up from the seed `first`, and return the totals.

    Stops after `runs` simulations or `seconds` seconds. None means no limit. Calls `report` with the totals so far
    every few seconds. If `processes` is 1, everything runs in the current process.
    """
    began_s = reported_s = time.monotonic()
    batches = _batches(first, runs, math.inf if seconds is None else began_s + seconds)
    progress = SoakProgress()
    for done in _on_processes(batches, processes) if processes > 1 else map(_run_all, batches):
        for result in done:
            progress.add(result)
        progress.seconds = time.monotonic() - began_s
        if time.monotonic() - reported_s >= PROGRESS_EVERY_S:
            reported_s = time.monotonic()
            report(progress)
    return progress


def _batches(first: int, runs: int | None, until_s: float) -> Iterator[list[int]]:
    seeds = itertools.count(first) if runs is None else iter(range(first, first + runs))
    while time.monotonic() < until_s and (batch := list(itertools.islice(seeds, BATCH))):
        yield batch


def _run_all(seeds: list[int]) -> list[SoakRun]:
    return [run(seed) for seed in seeds]


def _on_processes(batches: Iterator[list[int]], processes: int) -> Iterator[list[SoakRun]]:
    """Run batches of seeds in a process pool, and yield the results of each batch as it finishes.

    At most two batches per process are submitted at a time.
    """
    context = multiprocessing.get_context("spawn")
    with ProcessPoolExecutor(processes, context, initializer=_collect_garbage_seldom) as pool:
        running = {pool.submit(_run_all, batch) for batch in itertools.islice(batches, 2 * processes)}
        while running:
            done, running = wait(running, return_when=FIRST_COMPLETED)
            running |= {pool.submit(_run_all, batch) for batch in itertools.islice(batches, len(done))}
            for future in done:
                yield future.result()


def _collect_garbage_seldom() -> None:
    """Make garbage collection rare in a worker process, to save CPU time.

    Most objects of a simulation live until it ends, so frequent collections would free nothing.
    """
    gc.set_threshold(200_000, 20, 20)
