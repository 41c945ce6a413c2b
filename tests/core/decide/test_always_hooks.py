"""An `always` hook runs once each time all routers have settled on another revision."""

from typing import Any

import pytest

from bluegreen import Degraded, Healthy
from bluegreen.client.unstarted import _abort_target
from bluegreen.core import commands
from bluegreen.core.actions import Action, Point, RunHook
from bluegreen.core.snapshot import Slot
from bluegreen.core.spec import Hook, HookPoint, OnDeadline, OnFailure
from bluegreen.errors import SpecError
from bluegreen.hooks.webhook import idempotency_key
from tests.core.decide.test_hooks import AFTER, BEFORE_PREVIEW, ON_ABORT, fail_at, hook
from tests.core.decide.test_hooks_are_work import UNREADABLE, finish
from tests.support.worlds import V1, V2, V3, Play, healthy, rollout

PURGE = hook(AFTER, "purge", always=True, on_deadline=OnDeadline.HOLD)


class Logged(Play):
    """A rollout whose first deployment has run PURGE, and that then gets the hooks `others` too."""

    def __init__(self, *others: Hook, **fields: Any) -> None:
        super().__init__(hooks=(PURGE,), layers=("edge", "mesh"), scale_down_delay_seconds=3600, **fields)
        self.tasks: list[RunHook] = []
        self.drain()
        self.apply(hooks=(*others, PURGE))

    def perform(self, action: Action) -> None:
        if isinstance(action, RunHook):
            assert not self.running
            if "purge" in action.key.run:
                assert set(self.live().values()) == {action.hook["release"]["revision"]}
            self.tasks.append(action)
        super().perform(action)

    def drain(self) -> list[str]:
        """Let all hooks succeed. Return the name and image of each run since the first deployment."""
        self.go(20)
        while self.running:
            finish(self, 20)
        releases = [task.hook["release"] for task in self.tasks]
        assert len({task.key for task in self.tasks}) == len(set(map(idempotency_key, releases))) == len(releases)
        first, *later = (f"{release['hook'].partition('/')[2]} {release['image']}" for release in releases)
        assert first == "purge v1"
        return later

    def push(self, image: str) -> None:
        self.apply(image)
        self.go(20)

    def fail(self) -> None:
        fail_at(self, self.tasks[-1].key, "exit code 1")
        self.go(20)


def test_it_runs_after_promote_full_and_a_fast_track_but_other_hooks_do_not() -> None:
    play = Logged(hook(AFTER), auto_promotion_enabled=False)
    play.push("v2")
    play.command(commands.promote_full)
    assert play.drain() == ["purge v2"]
    play.push("v1")
    assert play.drain() == ["purge v2", "purge v1"]
    assert (play.phase(Healthy).revision, play.memory.phase.message) == (V1, "")


def test_after_an_abort_it_runs_for_the_stable_image_before_the_abort_hooks_and_the_next_release() -> None:
    play = Logged(hook(ON_ABORT, "revert"))
    play.push("v2")
    play.drain()
    play.command(commands.abort)
    play.apply("v3")
    assert play.drain() == ["purge v2", "purge v1", "revert v2", "purge v3"]


def test_each_of_three_moves_in_one_attempt_has_its_own_run() -> None:
    play = Logged()
    play.push("v2")
    play.apply("v3", hooks=(PURGE, hook(BEFORE_PREVIEW, "migrate")))
    play.drain()
    play.command(commands.abort)
    assert play.drain() == ["purge v2", "purge v1", "migrate v3", "purge v3", "purge v1"]


def test_an_abort_before_the_switch_and_a_repaired_route_are_not_moves() -> None:
    play = Logged(auto_promotion_enabled=False)
    play.push("v2")
    for layer in play.look().layers:
        play.perform(Point(layer.name, Slot.ACTIVE, V2, layer.seen.value.version))
    play.go(20)
    play.command(commands.abort)
    play.push("v1")
    assert play.drain() == []


@pytest.mark.parametrize("has_completed", [False, True])
@pytest.mark.parametrize("fails", [False, True])
def test_neither_its_failure_nor_its_deadline_fails_a_return(has_completed: bool, fails: bool) -> None:
    play = Logged()
    play.push("v2")
    if has_completed:
        play.drain()
    play.push("v1")
    assert not isinstance(play.memory.phase, Healthy)
    if fails:
        play.fail()
    play.go(600)
    assert (play.phase(Healthy).revision, play.drain()) == (V1, ["purge v2", "purge v1"])
    assert "afterPromotion/purge" in play.memory.phase.message


