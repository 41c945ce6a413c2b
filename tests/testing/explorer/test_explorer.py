"""The search itself: what it promises, that it finds what it should, and that it says it so that it can be replayed."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any
from unittest.mock import patch

import pytest

from bluegreen.core.decide.decision import Plan
from bluegreen.core.gates import Stage
from bluegreen.testing.explorer import explore
from bluegreen.testing.explorer.bounds import BEGINS, FAULTS, Check
from bluegreen.testing.explorer.search import SearchProgress
from tests.support.plants import plant
from tests.testing.explorer.__main__ import CHECKS, main, two_layers
from tests.testing.explorer.scopes import explored, quick, search

pytestmark = [pytest.mark.search, pytest.mark.property]

LINES = re.compile(
    r"engine [A-Z]|[A-Z] looks at (workloads|edge|mesh)( and (edge|mesh))*|[A-Z] saves|[A-Z] dies"
    r"|[A-Z] does (point (edge|mesh) at v\d|ensure v\d|scale v\d down|prepare edge|(measure|cancel) \w+)"
    r"|\w+ of [A-Z] says (yes|no|nothing)|(hide|show) (workloads|edge|mesh)"
    r"|check|(edge|mesh) needs no preparing|refuse (point edge|point mesh|ensure|scale down)"
    r"|pods of v\d (become ready|fail) \d|(edge|mesh) follows"
    r"|tick \d+s|promote( --full)?|abort|retry|apply v\d|somebody (points|scales|deletes) .+|#.*"
)
"""Every line of a script is one of these."""


@pytest.mark.timeout(240)
def test_fifty_thousand_states_with_one_fault_of_each_kind_break_no_promise() -> None:
    """One crash, one refused write, one hidden part and one outsider's edit; `make explore` goes on to a million."""
    told: list[SearchProgress] = []
    found = search(two_layers(), crashes=1, refusals=1, blind=1, outsiders=1).run(50_000, None, told.append, 0.0)
    assert found.violation is None, found.violation.script()
    assert found.states >= 50_000
    assert not found.complete
    assert [one.states for one in told] == sorted({one.states for one in told})


@pytest.mark.sampled("promoted")
@pytest.mark.timeout(240)
@pytest.mark.parametrize("begins", ["promoting", "promoted"])
def test_nor_do_those_that_begin_later(begins: str) -> None:
    found = explored(
        two_layers(),
        limit_states=15_000,
        begins=begins,
        crashes=1,
        refusals=1,
        blind=1,
        outsiders=1,
        commands=("abort",),
    )
    assert found.violation is None, found.violation.script()
    assert ("Healthy", "Degraded") in found.ways or begins == "promoting"


CHECKED = (Check(), Check("post", Stage.POST_PROMOTION))


@pytest.mark.sampled("pods", "a gate before", "a gate after", "prepared layers")
@pytest.mark.timeout(240)
@pytest.mark.parametrize(
    ("fields", "bounds"),
    [
        ({"gates": CHECKED[:1]}, {"commands": ("promote", "abort"), "crashes": 1}),
        ({"gates": CHECKED[1:]}, {"commands": ("abort",), "refusals": 1}),
        ({"preview_service": "preview"}, {"preview": True, "commands": ("abort",), "crashes": 1}),
        ({}, {"prepared": True, "commands": ("abort",)}),
        ({"replicas": 2}, {"pod_failures": 1, "outsiders": 1, "engines": 1}),
        ({}, {"templates": ("v2", "v3"), "commands": ("apply", "undo"), "engines": 1}),
    ],
    ids=["a gate before", "a gate after", "preview", "prepared layers", "pods", "three templates"],
)
def test_other_rollouts_break_no_promise_either(fields: dict[str, Any], bounds: dict[str, Any]) -> None:
    found = explored(quick(layers=("edge",), **fields), limit_states=6_000, **bounds)
    assert found.violation is None, found.violation.script()
    assert found.states > 100


# It bites.


def _gates_are_open(original: Callable[..., Any], plan: Plan, stage: Stage, *only: Any) -> Any:
    return None if stage is Stage.PRE_PROMOTION else original(plan, stage, *only)


def _what_is_asked_for_is_there(plan: Plan, revision: Any) -> int:
    return plan.rollout.replicas if revision in plan.revisions else 0


def _always_calm(original: Callable[..., Any], plan: Plan) -> bool:
    return plan.workloads is not None and plan.record.stable is not None


def _traffic_stays(original: Callable[..., Any], plan: Plan, *args: Any, **options: Any) -> None:
    return None


def _only_the_first_attempt(original: Callable[..., Any], plan: Plan) -> None:
    if plan.record.attempt < 2:
        original(plan)


Bug = Callable[[], AbstractContextManager[Any]]
BUGS: dict[str, tuple[Bug, dict[str, Any], dict[str, Any], str]] = {
    "what is asked for counts as available": (
        lambda: patch.object(Plan, "available", _what_is_asked_for_is_there),
        {"layers": ("edge",)},
        {"pod_failures": 1},
        "invariant 1: an engine pointed router edge at v2",
    ),
    "gates are not asked": (
        lambda: plant("gates.ask", _gates_are_open),
        {"layers": ("edge",), "gates": CHECKED[:1]},
        {},
        "although gate check has not passed in that attempt (result: none)",
    ),
    "the window is always open": (
        lambda: plant("replicas._window_open", _always_calm),
        {"scale_down_delay_seconds": 0, "abort_scale_down_delay_seconds": 1},
        {"commands": ("abort",)},
        "scaled v2 down while",
    ),
    "traffic stays after an abort": (
        lambda: plant("traffic.bring_back", _traffic_stays),
        {"layers": ("edge",)},
        {"commands": ("abort",), "liveness": False},
        "after an abort",
    ),
    "what is needed is not kept up": (
        lambda: plant("replicas.ensure_replicas", _only_the_first_attempt),
        {"layers": ("edge",)},
        {"outsiders": 1},
        "and did not restore it",
    ),
    "writes never end": (
        lambda: plant("traffic.settle_writes", _only_the_first_attempt),
        {"layers": ("edge",)},
        {},
        "invariant 7: a single engine never finishes the rollout, even without faults",
    ),
}


