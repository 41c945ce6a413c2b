"""What Argo Rollouts' users suffer, and what happens here instead. Each docstring says what Argo does. More of it is in
`tests/traces`."""

from typing import Any

import pytest

from bluegreen import Healthy, Paused, Progressing, Promoting, Slot
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.gates import Stage, WaitUntil, Yes
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import EVERYTHING, NOTHING
from bluegreen.errors import SpecError
from tests.support.worlds import V1, V2, V3, Play, Says, healthy

WAITING = {"auto_promotion_enabled": False}
VERIFY = (Says("verify", stage=Stage.POST_PROMOTION),)


def live_and_unverified(**fields: Any) -> Play:
    """v2 has the live traffic, and is not stable yet."""
    play = healthy(gates=VERIFY, **fields)
    play.apply("v2")
    play.go(5)
    assert play.live() == {"edge": V2}
    return play


def test_a_hash_lost_in_mid_update_is_put_back_and_no_gate_is_skipped() -> None:
    """Argo gives the new revision live traffic as soon as it is saturated: no pause, no analysis."""
    play = healthy(**WAITING)
    play.apply("v2")
    play.go(5)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.go()
    assert play.live() == {"edge": V1}
    play.go(1000)
    assert play.live() == {"edge": V1}
    play.phase(Paused)


@pytest.mark.parametrize("first_end", ["superseded", "aborted"])
def test_the_progress_deadline_is_about_the_revision_in_progress_and_nothing_else(first_end: str) -> None:
    """Argo never fires it while any other ReplicaSet waits, or once waited, for its scale-down."""
    delays = {"scale_down_delay_seconds": 86_400, "abort_scale_down_delay_seconds": 86_400}
    play = healthy(progress_deadline_seconds=100, **delays, **WAITING)
    play.world.set_ready_after("v3", NEVER)
    play.apply("v2")
    play.go(5)
    if first_end == "aborted":
        play.command(commands.abort)
        play.go(5)
    play.apply("v3")
    play.go(99)
    assert V2 in play.wanted()
    play.phase(Progressing)
    play.go(1)
    assert play.reason is Reason.PROGRESS_DEADLINE


def test_a_gate_that_takes_longer_than_the_progress_deadline_is_not_stuck() -> None:
    """Argo turns a passing analysis into Degraded, and aborts it with progressDeadlineAbort."""
    play = Play(progress_deadline_seconds=100, progress_deadline_abort=True)
    play.go(60)
    open_at = play.now.replace(minute=30)
    gate = Says("long", lambda _r, now: Yes("passed") if now >= open_at else WaitUntil(open_at, "measures"))
    play.apply("v2", gates=(gate,))
    play.go(1000)
    assert play.phase(Paused).gate == "long"
    play.go(1000)
    play.phase(Healthy)
    assert play.live() == {"edge": V2}


@pytest.mark.parametrize(
    ("window", "back_to", "fast"), [(1, "v2", False), (2, "v2", True), (2, "v1", False), (3, "v1", True)]
)
def test_revisions_made_within_one_second_are_counted_right(window: int, back_to: str, fast: bool) -> None:
    """Argo compares timestamps of one-second grain: fast-tracked or not, at random."""
    play = healthy(rollback_window_revisions=window, scale_down_delay_seconds=0, drain_min_seconds=0)
    for image in ("v2", "v3", "v4"):
        play.apply(image)
        play.go()
    play.apply(back_to, **WAITING)
    play.go(1)
    assert isinstance(play.memory.phase, Healthy) == fast


def test_the_preview_is_never_empty_during_an_update() -> None:
    """Argo points the preview Service at the new ReplicaSet while that still has no pod."""
    play = healthy(preview_service="shop-preview", **WAITING)
    play.world.set_ready_after("v2", 10)
    play.apply("v2")
    for _ in range(20):
        play.go(1)
        shown = play.world.layers["edge"].preview
        assert isinstance(shown, str)
        assert play.world.available(shown)
    assert play.world.layers["edge"].preview == V2


@pytest.mark.parametrize("lost", ["layer outer", "layer inner"])
def test_a_layer_that_is_gone_freezes_neither_scaling_nor_an_abort(lost: str) -> None:
    """Argo freezes all of it (InvalidSpec): the stable revision stays at 2 of 4 wanted replicas, no abort goes back."""
    play = healthy(gates=VERIFY, layers=("outer", "inner"))
    play.apply("v2")
    play.go(5)
    play.world.blind(lost, "Service not found")
    play.apply(replicas=4)
    play.command(commands.abort)
    play.go(5)
    assert play.wanted() == {V1: 4, V2: 4}
    other = "inner" if lost == "layer outer" else "outer"
    assert play.live()[other] == V1


def test_an_invalid_declaration_never_counts() -> None:
    """Argo accepts it, and stops reconciling until it is fixed."""
    play = healthy()
    with pytest.raises(SpecError, match="activeService"):
        play.apply(active_service="")
    play.apply(replicas=4)
    play.go()
    assert play.wanted() == {V1: 4}


def test_a_first_revision_is_not_stable_before_it_is_ready() -> None:
    """Argo marks it as stable before a single pod is ready."""
    play = Play()
    play.world.set_ready_after("v1", NEVER)
    play.go(100)
    assert play.memory.stable is None
    assert play.live() == {"edge": NOTHING}


def test_who_comes_after_a_crash_goes_on_at_its_first_look() -> None:
    """Argo leaves the rollout with nobody in charge for 16 to 18 s, also after an orderly end."""
    play = healthy()
    play.apply("v2")
    while not isinstance(play.memory.phase, Promoting):
        play.step()
    play.step(act=False)
    play.restart()
    play.step()
    assert play.live() == {"edge": V2}


def test_a_progress_deadline_that_was_missed_is_about_that_attempt_only() -> None:
    """Argo keeps the deadline switched off for all later revisions once one was aborted."""
    play = healthy(progress_deadline_seconds=100, progress_deadline_abort=True)
    for image in ("v2", "v3"):
        play.world.set_ready_after(image, NEVER)
        play.apply(image)
        play.go(100)
        assert play.reason is Reason.ABORTED
        play.go(60)
        assert play.wanted() == {V1: 2}


def test_the_abandoned_preview_is_no_way_into_live_traffic() -> None:
    """Argo resets its checkpoint from a stale copy, and skips the gates of the next revision."""
    play = healthy(preview_service="shop-preview", preview_replica_count=1, **WAITING)
    play.apply("v2")
    play.go(5)
    play.command(commands.promote)
    play.apply("v3")
    play.go(100)
    play.phase(Paused)
    assert play.live() == {"edge": V1}
    assert play.world.layers["edge"].preview == V3
    play.world.point_elsewhere("edge", V3, slot=Slot.ACTIVE)
    play.go()
    assert play.live() == {"edge": V1}
