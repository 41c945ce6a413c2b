"""Run the explorer on a rollout with two routers, and print the results.

python -m tests.testing.explorer              search a million states, shared among three starting points
python -m tests.testing.explorer --drafts     the same, including the controller's decisions from its cache
python -m tests.testing.explorer --bad-days   search quotas, deleted revisions, lost records and readiness gates
python -m tests.testing.explorer --pairs      search two rollouts together, of which one waits for the other
python -m tests.testing.explorer --diagram    write the table of phase transitions into the manual

The rollout has one gate before its promotion and one after it. An operator may abort it.
"""

from __future__ import annotations

import argparse
import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from attrs import evolve

from bluegreen.core.gates import Stage
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, RouterSpec
from bluegreen.testing.explorer.bounds import BEGINS, COMMANDS, FAULTS, Check, Scope
from bluegreen.testing.explorer.search import Explored, Search, SearchProgress
from tests.testing.explorer.pair_search import PairSearch
from tests.testing.explorer.phase_diagram import update_diagram
from tests.testing.explorer.scopes import bad_days, hooks_at_work, pairs, rollbacks

PAGE = Path("docs/explanation/lifecycle.md")
CHECKS = (Check("before"), Check("after", Stage.POST_PROMOTION))


def two_layers(replicas: int = 1, gates: tuple[Check, ...] = ()) -> Rollout:
    """Return a rollout with two routers. Its only delays are 30 s and 60 s, which keeps the state space small."""
    strategy = BlueGreen(active_service="shop", scale_down_delay_seconds=30, abort_scale_down_delay_seconds=30)
    layers = (RouterSpec(name="edge"), RouterSpec(name="mesh"))
    policy = RolloutPolicy(routers=layers, layer_deadline_seconds=60, settle_seconds=0, drain_min_seconds=0)
    return Rollout("shop", strategy, replicas=replicas, progress_deadline_seconds=60, policy=policy, gates=gates)


def main(arguments: list[str] | None = None) -> int:
    """Run the command. Return 1, after printing the counterexample, if an invariant is violated, and 0 otherwise."""
    options = _options(arguments)
    if options.diagram:
        options.diagram.write_text(update_diagram(options.diagram.read_text()))
        return 0
    if options.pairs:
        return search_pairs()
    results = search_bad_days(options) if options.bad_days else search_all(options)
    return 1 if any(result.violation for result in results) else 0


def search_pairs() -> int:
    """Run the large searches of two rollouts, each to its end. Return 1 at the first violation, and 0 otherwise."""
    for name, scope in pairs(large=True).items():
        result = PairSearch(scope).run()
        _print(f"{name}: {result}")
        if result.harm:
            return 1
    return 0


def search_bad_days(options: argparse.Namespace) -> list[Explored]:
    """Run a search for each kind of trouble in a cluster. Each gets an equal share of the states that are left."""
    results: list[Explored] = []
    scopes = hooks_at_work() | bad_days(options.engines) | rollbacks(options.engines)
    for number, (name, scope) in enumerate(scopes.items()):
        remaining = max(1, options.states - sum(result.states for result in results))
        limit = -(-remaining // (len(scopes) - number)) if options.states else None
        seconds = options.seconds and options.seconds / len(scopes)
        results.append(Search(evolve(scope, drafts=options.drafts)).run(limit, seconds))
        _print(f"{name}: {_summary(results[-1:])}")
        if results[-1].violation:
            _print(results[-1].violation.script())
    _print(f"total: {_summary(results)}")
    return results


def search_all(options: argparse.Namespace) -> list[Explored]:
    """Run a search from each starting point. The last is smallest, so it runs first and passes on its unused states."""
    results: list[Explored] = []
    remaining = options.states
    begins = [start for start in reversed(BEGINS) if options.begins in (start, "all")]
    for number, start in enumerate(begins):
        limit = remaining and -(-remaining // (len(begins) - number))
        scope = Scope(
            two_layers(options.replicas, CHECKS),
            engines=options.engines,
            commands=tuple(options.commands),
            begins=start,
            drafts=options.drafts,
            **{name: getattr(options, name) for name in FAULTS},
        )
        result = Search(scope).run(limit or None, options.seconds and options.seconds / len(begins), _print_progress)
        results.append(result)
        remaining = remaining and max(1, remaining - result.states)
        _print(f"{start + ':':<10} {_summary([result])}")
        if result.violation:
            _print(result.violation.script())
            return results
    for line in _coverage(results):
        _print(line)
    _print(f"{'total:':<10} {_summary(results)}")
    return results


def _options(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m tests.testing.explorer", description="Check the invariants in every interleaving of events."
    )
    parser.add_argument("--states", type=int, default=1_000_000, help="stop after this many states; 0 means no limit")
    parser.add_argument("--seconds", type=float, help="stop after this many seconds")
    for name, default in {"engines": 2, "replicas": 1, **dict.fromkeys(FAULTS, 1)}.items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=int, default=default)
    parser.add_argument(
        "--commands", nargs="*", choices=COMMANDS, default=["abort"], help="operator commands, once each"
    )
    parser.add_argument("--begins", choices=(*BEGINS, "all"), default="all", help="the starting point of the search")
    parser.add_argument("--drafts", action="store_true", help="also decide from a cache, as the controller does")
    parser.add_argument("--bad-days", action="store_true", help="search the scopes of `scopes.bad_days` instead")
    parser.add_argument("--pairs", action="store_true", help="search the large scopes of `scopes.pairs` instead")
    parser.add_argument(
        "--diagram", nargs="?", type=Path, const=PAGE, help="write the phase transitions into this page"
    )
    return parser.parse_args(arguments)


def _print_progress(progress: SearchProgress) -> None:
    rate = progress.states / max(progress.seconds, 0.001)
    _print(
        f"{progress.states:>10,} states, {progress.done:>10,} expanded, {progress.worlds:>8,} worlds,"
        f" depth {progress.depth:>3}, {progress.seconds:6.1f} s, {rate:,.0f} states/s"
    )


def _coverage(results: Iterable[Explored]) -> list[str]:
    """Return the combined coverage counts as lines. The searches prove nothing about a situation with a count of 0."""
    total = Counter[str]()
    for result in results:
        total.update(result.exercised)  # unlike `+=`, this keeps counts of 0
    return [f"  {name:<46} {count:>9,}" for name, count in total.items()]


def _summary(results: list[Explored]) -> str:
    verdict = "an invariant is broken" if any(result.violation for result in results) else "no violation"
    ending = "complete" if all(result.complete for result in results) else "incomplete"
    states, worlds, decisions = (
        sum(getattr(result, name) for result in results) for name in ("states", "worlds", "decisions")
    )
    return (
        f"{states:,} states ({ending}), {worlds:,} worlds, {decisions:,} decisions,"
        f" depth {max(result.depth for result in results)},"
        f" {sum(result.seconds for result in results):.1f} s: {verdict}"
    )


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
