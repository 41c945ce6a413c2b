"""A new template that waits for a hook does not count as unanswered, and its job keeps waiting."""

import asyncio
import os

import pytest
from attrs import evolve

from bluegreen import release
from bluegreen.client.state import RolloutState
from bluegreen.core import commands
from bluegreen.core.exit_code import Exit
from bluegreen.core.hook_runs import holding_hooks
from bluegreen.core.record import EntryKind
from bluegreen.core.spec import HookPoint
from bluegreen.core.verdict import Goal, Until
from bluegreen.testing import virtual_time
from tests.core.decide.test_always_hooks import Logged
from tests.reports.releases import MIGRATE
from tests.support.drill import Drill, Verdicts
from tests.support.readings import observed_ending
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


@pytest.mark.parametrize(("is_supervisor", "code"), [(True, None), (False, Exit.OK)])
def test_only_the_supervisor_stays_for_the_hook_after_aborting_a_waiting_revision(is_supervisor, code) -> None:
    play = healthy()
    for image in ("v2", "v3"):
        play.apply(image, hooks=(MIGRATE,))
        play.go(10)
    play.record = commands.abort(play.memory, V3, "ann", play.now)
    driver = os.getpid() if is_supervisor else os.getppid()
    state = RolloutState.after_step(play.rollout, play.look(), play.step(), play.now, driver)
    assert observed_ending(Goal(revision=V3, rollback=True), state).code is code


class SlowHooks(Verdicts):
    """Hooks that take 10 seconds, and whose failures are final."""

    async def poll(self, key):
        is_over = asyncio.get_running_loop().time() >= self.started[key][0] + 10
        return evolve(await super().poll(key), retry=False) if is_over else None


@pytest.mark.parametrize("pause_s", [0, 60], ids=["at once", "later"])
def test_a_stopped_job_aborts_its_waiting_revision_and_the_next_job_releases_it(pause_s: int) -> None:
    async def scenario() -> None:
        drill = Drill(rollout(), verdicts=SlowHooks())
        await drill.start()
        await asyncio.sleep(60)
        await drill.apply("v2", hooks=(MIGRATE,))
        await asyncio.sleep(2)
        third = rollout("v3", hooks=(MIGRATE,))
        assert not (await release(drill.person, third, timeout_s=2, abort_on_stop=True, rollback_timeout_s=1)).ok
        await asyncio.sleep(pause_s)
        assert ([key.revision for key in drill.verdicts.started], drill.world.live()) == ([V2], {"edge": V1})
        assert (await release(drill.person, third, timeout_s=600)).ok
        assert ([key.revision for key in drill.verdicts.started], drill.world.live()) == ([V2, V3], {"edge": V3})
        await drill.run_without_faults(1)

    virtual_time.run(scenario())


def test_a_new_engine_reads_the_result_of_a_removed_hook_but_not_its_output() -> None:
    async def scenario() -> None:
        drill = Drill(rollout(), verdicts=SlowHooks({"v2": "wrong password hunter2"}))
        await drill.start()
        await asyncio.sleep(60)
        await drill.apply("v2", hooks=(MIGRATE,))
        await asyncio.sleep(2)
        await drill.apply("v3", hooks=())
        await drill.start()
        await asyncio.sleep(6)
        assert drill.world.live() == {"edge": V1}
        await drill.run_without_faults(30)
        record = drill.world.stored.record
        failures = [entry.gate for entry in record.history if entry.kind is EntryKind.GATE_FAILED]
        assert (failures, record.stable, "hunter2" in repr(record)) == (["beforePreview/migrate"], V3, False)

    virtual_time.run(scenario())


@pytest.mark.parametrize(("errors", "result"), [({}, "passed"), ({"v2": "no such table"}, "failed")])
def test_the_log_has_the_result_of_the_hook_that_a_push_has_waited_for(caplog, errors, result) -> None:
    async def scenario() -> None:
        drill = Drill(rollout(), verdicts=SlowHooks(errors))
        await drill.start()
        await asyncio.sleep(60)
        for image in ("v2", "v3"):
            await drill.apply(image, hooks=(MIGRATE,))
            await asyncio.sleep(2)
        await drill.run_without_faults(60)

    with caplog.at_level("INFO", "bluegreen.release"):
        virtual_time.run(scenario())
    lines = [line for line in caplog.records if line.name == "bluegreen.release" and line.kind == "gate"]
    assert [(line.revision, line.attempt, line.result) for line in lines] == [(V2, 2, result), (V3, 3, "passed")]


@pytest.mark.parametrize(
    ("is_aborted", "until", "code"),
    [(True, Until.HEALTHY, Exit.OK), (True, Until.RETIRED, Exit.OK), (False, Until.HEALTHY, Exit.DEGRADED)],
)
def test_an_undo_has_succeeded_if_the_push_behind_it_is_aborted(is_aborted, until, code) -> None:
    play = Logged()
    play.push("v2")
    play.drain()
    play.push("v1")
    play.push("v3")
    if is_aborted:
        play.record = commands.abort(play.memory, V3, "ann", play.now)
    play.drain()
    play.go(4000)
    state = RolloutState.after_step(play.rollout, play.look(), play.step(), play.now, os.getpid())
    assert observed_ending(Goal(until, V1), state).code is code
