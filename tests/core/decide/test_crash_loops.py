"""The hold on the previous revision's scale-down, and the automatic rollback of a build that keeps crashing."""

from datetime import timedelta

import pytest

from bluegreen import Healthy
from bluegreen.core.record import Reason, scale_down_at
from bluegreen.errors import BackendError
from tests.support.worlds import V1, V2, V3, Play, released

KUBELET_PAUSES_S = (1, 10, 20, 40, 80, 160, 300)


def seconds_to_rollback(play: Play, lives_s: float) -> float:
    """Crash V2 `lives_s` after each start, until traffic leaves it. V1 must keep its replicas all the time."""
    start = play.seconds
    for pause_s in KUBELET_PAUSES_S:
        play.go(lives_s)
        play.world.fail(V2, for_s=pause_s)
        for _ in range(pause_s):
            play.go()
            assert play.wanted()[V1] == 2
            if play.live() == {"edge": V1}:
                return play.seconds - start
            play.go(1)
    raise AssertionError("never rolled back")


@pytest.mark.parametrize(("lives_s", "expected_s"), [(12, 47), (0.5, 30.5), (25, 55)])
def test_a_build_that_is_available_between_its_crashes_is_rolled_back(lives_s, expected_s):
    play = released()
    assert seconds_to_rollback(play, lives_s) == pytest.approx(expected_s, abs=0.5)
    assert (play.reason, play.memory.failed, play.memory.hold) == (Reason.DIED, (V2,), None)


def test_the_scale_down_waits_for_a_minute_without_a_break():
    play = released()
    play.world.fail(V2, 1, for_s=5)
    play.go(64)
    play.world.fail(V2, 1, for_s=1)
    play.go(60)
    assert play.wanted() == {V1: 2, V2: 2}
    assert scale_down_at(play.memory, V1) == play.now + timedelta(seconds=1)
    play.go(1)
    assert play.wanted() == {V2: 2}
    assert (play.phase(Healthy).message, play.memory.hold) == ("", None)


def test_no_time_is_promised_for_a_scale_down_while_replicas_are_missing():
    play = released()
    assert scale_down_at(play.memory, V1) == play.now + timedelta(seconds=30)
    play.world.fail(V2, 1)
    play.go()
    assert scale_down_at(play.memory, V1) is None


def test_a_hold_does_not_shorten_a_longer_delay():
    play = released(scale_down_delay_seconds=300)
    play.world.fail(V2, 1, for_s=5)
    play.go(299)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert play.wanted() == {V2: 2}


def test_time_in_which_the_workloads_cannot_be_observed_is_no_recovery():
    play = released()
    play.world.fail(V2, 1, for_s=5)
    play.go(50)
    observe = play.backend.workloads.observe

    async def fail(_rollout):
        raise BackendError("no answer")

    play.backend.workloads.observe = fail
    play.go(1)
    play.backend.workloads.observe = observe
    play.go(59)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert play.wanted() == {V2: 2}


def test_a_hold_outlasts_the_start_of_the_next_release_and_ends_when_that_completes():
    play = released(auto_promotion_seconds=0)
    play.world.fail(V2, 1, for_s=5)
    play.world.set_ready_after("v3", 50)
    play.apply("v3")
    play.go(49)
    assert play.wanted() == {V1: 2, V2: 2, V3: 2}
    play.go(10)
    assert (play.live(), play.memory.hold, play.wanted()) == ({"edge": V3}, None, {V2: 2, V3: 2})


def test_a_held_revision_follows_an_autoscaler_after_its_delay_so_that_it_can_take_over():
    play = released()
    play.world.fail(V2, 1)
    play.go(100)
    play.apply(replicas=4)
    play.go(5)
    play.world.fail(V2)
    play.go(30)
    assert (play.live(), play.wanted()[V1]) == ({"edge": V1}, 4)


def test_scaling_to_zero_ends_a_hold():
    play = released()
    play.world.fail(V2, 1)
    play.go(5)
    play.apply(replicas=0)
    play.go(60)
    assert (play.wanted(), play.memory.hold) == ({}, None)


def one_restart(play):
    play.world.fail(V2, 1, for_s=20)
    play.go(20)


def doubling(play):
    play.world.revisions[V2].ready_after_s = 40
    play.apply(replicas=4)
    play.go(40)


def node_drain(play):
    for revision in (V1, V2):
        play.world.fail(revision, 1, for_s=45)
    play.go(45)


def database_outage(play):
    play.world.fail(V2, for_s=200)
    play.go(20)
    play.world.fail(V1, for_s=155)  # the old replicas fail last, and recover first
    play.go(180)


@pytest.mark.parametrize("incident", [one_restart, doubling, node_drain, database_outage])
def test_an_incident_that_is_not_the_builds_fault_only_delays_the_scale_down_by_a_minute(incident):
    play = released()
    incident(play)
    play.go(59)
    assert V1 in play.wanted()
    play.go(1)
    play.phase(Healthy)
    assert (play.live(), list(play.wanted())) == ({"edge": V2}, [V2])


def test_the_thirty_seconds_start_again_when_the_previous_revision_loses_a_replica():
    play = released()
    play.world.fail(V2, for_s=5)
    play.go(20)
    play.world.fail(V1, 1, for_s=5)
    play.go(20)
    play.world.fail(V2)
    play.go(29)
    assert play.live() == {"edge": V2}
    play.go(1)
    assert play.live() == {"edge": V1}
