"""The bounds of a search: what is no bound is refused, and an analysis is a check with any answer."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from bluegreen.core.gates import Stage
from bluegreen.core.spec.check import POST_ANALYSIS, PRE_ANALYSIS
from bluegreen.manifests import load_path
from bluegreen.testing.explorer import Scope
from bluegreen.testing.explorer.bounds import Guards
from tests.support.analyses import analysis, metric
from tests.testing.explorer.scopes import explored, quick

pytestmark = pytest.mark.property

ARTICLE = Path(__file__).parents[3] / "examples" / "article"


def test_the_rollout_of_the_article_is_searched_with_a_check_for_each_analysis() -> None:
    declared = load_path(ARTICLE / "as-written")
    found = explored(declared, engines=1, commands=("abort",), limit_states=5_000)
    assert found.violation is None, found.violation.script()
    assert found.exercised["landed: measure"]
    assert found.exercised["happened: an answer"]


@pytest.mark.parametrize("begins", ["applied", "promoting"])
def test_a_measurement_after_the_promotion_is_asked_for_and_answered(begins: str) -> None:
    declared = quick(layers=("edge",), post_promotion_analysis=analysis(metric(query={"query": "up"})))
    found = explored(declared, begins=begins, engines=1, limit_states=8_000)
    assert found.violation is None, found.violation.script()
    assert found.exercised["landed: measure"]
    assert found.exercised["happened: an answer"]
    assert ("Promoting", "Healthy") in found.ways, "yes"
    assert ("Promoting", "Degraded") in found.ways, "no"


@pytest.mark.search
def test_what_was_promoted_after_a_measurement_is_searched_too() -> None:
    declared = quick(layers=("edge",), pre_promotion_analysis=analysis(), post_promotion_analysis=analysis())
    found = explored(declared, begins="promoted", engines=1, commands=("abort",), outsiders=1)
    assert found.violation is None, found.violation.script()
    assert found.complete
    assert found.exercised["landed: scale down"]


def test_an_analysis_is_a_check_of_the_same_name_and_stage() -> None:
    scope = Scope(quick(pre_promotion_analysis=analysis(), post_promotion_analysis=analysis()))
    assert [(one.name, one.stage) for one in scope.rollout.gates] == [
        (PRE_ANALYSIS, Stage.PRE_PROMOTION),
        (POST_ANALYSIS, Stage.POST_PROMOTION),
    ]
    assert scope.rollout == Scope(scope.rollout).rollout


@pytest.mark.parametrize(
    ("bounds", "words"),
    [
        ({"commands": ("abrot",)}, "unknown value 'abrot'; did you mean abort"),
        ({"begins": "promotd"}, "unknown value 'promotd'; did you mean promoted"),
        ({"begins": "yesterday"}, "Choose from: applied, promoting, promoted"),
        ({"guards": Guards(caches="lively")}, "did you mean live"),
        ({"engines": 0}, "engines must be at least 1"),
        ({"crashes": -1}, "crashes must be 0 or more"),
        ({"ticks": -1}, "ticks must be 0 or more"),
        ({"answers": ()}, "answers must contain one or more"),
        ({"answers": ({"errors": 0.2},)}, "scalar values"),
        ({"templates": ("v1",)}, "must not include v1"),
        ({"commands": ("apply",)}, "needs two or more templates"),
    ],
)
def test_a_bound_that_there_is_not_is_refused(bounds: dict[str, Any], words: str) -> None:
    with pytest.raises(ValueError, match=words):
        explored(quick(), **bounds)


def test_a_beginning_that_is_never_reached_is_refused() -> None:
    with pytest.raises(ValueError, match="cannot start the search at begins='promoted'"):
        explored(quick(auto_promotion_enabled=False), begins="promoted")
