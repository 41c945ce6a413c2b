"""The rules hold under quotas, deleted revisions, lost records, slow writes and readiness gates, and each is needed."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import nullcontext
from functools import partial
from typing import Any
from unittest.mock import patch

import pytest
from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.decide.decision import Plan
from bluegreen.testing.explorer import Scope
from bluegreen.testing.explorer.environment_transitions import _COMMANDS
from bluegreen.testing.explorer.search import Search
from bluegreen.testing.explorer.successors import GROUP_MASK, GROUP_SHIFT, StateGraph
from tests.support.plants import plant
from tests.testing.explorer.__main__ import main
from tests.testing.explorer.scopes import CALM, bad_days, hooks_at_work, quick, rollbacks
from tests.testing.test_rollback_invariants import forgets_returns

pytestmark = [pytest.mark.search, pytest.mark.property]

SCOPES = bad_days(engines=1)


@pytest.mark.timeout(240)
def test_no_kind_of_trouble_breaks_an_invariant(capsys: pytest.CaptureFixture[str]) -> None:
    """`make explore` goes on to a million states, with two engines."""
    assert main(["--bad-days", "--engines", "1", "--states", "11600"]) == 0, capsys.readouterr().out
    assert capsys.readouterr().out.count("no violation") == len(SCOPES | hooks_at_work() | rollbacks()) + 1


def _always(result: Any) -> Callable[..., Any]:
    return lambda *_: result


def _only_available(original: Callable[..., Any], plan: Plan, *args: Any) -> Any:
    current = plan.record.current
    return original(plan, *args) if plan.available(current) or plan.record.stable is None else None


BUGS: dict[str, tuple[str, str, Callable[..., Any], str]] = {
    "nothing shrinks": ("a full quota", "capacity._may_shrink", _always(False), "holds capacity for ever"),
    "everything goes": ("unready pods", "capacity.may_go", _always(True), "replicas available"),
    "the previous revision shrinks for a failing one": (
        "a full quota",
        "capacity._may_shrink",
        lambda original, plan, state: plan.revisions[plan.record.stable].rejected > 0,
        "replicas available",
    ),
    "an abort stops the only running revision": (
        "a deleted revision",
        "replicas._is_last_resort",
        _always(False),
        "was deleted",
    ),
    "the preview waits for a ready replica": (
        "readiness gates",
        "preview_route._preview_target",
        _only_available,
        "wait for a route for ever",
    ),
    "a promotion that was saved ignores a freeze": ("a freeze", "phases._is_held", _always(False), "window is closed"),
    "promote --full skips approvals": (
        "withdrawn approvals",
        "restrictions.restrictions",
        lambda original, plan: () if plan.record.waived() else original(plan),
        "lacks approvals",
    ),
    "a second undo goes back again": (
        "two operators",
        "commands.choose_undo",
        forgets_returns,
        "a plain undo declared",
    ),
    "one good observation ends a hold": ("a crash loop", "rollback_window.is_held", _always(False), "lacked replicas"),
}


@pytest.mark.parametrize("name", BUGS)
def test_a_planted_bug_is_found(name: str) -> None:
    scope, function, broken, harm = BUGS[name]
    with plant(function, broken):
        violation = Search(SCOPES[scope]).run(10_000).violation
    assert violation is not None
    assert harm in violation.harm, violation.script()


@pytest.mark.parametrize("races", [False, True])
def test_a_previous_revision_that_races_for_capacity_starves_the_live_one(races: bool) -> None:
    scope = evolve(SCOPES["a quota with room to race for"], pod_failures=0, commands=())
    with plant("capacity.standby_size", _always(scope.rollout.replicas)) if races else nullcontext():
        violation = Search(scope).run().violation
    assert ("holds capacity for ever" in (violation.harm if violation else "")) == races


def test_an_abort_that_reverses_a_completed_return_is_found() -> None:
    with patch.dict(_COMMANDS, abort=partial(forgets_returns, commands.abort)):
        violation = Search(evolve(SCOPES["two operators"], commands=("undo", "abort"))).run(10_000).violation
    assert violation is not None
    assert violation.harm.startswith("invariant 15: an engine pointed router edge at"), violation.script()


def test_two_undos_of_a_release_that_no_engine_has_started_go_back_only_once() -> None:
    scope = evolve(SCOPES["two operators"], templates=("v2", "v3"), commands=("apply", "undo", "undo"))
    violation = Search(scope).run(500).violation
    assert violation is None, violation.script()


def test_a_restore_that_counts_as_a_first_deployment_is_found() -> None:
    with (
        plant("lost_record.find_stable", _always((None, ""))),
        plant("lost_record.has_rival", _always(False)),
    ):
        violation = Search(SCOPES["a lost record"]).run(10_000).violation
    assert violation is not None
    assert "after the record was lost" in violation.harm, violation.script()


@pytest.mark.parametrize(("trusts_stale_counts", "fewest"), [(False, 3), (True, 2)])
def test_a_stale_count_does_not_shrink_the_previous_revision_twice(trusts_stale_counts: bool, fewest: int) -> None:
    """One of six replicas is rejected, so the previous revision must go from four to three until it may go entirely."""
    declared = quick(layers=("edge",), replicas=6)
    search = Search(Scope(declared, **CALM, engines=1, begins="promoted", scaled_from=4, capacity=9))
    with plant("capacity._is_count_current", _always(True)) if trusts_stale_counts else nullcontext():
        assert search.run().complete
    sizes = {world.workloads[0][0] for world, _ in search.worlds() if world.workloads[0]}
    assert (fewest in sizes, 2 in sizes) == (True, trusts_stale_counts)


def test_a_write_may_start_a_minute_after_its_decision_was_saved() -> None:
    """Slow writes need no fault of their own, because time passes while an engine still has to switch a router."""
    graph = StateGraph(Scope(quick(layers=("edge",)), **CALM, engines=1), liveness=False)
    states = [graph.first()]
    for state in states:
        states += set(graph.successors(state)) - set(states)
    waited = set[str]()
    for state in states:
        engines = graph.groups.values[state >> GROUP_SHIFT & GROUP_MASK]
        for transition in graph.transitions(state, engines):
            if transition.step.label == "tick 60s":
                waited |= {action.kind for action in graph.space.engines.values[transition.engines[0]].pending}
    assert "point" in waited
