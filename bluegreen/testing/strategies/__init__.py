"""Hypothesis strategies for rollouts, simulated environments, metric values, faults and user commands.

    from bluegreen.testing.strategies import fault_plans, worlds

    @given(worlds(SHOP), fault_plans(crashes=2, outsiders=1))
    def test_a_bad_build_is_live_two_minutes_at_most(world: SimulatedWorld, faults: Faults) -> None:
        trace = simulate(SHOP, world, faults)
        invariants.check(trace)
        assert trace.live(world.bad) <= timedelta(minutes=2), trace

Every strategy generates valid values, except that `near_valid_rollouts` includes exactly one error. Values shrink to
the simplest case: one new application version, default settings, round times, and only the necessary faults. This
package needs the `testing` extra.
"""

from __future__ import annotations

from importlib.util import find_spec

if find_spec("hypothesis") is None:
    raise ModuleNotFoundError(
        "bluegreen.testing.strategies needs Hypothesis: install the `testing` extra, for example with "
        "pip install '.[testing]' in a clone of bluegreen",
        name="hypothesis",
    )

from bluegreen.testing.strategies.faults import commands, fault_plans
from bluegreen.testing.strategies.invalid import near_valid_rollouts
from bluegreen.testing.strategies.rollouts import rollouts
from bluegreen.testing.strategies.values import builds_with, errors_between, values_between
from bluegreen.testing.strategies.worlds import bad_builds, good_builds, series, worlds

__all__ = [
    "bad_builds",
    "builds_with",
    "commands",
    "errors_between",
    "fault_plans",
    "good_builds",
    "near_valid_rollouts",
    "rollouts",
    "series",
    "values_between",
    "worlds",
]
