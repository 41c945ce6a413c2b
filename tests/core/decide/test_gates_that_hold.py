"""Gates whose yes has to hold until traffic moves, and what the core says of adapters that fail as none should."""

from datetime import timedelta

from attrs import evolve, frozen

from bluegreen.core import commands
from bluegreen.core.gates import CannotSay, OnDeadline, Stage, Yes
from bluegreen.core.record import Healthy, Paused
from bluegreen.core.snapshot import ActionFailure, Unobserved
from tests.support.worlds import START, Play, healthy


@frozen
class Window:
    """Open in the first minutes, and so it has to be when traffic moves."""

    minutes: int
    name: str = "window"
    stage: Stage = Stage.PRE_PROMOTION
    deadline_seconds: int | None = None
    on_deadline: OnDeadline = OnDeadline.HOLD
    must_hold: bool = True

    def answer(self, _release, now):
        return Yes("it is open") if now - START < timedelta(minutes=self.minutes) else CannotSay("it is closed")


def waiting(minutes: int) -> Play:
    """v2 waits for a person, and the window has said yes."""
    play = healthy(auto_promotion_enabled=False)
    play.rollout = evolve(play.rollout, gates=(Window(minutes),))
    play.apply("v2")
    play.go(120)
    play.phase(Paused)
    assert [one.answer for one in play.memory.gates if one.gate == "window"] == ["yes"]
    return play


def test_a_yes_that_holds_lets_traffic_move():
    play = waiting(60)
    play.command(commands.promote)
    play.go(60)
    play.phase(Healthy)


def test_a_yes_that_no_longer_holds_is_taken_back():
    play = waiting(5)
    play.go(600)
    play.command(commands.promote)
    play.go(60)
    assert "it is closed" in play.phase(Paused).message
    assert play.live() != {"edge": play.memory.current}


def test_a_mistake_in_an_adapter_is_named_once():
    play = healthy()
    broken = Unobserved(play.now, "TypeError: no such thing", unexpected=True)
    play.alter = lambda look: evolve(
        look,
        workloads=broken,
        layers=tuple(evolve(one, seen=broken) for one in look.layers),
        troubles=(ActionFailure("scale down", "TypeError: no such thing", play.now, unexpected=True),),
    )
    play.step()
    play.step()
    message = play.memory.phase.message
    assert message.count("the workloads: TypeError: no such thing") == 1
    assert message.count("scale down: TypeError: no such thing") == 1
    assert message.count("router edge: TypeError: no such thing") == 1
