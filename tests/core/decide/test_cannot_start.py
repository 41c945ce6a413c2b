"""Revisions that cannot start: which release ends at once, and what is tried for ever."""

import pytest

from bluegreen import Degraded, Healthy, Progressing, Promoting
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import EVERYTHING, NOTHING
from tests.core.decide.test_hooks import BEFORE_PREVIEW, hook, key
from tests.support.worlds import V1, V2, Play, healthy, released


def cannot_start(play: Play, image: str) -> None:
    """Its replicas end before they are ready, and after 4 s the revision says so."""
    play.world.set_ready_after(image, NEVER)
    play.world.set_gives_up_after(image, 4)


def test_a_new_revision_that_cannot_start_ends_its_release_at_once_and_says_why() -> None:
    play = healthy(progress_deadline_seconds=600)
    cannot_start(play, "v2")
    play.apply("v2")
    play.go(3)
    play.phase(Progressing)
    play.go(1)
    assert play.reason is Reason.NOT_AVAILABLE
    assert "cannot start: every replica exited before it became ready" in play.phase(Degraded).message
    play.go(60)
    assert play.wanted() == {V1: 2}
    assert play.live() == {"edge": V1}


def test_it_ends_although_the_rollout_is_paused_or_every_gate_is_skipped() -> None:
    for paused in (True, False):
        play = healthy(paused=paused)
        cannot_start(play, "v2")
        play.apply("v2")
        play.go(1)
        if not paused:
            play.command(commands.promote_full)
        play.go(5)
        assert play.reason is Reason.NOT_AVAILABLE


def test_a_retry_tries_it_anew() -> None:
    play = healthy()
    cannot_start(play, "v2")
    play.apply("v2")
    play.go(5)
    play.command(commands.retry)
    play.go(3)
    play.phase(Progressing)
    play.world.revisions[V2].ready_after_s = 0
    play.world.recover(V2)
    play.go(5)
    play.phase(Healthy)


@pytest.mark.parametrize("is_repaired", [True, False])
def test_a_retry_tries_it_anew_after_its_hook(is_repaired: bool) -> None:
    play = healthy()
    cannot_start(play, "v2")
    play.apply("v2", hooks=(hook(BEFORE_PREVIEW),))
    play.go(1)
    play.finish(key(BEFORE_PREVIEW))
    play.go(5)
    assert play.reason is Reason.NOT_AVAILABLE
    play.command(commands.retry)
    play.go(5)
    play.finish(key(BEFORE_PREVIEW, attempt=3))
    play.go(3)
    play.phase(Progressing)
    if is_repaired:
        play.world.revisions[V2].ready_after_s = 0
        play.world.recover(V2)
    play.go(5)
    play.phase(Healthy if is_repaired else Degraded)
    assert play.live() == {"edge": V2 if is_repaired else V1}


def test_what_has_live_traffic_is_started_for_ever() -> None:
    """After a reboot its database may need a minute."""
    play = healthy()
    play.world.fail(V1)
    play.world.revisions[V1].gives_up_after_s = 0
    play.go(1000)
    play.phase(Healthy)
    assert play.look().workloads.value.revisions[0].cannot_start  # type: ignore[union-attr]
    assert play.wanted() == {V1: 2}


def test_what_served_before_is_started_for_ever_on_the_way_back_to_it() -> None:
    play = released(scale_down_delay_seconds=1000, progress_deadline_seconds=1000)
    play.world.fail(V1)
    play.world.revisions[V1].gives_up_after_s = 0
    play.apply("v1")
    play.go(500)
    play.phase(Progressing)
    play.world.recover(V1)
    play.go(1)
    assert play.live() == {"edge": V1}


def test_a_revision_that_took_traffic_does_not_fail_for_this() -> None:
    """Its replicas end in mid-promotion: what ends it then is that nothing is available."""
    play = healthy(gates=())
    play.world.layers["edge"].converge_after_s = 50
    play.apply("v2")
    play.go(5)
    play.phase(Promoting)
    play.world.fail(V2, 1)
    play.world.revisions[V2].gives_up_after_s = 0
    play.go(1)
    play.phase(Promoting)


# A first release, with nothing to go back to.


def first(**fields: object) -> Play:
    """A first release that cannot start."""
    play = Play(**fields)
    cannot_start(play, "v1")
    play.go(3)
    return play


def test_the_first_release_that_cannot_start_is_scaled_down_after_its_delay() -> None:
    play = first(abort_scale_down_delay_seconds=20)
    play.go(2)
    assert play.reason is Reason.NOT_AVAILABLE
    play.go(17)
    assert play.wanted() == {V1: 2}
    play.go(2)
    assert play.wanted() == {}
    play.go(100)
    assert play.decide().actions == ()


@pytest.mark.parametrize("shown", [NOTHING, EVERYTHING])
def test_an_aborted_first_release_is_scaled_down_and_a_retry_brings_it_back(shown: object) -> None:
    play = Play()
    play.world.point_elsewhere("edge", shown)  # type: ignore[arg-type]
    play.world.set_ready_after("v1", 1000)
    play.go(3)
    play.command(commands.abort)
    play.go(60)
    assert play.wanted() == {}
    play.world.revisions[V1].ready_after_s = 1
    play.command(commands.retry)
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V1}


def test_an_aborted_first_release_that_has_live_traffic_keeps_it() -> None:
    play = Play(layers=("edge", "service"))
    play.world.layers["service"].converge_after_s = 1000
    play.go(5)
    play.phase(Promoting)
    play.command(commands.abort)
    play.go(600)
    play.phase(Degraded)
    assert play.wanted() == {V1: 2}
    assert play.live() == {"edge": V1, "service": V1}


def test_an_aborted_first_release_that_a_selector_without_a_hash_reaches_keeps_running() -> None:
    play = Play(replicas=2)
    play.world.point_elsewhere("edge", EVERYTHING)
    play.world.set_ready_after("v1", 1000)
    play.settle()
    play.world.revisions[V1].replicas[0].ready_at = 0
    play.go(3)
    play.command(commands.abort)
    play.go(600)
    assert play.wanted() == {V1: 2}


def test_an_aborted_first_release_is_kept_while_a_layer_is_out_of_sight() -> None:
    play = first()
    play.go(5)
    play.world.blind("layer edge")
    play.go(300)
    assert play.wanted() == {V1: 2}
    play.world.see("layer edge")
    play.go(60)
    assert play.wanted() == {}
