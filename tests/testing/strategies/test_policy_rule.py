"""A rule of one's own for a policy, drawn by the strategies: one policy keeps it, and another does not."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import Phase, settings

from tests.testing.strategies.shop_policy import POLICY

pytestmark = [pytest.mark.property, pytest.mark.search]

IMPORTS: Final = """\
from datetime import timedelta

from bluegreen import load
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Faults, SimulatedWorld, simulate
from bluegreen.testing.strategies import fault_plans, worlds
from hypothesis import given
"""
RULE: Final = """\
SHOP = load("rollouts/shop.yaml")

@given(worlds(SHOP), fault_plans(crashes=2, outsiders=1))
def test_a_bad_build_is_live_two_minutes_at_most(world: SimulatedWorld, faults: Faults) -> None:
    trace = simulate(SHOP, world, faults)  # sync; its own virtual-time loop
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=2), trace
"""


def the_rule(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, policy: str) -> Callable[[], Any]:
    """The test that the text defines, in a folder in which this is `rollouts/shop.yaml`."""
    (tmp_path / "rollouts").mkdir()
    (tmp_path / "rollouts" / "shop.yaml").write_text(policy)
    monkeypatch.chdir(tmp_path)
    known: dict[str, Any] = {}
    exec(IMPORTS + RULE, known)
    rule: Callable[[], Any] = known["test_a_bad_build_is_live_two_minutes_at_most"]
    return rule


@pytest.mark.nightly
@pytest.mark.timeout(300)
def test_a_policy_that_looks_often_enough_keeps_two_minutes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    the_rule(tmp_path, monkeypatch, POLICY)()


@pytest.mark.timeout(300)
def test_a_policy_that_looks_only_once_does_not_and_the_time_line_says_why(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The search ends at the first counterexample. A third of the cases are one, but Hypothesis draws them in clusters.
    quickly = settings(
        max_examples=500, database=None, derandomize=True, phases=[Phase.generate], report_multiple_bugs=False
    )
    rule = quickly(the_rule(tmp_path, monkeypatch, POLICY.replace('"45"', '"1"')))
    with pytest.raises(AssertionError) as failed:
        rule()
    told = str(failed.value)
    assert told.splitlines()[1].split()[:2] == ["time", "phase"], told
    assert "Healthy" in told.splitlines()[-1]
    assert "next" in told.splitlines()[-1]
