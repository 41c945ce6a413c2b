"""The rule by which commands end: 0 only if what was asked for is true, whoever drives."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from pathlib import Path

import pytest
from attrs import evolve

from bluegreen.backends import memory
from bluegreen.core.exit_code import Exit
from bluegreen.core.record import Write
from bluegreen.core.snapshot import NOTHING
from bluegreen.manifests import load_path
from tests.cli.in_memory import Machine, Said, play

MANUAL = {"autoPromotionEnabled": False}


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    """A machine with nothing on it."""
    return Machine(tmp_path)


def images(machine: Machine) -> tuple[str, int]:
    """The image that has live traffic, and how many replicas of it answer."""
    live = machine.live()
    assert live is not None
    assert live.template is not None
    return live.template["spec"]["containers"][0]["image"], live.available


def test_after_a_reboot_run_ends_once_the_live_revision_answers(machine: Machine) -> None:
    async def main() -> None:
        file = machine.write(replicas=2)
        assert (await machine("run", "-f", file)).code is Exit.OK
        machine.reboot()
        told = await machine("status")
        assert (told.code, "Healthy" in told.text) == (Exit.TIMED_OUT, False)
        again = await machine("run", "-f", file)
        assert again.code is Exit.OK
        assert "has live traffic, but has 0 of 2 replicas available" in again.text
        assert images(machine) == ("shop:v1", 2)
        assert (await machine("status")).code is Exit.OK

    play(main(), machine)


@pytest.mark.parametrize("wanted", [2, 4])
def test_a_change_of_the_replicas_ends_once_they_are_there(machine: Machine, wanted: int) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        assert (await machine("run", "-f", machine.write(replicas=wanted))).code is Exit.OK
        assert images(machine) == ("shop:v1", wanted)

    play(main(), machine)


def test_a_release_waits_for_a_person_only_while_live_traffic_is_whole(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write(**MANUAL))
        new = machine.write(image="shop:v2", **MANUAL)
        assert (await machine("run", "-f", new)).code is Exit.PAUSED
        machine.reboot()
        assert (await machine("run", "-f", new)).code is Exit.PAUSED
        assert images(machine) == ("shop:v1", 1)
        more = machine.write(image="shop:v2", replicas=3, **MANUAL)
        assert (await machine("run", "-f", more)).code is Exit.PAUSED
        assert images(machine) == ("shop:v1", 3)

    play(main(), machine)


def test_a_run_that_times_out_at_a_pause_during_an_outage_does_not_exit_as_paused(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write(**MANUAL))
        new = machine.write(image="shop:v2", **MANUAL)
        assert (await machine("run", "-f", new)).code is Exit.PAUSED
        machine.reboot()
        live = machine.live()
        assert live is not None
        machine.worlds["shop"].revisions[live.id].ready_after_s = float("inf")
        for timeout in ("20", "20.2"):  # at one of the command's polls, and between two
            assert (await machine("run", "-f", new, "--timeout", timeout)).code is Exit.TIMED_OUT

    play(main(), machine)


def test_with_no_replicas_wanted_a_release_is_done_at_once(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        assert (await machine("run", "-f", machine.write(replicas=0))).code is Exit.OK
        done = await machine("run", "-f", machine.write(image="shop:v2", replicas=0))
        assert (done.code, "shop: Healthy" in done.text) == (Exit.OK, True)

    play(main(), machine)


def test_what_was_refused_in_time_is_refused_and_not_late(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        machine.worlds["shop"].set_ready_after("shop:v2", float("inf"))
        bad = machine.write(image="shop:v2", spec={"progressDeadlineSeconds": 20, "progressDeadlineAbort": True})
        late = await machine("run", "-f", bad, "--timeout", "10", "--no-abort-on-stop")
        assert (late.code, "Timed out" in late.text) == (Exit.TIMED_OUT, True)
        # The deadline passes 10 s into this run, and the aborted revision is kept for 30 s more.
        refused = await machine("run", "-f", bad, "--until", "retired", "--timeout", "25")
        assert (refused.code, "Degraded (Aborted)" in refused.text) == (Exit.DEGRADED, True)

    play(main(), machine)


def test_a_run_whose_revision_was_replaced_has_not_done_what_it_was_asked_for(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write(**MANUAL))
        first = asyncio.create_task(machine("run", "-f", machine.write(image="shop:v2"), "--until", "healthy"))
        await asyncio.sleep(1)
        assert (await machine("set", "image", "shop:v3")).code is Exit.OK
        replaced = await first
        assert (replaced.code, "revision 2 was superseded by revision " in replaced.text) == (Exit.DEGRADED, True)

    play(main(), machine)


async def commands(machine: Machine) -> list[Said]:
    """A release that waits for a person, is given up, tried again, promoted and taken back."""
    paused = await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
    aborted = await machine("abort")
    retried = await machine("retry")
    promoted = await machine("promote")
    undone = await machine("undo")
    return [paused, aborted, retried, promoted, undone]


def to_type(said: Said) -> list[str]:
    """The commands that are printed, but for `serve`, which another driver makes needless."""
    lines = [line.partition("bluegreen ")[2] for line in said.text.splitlines() if "bluegreen " in line]
    return [line for line in lines if not line.startswith("serve")]


def test_commands_end_alike_whoever_drives(tmp_path: Path) -> None:
    async def alone(machine: Machine) -> list[Said]:
        await machine("run", "-f", machine.write(**MANUAL))
        return await commands(machine)

    async def served(machine: Machine) -> list[Said]:
        await machine("run", "-f", machine.write(**MANUAL))
        async with machine.served():
            return await commands(machine)

    def ends(scenario: Callable[[Machine], Awaitable[list[Said]]]) -> list[tuple[Exit, list[str]]]:
        machine = Machine(tmp_path)
        said = play(_main(scenario, machine), machine)
        return [(one.code, to_type(one)) for one in said]

    async def _main(scenario: Callable[[Machine], Awaitable[list[Said]]], machine: Machine) -> list[Said]:
        return await scenario(machine)

    assert ends(alone) == ends(served)
    assert [code for code, _ in ends(alone)] == [Exit.PAUSED, Exit.OK, Exit.PAUSED, Exit.OK, Exit.OK]


def test_a_pause_by_hand_lasts_until_somebody_resumes(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        assert (await machine("pause")).code is Exit.OK
        held = await machine("run", "-f", machine.write(image="shop:v2"))
        assert (held.code, images(machine)[0]) == (Exit.PAUSED, "shop:v1")
        assert "To continue: bluegreen resume shop" in held.text
        assert (await machine("resume")).code is Exit.OK
        assert images(machine) == ("shop:v2", 1)

    play(main(), machine)


@pytest.mark.parametrize(
    ("until", "runs"), [("healthy", " until 00:00:3"), ("retired", " because it has open connections")]
)
def test_open_connections_to_an_old_revision_hold_nobody(machine: Machine, until: str, runs: str) -> None:
    async def main() -> Said:
        await machine("run", "-f", machine.write())
        machine.worlds["shop"].layers["service"].drains_after_s = 1e6
        return await machine("run", "-f", machine.write(image="shop:v2"), "--until", until, "--timeout", "300")

    said = play(main(), machine)
    assert said.code is Exit.OK
    assert f"keeps running{runs}" in said.text
    assert ". To scale it down on time: bluegreen serve shop" in said.text


def test_an_abort_promises_no_scale_down_while_the_live_revision_is_deleted(machine: Machine) -> None:
    async def main() -> tuple[Said, Said]:
        await machine("run", "-f", machine.write(**MANUAL))
        await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
        machine.worlds["shop"].delete_elsewhere(machine.live().id)
        return await machine("abort", "--timeout", "300"), await machine("get")

    aborted, shown = play(main(), machine)
    assert (aborted.code, "30s after the outage" in aborted.text) == (Exit.DEGRADED, True)
    assert ("1 of 1 available" in shown.text, "for a rollback" in shown.text) == (True, False)


def test_after_promote_the_old_revision_is_named_with_who_sees_to_it(machine: Machine) -> None:
    async def main() -> tuple[Said, float]:
        await machine("run", "-f", machine.write(**MANUAL))
        await machine("run", "-f", machine.write(image="shop:v2", scaleDownDelaySeconds=600, **MANUAL))
        began = asyncio.get_running_loop().time()
        return await machine("promote"), asyncio.get_running_loop().time() - began

    said, took_s = play(main(), machine)
    assert (said.code, took_s < 60) == (Exit.OK, True)
    assert "revision 1 " in said.text.splitlines()[-1]
    assert "To scale it down on time: bluegreen serve shop" in said.text.splitlines()[-1]


@pytest.mark.parametrize("name", ["shop", "default/shop"])
def test_the_name_of_a_rollout_is_no_image(machine: Machine, name: str) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        refused = await machine("set", "image", name)
        assert refused.code is Exit.BAD_INPUT
        assert f"bluegreen set image {name} IMAGE" in refused.text
        assert images(machine) == ("shop:v1", 1)

    play(main(), machine)


def test_what_failed_is_tried_again_only_by_retry(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write())
        machine.worlds["shop"].set_ready_after("shop:v2", float("inf"))
        spec = {"progressDeadlineSeconds": 20, "progressDeadlineAbort": True}
        assert (await machine("run", "-f", machine.write(image="shop:v2", spec=spec))).code is Exit.DEGRADED
        again = await machine("run", "-f", machine.write(image="shop:v2", spec=spec))
        assert (again.code, "made no progress" in again.text) == (Exit.DEGRADED, True)
        assert "bluegreen retry shop --revision" in again.text.splitlines()[-1]
        next(reversed(machine.worlds["shop"].revisions.values())).ready_after_s = 30
        mended = await machine("run", "-f", machine.write(image="shop:v2", spec=spec | {"progressDeadlineSeconds": 60}))
        assert (mended.code, (await machine("retry")).code) == (Exit.DEGRADED, Exit.OK)

    play(main(), machine)


def test_a_folder_is_released_side_by_side(machine: Machine) -> None:
    async def main() -> None:
        for name in ("shop", "till", "stock"):
            machine.write(name=name)
        folder = str(machine.folder)
        assert (await machine("run", "till", "-f", folder)).code is Exit.OK
        assert list(machine.worlds) == ["till"]
        assert (await machine("run", "-f", folder)).code is Exit.OK
        machine.write(name="stock", image="stock:bad", spec={"progressDeadlineSeconds": 20})
        machine.worlds["stock"].set_ready_after("stock:bad", float("inf"))
        machine.write(image="shop:v2")
        began = asyncio.get_running_loop().time()
        assert (await machine("run", "-f", folder)).code is Exit.DEGRADED, "the worst"
        assert asyncio.get_running_loop().time() - began < 60
        assert images(machine) == ("shop:v2", 1)

    play(main(), machine)


def test_undo_says_where_it_goes_and_what_is_skipped(machine: Machine) -> None:
    async def main() -> Said:
        await machine("run", "-f", machine.write())
        await machine("run", "-f", machine.write(image="shop:v2"), "--until", "healthy")
        return await machine("undo")

    said = play(main(), machine)
    assert said.code is Exit.OK
    assert "Rolling back to revision 1 " in said.text
    assert "): it was stable before the current revision" in said.text
    (skipped,) = (line for line in said.text.splitlines() if "Gates and hooks are skipped for revision 1 " in line)
    assert "fast track" in skipped


def test_an_abort_ends_once_traffic_is_back_on_a_whole_revision(machine: Machine) -> None:
    async def main() -> None:
        await machine("run", "-f", machine.write(replicas=2))
        await machine("run", "-f", machine.write(image="shop:v2", replicas=2), "--until", "promoted")
        old = next(iter(machine.worlds["shop"].revisions))
        machine.worlds["shop"].fail(old, 1, for_s=40)
        began = asyncio.get_running_loop().time()
        assert (await machine("abort")).code is Exit.OK
        assert images(machine) == ("shop:v1", 2)
        assert asyncio.get_running_loop().time() - began >= 39

    play(main(), machine)


def test_a_scale_down_that_nobody_finishes_changes_no_verdict(machine: Machine) -> None:
    """Whoever drove was stopped between saving that it scales a revision down and doing so."""

    async def main() -> None:
        await machine("run", "-f", machine.write(), "--until", "healthy")
        await machine("run", "-f", machine.write(image="shop:v2"), "--until", "healthy")
        assert (await machine("abort")).code is Exit.OK
        world = machine.worlds["shop"]
        old = next(one for one in world.revisions.values() if one.id != world.stored.record.stable)
        world.scale(old, 1)
        record = evolve(world.stored.record, outstanding=(Write(f"revision:{old.id}", old.version),))
        world.stored = evolve(world.stored, record=record)
        assert (await machine("status")).code is Exit.DEGRADED

    play(main(), machine)


def test_an_abort_of_a_first_release_has_nothing_to_go_back_to(machine: Machine) -> None:
    async def main() -> None:
        first = machine.write(**MANUAL)
        machine.worlds["shop"] = world = memory.World(load_path(first), ready_after_s=memory.NEVER)
        assert (await machine("run", "-f", first, "--timeout", "20")).code is Exit.TIMED_OUT
        assert (await machine("abort")).code is Exit.OK
        assert world.live() == {"service": NOTHING}

    play(main(), machine)


def test_each_line_of_several_releases_begins_with_a_name(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    async def main() -> None:
        for name in ("shop", "till"):
            machine.write(name=name)
        await machine("run", "-f", str(machine.folder))

    play(main(), machine)
    lines = capsys.readouterr().out.splitlines()
    assert {line.partition(": ")[0] for line in lines} == {"shop", "till"}
    assert any(line.startswith("till: Healthy") for line in lines)


def test_who_is_cut_off_before_the_first_look_hears_how_to_go_on(machine: Machine) -> None:
    async def slowly(_call: str) -> None:
        await asyncio.sleep(10)

    async def main() -> None:
        file = machine.write()
        machine.worlds["shop"] = world = memory.World(load_path(file))
        world.before = slowly
        told = await machine("run", "-f", file, "--timeout", "1")
        assert told.code is Exit.TIMED_OUT
        assert "Timed out. Replicas keep running. To continue: bluegreen serve shop" in told.text

    play(main(), machine)


def test_an_aborted_revision_is_not_called_old(machine: Machine) -> None:
    async def main() -> Said:
        await machine("run", "-f", machine.write())
        await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
        await machine("abort")
        return await machine("run", "-f", machine.write(image="shop:v2", **MANUAL), "--until", "healthy")

    text = play(main(), machine).text
    assert "\nAborted revision 2 (" in text
    assert "Old revision" not in text


@pytest.mark.parametrize("is_served", [False, True])
@pytest.mark.parametrize("timeout", ["10", "10.2"])
def test_a_timeout_before_the_scale_down_is_code_5_with_or_without_a_supervisor(
    machine: Machine, timeout: str, is_served: bool
) -> None:
    async def main() -> Exit:
        await machine("run", "-f", machine.write())
        async with machine.served() if is_served else nullcontext():
            words = ("--timeout", timeout, "--no-abort-on-stop")
            return (await machine("run", "-f", machine.write(image="shop:v2"), *words)).code

    assert play(main(), machine) is Exit.TIMED_OUT


def test_a_command_does_not_end_before_the_supervisor_has_saved_its_result(machine: Machine) -> None:
    async def main() -> Exit:
        await machine("run", "-f", machine.write(**MANUAL))
        await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
        await machine("abort")
        machine.drivers["shop"] = 42  # it holds the lock, but takes no step
        return (await machine("retry", "--timeout", "10", "--no-abort-on-stop")).code

    assert play(main(), machine) is Exit.TIMED_OUT
