"""The phase diagram of the docs, the list at the top of the rules, and what searches see are one and the same."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Paused, PauseReason
from tests.support.plants import plant
from tests.testing.explorer.phase_diagram import (
    SCENES,
    documented_phase_changes,
    observed_phase_changes,
    table,
    update_diagram,
)

pytestmark = [pytest.mark.property, pytest.mark.search]

PAGE = Path(__file__).parents[3] / "docs" / "explanation" / "lifecycle.md"
DIAGRAM = PAGE.parents[1] / "assets" / "phases.svg"


@pytest.fixture(scope="module")
def ways() -> set[tuple[str, str]]:
    """What the searches of all scenes see."""
    return observed_phase_changes()


@pytest.mark.nightly
def test_searches_see_every_way_that_is_listed_and_no_other(ways: set[tuple[str, str]]) -> None:
    assert ways == set(documented_phase_changes())


def test_the_table_in_the_manual_is_what_the_searches_see(ways: set[tuple[str, str]]) -> None:
    page = PAGE.read_text()
    assert update_diagram(page, ways) == page, "python -m tests.testing.explorer --diagram updates it"


def test_the_state_diagram_has_an_arrow_for_each_transition() -> None:
    arrows = re.findall(r'id="(\w+)-to-(\w+)"', DIAGRAM.read_text())
    assert sorted(arrows) == sorted(documented_phase_changes())


@pytest.mark.nightly
def test_every_scene_is_a_rollout_that_goes_somewhere() -> None:
    for scene in SCENES:
        assert ("Promoting", "Healthy") in observed_phase_changes([scene]), scene


def test_a_way_that_is_not_listed_is_noticed() -> None:
    """The check bites, even where a decision only passes through a phase: Healthy, Paused and Healthy again, say."""

    def healthy(original: Any, plan: Plan) -> None:
        original(plan)
        assert plan.record.current is not None
        before = plan.record.phase
        plan.enter(Paused(plan.record.current, plan.now, PauseReason.PERSON))
        plan.enter(before)

    with plant("phases.healthy", healthy):
        drawn = observed_phase_changes(["undone"])
    assert ("Healthy", "Paused") in drawn - set(documented_phase_changes())


def test_a_way_that_is_in_no_list_is_drawn_as_such() -> None:
    assert "| Healthy | Paused | not listed |" in table([("Healthy", "Paused")])


def test_a_page_without_a_place_for_the_diagram_is_refused() -> None:
    with pytest.raises(ValueError, match="lacks the diagram's markers"):
        update_diagram("# A page", [("Promoting", "Healthy")])
