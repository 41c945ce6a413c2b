"""`undo` chooses the right revision, says first what it waits for, and is harmless when it is repeated."""

import asyncio
import re
import shlex

import pytest
from attrs import evolve

from bluegreen.client.opening import client_of
from bluegreen.client.undo import plan_undo
from bluegreen.core import commands
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Healthy, Reason
from bluegreen.core.snapshot import EVERYTHING
from bluegreen.core.spec import OnFailure, Window, WindowKind
from bluegreen.engine import Engine
from bluegreen.errors import StaleCommand
from tests.cli.in_memory import Machine, MemoryRollout, play


class Shop:
    """The rollout `shop` on a machine in memory."""

    def __init__(self, machine):
        self.machine = machine
        self.handle = MemoryRollout(machine, "shop")

    async def release(self, *versions, **strategy):
        """Release each version, and promote it if it pauses."""
        for version in versions:
            done = await self.machine("run", "-f", self.machine.write(image=version, **strategy), "--until", "healthy")
            assert (await self.machine("promote") if done.code is Exit.PAUSED else done).code is Exit.OK

    async def change(self, change):
        """Change the declaration without running the rollout."""
        rollout = await self.handle.declared()
        async with self.handle.connect(rollout) as backend:
            return await Engine(rollout, backend).change(change, by="ann")

    async def supervise(self):
        """Run the rollout for longer than the default scale-down delay."""
        async with self.machine.served():
            await asyncio.sleep(120)

    async def run_hint(self, line, verb):
        """Run the command with this verb that the line suggests, exactly as it is written."""
        return await self.machine(*shlex.split(re.search(rf"bluegreen ({verb} [^)]*?)(\)|\. |$)", line)[1]))

    @property
    def stored(self):
        return self.handle.world.stored

    @property
    def live(self):
        return image_of(self.machine.live().template)

    @property
    def declared(self):
        return image_of(self.stored.rollout.template)


def image_of(template):
    return template["spec"]["containers"][0]["image"]


def first_line(done):
    return done.text.partition("\n")[0]


@pytest.fixture
def shop(tmp_path):
    return Shop(Machine(tmp_path))


@pytest.mark.parametrize("second", ["undo", "abort"])
@pytest.mark.parametrize("history", [("good", "bad"), ("old", "good", "bad")])
def test_a_second_rollback_is_refused_and_changes_nothing(shop, history, second):
    async def main():
        await shop.release(*history)
        first = await shop.machine("undo")
        assert (first.code, shop.live) == (Exit.OK, "good")
        assert first_line(first).startswith(f"Rolling back to revision {len(history) - 1} ")
        before = shop.stored
        refused = await shop.machine(second)
        assert (refused.code, shop.live, shop.stored) == (Exit.BAD_INPUT, "good", before)
        assert "--to-revision" in refused.text
        assert (await shop.machine("undo", "--to-revision", str(len(history)))).code is Exit.OK
        assert shop.live == "bad"

    play(main(), shop.machine)


@pytest.mark.parametrize("delay_s", [0, 0.1, 1, 2, 4, 10])
@pytest.mark.parametrize("second", ["undo", "abort"])
def test_two_operators_end_on_the_good_revision_whenever_the_second_one_comes(shop, second, delay_s):
    async def later():
        await asyncio.sleep(delay_s)
        return await shop.machine(second)

    async def main():
        await shop.release("old", "good", "bad")
        await shop.supervise()
        first, other = await asyncio.gather(shop.machine("undo"), later())
        assert (first.code, shop.live, shop.declared) == (Exit.OK, "good", "good")
        is_following = second == "undo" and delay_s < 3  # replicas take 3 s to start
        assert other.code is (Exit.OK if is_following else Exit.BAD_INPUT)

    play(main(), shop.machine)


@pytest.mark.parametrize("is_wrong", [False, True])
def test_a_refusal_names_a_route_that_has_left_the_stable_revision(shop, is_wrong):
    async def main():
        await shop.release("good", "bad")
        await shop.machine("undo")
        (router,) = shop.stored.record.layers
        if is_wrong:
            shop.handle.world.point_elsewhere(router.name, EVERYTHING)
        before = shop.stored
        refused = await shop.machine("undo")
        assert (refused.code, shop.stored) == (Exit.BAD_INPUT, before)
        assert (f"router {router.name} has a wrong route" in refused.text) is is_wrong

    play(main(), shop.machine)


