"""`status` and `list` long after the last command has exited, while no supervisor is running."""

import asyncio
import shlex
from unittest.mock import Mock

import pytest
from attrs import evolve

from bluegreen.client.state import RolloutState
from bluegreen.client.status import STATUS
from bluegreen.core.actions import Prepare
from bluegreen.core.commands import abort
from bluegreen.core.exit_code import Exit
from bluegreen.core.snapshot import NOTHING, Target
from bluegreen.core.spec import OnFailure, ProbeSpec, RouterSpec
from bluegreen.core.verdict import Goal, Until
from bluegreen.dashboard.commands import press
from bluegreen.dashboard.local import LocalSource
from bluegreen.dashboard.rollout_page import RolloutPage
from bluegreen.engine.observation import Observation
from bluegreen.errors import IllegalCommand
from bluegreen.ports import Stored
from tests.cli.in_memory import Machine, play
from tests.support.readings import observed_ending
from tests.support.worlds import V1, V2, healthy, released

MANUAL = {"autoPromotionEnabled": False, "previewService": "shop-preview"}


async def preview_and_then(machine, commands):
    """Release v1, bring v2 to its manual promotion, and run the commands."""
    await machine("run", "-f", machine.write(**MANUAL))
    await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
    for command in commands:
        await machine(command)


@pytest.mark.parametrize(
    ("commands", "code"),
    [
        ([], Exit.PAUSED),
        (["abort"], Exit.DEGRADED),
        (["promote"], Exit.OK),
        (["promote", "abort"], Exit.DEGRADED),
        (["promote", "undo"], Exit.OK),
        (["abort", "retry"], Exit.PAUSED),
    ],
    ids=str,
)
def test_a_scale_down_that_has_become_due_does_not_change_the_exit_code(tmp_path, commands, code):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, commands)
        await asyncio.sleep(3600)
        assert (await machine("status")).code is code

    play(main(), machine)


@pytest.mark.parametrize("image", ["shop:v1", "shop:v3"], ids=["undo", "set image"])
@pytest.mark.parametrize(
    ("commands", "phase"), [([], "Paused"), (["abort"], "Degraded"), (["promote"], "Healthy")], ids=str
)
def test_a_release_that_was_declared_but_has_not_started_is_named(tmp_path, capsys, commands, phase, image):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, commands)
        capsys.readouterr()
        assert phase in (await machine("list")).text
        await machine("status")
        assert "not started" not in "".join(capsys.readouterr())

        world = machine.worlds["shop"]  # as an interrupted `set image` or `undo` leaves it
        world.stored = evolve(world.stored, rollout=world.stored.rollout.with_image(image))
        assert phase in (await machine("list")).text
        warning, remedy = capsys.readouterr().err.splitlines()[-2:]
        assert (warning.endswith("has not started yet"), "bluegreen serve" in remedy) == (True, True)
        assert (await machine("status")).code is Exit.TIMED_OUT
        assert "has not started" in capsys.readouterr().out

    play(main(), machine)


@pytest.mark.parametrize(
    ("before", "command"),
    [
        (["promote"], ["abort"]),
        ([], ["abort"]),
        ([], ["promote"]),
        ([], ["approve", "--gate", "promotion"]),
        (["abort"], ["retry"]),
        (["abort"], ["promote", "--full"]),
    ],
    ids=str,
)
@pytest.mark.parametrize("selection", [[], ["--revision", "2"]], ids=str)
def test_a_command_for_the_earlier_release_does_not_start_the_declared_one(tmp_path, before, command, selection):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, before)
        world, live = machine.worlds["shop"], machine.live().id
        world.stored = stored = evolve(world.stored, rollout=world.stored.rollout.with_image("shop:v3"))
        refusal = await machine(*command, *selection)
        assert (refusal.code, world.stored) == (Exit.BAD_INPUT, stored)

        withdrawal = shlex.split(refusal.text.rpartition(": bluegreen ")[2])
        assert (await machine(*withdrawal)).code is Exit.OK
        assert machine.live().id == world.stored.record.current == live

    play(main(), machine)


