"""`status` and `list` long after the last command has exited, while no supervisor is running."""

import asyncio

import pytest
from attrs import evolve

from bluegreen.cli.exit_codes import Exit
from tests.cli.in_memory import Machine, play

MANUAL = {"autoPromotionEnabled": False, "previewService": "shop-preview"}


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
        await machine("run", "-f", machine.write(**MANUAL))
        await machine("run", "-f", machine.write(image="shop:v2", **MANUAL))
        for command in commands:
            await machine(command)
        await asyncio.sleep(3600)
        assert (await machine("status")).code is code

    play(main(), machine)


def test_list_names_a_rollback_that_was_declared_but_has_not_started(tmp_path, capsys):
    machine = Machine(tmp_path)

    async def main():
        await machine("run", "-f", machine.write())
        world = machine.worlds["shop"]
        first = world.stored
        await machine("run", "-f", machine.write(image="shop:v2"))
        capsys.readouterr()
        await machine("list")
        assert capsys.readouterr().err == ""

        world.stored = evolve(world.stored, rollout=first.rollout)  # as an interrupted `undo` leaves it
        await machine("list")
        assert (
            capsys.readouterr().err == f"shop: The release of revision 1 ({first.record.stable}) has not started yet\n"
        )

    play(main(), machine)
