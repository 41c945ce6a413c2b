"""Delays mean what they say: only those whom a revision has served keep it for longer."""

from typing import Any

from bluegreen import Healthy, Paused, Promoting
from bluegreen.core import commands
from bluegreen.core.gates import Stage
from bluegreen.core.snapshot import EVERYTHING
from tests.support.backend_clock import shift_backend_clock
from tests.support.worlds import V1, V2, V3, V4, Play, Says, healthy

BY_HAND = {"auto_promotion_enabled": False}


def unprobed(**fields: Any) -> Play:
    """A rollout on layers that nobody can probe, as a Service is without a policy."""
    play = healthy(**fields)
    for layer in play.world.layers.values():
        layer.probed = False
    return play


def just_released(**fields: Any) -> Play:
    """v2 live for a second only, and a preview of v3 beside it."""
    play = unprobed(**BY_HAND, **fields)
    play.apply("v2")
    play.go(60)
    play.command(commands.promote)
    play.go(1)
    assert play.live() == {"edge": V2}
    play.apply("v3")
    play.go()
    play.phase(Paused)
    return play


def test_an_aborted_preview_goes_at_its_bare_delay_however_young_the_last_switch_is() -> None:
    play = just_released(abort_scale_down_delay_seconds=1)
    play.command(commands.abort)
    play.go(0.9)
    assert set(play.wanted()) == {V1, V2, V3}
    play.go(0.1)
    assert set(play.wanted()) == {V1, V2}


def test_a_preview_that_gave_way_to_a_newer_one_goes_at_its_bare_delay() -> None:
    play = just_released(scale_down_delay_seconds=2)
    play.apply("v4")
    play.go(2)
    assert set(play.wanted()) == {V1, V2, V4}, "v1 has served, and is still drained"


def test_the_delay_of_a_preview_runs_while_a_newer_one_is_checked_with_all_traffic() -> None:
    play = healthy(gates=(Says("verify", stage=Stage.POST_PROMOTION),), scale_down_delay_seconds=60, **BY_HAND)
    play.apply("v2")
    play.go(1)
    play.apply("v3")
    play.go(1)
    play.command(commands.promote)
    play.go(100)
    play.phase(Promoting)
    play.command(commands.approve, gate="verify")
    play.go()
    play.phase(Healthy)
    assert set(play.wanted()) == {V1, V3}


def test_the_delay_of_a_first_release_that_nobody_saw_runs_while_the_next_one_is_prepared() -> None:
    play = Play(scale_down_delay_seconds=30)
    play.world.set_ready_after("v1", 10_000)
    play.world.set_ready_after("v2", 40)
    play.go(10)
    play.apply("v2")
    play.go(39)
    assert set(play.wanted()) == {V1, V2}
    play.go(1)
    play.phase(Healthy)
    assert set(play.wanted()) == {V2}


def test_what_lost_its_traffic_long_ago_is_surplus_at_once() -> None:
    play = healthy(scale_down_delay_seconds=1000, scale_down_delay_revision_limit=1)
    for image in ("v2", "v3"):
        play.apply(image)
        play.go()
        assert V1 in play.wanted(), "it is still drained"
        play.go(4)
    assert set(play.wanted()) == {V2, V3}, "v1 lost its traffic 8 s ago, 4 s before v2 did"
    play.go(20)
    play.apply("v4")
    play.go()
    assert set(play.wanted()) == {V3, V4}, "v2 has no traffic to drain"


def test_a_lower_revision_limit_holds_at_once_for_what_has_drained() -> None:
    play = healthy(scale_down_delay_seconds=1000)
    for image in ("v2", "v3"):
        play.apply(image)
        play.go(10)
    play.apply(scale_down_delay_revision_limit=1)
    play.go()
    assert set(play.wanted()) == {V2, V3}


def aborted_with_traffic() -> Play:
    """v2 had live traffic for a minute, and is aborted just now."""
    gate = Says("verify", stage=Stage.POST_PROMOTION)
    play = unprobed(gates=(gate,), abort_scale_down_delay_seconds=1, settle_seconds=3, drain_min_seconds=4)
    play.apply("v2")
    play.go(60)
    play.phase(Promoting)
    play.command(commands.abort)
    play.go()
    assert play.live() == {"edge": V1}
    return play


def test_an_aborted_revision_that_had_live_traffic_is_drained() -> None:
    play = aborted_with_traffic()
    play.go(6.9)
    assert set(play.wanted()) == {V1, V2}
    play.go(0.1)
    assert set(play.wanted()) == {V1}


def test_a_retry_forgets_no_traffic_that_the_revision_had_before() -> None:
    play = aborted_with_traffic()
    play.apply(**BY_HAND)
    play.command(commands.retry)
    play.go(1)
    play.phase(Paused)
    play.command(commands.abort)
    play.go(5)
    assert set(play.wanted()) == {V1, V2}
    play.go(2)
    assert set(play.wanted()) == {V1}


def test_after_a_long_check_with_all_traffic_there_is_nothing_left_to_drain() -> None:
    play = healthy(gates=(Says("verify", stage=Stage.POST_PROMOTION),), scale_down_delay_seconds=1)
    play.apply("v2")
    play.go(60)
    play.command(commands.approve, gate="verify")
    play.go()
    play.phase(Healthy)
    assert set(play.wanted()) == {V1, V2}
    play.go(1)
    assert set(play.wanted()) == {V2}


def test_what_a_selector_without_a_hash_led_to_is_drained() -> None:
    """v2 has had its part of live traffic, although no layer was ever pointed at it."""
    play = healthy(abort_scale_down_delay_seconds=1, **BY_HAND)
    play.apply("v2")
    play.go(60)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.go()
    play.command(commands.abort)
    play.go(4.9)
    assert set(play.wanted()) == {V1, V2}
    play.go(0.1)
    assert set(play.wanted()) == {V1}


def test_where_nothing_is_remembered_a_revision_counts_as_one_that_has_served() -> None:
    play = healthy(scale_down_delay_seconds=0)
    play.apply("v2")
    play.go()
    play.record = None
    play.go(4.9)
    assert set(play.wanted()) == {V1, V2}
    play.go(0.1)
    assert set(play.wanted()) == {V2}


def test_a_retry_while_nobody_can_see_the_replicas_takes_nothing_for_granted() -> None:
    play = aborted_with_traffic()
    play.apply(**BY_HAND)
    play.world.blind("workloads")
    play.command(commands.retry)
    play.go()
    play.command(commands.abort)
    play.world.see("workloads")
    play.go(6.9)
    assert set(play.wanted()) == {V1, V2}


def test_a_new_process_gives_the_shortest_drain_again() -> None:
    """Its clock may be far ahead of the one by which the traffic left."""
    play = healthy(scale_down_delay_seconds=0)
    play.apply("v2")
    play.go(1)
    play.seconds += 1000
    shift_backend_clock(play, None)
    play.restart()
    play.go(4.9)
    assert set(play.wanted()) == {V1, V2}
    play.go(0.1)
    assert set(play.wanted()) == {V2}


def test_what_is_remembered_of_a_revision_without_traffic_goes_with_it() -> None:
    play = just_released()
    play.command(commands.abort)
    assert play.memory.unserved == (V3,)
    play.apply("v4")
    play.go(60)
    play.command(commands.promote)
    play.go(60)
    assert set(play.wanted()) == {V4}
    assert [one.name for one in play.memory.layers] == ["edge"]