def test_after_a_build_that_cannot_start_the_stable_revision_is_declared_again(shop):
    async def main():
        await shop.release("v1", "v2")
        shop.handle.world.set_ready_after("v3", 10**6)
        deadline = {"progressDeadlineSeconds": 10, "progressDeadlineAbort": True}
        failed = await shop.machine("run", "-f", shop.machine.write(image="v3", spec=deadline))
        assert failed.code is Exit.DEGRADED
        done = await shop.run_hint(failed.text.splitlines()[-2], "undo")
        assert (done.code, shop.live, shop.declared) == (Exit.OK, "v2", "v2")
        assert isinstance(shop.stored.record.phase, Healthy)
        assert ((await shop.machine("undo")).code, shop.live) == (Exit.BAD_INPUT, "v2")

    play(main(), shop.machine)


def test_the_undo_of_a_release_that_never_started_is_not_repeated_either(shop):
    async def main():
        await shop.release("v1", "v2")
        await shop.change(lambda rollout: rollout.with_image("v3"))
        assert ((await shop.machine("undo")).code, shop.declared) == (Exit.OK, "v2")
        assert ((await shop.machine("undo")).code, shop.live) == (Exit.BAD_INPUT, "v2")
        await shop.release("v4")
        assert ((await shop.machine("undo")).code, shop.live) == (Exit.OK, "v2")

    play(main(), shop.machine)


def test_a_second_undo_before_the_return_has_started_goes_no_further(shop):
    async def main():
        await shop.release("v1", "v2")
        await shop.machine("run", "-f", shop.machine.write(image="v3", autoPromotionEnabled=False))
        await (await plan_undo(client_of(shop.handle))).send()
        assert (await shop.machine("abort")).code is Exit.BAD_INPUT
        assert ((await shop.machine("undo")).code, shop.live, shop.declared) == (Exit.OK, "v2", "v2")

    play(main(), shop.machine)


def test_a_reverted_build_is_not_the_one_that_was_live_before(shop):
    async def main():
        await shop.release("v1", "reverted", "v1", "v3")
        await shop.supervise()
        assert ((await shop.machine("undo")).code, shop.live) == (Exit.OK, "v1")

    play(main(), shop.machine)


def test_a_frozen_revision_that_was_replaced_is_not_chosen(shop):
    async def main():
        await shop.release("v1", "frozen", scaleDownDelaySeconds=600)
        await shop.change(lambda rollout: evolve(rollout, policy=evolve(rollout.policy, on_failure=OnFailure.FREEZE)))
        shop.handle.world.fail(shop.machine.live().id, for_s=60)
        await shop.supervise()
        assert (shop.stored.record.phase.reason, shop.live) == (Reason.FROZEN, "frozen")
        await shop.release("v3")
        refused = await shop.machine("undo")
        assert (refused.code, shop.live, shop.declared) == (Exit.BAD_INPUT, "v3", "v3")
        assert ((await shop.machine("undo", "--to-revision", "1")).code, shop.live) == (Exit.OK, "v1")

    play(main(), shop.machine)


@pytest.mark.parametrize(
    ("is_paused", "is_running", "was_undone", "verbs"),
    [
        (True, True, False, []),
        (True, False, False, []),
        (False, False, True, ["promote"]),
        (True, False, True, ["resume", "promote"]),
    ],
)
def test_the_first_line_names_exactly_the_commands_that_end_the_wait(shop, is_paused, is_running, was_undone, verbs):
    async def main():
        await shop.release(*(("bad", "good") if was_undone else ("good", "bad")), autoPromotionEnabled=False)
        if was_undone:
            await shop.machine("undo")
        if not is_running:
            await shop.supervise()
        if is_paused:
            await shop.machine("pause")
        done = await shop.machine("undo", *(["--to-revision", "2"] if was_undone else []))
        line = first_line(done)
        assert re.findall(r"bluegreen (\w+)", line) == verbs
        assert was_undone or "bluegreen abort" not in done.text, "that would cancel the rollback"
        assert ("replicas" in line, done.code) == (not is_running, Exit.PAUSED if verbs else Exit.OK)
        for verb in verbs:
            assert shop.live == "bad"
            await shop.run_hint(line, verb)
        assert shop.live == "good"

    play(main(), shop.machine)


