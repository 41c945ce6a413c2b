"""Searches a rollout of two layers from the command line, and prints what it finds.

python -m bluegreen.testing.explorer                  a million states, shared among three beginnings
python -m bluegreen.testing.explorer --drafts         the same, with the controller's decisions on its cache
python -m bluegreen.testing.explorer --diagram        writes the phase diagram into the docs

The rollout has a gate before its promotion and one after, and a person may abort it.
"""

from __future__ import annotations

import argparse
import sys
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

from bluegreen.core.gates import Stage
from bluegreen.core.spec import BlueGreen, Rollout, RolloutPolicy, RouterSpec
from bluegreen.testing.explorer.bounds import BEGINS, COMMANDS, FAULTS, Check, Scope
from bluegreen.testing.explorer.phase_diagram import update_diagram
from bluegreen.testing.explorer.search import Explored, Search, SearchProgress

PAGE = Path("docs/how-it-decides.md")
CHECKS = (Check("before"), Check("after", Stage.POST_PROMOTION))


def two_layers(replicas: int = 1, gates: tuple[Check, ...] = ()) -> Rollout:
    """A rollout on two layers; its delays are half a minute and a minute, so that few ages have to be told apart."""
    strategy = BlueGreen(active_service="shop", scale_down_delay_seconds=30, abort_scale_down_delay_seconds=30)
    layers = (RouterSpec(name="edge"), RouterSpec(name="mesh"))
    policy = RolloutPolicy(routers=layers, layer_deadline_seconds=60, settle_seconds=0, drain_min_seconds=0)
    return Rollout("shop", strategy, replicas=replicas, progress_deadline_seconds=60, policy=policy, gates=gates)


def main(arguments: list[str] | None = None) -> int:
    """Runs it. 1 when an invariant is broken, and the path there is printed; else 0."""
    options = _options(arguments)
    if options.diagram:
        options.diagram.write_text(update_diagram(options.diagram.read_text()))
        return 0
    return 1 if any(found.violation for found in search_all(options)) else 0


def search_all(options: argparse.Namespace) -> list[Explored]:
    """A search for each beginning, the last first: it is the smallest, and what it leaves over the others get."""
    all_found: list[Explored] = []
    left = options.states
    begins = [one for one in reversed(BEGINS) if options.begins in (one, "all")]
    for number, one in enumerate(begins):
        limit = left and -(-left // (len(begins) - number))
        scope = Scope(
            two_layers(options.replicas, CHECKS),
            engines=options.engines,
            commands=tuple(options.commands),
            begins=one,
            drafts=options.drafts,
            **{name: getattr(options, name) for name in FAULTS},
        )
        found = Search(scope).run(limit or None, options.seconds and options.seconds / len(begins), _print_progress)
        all_found.append(found)
        left = left and max(1, left - found.states)
        _print(f"{one + ':':<10} {_summary([found])}")
        if found.violation:
            _print(found.violation.script())
            return all_found
    for line in _coverage(all_found):
        _print(line)
    _print(f"{'in all:':<10} {_summary(all_found)}")
    return all_found


def _options(arguments: list[str] | None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="python -m bluegreen.testing.explorer", description="bounded model checking: every interleaving"
    )
    parser.add_argument("--states", type=int, default=1_000_000, help="end after so many; 0: when all were seen")
    parser.add_argument("--seconds", type=float, help="end after so long")
    for name, default in {"engines": 2, "replicas": 1, **dict.fromkeys(FAULTS, 1)}.items():
        parser.add_argument(f"--{name.replace('_', '-')}", type=int, default=default)
    parser.add_argument("--commands", nargs="*", choices=COMMANDS, default=["abort"], help="by people, once each")
    parser.add_argument("--begins", choices=(*BEGINS, "all"), default="all", help="where the search begins")
    parser.add_argument("--drafts", action="store_true", help="engines also decide on a cache, as the controller's do")
    parser.add_argument("--diagram", nargs="?", type=Path, const=PAGE, help="write the phase diagram into this page")
    return parser.parse_args(arguments)


def _print_progress(progress: SearchProgress) -> None:
    rate = progress.states / max(progress.seconds, 0.001)
    _print(
        f"{progress.states:>10,} states, {progress.done:>10,} expanded, {progress.worlds:>8,} worlds,"
        f" depth {progress.depth:>3}, {progress.seconds:6.1f} s, {rate:,.0f} states/s"
    )


def _coverage(all_found: Iterable[Explored]) -> list[str]:
    """What was met in all searches; about what has a 0 they say nothing."""
    total = Counter[str]()
    for found in all_found:
        total.update(found.exercised)  # a 0 is kept
    return [f"  {name:<46} {count:>9,}" for name, count in total.items()]


def _summary(all_found: list[Explored]) -> str:
    verdict = "an invariant is broken" if any(one.violation for one in all_found) else "no violation"
    ending = "all of them" if all(one.complete for one in all_found) else "and there are more"
    states, worlds, decisions = (
        sum(getattr(one, name) for one in all_found) for name in ("states", "worlds", "decisions")
    )
    return (
        f"{states:,} states ({ending}), {worlds:,} worlds, {decisions:,} decisions,"
        f" depth {max(one.depth for one in all_found)}, {sum(one.seconds for one in all_found):.1f} s: {verdict}"
    )


def _print(line: str) -> None:
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


if __name__ == "__main__":
    sys.exit(main())
