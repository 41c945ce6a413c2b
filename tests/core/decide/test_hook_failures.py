"""What follows when a hook fails: the release ends, or goes on and tells of it."""

import pytest

from bluegreen import Degraded, Healthy, Paused
from bluegreen.core.record import Reason
from bluegreen.core.snapshot import Outcome
from bluegreen.core.spec import Hook, HookPoint, OnDeadline, OnHookFailure
from tests.support.worlds import V1, V2, Play, healthy


def notifying(point: HookPoint = HookPoint.AFTER_PROMOTION, kind: str = "webhook", **fields: object) -> Play:
    """v2 is released with this one hook, which runs."""
    options = {"url": "http://chat.example"} if kind == "webhook" else {"argv": ["true"]}
    play = healthy()
    play.apply("v2", hooks=(Hook("tell", point, kind, options, **fields),))  # type: ignore[arg-type]
    play.go(5)
    assert len(play.running) == 1
    return play


def fail(play: Play) -> None:
    """The hook has failed for good."""
    (key,) = play.running
    play.running.clear()
    play.outcomes.append(Outcome(key, play.now, play.now, error="404 Not Found", retry=False))
    play.go(5)


def told(play: Play) -> str:
    """What the history says of the hook's gate."""
    return next(one.why for one in reversed(play.memory.history) if "/tell" in one.what)


def test_a_notification_that_fails_takes_no_release_back() -> None:
    play = notifying()
    fail(play)
    play.phase(Healthy)
    assert play.live() == {"edge": V2}
    assert told(play) == "hook failed, but the release continues: 404 Not Found"


@pytest.mark.parametrize("point", [HookPoint.BEFORE_PREVIEW, HookPoint.BEFORE_PROMOTION])
def test_a_webhook_before_the_promotion_is_no_mere_notification(point: HookPoint) -> None:
    play = notifying(point)
    fail(play)
    assert play.reason is Reason.GATE_FAILED
    assert play.live() == {"edge": V1}


def test_a_program_after_the_promotion_may_have_checked_something() -> None:
    play = notifying(kind="command")
    fail(play)
    assert play.reason is Reason.GATE_FAILED
    assert play.live() == {"edge": V1}


def test_what_is_declared_counts_before_any_default() -> None:
    play = notifying(on_failure=OnHookFailure.ABORT)
    fail(play)
    play.phase(Degraded)
    play = notifying(HookPoint.BEFORE_PREVIEW, "command", on_failure=OnHookFailure.CONTINUE)
    fail(play)
    play.go(5)
    play.phase(Healthy)
    assert play.live() == {"edge": V2}


def test_a_missed_deadline_is_a_failure_too() -> None:
    play = notifying(deadline_seconds=60)
    play.go(60)
    play.phase(Healthy)
    assert "no answer within 60 s" in told(play)
    play = notifying(deadline_seconds=60, on_failure=OnHookFailure.ABORT)
    play.go(60)
    assert play.reason is Reason.GATE_DEADLINE


def test_a_hook_that_is_held_at_its_deadline_is_held_whatever_a_failure_means() -> None:
    play = notifying(
        HookPoint.BEFORE_PROMOTION,
        deadline_seconds=60,
        on_deadline=OnDeadline.HOLD,
        on_failure=OnHookFailure.CONTINUE,
    )
    play.go(600)
    play.phase(Paused)
    assert play.live() == {"edge": V1}
