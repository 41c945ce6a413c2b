"""Checks can be skipped; work cannot. A push or promote-full never cuts a hook short, and hooks never overlap."""

from typing import Any

import pytest

from bluegreen import Degraded, Healthy, Paused
from bluegreen.controller.declaration.fallback_rollout import ClosedGate
from bluegreen.core import commands
from bluegreen.core.actions import Cancel
from bluegreen.core.events import FailureHandled, events
from bluegreen.core.gates import Stage
from bluegreen.core.hook_runs import holding_hooks, waits_for_hooks
from bluegreen.core.record import EntryKind, Reason, is_called_off
from bluegreen.core.spec import HookPoint, OnDeadline
from tests.core.decide.test_hooks import AFTER, BEFORE, BEFORE_PREVIEW, ON_ABORT, fail_at, hook, key, releasing
from tests.support.worlds import V1, V2, V3, V4, Does, Play, healthy, hooking

POINTS = [BEFORE_PREVIEW, BEFORE, AFTER]
MIGRATION = "beforePreview/step"
UNREADABLE: dict[str, Any] = {"hooks": (), "gates": tuple(ClosedGate(stage) for stage in Stage)}


def finish(play: Play, seconds: float = 10) -> None:
    """Let the only running hook succeed."""
    (running,) = play.running
    play.finish(running)
    play.go(seconds)


def entries(play: Play, kind: EntryKind) -> list[tuple[str, str]]:
    """Return the gate and the reason of each history entry of this kind."""
    return [(entry.gate, entry.why) for entry in play.memory.history if entry.kind is kind]


def without_cancelling(play: Play, seconds: int) -> None:
    """Let time pass while no cancellation is confirmed."""
    for _ in range(seconds):
        play.stall(Cancel)
        play.seconds += 1


def pushed(point: HookPoint = BEFORE_PREVIEW, **fields: Any) -> Play:
    """Return a rollout in which v3 waits for the first of two hooks of v2."""
    play = releasing(hook(point, **fields), hook(point, "next"), hook(ON_ABORT))
    play.apply("v3")
    play.go(10)
    return play


@pytest.mark.parametrize("point", POINTS)
def test_a_push_waits_for_the_running_hook_and_the_superseded_attempt_starts_nothing_more(point: HookPoint) -> None:
    play = pushed(point)
    play.restart()
    play.go(100)
    assert (play.running, V3 in play.wanted()) == ({key(point)}, False)
    assert (holding_hooks(play.memory), waits_for_hooks(play.memory)) == ([f"{point}/step"], True)
    assert f"approve --gate {point}/step" in play.memory.phase.message
    finish(play)
    assert play.running == {key(point, attempt=3, revision=V3)}
    assert (play.memory.stable, waits_for_hooks(play.memory)) == (V1, False)


@pytest.mark.parametrize("on_deadline", OnDeadline)
def test_a_push_waits_until_the_deadline_with_which_the_hook_started(on_deadline: OnDeadline) -> None:
    play = releasing(hook(BEFORE_PREVIEW, deadline_seconds=60, on_deadline=on_deadline))
    play.apply("v3", hooks=(hook(BEFORE_PREVIEW, deadline_seconds=10, on_deadline=on_deadline),))
    play.go(54)
    assert play.running == {key(BEFORE_PREVIEW)}
    play.go(1)
    assert play.running == {key(BEFORE_PREVIEW, attempt=3, revision=V3)}


def test_approving_the_hook_ends_the_wait() -> None:
    play = pushed()
    play.command(commands.approve, gate=MIGRATION)
    play.go()
    assert play.running == {key(BEFORE_PREVIEW, attempt=3, revision=V3)}


@pytest.mark.parametrize("point", POINTS)
def test_a_return_cancels_the_hook(point: HookPoint) -> None:
    play = pushed(point)
    play.apply("v1")
    without_cancelling(play, 3)
    assert f"{point}/step" in play.memory.phase.message
    play.go()
    assert (play.running, play.live(), play.phase(Healthy).revision) == (set(), {"edge": V1}, V1)
    assert [gate for gate, _ in entries(play, EntryKind.GATE_FAILED)] == [f"{point}/step"]


