"""A new template that waits for a hook does not count as unanswered."""

from attrs import evolve

from bluegreen.core import commands
from bluegreen.core.spec import HookPoint
from bluegreen.engine.job.end_condition import holding_hooks
from tests.reports.releases import MIGRATE
from tests.support.worlds import V2, V3, healthy


def test_the_next_attempt_is_held_for_as_long_as_an_abort_hook_runs() -> None:
    play = healthy()
    play.apply("v2", auto_promotion_enabled=False, hooks=(evolve(MIGRATE, point=HookPoint.ON_ABORT),))
    play.go(10)
    assert not holding_hooks(play.memory)
    play.command(commands.abort)
    play.apply("v3")
    play.go(10)
    assert (play.memory.current, holding_hooks(play.memory)) == (V2, ["onAbort/migrate"])
    play.finish(next(iter(play.running)), {"exitCode": 0})
    play.go(10)
    assert (play.memory.current, holding_hooks(play.memory)) == (V3, [])
