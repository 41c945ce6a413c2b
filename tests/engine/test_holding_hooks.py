"""A new template that waits for a hook does not count as unanswered, and its job keeps waiting."""

import asyncio

import pytest
from attrs import evolve

from bluegreen import release
from bluegreen.core import commands
from bluegreen.core.hook_runs import holding_hooks
from bluegreen.core.spec import HookPoint
from bluegreen.testing import virtual_time
from tests.reports.releases import MIGRATE
from tests.support.drill import Drill, Verdicts
from tests.support.worlds import V1, V2, V3, healthy, rollout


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


class SlowHooks(Verdicts):
    """Hooks that take 100 seconds."""

    async def poll(self, key):
        is_over = asyncio.get_running_loop().time() >= self.started[key][0] + 100
        return await super().poll(key) if is_over else None


@pytest.mark.parametrize("pause_s", [0, 1000], ids=["at once", "later"])
def test_a_stopped_job_aborts_its_waiting_revision_and_the_next_job_releases_it(pause_s: int) -> None:
    async def scenario() -> None:
        drill = Drill(rollout(), verdicts=SlowHooks())
        await drill.start()
        await asyncio.sleep(60)
        await drill.apply("v2", hooks=(MIGRATE,))
        await asyncio.sleep(5)
        third = rollout("v3", hooks=(MIGRATE,))
        assert not (await release(drill.person, third, timeout_s=10, abort_on_stop=True, rollback_timeout_s=5)).ok
        await asyncio.sleep(pause_s)
        assert ([key.revision for key in drill.verdicts.started], drill.world.live()) == ([V2], {"edge": V1})
        assert (await release(drill.person, third, timeout_s=600)).ok
        assert ([key.revision for key in drill.verdicts.started], drill.world.live()) == ([V2, V3], {"edge": V3})
        await drill.run_without_faults(1)

    virtual_time.run(scenario())
