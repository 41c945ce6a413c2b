"""A build that crashes and comes back, with the kubelet's back-off."""

from __future__ import annotations

from datetime import timedelta
from itertools import pairwise

import pytest

from bluegreen.backends.memory import NEVER
from bluegreen.core.record import Reason
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Build, Faults, Happening, PodsFail, SimulatedWorld, simulate
from bluegreen.testing.trace import Trace
from tests.support.worlds import rollout

SHOP = rollout(replicas=2, auto_promotion_enabled=True)


def outages(build: Build, *faults: Happening, for_s: float) -> list[tuple[float, float]]:
    """Return the start and the length of each period in which a build that is never promoted has no replica."""
    paused = rollout(replicas=2, auto_promotion_enabled=False)
    world = SimulatedWorld.of(paused, build, promotes_after_s=None)
    moments = simulate(paused, world, Faults(faults), for_s=for_s).since_release
    states = [(moment.at_s - moments[0].at_s, moment.truth.available(world.revision(build)) > 0) for moment in moments]
    changes = [at_s for (_, before), (at_s, after) in pairwise(states) if before != after][1:]
    return [(round(down, 1), round(up - down, 1)) for down, up in zip(changes[::2], changes[1::2], strict=False)]


def test_the_first_restart_is_immediate_and_the_wait_then_doubles_from_10_seconds_to_5_minutes() -> None:
    seen = outages(Build("v2", 2, 12, restarts=True), for_s=1400)
    assert [length - 2 for _, length in seen] == [0, 10, 20, 40, 80, 160, 300, 300, 300]
    assert [start for start, _ in seen[:3]] == [14, 28, 52]


def test_a_replica_that_ran_for_over_ten_minutes_is_always_restarted_at_once() -> None:
    assert outages(Build("v2", 2, 600, restarts=True), for_s=2000) == [(602, 2), (1204, 2), (1806, 2)]


def test_a_restart_does_not_end_an_injected_failure() -> None:
    assert outages(Build("v2", 2, 12, restarts=True), PodsFail(10, "v2", 2, 10), for_s=5) == [(10, 10)]


@pytest.mark.parametrize("build", [Build("v2", 2, 12), Build("v2", 2, NEVER, restarts=True)])
def test_only_a_build_that_dies_and_restarts_comes_back(build: Build) -> None:
    assert outages(build, for_s=300) == []


def test_a_replica_that_waits_for_its_restart_is_not_one_that_cannot_start() -> None:
    assert len(outages(Build("v2", 2, 12, gives_up_after_s=5, restarts=True), for_s=100)) == 3


def released(build: Build) -> Trace:
    trace = simulate(SHOP, SimulatedWorld.of(SHOP, build), for_s=600)
    invariants.check(trace)
    return trace


@pytest.mark.parametrize(("available_s", "limit_s"), [(12, 60), (1, 45)])
def test_a_build_in_a_crash_loop_is_rolled_back(available_s: float, limit_s: float) -> None:
    trace = released(Build("v2", 3, available_s + 2, restarts=True))
    assert trace.phase.reason is Reason.DIED
    assert trace.live("v2") <= timedelta(seconds=limit_s), trace
    stable = trace.moments[-1].truth.record.stable
    assert {moment.truth.available(stable) for moment in trace.since_release} == {2}