def test_the_dashboard_names_the_declared_release_and_refuses_its_rollback_button(tmp_path):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, ["promote"])
        world = machine.worlds["shop"]
        world.stored = stored = evolve(world.stored, rollout=world.stored.rollout.with_image("shop:v3"))
        record = stored.record
        source = LocalSource(machine, tmp_path)
        content = (await RolloutPage(source, "default", "shop", "/", "").layout())["content"]
        assert "unstarted" in [fragment.id for fragment in content]
        with pytest.raises(IllegalCommand, match=f"undo shop -n a --to-revision {record.stable}"):
            await press(
                source,
                Mock(),
                "default",
                "shop",
                "rollback",
                record.current,
                record.attempt,
                "",
                " -n a",
                is_confirmed=True,
            )
        assert world.stored == stored

    play(main(), machine)


def test_retry_is_not_suggested_once_another_revision_is_declared(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def outputs():
        for command in ("get", "status"):
            capsys.readouterr()
            said = await machine(command)
            yield " ".join((said.text + capsys.readouterr().out).split())

    async def main():
        await preview_and_then(machine, ["abort"])
        assert ["Use retry" in text async for text in outputs()] == [True] * 2
        world = machine.worlds["shop"]
        world.stored = evolve(world.stored, rollout=world.stored.rollout.with_image("shop:v3"))
        assert [("Use retry" in text, "all traffic is on" in text) async for text in outputs()] == [(False, True)] * 2

    play(main(), machine)


def test_status_names_a_manual_pause_that_would_block_the_promotion(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, [])
        for command, is_named in (("pause", True), ("resume", False)):
            await machine(command)
            capsys.readouterr()
            status = await machine("status")
            assert status.code is Exit.PAUSED
            assert ("bluegreen resume" in status.text, "bluegreen promote" in status.text) == (is_named, not is_named)
            assert ("resume" in capsys.readouterr().out) is is_named

    play(main(), machine)


def test_an_old_backend_that_a_router_has_yet_to_remove_does_not_change_the_exit_code():
    shop = released()
    shop.go(3600)
    shop.perform(Prepare("edge", shop.world.layers["edge"].prepared | {Target(V1)}))
    decision = shop.decide()
    assert [type(action) for action in decision.actions] == [Prepare]
    assert (
        observed_ending(Goal(), RolloutState.after_step(shop.rollout, shop.look(), decision, shop.now, 1)).code
        is Exit.OK
    )


def test_a_command_waits_for_the_addresses_of_a_frozen_revision_that_is_live():
    shop = released(scale_down_delay_seconds=300, on_failure=OnFailure.FREEZE)
    shop.world.fail(V2)
    shop.go(31)
    shop.world.recover(V2)
    shop.go(5)
    assert (
        observed_ending(Goal(), RolloutState.after_step(shop.rollout, shop.look(), shop.decide(), shop.now, 1)).code
        is Exit.DEGRADED
    )
    others = frozenset(target for target in shop.world.layers["edge"].prepared if target.revision != V2)
    shop.perform(Prepare("edge", others | {Target(V2, ("127.0.0.1:1",))}))
    assert (
        observed_ending(Goal(), RolloutState.after_step(shop.rollout, shop.look(), shop.decide(), shop.now, 1)).code
        is None
    )


@pytest.mark.parametrize("driver", [None, 1])
def test_a_command_that_sends_no_probes_waits_for_the_supervisor_to_confirm_a_rollback(driver):
    shop = released(scale_down_delay_seconds=300)
    shop.world.layers["edge"].converge_after_s = 20
    shop.command(abort)
    shop.go(15)
    unconfirmed = shop.memory
    shop.go(10)
    routers = (RouterSpec("service", "edge", probe=ProbeSpec("http://shop.invalid/")),)
    rollout = evolve(shop.rollout, policy=evolve(shop.rollout.policy, routers=routers))
    for record, codes in ((unconfirmed, (None, None)), (shop.memory, (Exit.OK, Exit.DEGRADED))):
        state = RolloutState(Observation(Stored("", record, rollout), rollout, shop.look()), shop.now, driver)
        assert (
            observed_ending(Goal(revision=V2, rollback=True), state).code,
            observed_ending(STATUS, state).code,
        ) == codes


def state_of(shop, driver=1):
    """Return what a command observes while the process `driver` supervises."""
    return RolloutState(Observation(Stored("", shop.memory, shop.rollout), shop.rollout, shop.look()), shop.now, driver)


def with_router(**fields):
    """Return a function that sets fields in the only router's state in a snapshot."""

    def alter(look):
        [layer] = look.layers
        seen = evolve(layer.seen, value=evolve(layer.seen.value, **fields))
        return evolve(look, layers=(evolve(layer, seen=seen),))

    return alter


def test_list_gives_the_cause_of_a_failure(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, [])
        await machine("abort", "--why", "wrong prices")
        capsys.readouterr()
        await machine("list")
        assert "wrong prices" in capsys.readouterr().err

    play(main(), machine)


@pytest.mark.parametrize("refusals", [0, 100])
def test_an_old_revision_is_said_to_keep_running_only_if_it_does(tmp_path, refusals):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, ["promote"])
        await asyncio.sleep(3600)
        machine.worlds["shop"].refuse("workloads retire", refusals)
        said = await machine("run", "-f", machine.write(image="shop:v2", **MANUAL), "--until", "healthy")
        assert (said.code, "keeps running" in said.text) == (Exit.OK, bool(refusals))
        assert "bluegreen serve shop" in said.text  # on one machine, a supervisor stops the processes

    play(main(), machine)


