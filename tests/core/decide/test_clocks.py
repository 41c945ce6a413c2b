"""Clocks that were set back, that jump ahead, and the moment at which a decision is due again."""

from collections.abc import Callable
from datetime import timedelta
from typing import cast

import pytest
from attrs import AttrsInstance, evolve, fields, has
from hypothesis import given
from hypothesis import strategies as st

from bluegreen import Degraded, Healthy, Paused, Progressing
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.decide import decide
from bluegreen.core.gates import No, OnDeadline, Stage, WaitUntil
from bluegreen.core.history import with_entry
from bluegreen.core.record import EntryKind, Reason, Record
from bluegreen.core.spec import Hook, HookPoint
from tests.support.backend_clock import shift_backend_clock
from tests.support.worlds import START, V1, V2, Play, Says, healthy, released


def jump(play: Play, seconds: float) -> None:
    """Another process goes on, on a machine whose clock is so many seconds ahead of (or behind) the last one's."""
    play.seconds += seconds
    play.restart()


def moments(value: object) -> list[object]:
    """Every stored moment in a record."""
    return [one for one in _leaves(value) if hasattr(one, "isoformat")]


def _leaves(value: object) -> list[object]:
    if isinstance(value, tuple):
        return [leaf for one in value for leaf in _leaves(one)]
    if has(type(value)):
        return [
            leaf
            for one in fields(cast("type[AttrsInstance]", type(value)))
            for leaf in _leaves(getattr(value, one.name))
        ]
    return [value]


def test_a_stored_time_in_the_future_counts_as_now() -> None:
    play = released(scale_down_delay_seconds=100)
    play.go(10)
    play.seconds -= 5_000
    play.world._clock = lambda: play.seconds + 5_000
    play.restart()
    play.settle()
    assert moments(play.memory)
    assert all(one <= play.now for one in moments(play.memory))  # type: ignore[operator]


def waits_for_the_clock() -> Play:
    """v2 promotes itself 300 s after it was ready."""
    play = healthy(auto_promotion_seconds=300)
    play.apply("v2")
    return play


def waits_for_a_hook() -> Play:
    """v2's migration did not begin, and is tried again soon."""
    play = healthy()
    play.apply("v2", hooks=(Hook("migrate", HookPoint.BEFORE_PREVIEW, "command", {"argv": ["migrate"]}),))
    play.go(1)
    for key in list(play.running):
        play.finish(key, error="no such host")
    return play


def waits_for_a_layer() -> Play:
    """v2 has the traffic of one layer, and another does not follow."""
    play = healthy(layers=("edge", "service"))
    play.world.layers["service"].converge_after_s = 1000
    play.apply("v2")
    return play


def is_late() -> Play:
    """v2 makes no progress."""
    play = healthy()
    play.world.set_ready_after("v2", NEVER)
    play.apply("v2")
    return play


def is_given_up() -> Play:
    """v2 was aborted, and is about to be scaled down."""
    play = waits_for_the_clock()
    play.go(5)
    play.command(commands.abort)
    return play


def has_fought() -> Play:
    """An outsider has moved traffic again and again."""
    play = released(scale_down_delay_seconds=500)
    for _ in range(5):
        play.world.point_elsewhere("edge", V1)
        play.go(2)
    return play


STAGES = (waits_for_the_clock, waits_for_a_hook, waits_for_a_layer, is_late, is_given_up, has_fought, released)
LONGEST_S = 600
"""No delay or deadline in them is longer."""


@pytest.mark.property
@given(
    stage=st.sampled_from(STAGES),
    uptime_s=st.integers(0, 900),
    back_s=st.integers(1, 10**7),
    ahead_s=st.integers(0, 10**5),
)
def test_whatever_the_clocks_said_nothing_is_further_away_than_its_own_delay(
    stage: Callable[[], Play], uptime_s: int, back_s: int, ahead_s: int
) -> None:
    """The clock is set back, and somebody whose clock is ahead gives a command."""
    play = stage()
    play.go(uptime_s)
    play.seconds -= back_s
    play.world._clock = lambda: play.seconds + back_s
    play.restart()
    play.record = with_entry(play.memory, EntryKind.RESUMED, play.now + timedelta(seconds=ahead_s), by="ann")
    decision = play.settle()
    until = getattr(play.memory.phase, "until", None)
    latest = play.now + timedelta(seconds=LONGEST_S)
    assert [one for one in moments(play.memory) if one > play.now and one != until] == []  # type: ignore[operator]
    assert until is None or until <= latest
    assert decision.wake_at is None or decision.wake_at <= latest