def test_a_window_is_named_only_if_it_holds_the_rollback(shop):
    def close(rollout):
        return evolve(rollout, policy=evolve(rollout.policy, windows=(Window(WindowKind.DENY),)))

    async def main():
        await shop.release("good", "bad")
        await shop.supervise()
        await shop.change(close)
        done = await shop.machine("undo")
        assert ("bluegreen" in first_line(done), done.code, shop.live) == (False, Exit.OK, "good")
        await shop.supervise()
        done = await shop.machine("undo", "--to-revision", "2")
        assert (re.findall(r"bluegreen (\w+)", first_line(done)), done.code) == (["approve"], Exit.PAUSED)
        assert ((await shop.run_hint(first_line(done), "approve")).code, shop.live) == (Exit.OK, "bad")

    play(main(), shop.machine)


async def start_slow_undo(shop):
    """Run an undo that times out while its revision is starting."""
    await shop.supervise()
    next(iter(shop.handle.world.revisions.values())).ready_after_s = 60
    return await shop.machine("undo", "--timeout", "5")


def test_a_return_in_progress_is_aborted_only_by_name_and_can_be_started_again(shop, capsys):
    async def main():
        await shop.release("good", "bad")
        await start_slow_undo(shop)
        before = shop.stored
        refused = await shop.machine("abort")
        assert (refused.code, shop.stored) == (Exit.BAD_INPUT, before)
        assert (await shop.run_hint(refused.text, "abort")).code is Exit.OK
        resumed = await shop.machine("resume")
        assert (resumed.code, "bluegreen undo" in resumed.text) == (Exit.DEGRADED, False)
        await shop.machine("report")
        assert "shop: rollback aborted" in capsys.readouterr().out
        assert ((await shop.machine("undo")).code, shop.live) == (Exit.BAD_INPUT, "bad")
        assert ((await shop.machine("undo", "--to-revision", "1")).code, shop.live) == (Exit.OK, "good")

    play(main(), shop.machine)


def test_a_stale_undo_keeps_other_changes_and_never_overwrites_a_newer_template(shop):
    async def main():
        await shop.release("good", "bad")
        plan = await plan_undo(client_of(shop.handle))
        await shop.change(lambda rollout: commands.pause(evolve(rollout, replicas=3)))
        await plan.send()
        await plan.send()
        assert (shop.declared, shop.stored.rollout.replicas, shop.stored.rollout.paused) == ("good", 3, True)
        await shop.change(lambda rollout: rollout.with_image("fix"))
        with pytest.raises(StaleCommand):
            await plan.send()
        assert shop.declared == "fix"

    play(main(), shop.machine)


def test_undo_warns_if_it_cancels_a_rollback_or_returns_to_a_revision_that_was_being_undone(shop):
    async def main():
        await shop.release("good", "bad")
        assert "warning" not in (await start_slow_undo(shop)).text
        warnings = (await plan_undo(client_of(shop.handle), 2)).warnings
        assert (len(warnings), shop.stored.record.current in warnings[1]) == (2, True)

    play(main(), shop.machine)


def test_an_undo_that_only_withdraws_a_release_says_how_to_leave_the_live_revision_too(shop):
    async def main():
        await shop.release("good", "bad")
        await shop.change(lambda rollout: commands.pause(rollout.with_image("fix")))
        done = await shop.machine("undo")
        assert (done.code, shop.live) == (Exit.OK, "bad")
        hint = next(line for line in done.text.splitlines() if "--to-revision" in line)
        assert ((await shop.run_hint(hint, "undo")).code, shop.live) == (Exit.OK, "good")

    play(main(), shop.machine)
