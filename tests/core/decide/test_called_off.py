"""Scale-downs that were decided, did not come about, and are not wanted any more."""

from __future__ import annotations

from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.actions import Ensure, Retire
from bluegreen.core.record import Write
from bluegreen.core.snapshot import Observed
from tests.support.worlds import V1, V2, healthy


def test_a_scale_down_of_what_is_kept_after_all_is_called_off() -> None:
    play = healthy(auto_promotion_enabled=False, abort_scale_down_delay_seconds=0)
    play.apply("v2")
    play.go(5)
    play.command(commands.abort)
    play.go(60)
    workloads = play.look().workloads
    assert isinstance(workloads, Observed)
    version = next(one.version for one in workloads.value.revisions if one.id == V2)
    play.record = evolve(play.memory, outstanding=(Write(f"revision:{V2}", version),))
    play.go(60)
    assert (play.memory.outstanding, play.wanted()) == ((), {V1: 2, V2: 2})


def test_a_pending_scale_down_of_surplus_replicas_does_not_hold_the_promotion() -> None:
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.perform(Ensure(V2, 3))
    play.stall(Retire)
    play.command(commands.promote)
    play.step(act=False)
    play.go(5)
    assert play.live() == {"edge": V2}
    assert play.wanted() == {V1: 2, V2: 2}