@pytest.mark.timeout(120)
@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_is_found(name: str) -> None:
    bug, fields, bounds, harm = BUGS[name]
    with bug():
        found = explored(quick(**fields), limit_states=30_000, **bounds)
    assert found.violation is not None, f"nothing in {found.states} states"
    assert harm in found.violation.harm, found.violation.script()


def test_an_end_that_never_comes_is_told_with_what_one_engine_does_by_itself() -> None:
    with plant("traffic.settle_writes", _only_the_first_attempt):
        found = explored(quick(layers=("edge",)))
    assert found.violation is not None
    words = "# After the faults stop, a single engine continues:\n#   it "
    assert words in found.violation.script()


def test_a_rollout_that_does_not_even_begin_is_refused() -> None:
    with (
        plant("traffic.settle_writes", _nothing_ends),
        pytest.raises(ValueError, match="never finishes even without faults"),
    ):
        explored(quick(layers=("edge",)))


def _nothing_ends(original: Callable[..., Any], plan: Plan) -> None:
    return None


# What it says.


def test_the_script_of_a_counterexample_is_in_the_words_of_scripts() -> None:
    with plant("replicas.ensure_replicas", _only_the_first_attempt):
        found = explored(quick(), outsiders=1, blind=1, refusals=1, crashes=1)
    assert found.violation is not None
    head, _, steps = found.violation.script().partition("\n\n")
    lines = [line.removeprefix("> ") for line in steps.splitlines()]
    assert [line for line in lines if not LINES.fullmatch(line)] == []
    assert head.splitlines()[:2] == [
        f"# The model checker found: {found.violation.harm}",
        "# routers edge, mesh; replicas 1; v1 is Healthy, and v2 was applied",
    ]
    assert lines[:5] == ["edge needs no preparing", "mesh needs no preparing", "engine A", "engine B", "apply v2"]
    assert lines[-1] == "check"


def test_the_counterexample_is_the_shortest() -> None:
    """Breadth first: no search with fewer states finds any."""
    with plant("traffic.bring_back", _traffic_stays):
        found = explored(quick(layers=("edge",)), commands=("abort",), engines=1)
    assert found.violation is not None
    assert found.violation.lines[:3] == ("edge needs no preparing", "engine A", "apply v2")
    assert list(found.violation.lines[3:]) == [
        "A saves",
        "A does ensure v2",
        "pods of v2 become ready 1",
        "A saves",
        "tick 60s",
    ]


def test_the_same_search_finds_the_same() -> None:
    first, second = (explored(quick(layers=("edge",)), crashes=1) for _ in range(2))
    assert (first.states, first.worlds, first.depth) == (second.states, second.worlds, second.depth)
    assert first.complete
    assert second.ways == first.ways


def test_a_search_ends_when_its_time_is_up() -> None:
    found = explore(two_layers(), seconds=0.0)
    assert not found.complete
    assert found.violation is None


def test_the_command_line_prints_figures(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--states", "6000"]) == 0
    lines = capsys.readouterr().out.splitlines()
    figures = r"[\d,]+ states .*, [\d,]+ worlds, [\d,]+ decisions, depth \d+, [\d.]+ s: no violation"
    for begins in (*BEGINS, "total"):
        assert [line for line in lines if re.fullmatch(rf"{begins}: +{figures}", line)], begins
    met = [line for line in lines if line.startswith("  ") and "states/s" not in line]
    assert len(met) >= 25


@pytest.mark.nightly
@pytest.mark.timeout(120)
def test_every_promise_is_put_to_the_test_over_the_three_beginnings() -> None:
    """What is never met is not searched: a few faults each, and one search as deep as a gate after the promotion."""
    few: dict[str, Any] = {"engines": 1, "commands": ("abort",)}
    met = Counter[str]()
    for begins in BEGINS:
        deep = search(two_layers(1, CHECKS), begins=begins, **few).run(2_000)
        wide = search(two_layers(1, CHECKS), begins=begins, **few, **dict.fromkeys(FAULTS, 1)).run(4_000)
        for found in (deep, wide):
            assert found.violation is None, found.violation.script()
            met.update(found.exercised)
    assert {name for name, count in met.items() if not count} == set()
    assert len(met) >= 25


def test_the_command_line_fails_when_a_promise_is_broken(capsys: pytest.CaptureFixture[str]) -> None:
    with plant("replicas.ensure_replicas", _only_the_first_attempt):
        assert main(["--states", "20000", "--engines", "1", "--begins", "applied"]) == 1
    assert "engine A" in capsys.readouterr().out


def test_three_engines_can_be_searched() -> None:
    found = explored(quick(layers=("edge",)), engines=3)
    assert found.complete
    assert found.violation is None
