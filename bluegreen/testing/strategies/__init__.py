"""Hypothesis strategies for rollouts, manifests, simulated environments, metric values, faults and user commands.

    from bluegreen.testing.strategies import fault_plans, worlds

    @given(worlds(SHOP), fault_plans(crashes=2, outsiders=1))
    def test_a_bad_build_is_live_two_minutes_at_most(world: SimulatedWorld, faults: Faults) -> None:
        trace = simulate(SHOP, world, faults)
        invariants.check(trace)
        assert trace.live(world.bad) <= timedelta(minutes=2), trace

Every strategy generates valid values, except that the `near_valid` strategies include exactly one error. Values shrink
to the simplest case: one new application version, default settings, round times, and only the necessary faults. This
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

from bluegreen.testing.strategies.analyses import analyses, comparisons, metrics
from bluegreen.testing.strategies.faults import commands, fault_plans
from bluegreen.testing.strategies.invalid import NearValid, near_valid_manifests, near_valid_rollouts
from bluegreen.testing.strategies.manifests import manifest, manifests
from bluegreen.testing.strategies.policies import gates, hooks, policies, routers
from bluegreen.testing.strategies.rollouts import rollouts, templates
from bluegreen.testing.strategies.values import builds_with, errors_between, values_between
from bluegreen.testing.strategies.worlds import BADNESS, LASTING, bad_builds, good_builds, series, worlds

__all__ = [
    "BADNESS",
    "LASTING",
    "NearValid",
    "analyses",
    "bad_builds",
    "builds_with",
    "commands",
    "comparisons",
    "errors_between",
    "fault_plans",
    "gates",
    "good_builds",
    "hooks",
    "manifest",
    "manifests",
    "metrics",
    "near_valid_manifests",
    "near_valid_rollouts",
    "policies",
    "rollouts",
    "routers",
    "series",
    "templates",
    "values_between",
    "worlds",
]