def test_a_live_revision_that_fails_its_hook_while_a_push_waits_is_reported_as_rolled_back() -> None:
    play = pushed(AFTER)
    before = play.memory
    fail_at(play, key(AFTER), "exit code 1")
    (failure,) = (event for event in events(before, play.step().record) if isinstance(event, FailureHandled))
    assert (failure.phase.revision, failure.had_live_traffic) == (V2, True)
    play.go(10)
    assert (play.memory.failed, play.running) == ((V2,), {key(AFTER, attempt=3, revision=V3)})


@pytest.mark.parametrize("point", POINTS)
@pytest.mark.parametrize("image", ["v2", "v3"])
def test_a_removed_hook_finishes_and_its_failure_is_in_the_history(point: HookPoint, image: str) -> None:
    play = releasing(hook(point))
    play.apply(image, hooks=())
    play.go(100)
    assert (play.running, play.memory.stable) == ({key(point)}, V1)
    fail_at(play, key(point), "no such table")
    play.go(10)
    assert any("no such table" in entry.why for entry in play.memory.history)
    assert not entries(play, EntryKind.APPROVED)
    assert play.phase(Healthy).revision == {"v2": V2, "v3": V3}[image]


def test_a_superseded_attempt_starts_nothing_while_the_workloads_cannot_be_read() -> None:
    play = pushed()
    play.world.blind("workloads")
    finish(play)
    assert not play.running


@pytest.mark.parametrize("point", POINTS)
def test_an_abort_also_stops_the_revision_that_waits_until_it_is_retried(point: HookPoint) -> None:
    play = pushed(point)
    play.command(commands.abort)
    play.go(10)
    assert (play.running, play.live()) == ({key(ON_ABORT)}, {"edge": V1})
    finish(play, 1000)
    assert (play.phase(Degraded).revision, play.running, play.wanted()) == (V3, set(), {V1: 2})
    play.command(commands.retry)
    play.go(10)
    assert play.running == {key(point, attempt=4, revision=V3)}


def test_an_abort_of_the_waiting_revision_lets_the_hook_finish() -> None:
    play = pushed()
    play.record = commands.abort(play.memory, V3, "ann", play.now, why="wrong tag")
    play.go(10)
    assert play.running == {key(BEFORE_PREVIEW)}
    finish(play)
    assert (play.phase(Degraded).revision, play.running, is_called_off(play.memory)) == (V3, set(), True)
    assert entries(play, EntryKind.ABORTED) == [("", "wrong tag")]


def test_a_push_after_that_abort_is_released() -> None:
    play = pushed()
    play.command(commands.abort)
    play.apply("v4")
    play.go(10)
    finish(play)
    assert play.phase(Paused).revision == V4


def test_an_abort_hook_that_is_approved_while_it_waits_never_starts() -> None:
    play = releasing(hook(AFTER), hook(ON_ABORT))
    play.command(commands.abort)
    without_cancelling(play, 5)
    play.command(commands.approve, gate="onAbort/step")
    play.go(10)
    assert (play.running, play.memory.findings.hooks_due) == (set(), False)


def test_an_abort_hook_waits_for_the_cancellation_without_using_up_its_deadline_but_traffic_does_not_wait() -> None:
    play = releasing(hook(AFTER), hook(ON_ABORT, deadline_seconds=10))
    play.command(commands.abort)
    without_cancelling(play, 30)
    assert (play.running, play.live(), play.memory.findings.hooks_due) == ({key(AFTER)}, {"edge": V1}, True)
    play.go(9)
    assert play.running == {key(ON_ABORT)}


@pytest.mark.parametrize("command", [commands.retry, commands.promote_full])
def test_the_next_attempt_starts_its_hook_when_the_cancellation_is_confirmed(command: Any) -> None:
    play = releasing(hook(BEFORE_PREVIEW))
    play.command(commands.abort)
    play.command(command)
    without_cancelling(play, 5)
    assert play.running == {key(BEFORE_PREVIEW)}
    play.go()
    assert play.running == {key(BEFORE_PREVIEW, attempt=3)}


