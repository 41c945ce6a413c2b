"""In every order of events, an `afterRetirement` hook harms no revision that can still get traffic.

A closed preview reaches nothing between releases.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any
from unittest.mock import patch

import pytest
from attrs import evolve

from bluegreen.core.decide import fast_track
from bluegreen.core.decide.decision import Plan
from bluegreen.core.record import Healthy
from bluegreen.core.retirement import is_hook_running, unfit_reason
from bluegreen.core.snapshot import WorkloadsState
from bluegreen.testing.explorer import Scope
from bluegreen.testing.explorer.bounds import Check
from bluegreen.testing.explorer.search import Search
from tests.support.plants import plant
from tests.testing.explorer.scopes import CALM, contract_step, quick

pytestmark = pytest.mark.search


@pytest.mark.sampled("bounds0", "bounds2")
@pytest.mark.timeout(240)
@pytest.mark.parametrize("bounds", [{"crashes": 1, "given_up": 1}, {"pod_failures": 1}, {"commands": ("abort",)}])
def test_the_hook_starts_only_when_no_other_revision_can_get_traffic(bounds: dict[str, Any]) -> None:
    search = Search(contract_step(**bounds))
    result = search.run()
    assert result.complete, result.violation and result.violation.script()
    found = [(world, record) for world, record in search.worlds() if record]
    assert any(is_hook_running(record) for _, record in found)
    assert any(world.terminating and isinstance(record.phase, Healthy) for world, record in found)
    assert "commands" in bounds or any(unfit_reason(record, record.current) for _, record in found)


def _as_newest(original: Callable[[Plan], None], plan: Plan) -> None:
    revisions = {plan.record.current: plan.revisions[plan.record.current]}
    plan.remember(is_return=False)
    with patch.object(plan, "revisions", revisions):
        original(plan)


def _ignoring_terminating() -> Any:
    original = WorkloadsState.running_besides
    return patch.object(WorkloadsState, "running_besides", lambda seen, own: original(seen, own) - seen.terminating)


BUGS: dict[str, Callable[[], Any]] = {
    "could still be rolled back": lambda: plant("retirement_hooks._only_stable_remains", lambda *_: True),
    "v1 is terminating": _ignoring_terminating,
    "the release was a rollback": lambda: plant("retirement_hooks.schedule_hooks", _as_newest),
    "v1 was not marked as unfit": lambda: plant("retirement_hooks._mark_unfit", lambda *_: None),
    "gave v1 a fast track": lambda: patch.object(fast_track, "unfit_reason", lambda *_: ""),
}


@pytest.mark.parametrize("harm", BUGS)
def test_a_planted_bug_is_found(harm: str) -> None:
    with BUGS[harm]():
        violation = Search(contract_step()).run().violation
    assert violation is not None
    assert harm in violation.harm


def _closed_preview() -> Scope:
    declared = quick(layers=("edge",), gates=(Check(),), preview_service="preview")
    closing = evolve(declared, policy=evolve(declared.policy, close_preview=True))
    return Scope(closing, **{**CALM, "engines": 1, "commands": ("abort",), "given_up": 1, "ticks": 1}, preview=True)


def test_a_closed_preview_reaches_nothing_between_releases() -> None:
    result = Search(_closed_preview()).run()
    assert result.complete, result.violation and result.violation.script()


@pytest.mark.parametrize(("keeps_route", "harm"), [(True, "no release is in progress"), (False, "not being released")])
def test_a_preview_that_stays_open_is_found(keeps_route: bool, harm: str) -> None:
    def target(original: Callable[..., Any], plan: Plan, shown: Any) -> Any:
        wanted = original(plan, shown)
        if not plan.given_up:
            return wanted
        return None if keeps_route else plan.record.stable

    with plant("preview_route._release_or_nothing", target):
        violation = Search(_closed_preview()).run().violation
    assert violation is not None
    assert harm in violation.harm
