"""Decisions of a process that lacks the code of a gate, alone and in turn with a process that has it."""

import pytest
from attrs import evolve, frozen

from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core import commands
from bluegreen.core.gates import No, OnDeadline, Stage, Yes
from bluegreen.core.record import Degraded, Healthy, Paused, Promoting
from bluegreen.core.spec import Rollout
from tests.support.worlds import V1, V2, Does, Play, Says, changed, measuring, rollout


def without_code(declared: Rollout) -> Rollout:
    return load_rollout(dump_rollout(declared))


def run(play: Play, declared: Rollout, seconds: int = 20) -> None:
    play.rollout = declared
    for _ in range(seconds):
        play.step()
        play.seconds += 1


def releasing(*gates: object, **fields: object) -> tuple[Play, Rollout]:
    """Return a healthy v1, and the rollout of v2 with these gates."""
    play = Play()
    run(play, play.rollout)
    return play, changed(rollout("v2", gates=gates), **fields)


def replicas(play: Play) -> int:
    return play.world.revisions[V2].wanted if V2 in play.world.revisions else 0


def live(play: Play) -> object:
    return play.world.layers["edge"].active


@pytest.mark.parametrize("stage", list(Stage))
def test_a_release_does_not_start_without_the_code_of_a_gate(stage: Stage) -> None:
    play, v2 = releasing(Says("mine", Yes("fine"), stage, 5, OnDeadline.CONTINUE))
    run(play, without_code(v2))
    play.seconds += 10**6
    run(play, without_code(v2))
    assert isinstance(play.record.phase, Paused)
    assert "does not have the code of gate mine" in play.record.phase.message
    assert (live(play), replicas(play)) == (V1, 0)


def test_a_missing_gate_after_promotion_is_not_skipped() -> None:
    play, v2 = releasing(Says("verify", stage=Stage.POST_PROMOTION))
    run(play, v2)
    run(play, without_code(v2))
    assert isinstance(play.record.phase, Promoting)
    assert play.record.stable == V1
    play.record = commands.abort(play.record, V2, "ann", play.now)
    run(play, without_code(v2))
    assert live(play) == V1


def test_a_placeholder_does_not_start_the_deadline_of_the_real_gate() -> None:
    play, v2 = releasing(Says("verify", stage=Stage.POST_PROMOTION, deadline_seconds=60, on_deadline=OnDeadline.ABORT))
    run(play, without_code(v2), 100)
    run(play, v2)
    assert isinstance(play.record.phase, Promoting)


def test_a_placeholder_keeps_the_preview_and_the_tasks_of_the_real_gate() -> None:
    play, v2 = releasing(Does("check", measuring))
    run(play, v2)
    asked = play.record.asked
    play.rollout = without_code(v2)
    assert play.step().actions == ()
    assert (play.record.asked, replicas(play)) == (asked, 2)
    assert asked


@frozen
class Holds(Says):
    must_hold: bool = True


@pytest.mark.parametrize(("gate", "expected"), [(Says("mine", Yes("fine")), V2), (Holds("mine", Yes("fine")), V1)])
def test_a_stored_pass_counts_unless_the_gate_must_hold(gate: Says, expected: str) -> None:
    play, v2 = releasing(gate, auto_promotion_enabled=False)
    run(play, v2)
    play.record = commands.promote(play.record, V2, "ann", play.now)
    run(play, without_code(v2))
    assert live(play) == expected


def test_an_operator_can_approve_a_missing_gate() -> None:
    play, v2 = releasing(Says("mine", No("never")))
    run(play, without_code(v2))
    play.record = commands.approve(play.record, V2, "ann", play.now, gate="mine")
    run(play, without_code(v2))
    assert isinstance(play.record.phase, Healthy)
    assert live(play) == V2


def test_scaling_and_the_fast_track_work_without_the_code() -> None:
    play, v2 = releasing(Says("mine", Yes("fine")))
    run(play, v2, 10)
    run(play, evolve(without_code(v2), replicas=3), 5)
    assert (live(play), replicas(play)) == (V2, 3)
    run(play, without_code(v2).with_image("v1"), 10)
    assert isinstance(play.record.phase, Healthy)
    assert live(play) == V1


def test_a_repeated_first_deployment_does_not_skip_a_missing_gate() -> None:
    play = Play(rollout("v2", gates=(Says("migrate", Yes("done"), Stage.PRE_PREVIEW),)))
    play.step()
    play.record = commands.abort(play.record, V2, "ann", play.now)
    play.record = commands.retry(play.record, V2, "ann", play.now)
    run(play, without_code(play.rollout))
    assert not isinstance(play.record.phase, Healthy | Degraded)
    assert live(play) != V2


def test_a_gate_object_that_answers_with_a_bool_stays_pending() -> None:
    play, v2 = releasing(Says("mine", lambda release, now: True))
    run(play, v2)
    assert "answer must return Yes, No, WaitUntil or CannotSay, not bool" in play.record.phase.message
    assert live(play) == V1


def aborted_without_code(stage: Stage = Stage.ON_ABORT) -> tuple[Play, Rollout]:
    """Return v2, aborted by a process that lacks the gate `rest`, and the rollout with that gate."""
    play, v2 = releasing(Says("rest", stage=stage), auto_promotion_enabled=False)
    run(play, v2)
    play.record = commands.abort(play.record, V2, "ann", play.now)
    run(play, without_code(v2))
    return play, v2


@pytest.mark.parametrize("remedy", ["code", "approval", "removal"])
@pytest.mark.parametrize("image", ["v2", "v3"])
def test_the_next_attempt_waits_for_a_missing_gate_after_an_abort(image: str, remedy: str) -> None:
    play, v2 = aborted_without_code()
    if image == "v2":
        play.record = commands.retry(play.record, V2, "ann", play.now)
    run(play, without_code(v2).with_image(image))
    assert (play.record.attempt, live(play)) == (2, V1)
    assert "gate rest" in play.record.phase.message
    if remedy == "approval":
        play.record = commands.approve(play.record, V2, "ann", play.now, gate="rest")
    gates = {"code": (Says("rest", Yes("rested"), Stage.ON_ABORT),), "approval": play.rollout.gates, "removal": ()}
    run(play, evolve(play.rollout, gates=gates[remedy]))
    assert play.record.attempt == 3


def test_a_missing_gate_after_an_abort_delays_no_return_and_no_full_promotion() -> None:
    play, v2 = aborted_without_code()
    run(play, without_code(v2).with_image("v1"))
    assert isinstance(play.record.phase, Healthy)
    play, v2 = aborted_without_code()
    play.record = commands.promote_full(play.record, V2, "ann", play.now)
    run(play, without_code(v2))
    assert live(play) == V2


def test_a_missing_gate_of_another_stage_does_not_delay_the_next_attempt() -> None:
    play, v2 = aborted_without_code(Stage.PRE_PROMOTION)
    run(play, without_code(v2).with_image("v3"))
    assert play.record.attempt == 3


def test_a_missing_on_abort_gate_holds_no_return_to_a_retired_revision() -> None:
    play, v2 = releasing(Says("rest", stage=Stage.ON_ABORT))
    run(play, v2, 100)
    assert play.world.revisions[V1].wanted == 0
    run(play, without_code(v2).with_image("v1"))
    assert live(play) == V1
