"""Scale-downs while the stable revision lacks replicas: what goes, what shrinks, and what the status says."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen import Degraded, Healthy, Promoting, Snapshot
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.actions import Ensure, Point, Retire
from bluegreen.core.gates import Stage
from bluegreen.core.snapshot import Observed
from tests.support.backend_clock import shift_backend_clock
from tests.support.worlds import V1, V2, V3, V4, Play, Says, healthy, released


def running(play: Play) -> dict[str, int]:
    return {state.id: len(state.replicas) for state in play.world.revisions.values() if state.replicas}


def starved(before: int, after: int, capacity: int, **fields: Any) -> Play:
    """Return a rollout with limited capacity that was scaled up just after v2 replaced v1."""
    play = released(replicas=before, **fields)
    play.world.set_capacity(capacity)
    play.apply(replicas=after)
    play.go()
    return play


def report_rejected(play: Play, count: int) -> None:
    """Make the backend report this many rejected replicas of v2, whatever happens."""

    def alter(snapshot: Snapshot) -> Snapshot:
        seen = snapshot.workloads
        assert isinstance(seen, Observed)
        states = tuple(evolve(state, rejected=count * (state.id == V2)) for state in seen.value.revisions)
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, revisions=states)))

    play.alter = alter


def message(play: Play) -> str:
    return play.memory.phase.message


@pytest.mark.parametrize(("replicas", "unready"), [(8, 1), (8, 2), (4, 1)])
def test_the_previous_revision_goes_on_time_once_three_quarters_are_available(replicas: int, unready: int) -> None:
    play = released(replicas=replicas)
    play.world.fail(V2, unready)
    play.go(29)
    assert play.wanted() == {V1: replicas, V2: replicas}
    play.go(1)
    assert play.wanted() == {V2: replicas}
    assert message(play) == ""


@pytest.mark.parametrize(("replicas", "unready"), [(8, 3), (3, 1)])
def test_below_three_quarters_the_scale_down_is_held_and_the_status_says_why(replicas: int, unready: int) -> None:
    play = released(replicas=replicas)
    play.world.fail(V2, unready)
    play.go(1000)
    assert play.wanted() == {V1: replicas, V2: replicas}
    assert message(play) == (
        f"the scale-down of revision {V1} is on hold: "
        f"revision {V2} has {replicas - unready} of {replicas} replicas available, and needs 75%"
    )
    play.world.recover(V2)
    play.go(60)
    assert play.wanted() == {V2: replicas}
    assert message(play) == ""


def test_a_restart_does_not_change_the_record_of_a_held_scale_down() -> None:
    def alter(snapshot: Snapshot) -> Snapshot:
        seen = snapshot.workloads
        assert isinstance(seen, Observed)
        states = tuple(evolve(state, reasons=("crashing, restart count 2",)) for state in seen.value.revisions)
        return evolve(snapshot, workloads=evolve(seen, value=evolve(seen.value, revisions=states)))

    play = released(replicas=3)
    play.world.fail(V2, 1)
    play.go(1000)
    before = play.memory
    play.alter = alter
    play.go(1)
    assert play.memory == before


def test_a_revision_that_never_served_goes_on_time_whatever_the_stable_one_has() -> None:
    play = healthy(auto_promotion_enabled=False, replicas=4)
    play.apply("v2")
    play.go(3)
    play.world.fail(V1, 3)
    play.command(commands.abort)
    play.go(29)
    assert play.wanted() == {V1: 4, V2: 4}
    play.go(1)
    assert play.wanted() == {V1: 4}


@pytest.mark.parametrize(
    ("before", "after", "capacity"), [(3, 4, 6), (3, 5, 6), (3, 6, 6), (3, 6, 7), (3, 8, 8), (1, 2, 2), (4, 9, 11)]
)
def test_the_stable_revision_gets_all_its_replicas_after_the_delay(before: int, after: int, capacity: int) -> None:
    play = starved(before, after, capacity)
    play.go(29)
    assert running(play) == {V1: before, V2: capacity - before}
    play.go(1)
    assert running(play)[V2] == after
    play.go(60)
    assert running(play) == {V2: after}
    assert play.memory.freed is None
    assert message(play) == ""


def test_below_three_quarters_the_previous_revision_shrinks_only_by_the_rejected_replicas() -> None:
    play = starved(3, 5, 6)
    play.world.set_ready_after("v2", NEVER)
    play.world.revisions[V2].ready_after_s = NEVER
    play.go(1000)
    assert play.wanted() == running(play) == {V1: 1, V2: 5}
    assert f"revision {V1} is on hold: revision {V2} has 3 of 5 replicas available" in message(play)


def test_a_revision_that_has_shrunk_does_not_take_the_capacity_back_after_a_restart() -> None:
    play = starved(3, 5, 6)
    play.world.revisions[V2].ready_after_s = NEVER
    play.go(30)
    shift_backend_clock(play, None)
    play.restart()
    play.go(1)
    assert play.wanted() == {V1: 1, V2: 5}


def test_rejected_replicas_of_the_old_revision_do_not_count_as_freed_capacity() -> None:
    play = starved(3, 5, 6)
    play.world.revisions[V2].ready_after_s = NEVER
    play.world.scale_elsewhere(V1, 5)
    play.go(30)
    assert running(play) == {V1: 1, V2: 5}


def test_a_previous_revision_with_more_available_replicas_keeps_them() -> None:
    play = starved(3, 5, 6)
    play.world.fail(V2, 1)
    play.go(1000)
    assert running(play) == {V1: 3, V2: 3}
    assert f"no capacity for 2 of them, but revision {V1} has more available and keeps" in message(play)
    assert "exceeded quota" in message(play)


def test_a_stale_count_does_not_shrink_the_previous_revision_again() -> None:
    play = starved(4, 6, 9)
    play.world.fail(V1, 1)
    play.world.fail(V2, 2)
    play.world.revisions[V2].ready_after_s = NEVER
    report_rejected(play, 1)
    play.go(30 + 34)
    assert play.wanted() == {V1: 3, V2: 6}
    report_rejected(play, 0)
    play.go(1000)
    assert play.wanted() == {V1: 3, V2: 6}


def test_replicas_that_are_rejected_again_are_retried_before_more_capacity_is_freed() -> None:
    play = released(replicas=4)
    play.world.revisions[V2].ready_after_s = NEVER
    play.apply(replicas=6)
    report_rejected(play, 1)
    play.go(30)
    report_rejected(play, 0)  # the old revision's replicas are still stopping
    play.go(100)
    report_rejected(play, 1)
    stopped_s = play.seconds
    assert play.stall(Ensure, within=10) == [Ensure(V2, 6)]
    assert play.seconds - stopped_s == 5
    play.go(29)
    assert play.wanted() == {V1: 3, V2: 6}
    play.go(1)
    assert play.wanted() == {V1: 2, V2: 6}


def test_rejected_replicas_are_retried_once_after_the_previous_revision_has_gone() -> None:
    play = starved(3, 4, 6)
    play.world.revisions[V2].ready_after_s = NEVER
    report_rejected(play, 1)
    play.go(30)
    assert play.stall(Ensure, within=10) == [Ensure(V2, 4)]
    version = play.world.revisions[V2].version
    assert play.go(1000).wake_at is None
    assert play.world.revisions[V2].version == version


def test_a_shrink_that_was_lost_is_repeated_at_once() -> None:
    play = starved(3, 5, 6)
    lost = play.stall(Retire, within=30)
    assert play.decide().actions == tuple(lost)


def test_a_pending_shrink_is_cancelled_once_the_stable_revision_fails() -> None:
    play = starved(3, 5, 6)
    (late,) = play.stall(Retire, within=30)
    play.world.fail(V2, 1)
    play.go()
    play.perform(late)
    assert play.conflicts == [late]
    assert running(play)[V1] == 3


def test_open_connections_hold_a_shrink_and_the_status_says_so() -> None:
    play = healthy(replicas=3, drain_max_seconds=None)
    play.world.layers["edge"].drains_after_s = 100
    play.world.set_capacity(6)
    play.apply("v2")
    play.go()
    play.apply(replicas=5)
    play.go(99)
    assert running(play) == {V1: 3, V2: 3}
    assert message(play) == f"the scale-down of revision {V1} is on hold: clients are still connected to it"
    play.go(1)
    assert running(play) == {V1: 1, V2: 5}


def test_an_older_revision_gives_way_before_the_previous_one() -> None:
    play = released(replicas=3)
    play.apply("v3")
    play.go()
    play.world.set_capacity(9)
    play.world.revisions[V3].ready_after_s = NEVER
    play.apply(replicas=5)
    play.go(1000)
    assert running(play) == {V1: 1, V2: 3, V3: 5}


def test_nothing_shrinks_while_another_revision_frees_enough_capacity() -> None:
    play = released(replicas=3)
    play.apply("v3", auto_promotion_enabled=False)
    play.go()
    play.command(commands.abort)
    play.world.set_capacity(9)
    play.world.revisions[V2].ready_after_s = NEVER
    play.apply(replicas=5)
    play.go(1000)
    assert running(play) == {V1: 3, V2: 5}


def test_after_a_rollback_the_aborted_revision_gives_the_capacity_back() -> None:
    play = starved(3, 5, 6)
    play.world.revisions[V2].ready_after_s = NEVER
    play.go(30)
    play.command(commands.abort)
    play.go(100)
    assert play.live() == {"edge": V1}
    assert running(play) == {V1: 5}


def test_an_aborted_revision_is_kept_while_the_stable_one_has_nothing_available() -> None:
    play = starved(3, 5, 6)
    play.command(commands.abort)
    play.go(1)
    play.world.fail(V1)
    play.world.point_elsewhere("edge", V1)
    play.go(1000)
    assert running(play) == {V1: 3, V2: 3}


def test_the_previous_revision_grows_as_the_stable_one_becomes_available() -> None:
    play = released(replicas=3, scale_down_delay_seconds=100)
    play.world.revisions[V2].ready_after_s = 10
    play.apply(replicas=5)
    play.go(9)
    assert play.wanted() == {V1: 3, V2: 5}
    play.go(1)
    assert play.wanted() == {V1: 5, V2: 5}


@pytest.mark.parametrize("failed", [1, 3])
def test_the_previous_revision_grows_at_once_while_the_stable_one_is_failing(failed: int) -> None:
    play = released(replicas=3, scale_down_delay_seconds=100)
    play.world.revisions[V2].ready_after_s = NEVER
    play.world.fail(V2, failed)
    play.apply(replicas=5)
    play.go()
    assert play.wanted() == {V1: 5, V2: 5}


def test_the_note_about_a_held_scale_down_follows_the_facts_in_a_stalled_release() -> None:
    play = released(replicas=4, progress_deadline_seconds=10)
    play.world.set_ready_after("v3", NEVER)
    play.apply("v3")
    play.go(20)
    stalled = play.phase(Degraded).message
    play.world.fail(V2, 2)
    play.go(20)
    assert message(play).count("is on hold") == 1
    play.world.recover(V2)
    play.go(60)
    assert message(play) == stalled


# scaleDownDelayRevisionLimit


def test_the_revision_limit_keeps_the_previous_revision_before_newer_ones() -> None:
    play = healthy(scale_down_delay_revision_limit=1, scale_down_delay_seconds=1000, auto_promotion_enabled=False)
    for image in ("v2", "v3", "v4"):
        play.apply(image)
        play.go(1)
    play.command(commands.promote)
    play.go(20)
    assert set(play.wanted()) == {V1, V4}
    play.command(commands.abort)
    play.go(1)
    assert play.live() == {"edge": V1}


def test_the_revision_limit_keeps_the_previous_revision_after_an_undo() -> None:
    play = released(scale_down_delay_seconds=1000)
    for image in ("v1", "v3"):
        play.apply(image)
        play.go(1)
    play.apply(scale_down_delay_revision_limit=1)
    play.go(20)
    assert set(play.wanted()) == {V1, V3}


def test_the_revision_limit_drops_a_revision_that_never_served_first() -> None:
    play = released(scale_down_delay_seconds=1000, scale_down_delay_revision_limit=2)
    play.apply("v3", auto_promotion_enabled=False)
    play.go(1)
    play.apply("v4", auto_promotion_enabled=True)
    play.go(20)
    assert set(play.wanted()) == {V1, V2, V4}


def test_a_pending_scale_down_beyond_the_limit_is_not_cancelled_for_a_revision_without_a_delay() -> None:
    play = healthy(auto_promotion_enabled=False, abort_scale_down_delay_seconds=0)
    play.apply("v2")
    play.go(1)
    play.command(commands.abort)
    play.go(1)
    play.apply("v3", scale_down_delay_revision_limit=0)
    assert play.stall(Retire, within=60)[0].revision == V2
    assert Ensure(V2, 2) not in play.decide().actions


# Scaling during a promotion


def test_scaling_down_is_followed_during_post_promotion_analysis() -> None:
    play = healthy(replicas=5)
    play.apply("v2", gates=(Says("after", stage=Stage.POST_PROMOTION),))
    play.go(10)
    play.apply(replicas=1)
    play.go(1)
    play.phase(Promoting)
    assert play.wanted() == {V1: 1, V2: 1}
    play.command(commands.abort)
    play.go()
    assert play.live() == {"edge": V1}


def test_scaling_to_zero_during_post_promotion_analysis_does_not_fail_the_release() -> None:
    play = healthy(replicas=5)
    play.apply("v2", gates=(Says("after", stage=Stage.POST_PROMOTION),))
    play.go(10)
    play.apply(replicas=0)
    play.go(1000)
    assert play.wanted() == {}
    play.apply(replicas=2)
    play.go(1)
    play.phase(Promoting)
    assert play.live() == {"edge": V2}


def test_surplus_replicas_stay_until_every_router_has_switched() -> None:
    play = healthy(replicas=5, layers=("edge", "mesh"))
    play.world.layers["edge"].converge_after_s = 10
    play.apply("v2")
    for action in play.stall(Point):
        play.perform(action)
    play.apply(replicas=1)
    play.go(9)
    assert play.wanted() == {V1: 5, V2: 5}
    play.go(1)
    play.phase(Healthy)
    assert play.wanted() == {V1: 1, V2: 1}
