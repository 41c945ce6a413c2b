"""The invariants hold under quotas, deletions, restores, slow writes, readiness gates and crash loops."""

from __future__ import annotations

import math

import pytest
from hypothesis import given

from bluegreen import Degraded, Healthy
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Build, Faults, SimulatedWorld, simulate
from bluegreen.testing.strategies import fault_plans, worlds
from tests.support.worlds import rollout

pytestmark = [pytest.mark.property, pytest.mark.search, pytest.mark.timeout(600)]

SHOP = rollout(preview_service="preview", auto_promotion_enabled=False, progress_deadline_seconds=60)
AUTOMATIC = rollout(auto_promotion_enabled=True, progress_deadline_seconds=60)


@given(
    worlds(SHOP, bad=None, readiness_gates=True),
    fault_plans(SHOP, quotas=1, deletions=1, record_losses=1, slow_writes=1, commands=2, within_s=120),
)
def test_the_invariants_hold_on_a_failing_cluster(world: SimulatedWorld, faults: Faults) -> None:
    invariants.check(simulate(SHOP, world, faults))


@pytest.mark.parametrize(("dies_after_s", "phase"), [(5, Degraded), (math.inf, Healthy)])
def test_a_release_has_time_to_finish_after_a_late_promotion(dies_after_s, phase) -> None:
    for promotes_after_s in (600, 1000):  # just before and after the 660 seconds that its deadlines and delays take
        world = SimulatedWorld.of(SHOP, Build("next", dies_after_s=dies_after_s), promotes_after_s=promotes_after_s)
        trace = simulate(SHOP, world)
        invariants.check(trace)
        assert isinstance(trace.phase, phase), trace


@pytest.mark.nightly
@given(
    worlds(AUTOMATIC, bad=None, releases=2, kinds=["restarting"], within_s=30),
    fault_plans(AUTOMATIC, commands=6, pod_failures=1, crashes=1, within_s=120),
)
def test_the_invariants_hold_in_a_crash_loop_whatever_operators_do(world: SimulatedWorld, faults: Faults) -> None:
    invariants.check(simulate(AUTOMATIC, world, faults))


@given(worlds(SHOP, bad=None, releases=3))
def test_builds_need_no_traffic_by_default(world: SimulatedWorld) -> None:
    assert not any(build.needs_traffic for build in world.builds.values())
