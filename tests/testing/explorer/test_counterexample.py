"""What a search finds is played again by real engines: the same rule is missing, and the same harm is done."""

from __future__ import annotations

from contextlib import nullcontext, suppress
from functools import cache
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen.testing.scripts import ScriptError
from bluegreen.testing.scripts.initial_scene import DEFAULT, fields_text, with_fields
from bluegreen.testing.scripts.parser import read
from bluegreen.testing.scripts.runner import play
from tests.testing.explorer import rules_off
from tests.testing.explorer.scopes import explored, quick
from tests.testing.explorer.test_ablations import ABORTED, ROLLOUT, WITHOUT

pytestmark = pytest.mark.property

HELD = "all invariants hold"
REPLAYED = [name for name, (without, *_) in WITHOUT.items() if without is not nullcontext]
"""Those whose rule is taken out of the code; the others are taken out of the world that is searched."""


@cache
def found_without(name: str) -> tuple[str, str]:
    """The script of the harm that is found without this rule, and what comes of it on engines that lack the rule."""
    without, guards, bounds, _ = WITHOUT[name]
    with without():
        violation = explored(ROLLOUT, guards=guards, limit_states=60_000, **bounds).violation
        assert violation is not None
        script = violation.script()
        return script, play(read(Path(f"{name}.txt"), script))


@pytest.mark.parametrize("name", REPLAYED)
def test_engines_without_the_rule_do_the_harm_that_was_found(name: str) -> None:
    _, played = found_without(name)
    first = WITHOUT[name][3].split(" ")[1:3]
    assert "is broken at" in played.splitlines()[-1], played
    assert all(word in played.splitlines()[-1] for word in first), played


@pytest.mark.parametrize("name", REPLAYED)
def test_engines_with_all_rules_go_another_way_or_come_to_no_harm(name: str) -> None:
    script, _ = found_without(name)
    played = HELD
    with suppress(ScriptError):  # they do not decide what they are asked to do
        played = play(read(Path(f"{name}.txt"), script))
    assert played.splitlines()[-1].endswith(HELD)


def test_the_script_says_what_was_found_and_begins_where_the_search_began() -> None:
    script, _ = found_without("retry at any time")
    head, _, steps = script.partition("\n\n")
    assert head.startswith("# The model checker found: invariant 4: an engine promoted v2 on router edge in attempt 2")
    assert "rollout: layers edge mesh, replicas 1, " in head
    assert steps.splitlines()[-1] == "> check"
    assert all(line.startswith("> ") for line in steps.splitlines())


def test_what_is_declared_for_a_script_is_what_was_searched() -> None:
    searched = quick(auto_promotion_enabled=False, rollback_window_revisions=2)
    made = with_fields(DEFAULT, fields_text(searched))
    assert evolve(made, template=searched.template, strategy=evolve(made.strategy, active_service="shop")) == searched


# A write that its engine has given up may land at any time after: one engine alone is enough for that.

ONE_LAYER = quick(layers=("edge",), scale_down_delay_seconds=0, abort_scale_down_delay_seconds=1)


@pytest.mark.search
def test_no_late_write_of_one_engine_breaks_a_promise() -> None:
    found = explored(ONE_LAYER, engines=1, given_up=1, **ABORTED)
    assert found.violation is None, found.violation.script()
    assert found.complete
    assert found.exercised["happened: a late landing"]


def test_what_is_forgotten_once_it_was_given_up_lands_where_it_harms() -> None:
    with rules_off.no_fence():
        found = explored(ONE_LAYER, engines=1, given_up=1, **ABORTED)
        assert found.violation is not None
        assert "scaled v2 down while router edge routes to it" in found.violation.harm
        played = play(read(Path("late.txt"), found.violation.script()))
    assert "does point edge at v2, late" in played
    assert "Invariant 3 (" in played.splitlines()[-1], played
