"""Quotas, slow writes, restores and readiness gates have the documented effect in a simulation."""

from __future__ import annotations

import math
from datetime import timedelta

import pytest

from bluegreen.core.record import Degraded, Healthy
from bluegreen.core.snapshot import EVERYTHING, NOTHING
from bluegreen.testing import invariants
from bluegreen.testing.simulator import (
    Build,
    DeleteElsewhere,
    Faults,
    Happening,
    LoseRecord,
    MisfitFaults,
    Quota,
    SimulatedWorld,
    SlowWrites,
    simulate,
)
from bluegreen.testing.trace import Trace
from bluegreen.testing.trace.events import Truth
from tests.support.worlds import V1, rollout

pytestmark = pytest.mark.search

MANUAL = rollout(auto_promotion_enabled=False, progress_deadline_seconds=60)


def play(*faults: Happening) -> Trace:
    """Release v2, which waits for a promotion that never comes, and check the invariants."""
    world = SimulatedWorld.of(MANUAL, Build("v2", 10), stable=Build("stable", 15), promotes_after_s=None)
    trace = simulate(MANUAL, world, Faults(faults), for_s=300)
    invariants.check(trace)
    return trace


def truth_at(trace: Trace, at_s: float) -> Truth:
    began_s = trace.since_release[0].at_s
    return [moment.truth for moment in trace.since_release if moment.at_s - began_s <= at_s][-1]


def test_a_quota_stalls_a_release_until_it_is_raised() -> None:
    trace = play(Quota(0, 3), Quota(200, 4))
    stalled = truth_at(trace, 190)
    assert isinstance(stalled.record.phase, Degraded)
    assert "quota" in stalled.record.phase.message
    assert stalled.available(stalled.record.current) == 1
    assert truth_at(trace, 220).available(stalled.record.current) == 2


@pytest.mark.parametrize("write_s", [10, 30])
def test_a_release_completes_while_writes_are_slow(write_s: int) -> None:
    trace = simulate(rollout(), faults=Faults((SlowWrites(0, write_s, for_s=1800),)))
    invariants.check(trace)
    (promotion,) = trace.promotions
    assert timedelta(seconds=3 * write_s) <= promotion.at < timedelta(seconds=1800)


def test_restored_objects_return_at_their_own_times_and_no_gate_is_skipped() -> None:
    restore = LoseRecord(50, 30, 10, 20, 40, routes="everything")
    trace = play(restore)
    assert (truth_at(trace, 55).revisions, truth_at(trace, 55).shows("edge")) == ({}, NOTHING)
    assert list(truth_at(trace, 75).revisions) not in ([], [V1])
    assert truth_at(trace, 75).shows("edge") == EVERYTHING
    assert (truth_at(trace, 85).replicas(V1), truth_at(trace, 85).available(V1)) == (2, 0)
    assert truth_at(trace, 85).record is None
    assert truth_at(trace, 200).shows("edge") == V1
    assert not trace.promotions


def test_only_a_restorable_revision_serves_again_after_its_deletion() -> None:
    assert play(DeleteElsewhere(50, "stable", restorable=True)).downtime == timedelta(seconds=15)
    assert play(DeleteElsewhere(50, "stable")).downtime >= timedelta(seconds=300)


@pytest.mark.parametrize(("preview_service", "phase"), [("preview", Healthy), ("", Degraded)])
def test_replicas_that_need_traffic_are_released_only_with_a_preview_route(preview_service: str, phase: type) -> None:
    declared = rollout(preview_service=preview_service)
    trace = simulate(declared, SimulatedWorld.of(declared, Build("v2", needs_traffic=True)))
    invariants.check(trace)
    assert isinstance(trace.phase, phase)


@pytest.mark.parametrize(
    ("fault", "problem"),
    [
        (Quota(0, -1), "replicas must be a finite number, and not negative"),
        (SlowWrites(0, math.inf), "write_s must be a finite number"),
        (LoseRecord(0, stable_after_s=math.nan), "stable_after_s must be a finite number"),
        (LoseRecord(0, routes="evrything"), "did you mean 'everything'"),
    ],
)
def test_an_invalid_fault_is_rejected(fault: Happening, problem: str) -> None:
    with pytest.raises(MisfitFaults, match=problem):
        play(fault)