@pytest.mark.parametrize(("token", "codes"), [("", [Exit.OK, Exit.OK, Exit.DEGRADED]), ("7", [None] * 3)])
def test_a_command_waits_for_a_preview_route_only_if_its_object_exists(token, codes):
    without_preview = with_router(preview=NOTHING, preview_version=token)
    shop = released(scale_down_delay_seconds=300, preview_service="preview")
    shop.alter = without_preview
    shop.step(act=False)
    shop.seconds += 60
    before = state_of(shop)
    shop.alter = lambda look: look
    shop.command(abort)
    shop.go(10)
    shop.alter = without_preview
    shop.step(act=False)
    shop.seconds += 10
    after = state_of(shop)
    endings = (
        observed_ending(STATUS, before),
        observed_ending(Goal(revision=V2, rollback=True), after),
        observed_ending(STATUS, after),
    )
    assert [ending.code for ending in endings] == codes
    assert observed_ending(Goal(Until.PAUSED), before).code is None


def test_the_final_line_omits_an_outage_of_a_router_that_has_ended():
    shop = released()
    shop.go(3600)
    shop.world.blind("layer edge")
    shop.go(10)
    shop.world.see("layer edge")
    state = state_of(shop)
    assert "router edge" in state.view().message
    assert (observed_ending(STATUS, state).code, state.view(decided=True).message) == (Exit.OK, "")
    assert state_of(shop, driver=None).view().message == ""


def test_a_wait_for_the_preview_shows_the_routers_warning_that_the_supervisor_has_stored():
    shop = healthy(preview_service="preview", auto_promotion_enabled=False)
    shop.world.refuse("layer edge point", 1000)
    shop.apply("v2")
    shop.go(30)
    assert state_of(shop).view().activity
    shop.alter = with_router(_warning=shop.memory.phase.message)
    assert state_of(shop).view().activity == ""


@pytest.mark.parametrize("is_lost", [False, True], ids=["stopped", "deleted"])
def test_each_view_says_when_a_supervisor_cannot_end_the_outage(tmp_path, capsys, is_lost):
    machine = Machine(tmp_path)

    async def main():
        await preview_and_then(machine, [])
        if is_lost:
            machine.worlds["shop"].delete_elsewhere(machine.live().id)
        else:
            machine.reboot()
        for command in ("status", "get", "list"):
            capsys.readouterr()
            text = (await machine(command)).text + capsys.readouterr().err
            assert ("bluegreen serve" in text, "cannot recreate" in text) == (True, is_lost), command
        page = await RolloutPage(LocalSource(machine, tmp_path), "default", "shop", "/", "").layout()
        assert ("lost" in [fragment.id for fragment in page["content"]]) == is_lost
        async with machine.served():
            assert "cannot recreate" not in (await machine("get")).text

    play(main(), machine)
