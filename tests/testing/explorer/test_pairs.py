"""In every order of events, new web is never live against old api, unless an operator asks for that."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any
from unittest.mock import patch

import pytest
from attrs import evolve

from bluegreen.core.restrictions import dependencies
from bluegreen.testing.explorer.search import Search
from tests.support.plants import plant
from tests.testing.explorer.pair_search import PairScope, PairSearch
from tests.testing.explorer.scopes import api, pairs, web

pytestmark = pytest.mark.search

ALWAYS = {
    "the dependency fails while its new revision is live",
    "an old pod of the dependency is terminating",
    "the record of the dependency changes during a read",
    "reads: runs only v1",
    "reads an obstacle after the old revision is gone",
    "live",
    "live against the old revision after an undo",
    "ends promoted",
    "ends with a warning",
}
"""The situations without which a search would prove nothing."""
ALSO = {
    "api crashes and writes late": {"a write of the dependency is late"},
    "web crashes and writes late": {"a switch is late"},
    "promote --full": {"waits", "waits although its gates are waived"},
    "approve --gate": {"live against the old revision after an approval"},
    "a first deployment": {"waits although its gates are waived"},
}
EXPOSED = "new web is live while old api can answer"


@pytest.mark.sampled("promote --full", "web crashes and writes late")
@pytest.mark.timeout(240)
@pytest.mark.parametrize("name", pairs())
def test_new_web_is_never_live_against_old_api_and_is_promoted_in_the_end(name: str) -> None:
    result = PairSearch(pairs()[name]).run()
    assert not result.harm, str(result)
    assert ALWAYS | ALSO.get(name, set()) <= set(result.exercised)


def _obstacle(broken: Callable[..., str]) -> AbstractContextManager[Any]:
    original = dependencies._obstacle
    return patch.object(dependencies, "_obstacle", lambda *args: broken(original, *args))


def _counterexample(scope: PairScope) -> tuple[str, tuple[str, ...]]:
    result = PairSearch(scope).run()
    assert not any("false alarm" in step for step in result.steps), str(result)
    return result.harm, result.steps


@pytest.mark.nightly
def test_a_gate_that_opens_when_api_is_merely_promoted_is_found() -> None:
    with _obstacle(lambda original, *args: "" if "old revision" in original(*args) else original(*args)):
        harm, steps = _counterexample(PairScope(api(), web()))
    assert EXPOSED in harm
    assert "api: the engine does scale v1 down" not in steps
    assert steps[-1] == "web: the engine does point edge at v2"


@pytest.mark.nightly
def test_a_gate_that_ignores_terminating_pods_is_found() -> None:
    with _obstacle(lambda original, record, seen, stable: original(record, evolve(seen, terminating=set()), stable)):
        harm, steps = _counterexample(PairScope(api(), web()))
    assert EXPOSED in harm
    assert "api: the engine does scale v1 down" in steps
    assert "api: the terminating pods of v1 exit" not in steps


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("name", "step"), [("promote --full", "web: promote --full"), ("a first deployment", "web: the engine saves")]
)
def test_a_waiver_that_skips_the_gate_is_found(name: str, step: str) -> None:
    with plant("restrictions.restrictions", lambda original, plan: () if plan.record.waived() else original(plan)):
        harm, steps = _counterexample(pairs()[name])
    assert "although its dependency api" in harm
    assert any(line.startswith(step) for line in steps)


def test_a_gate_that_never_opens_is_found() -> None:
    with _obstacle(lambda *_: "is not ready"):
        harm, _ = _counterexample(PairScope(api(), web()))
    assert "api is released, but web is Paused" in harm


def test_a_missing_warning_after_an_undo_of_api_is_found() -> None:
    with plant("restrictions.report_dependencies", lambda *_: None):
        harm, steps = _counterexample(PairScope(api(), web()))
    assert "its status has no warning" in harm
    assert any(step.startswith(("api: apply v1", "api: undo")) for step in steps)


@pytest.mark.nightly
def test_without_a_version_web_may_go_live_before_api_is_applied() -> None:
    harm, steps = _counterexample(PairScope(api(), web(version="")))
    assert "api: apply v2" not in steps
    assert "old api" in harm


def test_a_search_of_web_alone_assumes_that_api_is_ready() -> None:
    result = Search(web()).run()
    assert result.complete
    assert ("Promoting", "Healthy") in result.ways
