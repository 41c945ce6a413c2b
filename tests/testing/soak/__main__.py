"""Run the soak test from the command line, and print the invariant violations that it finds.

python -m tests.testing.soak --seconds 600        run for 600 seconds
python -m tests.testing.soak --runs 10000         run 10,000 scenarios
python -m tests.testing.soak --replay 1234        run only this seed, and print its scenario and any violation
"""

from __future__ import annotations

import argparse
import sys
import time

from tests.testing.soak.draw import draw_scenario
from tests.testing.soak.reproducer import failure_context, scenario_source
from tests.testing.soak.runner import SoakProgress, soak
from tests.testing.soak.scenario import SoakFailure, play_and_check
from tests.testing.soak.shrink import shrink

SHOWN_MAX = 5
"""The maximum number of failed runs to shrink and print in full. The others get one line each."""


def main(arguments: list[str] | None = None) -> int:
    """Run the soak test. Return 1 if an invariant was violated, after printing the scenario, and 0 otherwise."""
    options = _parse_options(arguments)
    if options.replay is not None:
        failure = play_and_check(draw_scenario(options.replay))[1]
        if failure is None:
            _print(*scenario_source(draw_scenario(options.replay)), "no violation")
        else:
            _print_failure(options.replay, failure)
        return 1 if failure else 0
    first = options.seed if options.seed is not None else int(time.time()) * 1_000_000
    runs = options.runs if options.runs or options.seconds else 1000
    done = soak(first, runs, options.seconds, options.processes, _print_progress)
    _print(_summary(done, first))
    for number, run in enumerate(sorted(done.broken, key=lambda run: run.seed)):
        if run.found is not None and number < SHOWN_MAX:
            _print_failure(run.seed, run.found)
        elif run.found is not None:
            _print(f"seed {run.seed}: {run.found.sentence}")
    return 1 if done.broken else 0


def _parse_options(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.testing.soak", description="Simulate random releases with random faults."
    )
    parser.add_argument("--seconds", type=float, help="stop starting new runs after this many seconds")
    parser.add_argument("--runs", type=int, help="number of runs (default: 1000, unless --seconds is given)")
    parser.add_argument("--seed", type=int, help="seed of the first run; later runs use consecutive seeds")
    parser.add_argument("--processes", type=int, default=2, help="number of processes (default: 2)")
    parser.add_argument("--replay", type=int, metavar="SEED", help="run only this seed, and print it in full")
    return parser.parse_args(arguments)


def _print_progress(progress: SoakProgress) -> None:
    _print(_figures(progress) + (f", {len(progress.broken)} failed" if progress.broken else ""))


def _summary(done: SoakProgress, first: int) -> str:
    failed = len(done.broken)
    verdict = f"{failed} {'run' if failed == 1 else 'runs'} violated an invariant" if failed else "no violation"
    return f"{_figures(done)}, {done.cpu_s:,.0f} s of CPU, seeds from {first}: {verdict}"


def _figures(progress: SoakProgress) -> str:
    rate = progress.runs / max(progress.seconds, 0.001)
    hours = progress.virtual_s / 3600
    return f"{progress.runs:>7,} runs, {hours:>8,.0f} virtual hours, {progress.seconds:6.1f} s, {rate:5.1f} runs/s"


def _print_failure(seed: int, failure: SoakFailure) -> None:
    """Shrink a failed run, and print the smallest scenario that violates the same invariant."""
    _print("", f"seed {seed}: {failure.sentence}", "shrinking...")
    scenario, broken = shrink(draw_scenario(seed), failure)
    _print(*scenario_source(scenario), broken.sentence, *failure_context(play_and_check(scenario)[0], broken))


def _print(*lines: str) -> None:
    sys.stdout.write("".join(f"{line}\n" for line in lines))
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
