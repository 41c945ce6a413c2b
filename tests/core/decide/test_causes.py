"""A rollout that waits or fails names the cause in its status."""

from attrs import evolve

from bluegreen import Degraded, Healthy, Progressing
from bluegreen.backends.memory.objects import NO_CAPACITY
from bluegreen.core.snapshot import ActionFailure
from bluegreen.views.rollout import view_of
from tests.support.worlds import V1, V2, Play, healthy


def fail_action(play: Play, call: str, what: str, error: str, *, permanent: bool = False) -> None:
    play.world.refuse(call, 10_000)
    failure = ActionFailure(what, error, play.now, permanent)
    play.alter = lambda snapshot: evolve(snapshot, troubles=(failure,))


def test_a_write_that_keeps_failing_is_named_while_the_release_waits_and_after_its_deadline() -> None:
    play = healthy(progress_deadline_seconds=20)
    what = f"ensure 2 replicas of revision {V2}"
    fail_action(play, "workloads ensure", what, "the webhook is down")
    play.apply("v2")
    play.go(1)
    assert play.phase(Progressing).message == f"waiting for revision {V2} to become available"
    play.go(2)
    assert play.phase(Progressing).message.endswith(f"available; cannot {what}: the webhook is down")
    play.go(20)
    assert play.phase(Degraded).why.endswith(f"no progress for 20 s (cannot {what}: the webhook is down)")
    for error in ("first error", "second error"):
        fail_action(play, "workloads ensure", what, error)
        play.go(3)
        assert play.phase(Degraded).message.endswith(f"use abort; cannot {what}: {error}")


def test_a_failing_action_leaves_the_message_when_it_succeeds() -> None:
    play = healthy()
    fail_action(play, "workloads retire", "scale down", "denied", permanent=True)
    play.go(0)
    assert play.phase(Healthy).message == "cannot scale down: denied"
    play.alter = lambda snapshot: snapshot
    play.go(0)
    assert play.phase(Healthy).message == ""


def test_a_release_that_waits_for_capacity_says_so_once() -> None:
    play = healthy()
    play.world.set_capacity(3)
    play.apply("v2")
    play.go(5)
    view = view_of(play.rollout, play.record, play.look(), play.now, None)
    expected = f"waiting for revision {V2} to become available; revision {V2}: {NO_CAPACITY}"
    assert play.phase(Progressing).message == view.message == expected
    assert view.message_text() == "waiting for revision 2 to become available"


def test_the_view_says_why_a_scale_up_is_incomplete() -> None:
    play = healthy()
    play.world.set_capacity(2)
    play.apply(replicas=3)
    play.go(5)
    assert view_of(play.rollout, play.record, play.look(), play.now, None).message.endswith(NO_CAPACITY)


def test_a_stalled_release_does_not_claim_that_live_traffic_is_fine_during_an_outage() -> None:
    play = healthy(progress_deadline_seconds=20)
    play.world.set_ready_after("v2", float("inf"))
    play.apply("v2")
    play.go(30)
    before = play.phase(Degraded).message
    assert "live traffic is not affected" in before
    play.world.fail(V1)
    play.go(1)
    assert "not affected" not in play.phase(Degraded).message
    assert play.phase(Degraded).message.endswith(f"revision {V1} (active on router edge) has nothing available")
    play.world.recover(V1)
    play.go(1)
    assert play.phase(Degraded).message == before
