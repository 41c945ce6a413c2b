"""Who is scaled down, when the clock for it runs, and what stops it."""

from typing import Any

import pytest
from attrs import evolve

from bluegreen import Healthy, Snapshot
from bluegreen.core import commands
from bluegreen.core.actions import Forget, Retire
from bluegreen.core.gates import Stage
from bluegreen.core.snapshot import LayerSeen, Observed
from tests.support.backend_clock import shift_backend_clock
from tests.support.worlds import V1, V2, V3, V4, Play, Says, healthy, released, rev


def retired_after(play: Play, within: float = 2000) -> float:
    """The seconds until only one revision has replicas."""
    began = play.seconds
    while len(play.wanted()) > 1:
        play.go(1)
        assert play.seconds - began < within, "it is never scaled down"
    return play.seconds - began


@pytest.mark.parametrize(("delay", "drain", "gone_after"), [(100, 7, 100), (7, 7, 7), (1, 7, 7), (0, 0, 0)])
def test_the_previous_revision_stays_for_its_delay_and_no_less_than_the_shortest_drain(
    delay: int, drain: int, gone_after: int
) -> None:
    play = healthy(scale_down_delay_seconds=delay, drain_min_seconds=drain)
    play.apply("v2")
    play.go()
    play.phase(Healthy)
    assert retired_after(play) == gone_after


def test_the_default_delay_is_half_a_minute() -> None:
    play = healthy()
    play.apply("v2")
    play.go()
    assert retired_after(play) == 30


def test_a_delay_of_zero_retires_as_soon_as_the_layers_have_drained() -> None:
    play = healthy(scale_down_delay_seconds=0)
    play.apply("v2")
    play.go()
    assert retired_after(play) == 5


def test_open_connections_are_waited_for_and_the_delay_runs_meanwhile() -> None:
    play = healthy(scale_down_delay_seconds=30)
    play.world.layers["edge"].drains_after_s = 40
    play.apply("v2")
    play.go()
    assert retired_after(play) == 40


def test_the_delay_runs_in_full_however_soon_the_connections_end() -> None:
    play = healthy(scale_down_delay_seconds=100, drain_max_seconds=0)
    play.world.layers["edge"].drains_after_s = 20
    play.apply("v2")
    play.go()
    assert retired_after(play) == 100


@pytest.mark.parametrize(("longest", "gone_after"), [(0, 30), (60, 90), (None, 1000)])
def test_only_the_longest_drain_ends_the_wait_for_a_connection(longest: float | None, gone_after: float) -> None:
    play = healthy(scale_down_delay_seconds=30, drain_max_seconds=longest, layer_deadline_seconds=10)
    play.world.layers["edge"].drains_after_s = 1000
    play.apply("v2")
    play.go()
    assert retired_after(play, 2000) == gone_after


def test_one_open_connection_keeps_its_own_revision_and_none_of_those_since() -> None:
    play = healthy()
    play.world.layers["edge"].drains_after_s = 10_000
    play.apply("v2")
    play.go(5)
    play.world.layers["edge"].drains_after_s = 0
    for image in ("v3", "v4"):
        play.apply(image)
        play.go(60)
    assert play.wanted() == {V1: 2, V4: 2}
    play.go(10_000)
    assert play.wanted() == {V4: 2}


def test_a_layer_that_cannot_tell_whose_connections_are_open_keeps_all_of_them() -> None:
    play = healthy()
    play.alter = lambda look: evolve(look, layers=tuple(map(undrained, look.layers)))
    for image in ("v2", "v3"):
        play.apply(image)
        play.go(100)
    assert play.wanted() == {V1: 2, V2: 2, V3: 2}


def undrained(layer: LayerSeen) -> LayerSeen:
    """A layer that only knows that some connection to another revision is open."""
    assert isinstance(layer.seen, Observed)
    return evolve(layer, seen=evolve(layer.seen, value=evolve(layer.seen.value, drained=False, in_flight=None)))


def test_releases_in_quick_succession_keep_no_revision_for_longer_than_its_delay() -> None:
    """Each of them would begin the delay of all older ones anew."""
    play = healthy(scale_down_delay_seconds=100)
    for number in range(2, 12):
        play.apply(f"v{number}")
        play.go(30)
        assert len(play.wanted()) <= 5
    assert V1 not in play.wanted()


