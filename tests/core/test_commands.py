"""What people may ask for, in each phase; what does not fit is refused and changes nothing."""

from collections.abc import Callable

import pytest
from attrs import evolve

from bluegreen import Degraded, Paused, Progressing, Promoting, Record
from bluegreen.backends.memory import NEVER
from bluegreen.core import commands
from bluegreen.core.gates import No, Stage
from bluegreen.core.record import Reason
from bluegreen.core.spec import OnFailure
from bluegreen.errors import CommandError, IllegalCommand, SpecError, StaleCommand
from tests.support.worlds import START, V1, V2, Play, Says, healthy, released, rollout, template

Command = Callable[..., Record]
VERIFY = Says("verify", stage=Stage.POST_PROMOTION)


def progressing() -> Play:
    """v2 is becoming available."""
    play = healthy(auto_promotion_enabled=False)
    play.world.set_ready_after("v2", 100)
    play.apply("v2")
    play.go(5)
    play.phase(Progressing)
    return play


def paused() -> Play:
    """v2 waits for a person."""
    play = healthy(auto_promotion_enabled=False)
    play.apply("v2")
    play.go(5)
    play.phase(Paused)
    return play


def promoting() -> Play:
    """v2 is live, and being verified."""
    play = healthy(gates=(VERIFY,))
    play.apply("v2")
    play.go(5)
    play.phase(Promoting)
    return play


def settled() -> Play:
    """v2 is Healthy, and v1 gone."""
    play = released()
    play.go(100)
    assert play.memory.previous is None
    return play


def aborted() -> Play:
    """v2 was given up."""
    play = paused()
    play.command(commands.abort)
    play.go(5)
    return play


def late() -> Play:
    """v2 makes no progress."""
    play = healthy(auto_promotion_enabled=False)
    play.world.set_ready_after("v2", NEVER)
    play.apply("v2")
    play.go(600)
    assert play.reason is Reason.PROGRESS_DEADLINE
    return play


def frozen() -> Play:
    """v2 has the traffic, and may not be taken back by itself."""
    play = healthy(gates=(evolve(VERIFY, says=No("slow")),), on_failure=OnFailure.FREEZE)
    play.apply("v2")
    play.go(5)
    assert play.reason is Reason.FROZEN
    return play


STATES = {one.__name__: one for one in (progressing, paused, promoting, released, settled, aborted, late, frozen)}
COMMANDS: dict[str, Command] = {
    "promote": commands.promote,
    "promote_full": commands.promote_full,
    "abort": commands.abort,
    "retry": commands.retry,
    "approve": lambda *args: commands.approve(*args, gate="verify"),
}
ILLEGAL = {
    "promote": {"promoting", "released", "settled", "aborted", "frozen"},
    "approve": {"released", "settled", "aborted", "frozen"},
    "promote_full": {"released", "settled"},
    "abort": {"settled"},
    "retry": {"progressing", "paused", "promoting", "released", "settled", "frozen"},
}


@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_fits_a_phase_or_is_refused_and_changes_nothing(state: str, name: str) -> None:
    play = STATES[state]()
    before = play.memory
    if state in ILLEGAL[name]:
        with pytest.raises(IllegalCommand, match=str(V2)):
            play.command(COMMANDS[name])
        assert play.memory is before
    else:
        play.command(COMMANDS[name])


@pytest.mark.parametrize("state", STATES)
@pytest.mark.parametrize("name", COMMANDS)
def test_asking_twice_is_asking_once(state: str, name: str) -> None:
    if state in ILLEGAL[name]:
        return
    play = STATES[state]()
    play.command(COMMANDS[name])
    once = play.memory
    play.seconds += 1
    play.command(COMMANDS[name])
    assert play.memory is once


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_for_another_revision_is_stale_and_names_the_one_in_progress(name: str) -> None:
    play = paused()
    with pytest.raises(StaleCommand, match=f"the current revision is {V2}") as caught:
        play.command(COMMANDS[name], V1)
    assert isinstance(caught.value, CommandError)


@pytest.mark.parametrize("name", COMMANDS)
def test_a_command_before_anything_has_begun_is_stale(name: str) -> None:
    with pytest.raises(StaleCommand, match="no release has started yet"):
        COMMANDS[name](Record.new(START), V1, "ann", START)


def test_who_and_why_are_in_the_history() -> None:
    play = promoting()
    play.command(commands.abort, why="errors on checkout")
    entry = play.memory.history[-1]
    assert (entry.what, entry.by, entry.why, entry.at) == ("Aborted", "ann", "errors on checkout", play.now)
    assert play.phase(Degraded).why == "aborted by ann: errors on checkout"


def test_an_abort_of_a_healthy_revision_makes_the_previous_one_stable() -> None:
    play = released()
    assert V2 in play.memory.proven
    play.command(commands.abort)
    after = play.memory
    assert (after.stable, after.previous, after.current) == (V1, None, V2)
    assert V2 not in after.proven


def test_after_the_window_undo_is_the_way_back_and_abort_says_so() -> None:
    with pytest.raises(IllegalCommand, match="undo"):
        settled().command(commands.abort)


def test_what_is_refused_says_what_would_help() -> None:
    with pytest.raises(IllegalCommand, match="use retry to start a new attempt"):
        aborted().command(commands.promote)
    with pytest.raises(IllegalCommand, match="nothing left to approve"):
        released().command(commands.promote)
    with pytest.raises(IllegalCommand, match="use abort to roll back, or promote --full to accept the revision"):
        frozen().command(commands.retry)
    with pytest.raises(IllegalCommand, match="has not failed"):
        paused().command(commands.retry)


def test_an_approval_of_one_gate_is_no_promotion() -> None:
    play = paused()
    play.command(commands.approve, gate="other")
    play.go(5)
    play.phase(Paused)


# Commands that change the declaration.


def test_pause_and_resume_change_the_declaration_only() -> None:
    declared = rollout()
    assert commands.pause(declared) == evolve(declared, paused=True, paused_by_hand=True)
    assert commands.resume(commands.pause(declared)) == evolve(declared, paused_by_hand=False)


def test_set_image_changes_the_template() -> None:
    assert commands.set_image(rollout("v1"), "v2").template == template("v2")
    with pytest.raises(SpecError):
        commands.set_image(rollout("v1"), "v2", "no-such-container")


def test_half_a_character_is_no_name_of_an_image():
    with pytest.raises(SpecError, match="not a valid image name"):
        commands.set_image(rollout(), "shop:\ud800")
