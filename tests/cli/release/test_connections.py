"""How often a command opens the backend, and when it may become the supervisor."""

from collections import Counter
from contextlib import nullcontext

import pytest

from bluegreen import Degraded, Engine
from bluegreen.backends.memory import backend_for
from bluegreen.core.exit_code import Exit
from bluegreen.errors import PermanentBackendError
from tests.cli.in_memory import Machine, MemoryRollout, play


@pytest.fixture
def calls(monkeypatch):
    """Counts connections. A supervisor's connection is counted as `connect` too."""
    counts = Counter()

    def count(owner, name):
        original = getattr(owner, name)

        def counted(*arguments, **options):
            counts[name] += 1
            return original(*arguments, **options)

        monkeypatch.setattr(owner, name, counted)

    count(MemoryRollout, "connect")
    count(MemoryRollout, "connect_as_driver")
    return counts


async def pause_a_release(machine):
    await machine("run", "-f", machine.write(autoPromotionEnabled=False))
    assert (await machine("run", "-f", machine.write(image="shop:v2", autoPromotionEnabled=False))).code is Exit.PAUSED


@pytest.mark.parametrize("is_served", [False, True])
@pytest.mark.parametrize(
    ("before", "command", "code"),
    [
        ("", "promote", Exit.OK),
        ("", "promote --full", Exit.OK),
        ("", "approve --gate promotion", Exit.OK),
        ("", "abort", Exit.OK),
        ("abort", "retry", Exit.PAUSED),
        ("", "pause", Exit.OK),
        ("pause", "resume", Exit.PAUSED),
    ],
)
def test_a_command_opens_the_backend_once_to_send_and_once_to_follow(tmp_path, calls, before, command, code, is_served):
    machine = Machine(tmp_path)

    async def main():
        await pause_a_release(machine)
        if before:
            await machine(before)
        async with machine.served() if is_served else nullcontext():
            calls.clear()
            return (await machine(*command.split())).code

    assert (play(main(), machine), calls["connect"]) == (code, 2)


@pytest.mark.parametrize(
    "command", ["retry", "promote --revision 0badc0ffee", "approve --gate typo", "set image typo=shop:v3"]
)
def test_a_refused_command_never_becomes_the_supervisor(tmp_path, calls, command):
    machine = Machine(tmp_path)

    async def main():
        await pause_a_release(machine)
        calls.clear()
        return (await machine(*command.split())).code

    assert (play(main(), machine), calls["connect_as_driver"]) == (Exit.BAD_INPUT, 0)


def test_a_promote_of_a_release_that_has_not_started_never_becomes_the_supervisor(tmp_path, calls):
    machine = Machine(tmp_path)

    async def main():
        await pause_a_release(machine)
        world = machine.worlds["shop"]
        await Engine(world.stored.rollout, backend_for(world)).change(lambda rollout: rollout.with_image("shop:v3"))
        calls.clear()
        return (await machine("promote")).code

    assert (play(main(), machine), calls["connect_as_driver"]) == (Exit.BAD_INPUT, 0)


def test_an_abort_is_saved_even_if_the_command_cannot_become_the_supervisor(tmp_path, monkeypatch):
    machine = Machine(tmp_path)

    def refuse(*_):
        raise PermanentBackendError("the address is in use", remedy="free it")

    async def main():
        await pause_a_release(machine)
        monkeypatch.setattr(MemoryRollout, "connect_as_driver", refuse)
        return (await machine("abort")).code

    assert play(main(), machine) is Exit.BACKEND
    assert isinstance(machine.worlds["shop"].record.phase, Degraded)