def test_what_is_retired_leaves_nothing_behind_in_the_record() -> None:
    play = released()
    before = play.memory
    assert before.previous == V1
    assert [one.revision for one in before.retained] == [V1]
    play.go(60)
    assert play.memory.previous is None
    assert play.memory.retained == ()
    assert play.memory.outstanding == ()
    assert play.decide().actions == ()


def test_the_clock_starts_again_when_an_outsider_moved_traffic() -> None:
    play = released(scale_down_delay_seconds=60)
    play.go(50)
    play.world.point_elsewhere("edge", V1)
    play.go()
    assert play.live() == {"edge": V2}
    assert retired_after(play) == 60


@pytest.mark.parametrize(("stage", "gone_after"), [(Stage.PRE_PROMOTION, 40), (Stage.POST_PROMOTION, 60)])
def test_a_failed_release_starts_the_clock_again_only_if_it_moved_traffic(stage: Stage, gone_after: int) -> None:
    play = released(scale_down_delay_seconds=60)
    play.apply("v3", gates=(Says("check", stage=stage),))
    play.go(20)
    play.command(commands.abort)
    play.go(gone_after - 1)
    assert (play.live(), V1 in play.wanted()) == ({"edge": V2}, True)
    play.go(1)
    assert V1 not in play.wanted()


def test_the_clock_starts_again_when_a_layer_could_not_be_observed() -> None:
    play = released(scale_down_delay_seconds=60)
    play.go(50)
    play.world.blind("layer edge")
    play.go(500)
    assert play.wanted() == {V1: 2, V2: 2}
    play.world.see("layer edge")
    assert retired_after(play) >= 60


def test_the_clock_starts_again_when_the_workloads_could_not_be_observed() -> None:
    play = released(scale_down_delay_seconds=60)
    play.go(50)
    play.world.blind("workloads")
    play.go(500)
    play.world.see("workloads")
    assert play.wanted() == {V1: 2, V2: 2}
    assert retired_after(play) >= 60


def test_nothing_is_retired_while_the_stable_revision_is_not_whole() -> None:
    play = released(scale_down_delay_seconds=10)
    play.go(9)
    play.world.fail(V2, 1)
    play.go(1000)
    assert play.wanted() == {V1: 2, V2: 2}
    play.world.recover(V2)
    play.go(60)
    assert play.wanted() == {V2: 2}


def test_the_clock_does_not_begin_before_the_stable_revision_is_whole() -> None:
    play = healthy(scale_down_delay_seconds=100)
    play.world.layers["edge"].converge_after_s = 10
    play.apply("v2")
    play.go(9)
    play.world.fail(V2, 1, for_s=50)
    play.go(1)
    play.phase(Healthy)
    play.go(148)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert play.wanted() == {V2: 2}


def test_a_scale_down_is_void_once_somebody_else_scaled_the_revision() -> None:
    play = released()
    late = play.stall(Retire, within=60)
    play.world.scale_elsewhere(V1, 3)
    play.perform(late[0])
    assert play.conflicts == late
    assert play.world.revisions[V1].wanted == 3
    play.go(60)
    assert play.wanted() == {V2: 2}


def test_a_new_process_retires_nothing_before_it_has_lived_for_a_while() -> None:
    play = released(scale_down_delay_seconds=300)
    play.go(299)
    play.seconds += 1000
    shift_backend_clock(play, None)
    play.restart()
    play.go(29)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert play.wanted() == {V2: 2}


def test_a_new_process_waits_no_longer_than_the_delay_itself() -> None:
    play = released(scale_down_delay_seconds=10)
    play.go(8)
    play.seconds += 1000
    shift_backend_clock(play, None)
    play.restart()
    play.go(9)
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(1)
    assert play.wanted() == {V2: 2}


def test_nothing_is_retired_on_a_look_that_was_not_live() -> None:
    def cached(snapshot: Snapshot) -> Snapshot:
        assert isinstance(snapshot.workloads, Observed)
        return evolve(snapshot, workloads=evolve(snapshot.workloads, live=False))

    play = released()
    play.alter = cached
    play.seconds += 500
    decision = play.step()
    assert decision.actions == ()
    assert decision.record is play.record
    assert decision.wake_at == play.now, "a live look is due at once"


def test_a_scale_down_is_written_anew_when_the_first_did_not_land() -> None:
    play = released()
    play.stall(Retire, within=60)
    play.go(1)
    assert play.wanted() == {V2: 2}