def test_an_abort_by_somebody_whose_clock_is_ahead_is_no_later_than_now() -> None:
    play = waits_for_the_clock()
    play.go(5)
    play.record = commands.abort(play.memory, V2, "ann", play.now + timedelta(hours=1))
    play.go(31)
    assert play.wanted() == {V1: 2}
    assert play.phase(Degraded).since <= play.now


def test_a_clock_that_was_set_back_delays_a_retirement_by_its_delay_at_most() -> None:
    play = released(scale_down_delay_seconds=100)
    play.go(60)
    offset = 86_400
    play.seconds -= offset
    play.world._clock = lambda: play.seconds + offset
    play.restart()
    play.go(106)
    assert play.wanted() == {V2: 2}


def test_a_clock_that_jumps_ahead_retires_nothing_at_once() -> None:
    play = released(scale_down_delay_seconds=100)
    play.go(10)
    jump(play, 86_400)
    shift_backend_clock(play, -86_400)
    play.go(29)
    assert play.wanted() == {V1: 2, V2: 2}


def test_a_clock_that_jumps_ahead_makes_no_revision_late() -> None:
    play = healthy(progress_deadline_abort=True)
    play.world.set_ready_after("v2", NEVER)
    play.apply("v2")
    play.go(10)
    jump(play, 86_400)
    play.go(599)
    play.phase(Progressing)
    play.go(1)
    play.phase(Degraded)


def test_a_clock_that_jumps_ahead_makes_no_layer_late() -> None:
    play = healthy()
    play.world.layers["edge"].converge_after_s = 86_400 + 50
    play.apply("v2")
    play.go(10)
    jump(play, 86_400)
    play.go(119)
    play.phase(Healthy)


@pytest.mark.parametrize("late", [60, 3600])
def test_what_is_due_is_due_exactly_then(late: float) -> None:
    """Nothing changes a moment before `wake_at`, and something does at it."""
    play = healthy(auto_promotion_seconds=int(late))
    play.apply("v2")
    decision = play.settle()
    assert decision.wake_at == START + timedelta(seconds=play.seconds + late)
    assert decision.wake_at is not None
    snapshot = play.look()
    just_before = decide(play.rollout, play.record, snapshot, decision.wake_at - timedelta(microseconds=1))
    assert just_before.record == play.record
    assert just_before.actions == ()
    then = decide(play.rollout, play.record, snapshot, decision.wake_at)
    assert then.record != play.record


def test_the_same_inputs_give_the_same_decision() -> None:
    play = healthy()
    play.apply("v2")
    for _ in range(10):
        snapshot = play.look()
        first = decide(play.rollout, play.record, snapshot, play.now)
        assert first == decide(play.rollout, play.record, snapshot, play.now)
        play.step()


def test_a_gate_that_waits_for_a_moment_is_asked_again_at_it() -> None:
    when = START + timedelta(seconds=500)
    play = healthy(gates=(Says("window", lambda _r, now: WaitUntil(when, "closed") if now < when else No("never")),))
    play.apply("v2")
    decision = play.go(5)
    assert decision.wake_at == when
    assert play.phase(Paused).until == when
    play.go(500)
    assert play.reason is Reason.GATE_FAILED


def test_a_gate_whose_moment_has_passed_is_not_waited_for_in_circles() -> None:
    when = START - timedelta(seconds=500)
    play = healthy(gates=(Says("window", WaitUntil(when, "confused")),))
    play.apply("v2")
    assert play.go(5).wake_at is None


def test_a_gates_deadline_wakes_the_decision() -> None:
    play = healthy(gates=(Says("slow", deadline_seconds=40, on_deadline=OnDeadline.ABORT, stage=Stage.POST_PROMOTION),))
    play.apply("v2")
    play.go(39)
    assert play.live() == {"edge": V2}
    play.go(1)
    assert play.reason is Reason.GATE_DEADLINE
    assert play.live() == {"edge": V1}


def test_a_record_that_was_never_saved_has_nothing_to_clamp() -> None:
    play = Play()
    play.record = evolve(Record.new(play.now), saved_at=None)
    play.go()
    play.phase(Healthy)


def test_what_is_due_after_the_end_of_all_calendars_is_never_due():
    play = healthy(scale_down_delay_seconds=2**63 // 10**9)
    play.seconds += 7_900 * 365 * 86_400
    play.apply("v2")
    play.go(1000)
    assert play.now.year > 9_900
    assert play.wanted() == {V1: 2, V2: 2}
