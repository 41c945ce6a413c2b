"""`Command.apply`: each command has its effect, but only in its attempt and at a gate that can be approved."""

import pytest
from attrs import evolve

from bluegreen.core.check_gate import CheckGate
from bluegreen.core.hook_runs import is_holding_gate
from bluegreen.core.operator_command import Command
from bluegreen.core.spec.policy import ApprovalRule
from bluegreen.errors import IllegalCommand, StaleCommand
from tests.core.test_commands import aborted, paused
from tests.support.worlds import V1, V2, healthy


def send(play, name, **fields):
    play.record = Command(name, V2, by="ann", **fields).apply(play.rollout, play.memory, play.now)
    play.go(60)


@pytest.mark.parametrize(
    ("name", "live", "is_rejected"),
    [("promote", V2, False), ("abort", V1, True), ("give-up", V1, True), ("interrupt", V1, False)],
)
def test_a_command_ends_a_pause(name, live, is_rejected):
    play = paused()
    send(play, name, attempt=play.memory.attempt)
    assert (play.live(), bool(play.memory.rejections)) == ({"edge": live}, is_rejected)


def test_a_command_for_an_earlier_attempt_is_stale():
    play = aborted()
    first = play.memory.attempt
    send(play, "retry")
    with pytest.raises(StaleCommand):
        send(play, "promote", attempt=first)


def test_a_check_holds_the_release_until_its_gate_is_approved():
    play = healthy()
    play.apply("v2", gates=(CheckGate(V2),))
    play.go(60)
    assert play.live() == {"edge": V1}
    send(play, "approve", gate=CheckGate(V2).name)
    assert play.live() == {"edge": V2}


def test_a_check_holds_no_other_revision():
    play = healthy()
    play.apply("v2", gates=(CheckGate(V1),))
    play.go(60)
    assert play.live() == {"edge": V2}


@pytest.mark.parametrize(
    ("name", "gate", "remedy"),
    [
        ("reject", "promotion", "use abort"),
        ("approve", "declaration/prePromotion", "promote --full"),
        ("approve", "window", "RolloutApproval"),
        ("approve", "typo", "no gate 'typo'"),
    ],
)
def test_a_gate_that_a_command_cannot_answer_is_refused(name, gate, remedy):
    play = paused()
    rollout = evolve(play.rollout, policy=evolve(play.rollout.policy, approvals=(ApprovalRule("window"),)))
    with pytest.raises(IllegalCommand, match=remedy):
        Command(name, V2, gate=gate).apply(rollout, play.memory, play.now)


def test_an_approval_needs_no_readable_spec():
    play = paused()
    play.record = Command("approve", V2, gate="promotion").apply(None, play.memory, play.now)
    play.go(60)
    assert play.live() == {"edge": V2}


@pytest.mark.parametrize(("gate", "holds"), [("beforePreview/migrate", True), ("revert", True), ("promotion", False)])
def test_the_next_attempt_may_wait_for_a_hook_or_an_on_abort_gate(gate, holds):
    assert is_holding_gate(gate, evolve(aborted().memory, abort_gates=("revert",))) is holds


@pytest.mark.parametrize("name", ["interrupt", "give-up"])
def test_a_job_withdraws_its_retry_and_keeps_the_earlier_failure(name):
    play = aborted()
    before = play.memory
    play.record = Command("retry", V2).apply(play.rollout, before, play.now)
    send(play, name)
    assert (play.memory.attempt, play.memory.rejections, play.memory.interrupted) == (
        before.attempt,
        before.rejections,
        False,
    )
