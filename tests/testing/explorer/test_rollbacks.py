"""A rollback is final in any order of undos, syncs, pushes, aborts and crashes, and each rule for that is needed."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Any

import pytest

from bluegreen.testing.explorer.search import Search
from tests.testing.explorer import rules_off
from tests.testing.explorer.scopes import rollbacks

pytestmark = [pytest.mark.search, pytest.mark.property]

SCOPES = rollbacks()


@pytest.mark.parametrize("name", SCOPES)
def test_no_order_of_events_reverses_a_rollback(name: str) -> None:
    """`make explore` goes further, with two engines."""
    violation = Search(SCOPES[name]).run(600).violation
    assert violation is None, violation.script()


@pytest.mark.parametrize(
    ("without", "name", "harm"),
    [
        (rules_off.undo_is_an_ordinary_release, "an undo after the scale-down", "held the undo to v1 for a check"),
        (rules_off.nothing_is_rejected, "a sync or a push after an undo", "gave up the undo to v1, and left v2 live"),
        (rules_off.rejected_templates_are_released, "a sync or a push after an undo", "the rejected revision v2"),
        (rules_off.watch_only_when_healthy, "a crash and a push", "kept the dead revision v2"),
    ],
)
def test_without_the_rule_harm_is_found(
    without: Callable[[], AbstractContextManager[Any]], name: str, harm: str
) -> None:
    with without():
        violation = Search(SCOPES[name]).run(10_000).violation
    assert violation is not None
    assert harm in violation.harm, violation.script()