def several(**fields: Any) -> Play:
    """v4 live, v1 to v3 within their delay."""
    play = healthy(scale_down_delay_seconds=1000, **fields)
    for image in ("v2", "v3", "v4"):
        play.apply(image)
        play.go(1)
    assert play.live() == {"edge": V4}
    return play


def test_every_former_revision_has_its_own_delay() -> None:
    play = several()
    assert set(play.wanted()) == {V1, V2, V3, V4}
    play.go(1010)
    assert play.wanted() == {V4: 2}


@pytest.mark.parametrize(("limit", "left"), [(0, {V4}), (1, {V3, V4}), (2, {V2, V3, V4})])
def test_beyond_the_revision_limit_the_oldest_go_at_once(limit: int, left: set[str]) -> None:
    play = several(scale_down_delay_revision_limit=limit)
    play.go(6)
    assert set(play.wanted()) == left


def test_an_aborted_revision_does_not_count_against_the_limit() -> None:
    play = healthy(scale_down_delay_revision_limit=1, auto_promotion_enabled=False, abort_scale_down_delay_seconds=100)
    play.apply("v2")
    play.go(1)
    play.command(commands.promote)
    play.go(1)
    play.apply("v3")
    play.go(1)
    play.command(commands.abort)
    play.go(20)
    assert set(play.wanted()) == {V1, V2, V3}


def test_beyond_the_history_limit_the_oldest_without_replicas_are_forgotten() -> None:
    play = healthy(revision_history_limit=2, scale_down_delay_seconds=0)
    for number in range(2, 7):
        play.apply(f"v{number}")
        play.go(20)
    assert set(play.world.revisions) == {rev("v4"), rev("v5"), rev("v6")}


def test_with_a_history_of_zero_only_the_stable_one_is_left() -> None:
    play = healthy(revision_history_limit=0, scale_down_delay_seconds=0)
    play.apply("v2")
    play.go(20)
    assert set(play.world.revisions) == {V2}


def test_history_is_kept_up_to_its_limit() -> None:
    play = healthy(scale_down_delay_seconds=0)
    for number in range(2, 15):
        play.apply(f"v{number}")
        play.go(20)
    assert len(play.world.revisions) == 11


def test_nothing_is_forgotten_in_mid_release() -> None:
    play = healthy(revision_history_limit=0, scale_down_delay_seconds=0, auto_promotion_enabled=False)
    play.world.set_ready_after("v2", 0)
    play.apply("v2")
    play.go(5)
    play.apply("v3")
    play.go(60)
    assert V2 in play.world.revisions


def test_forgetting_is_void_once_the_revision_changed() -> None:
    play = healthy(revision_history_limit=0, scale_down_delay_seconds=0)
    play.apply("v2")
    late = play.stall(Forget, within=60)
    play.world.scale_elsewhere(V1, 1)
    play.perform(late[0])
    assert play.conflicts == late
    assert V1 in play.world.revisions


def test_replicas_beyond_what_is_wanted_are_taken_away() -> None:
    play = healthy(replicas=5)
    play.apply(replicas=3)
    play.go()
    assert play.wanted() == {V1: 3}
    play.go(60)
    assert play.memory.outstanding == ()


def test_the_retained_revision_follows_the_wanted_number_too() -> None:
    play = released(replicas=3, scale_down_delay_seconds=100)
    play.apply(replicas=5)
    play.go(1)
    assert play.wanted() == {V1: 5, V2: 5}
    play.apply(replicas=2)
    play.go(1)
    assert play.wanted() == {V1: 2, V2: 2}


def test_a_rollout_scaled_to_zero_comes_back() -> None:
    play = healthy()
    play.apply(replicas=0)
    play.go(10)
    assert play.wanted() == {}
    play.phase(Healthy)
    play.apply(replicas=2)
    play.go(10)
    assert play.wanted() == {V1: 2}
    assert play.live() == {"edge": V1}


def test_a_drain_counts_from_when_new_connections_have_moved() -> None:
    """Without a probe that is after the time to settle: until then the old revision may still get new ones."""
    play = healthy(settle_seconds=3, drain_min_seconds=4, scale_down_delay_seconds=0)
    play.world.layers["edge"].probed = False
    play.apply("v2")
    play.go(6)
    assert play.live() == {"edge": V2}
    assert play.wanted() == {V1: 2, V2: 2}
    play.go(4)
    assert play.wanted() == {V2: 2}