def test_the_hook_of_a_custom_gate_waits_for_a_cancellation_too() -> None:
    play = releasing(hook(BEFORE_PREVIEW), gates=(Does("beforePromotion/own", hooking),))
    play.command(commands.approve, gate=MIGRATION)
    without_cancelling(play, 5)
    assert play.running == {key(BEFORE_PREVIEW)}
    play.go()
    assert [running.run for running in play.running] == ["migrate"]


@pytest.mark.parametrize("point", POINTS)
def test_promote_full_lets_a_hook_finish_and_starts_only_those_before_the_preview(point: HookPoint) -> None:
    play = releasing(hook(point), hook(point, "next"))
    play.command(commands.promote_full)
    play.go(100)
    assert (play.running, play.memory.stable) == ({key(point)}, V1)
    finish(play)
    if point is BEFORE_PREVIEW:
        assert (play.running, play.wanted()) == ({key(point, "next")}, {V1: 2})
        finish(play)
    assert play.phase(Healthy).revision == V2


@pytest.mark.parametrize("point", POINTS)
def test_a_hook_that_fails_during_promote_full_fails_the_release(point: HookPoint) -> None:
    play = releasing(hook(point))
    play.command(commands.promote_full)
    fail_at(play, key(point), "exit code 1")
    play.go(10)
    assert (play.reason, play.live()) == (Reason.GATE_FAILED, {"edge": V1})


def test_promote_full_says_that_it_does_not_repeat_a_failed_hook_and_runs_the_next() -> None:
    play = releasing(hook(BEFORE_PREVIEW), hook(BEFORE_PREVIEW, "next"))
    fail_at(play, key(BEFORE_PREVIEW), "exit code 1")
    play.go()
    play.command(commands.promote_full)
    play.go()
    assert play.running == {key(BEFORE_PREVIEW, "next", attempt=3)}
    assert MIGRATION in play.memory.phase.message
    assert MIGRATION in entries(play, EntryKind.STARTED)[-1][1]


@pytest.mark.parametrize("is_reverted", [False, True])
def test_promote_full_repeats_a_successful_hook_only_after_an_abort_hook(is_reverted: bool) -> None:
    play = releasing(hook(BEFORE_PREVIEW), *[hook(ON_ABORT)] * is_reverted, auto_promotion_enabled=False)
    finish(play)
    play.command(commands.abort)
    play.go()
    play.command(commands.promote_full)
    play.go(10)
    for expected in (key(ON_ABORT), key(BEFORE_PREVIEW, attempt=3)) if is_reverted else ():
        assert (play.running, play.live()) == ({expected}, {"edge": V1})
        finish(play)
    assert play.phase(Healthy).revision == V2


@pytest.mark.parametrize("is_aborted", [False, True])
def test_promote_full_waits_for_no_hook_in_a_return(is_aborted: bool) -> None:
    play = healthy(rollback_window_revisions=0)
    play.apply("v2")
    play.go(1000)
    play.apply("v1", hooks=(hook(BEFORE_PREVIEW), hook(ON_ABORT)))
    play.go()
    if is_aborted:
        play.command(commands.abort)
        play.go()
    assert play.running
    play.command(commands.promote_full)
    play.go(10)
    assert (play.running, play.phase(Healthy).revision) == (set(), V1)


@pytest.mark.parametrize(("names", "live"), [(["step"], V2), (["step", "next"], V1)])
def test_an_unreadable_policy_holds_promote_full_only_for_a_hook_that_has_not_run(names: list[str], live: str) -> None:
    play = releasing(*(hook(BEFORE_PREVIEW, name) for name in names))
    play.apply(**UNREADABLE)
    play.command(commands.promote_full)
    play.go(10)
    assert (play.running, play.live()) == ({key(BEFORE_PREVIEW)}, {"edge": V1})
    finish(play)
    assert play.live() == {"edge": live}


def test_an_abort_hook_that_never_starts_fails_at_its_deadline() -> None:
    play = releasing(hook(ON_ABORT, deadline_seconds=1))
    play.command(commands.abort)
    play.go()
    fail_at(play, key(ON_ABORT), "connection refused", retry=True)
    play.go(10)
    assert ([gate for gate, _ in entries(play, EntryKind.GATE_FAILED)], play.running) == (["onAbort/step"], set())