def test_its_failure_fails_a_promotion_and_its_run_after_the_rollback_can_be_approved() -> None:
    play = Logged()
    play.push("v2")
    play.fail()
    play.command(commands.approve, gate=play.tasks[-1].key.run)
    play.go()
    assert (play.phase(Degraded).revision, play.running, play.drain()) == (V2, set(), ["purge v2", "purge v1"])


def test_a_push_during_its_run_does_not_reverse_an_undo() -> None:
    play = Logged()
    play.push("v2")
    play.drain()
    play.push("v1")
    play.apply("v3", auto_promotion_enabled=False)
    assert play.drain() == ["purge v2", "purge v1"]
    assert (play.memory.current, set(play.live().values())) == (V3, {V1})


@pytest.mark.parametrize("command", ["undo", "abort"])
def test_a_second_undo_or_an_abort_stops_only_the_revision_that_waits_behind_an_undo(command: str) -> None:
    play = Logged()
    play.push("v2")
    play.drain()
    play.push("v1")
    play.push("v3")
    if command == "undo":
        play.rollout = commands.undo(play.rollout, play.memory, play.look().workloads.value)
    else:
        play.record = commands.abort(play.memory, _abort_target(play.memory, None), "ann", play.now)
    assert play.drain() == ["purge v2", "purge v1"]
    assert (play.memory.stable, set(play.live().values())) == (V1, {V1})


def test_a_return_cancels_its_run_after_promote_full() -> None:
    play = Logged(auto_promotion_enabled=False)
    play.push("v2")
    play.command(commands.promote_full)
    play.go(20)
    play.push("v1")
    assert (play.memory.stable, play.drain()) == (V1, ["purge v2", "purge v1"])


def test_a_superseded_promote_full_does_not_complete_while_a_router_cannot_be_read() -> None:
    play = Logged(auto_promotion_enabled=False)
    play.push("v2")
    play.command(commands.promote_full)
    play.go(20)
    play.push("v3")
    play.world.blind("layer mesh")
    finish(play)
    assert (play.memory.stable, play.memory.current) == (V1, V3)


def test_it_runs_once_for_a_frozen_revision() -> None:
    play = Logged(hook(AFTER, "smoke"), on_failure=OnFailure.FREEZE)
    play.push("v2")
    play.fail()
    assert play.drain() == ["smoke v2", "purge v2"]
    play.command(commands.promote_full)
    assert (play.drain(), play.phase(Healthy).revision) == (["smoke v2", "purge v2"], V2)


def test_its_run_for_a_frozen_revision_continues_while_a_router_cannot_be_read() -> None:
    play = Logged(hook(AFTER, "smoke"), on_failure=OnFailure.FREEZE)
    play.push("v2")
    play.fail()
    play.world.blind("layer mesh")
    play.go(20)
    assert play.running == {play.tasks[-1].key}


def test_a_rollback_that_misses_the_router_deadline_no_longer_holds_the_abort_hooks() -> None:
    play = Logged(hook(ON_ABORT, "revert"), layer_deadline_seconds=60)
    play.push("v2")
    play.drain()
    play.world.blind("layer mesh")
    play.command(commands.abort)
    assert play.drain() == ["purge v2"]
    play.go(40)
    assert play.drain() == ["purge v2", "revert v2"]


def test_a_move_under_an_unreadable_policy_gets_its_run_later() -> None:
    play = Logged()
    play.push("v2")
    play.drain()
    play.apply(**UNREADABLE)
    play.push("v1")
    assert play.phase(Healthy).revision == V1
    play.apply(hooks=(PURGE,), gates=())
    assert play.drain() == ["purge v2", "purge v1"]


def test_adding_the_hook_is_not_a_move() -> None:
    play = healthy()
    play.apply(hooks=(PURGE,))
    play.go(60)
    assert not play.running


@pytest.mark.parametrize("point", [point for point in HookPoint if point is not AFTER])
def test_it_is_refused_at_any_other_point(point: HookPoint) -> None:
    with pytest.raises(SpecError) as refusal:
        rollout(hooks=(hook(point, always=True),))
    assert refusal.value.problems[0].path[-1] == "always"
