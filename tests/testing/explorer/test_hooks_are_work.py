"""In every order of events, no hooks overlap, none is cut short without a cause, and no work is skipped."""

from __future__ import annotations

from typing import Any

import pytest

from bluegreen.testing.explorer.search import Search
from tests.support.plants import plant
from tests.testing.explorer.scopes import hooks_at_work

pytestmark = pytest.mark.search


@pytest.mark.timeout(240)
@pytest.mark.sampled("a push", "promote --full", "an always hook and an undo")
@pytest.mark.parametrize("name", hooks_at_work())
def test_the_rules_for_hooks_hold(name: str) -> None:
    result = Search(hooks_at_work()[name]).run()
    assert result.complete, result.violation and result.violation.script()


HOOK_BUGS = [
    (17, "hook_rules.hook_in_the_way", "", "a retry"),
    (17, "hook_rules.hook_in_the_way", "", "a push and an abort"),
    (18, "queued_release.must_wait_for_hooks", False, "a push"),
    (18, "queued_release.must_wait_for_hooks", False, "promote --full"),
    (19, "hook_rules.unwaived_hooks", [], "promote --full"),
    (19, "always_hooks.run_always_hooks", "", "an always hook and an undo"),
]
"""The invariant, a function of the rules, the constant that it wrongly returns, and the search that finds that."""


@pytest.mark.parametrize(("invariant", "rule", "result", "name"), HOOK_BUGS)
def test_a_removed_rule_is_found(rule: str, result: Any, name: str, invariant: int) -> None:
    with plant(rule, lambda *_, **_options: result):
        violation = Search(hooks_at_work()[name]).run().violation
    assert violation is not None
    assert f"invariant {invariant}:" in violation.harm
