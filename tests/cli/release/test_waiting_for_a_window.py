"""What commands print and return while a window holds a release, and the guard on the attempt. In virtual time."""

import asyncio
from contextlib import asynccontextmanager, nullcontext
from datetime import datetime, timedelta
from unittest.mock import AsyncMock, Mock

import pytest
from attrs import evolve

from bluegreen.client.opening import client_of
from bluegreen.core.exit_code import Exit
from bluegreen.core.operator_command import Command
from bluegreen.core.spec import Window, WindowKind
from bluegreen.dashboard.commands import press
from bluegreen.engine import Engine
from bluegreen.errors import StaleCommand
from tests.cli.in_memory import BEGAN, Machine, MemoryRollout, play


async def released_with_a_closed_window(machine, end, zone="UTC"):
    await machine("run", "-f", machine.write())
    (handle,) = await machine.all()
    rollout = await handle.declared()
    policy = evolve(rollout.policy, windows=(Window(WindowKind.DENY, end=end, time_zone=zone),))
    async with handle.connect(rollout) as backend:
        await Engine(rollout, backend).apply(evolve(rollout, policy=policy))
    return handle


@pytest.mark.parametrize(("end", "code"), [(None, Exit.PAUSED), (BEGAN + timedelta(days=2), Exit.TIMED_OUT)])
def test_commands_print_how_to_override_a_window_and_the_history_has_the_reason(tmp_path, end, code):
    machine = Machine(tmp_path)

    async def main():
        handle = await released_with_a_closed_window(machine, end)
        push = ("set", "image", "shop:v2", "--timeout", "10", "--no-abort-on-stop")
        for words in (push, ("status", "--timeout", "0"), ("get",)):
            result = await machine(*words)
            assert result.code is (Exit.OK if words == ("get",) else code)
            assert "To override the window: bluegreen approve shop --gate window --why REASON" in result.text
            assert "goes live by itself when the freeze or the closed window ends" in result.text
            assert "To cancel the promotion: bluegreen abort shop" in result.text
            assert "bluegreen promote" not in result.text
            assert words[0] == "status" or ("the window opens" in result.text) == bool(end)
        assert (await machine("approve", "--gate", "window", "--reject")).code is Exit.BAD_INPUT
        assert (await machine("approve", "--gate", "window", "--why", "hotfix")).code is Exit.OK
        history = (await handle.stored()).record.history
        assert ("Approved window", "hotfix") in [(entry.what, entry.why) for entry in history]

    play(main(), machine)


@pytest.mark.parametrize("holds", [(), ("promotion is denied by calendar bluegreen-freeze",)])
def test_the_promote_button_explains_what_happens_after_a_freeze(tmp_path, holds):
    machine = Machine(tmp_path)

    async def main():
        for image in ("shop:v1", "shop:v2"):
            await machine("run", "-f", machine.write(image=image, autoPromotionEnabled=False))
        (handle,) = await machine.all()
        record = (await handle.stored()).record
        source = Mock(find=AsyncMock(return_value=handle), watched_row=lambda _: None, holds=lambda _: holds)
        supervisor = Mock(run_if_needed=AsyncMock(return_value=None))
        result = await press(source, supervisor, "default", "shop", "promote", record.current, record.attempt, "", "")
        assert result.text.startswith("Promotion requested.")
        assert ("goes live by itself" in result.text) == ("use Abort" in result.text) == bool(holds)

    play(main(), machine)


def test_a_command_for_an_earlier_attempt_changes_nothing(tmp_path):
    machine = Machine(tmp_path)

    async def main():
        handle = await released_with_a_closed_window(machine, None)
        await machine("set", "image", "shop:v2")
        before = (await handle.stored()).record
        with pytest.raises(StaleCommand, match="the current attempt is"):
            await client_of(handle).send(Command("abort", before.current, attempt=before.attempt - 1))
        assert (await handle.stored()).record == before
        await client_of(handle).send(Command("abort", before.current, attempt=before.attempt))
        assert (await handle.stored()).record.history[-1].what == "Aborted"

    play(main(), machine)


@pytest.mark.parametrize("is_served", [False, True], ids=["while disconnecting", "while connecting"])
def test_a_job_that_times_out_at_either_end_aborts_its_waiting_release(tmp_path, monkeypatch, is_served):
    machine = Machine(tmp_path)
    connect = MemoryRollout.connect_as_driver

    @asynccontextmanager
    async def slowly(handle, rollout):
        await asyncio.sleep(5 if is_served else 0)
        async with connect(handle, rollout) as backend:
            yield backend
            await asyncio.sleep(5)

    async def main():
        for image in ("shop:v1", "shop:v2"):
            await machine("run", "-f", path := machine.write(image=image, autoPromotionEnabled=False))
        async with machine.served() if is_served else nullcontext():
            monkeypatch.setattr(MemoryRollout, "connect_as_driver", slowly)
            result = await machine("run", "-f", path, "--timeout", "4", "--abort-on-stop")
        assert (result.code, machine.worlds["shop"].stored.record.interrupted) == (Exit.TIMED_OUT, True)
        assert "Degraded" in result.text

    play(main(), machine)


@pytest.mark.parametrize(
    ("end", "zone", "warns"),
    [
        ("2041-01-02T00:00Z", "Europe/Berlin", True),
        ("2026-01-01T00:00Z", "Europe/Berlin", True),  # the day that the window has lost
        ("2025-12-31T00:00Z", "Europe/Berlin", False),
        ("2041-01-02T23:00Z", "Europe/Berlin", False),
        ("2041-01-02T00:00Z", "Europe/London", False),
    ],
)
def test_get_warns_of_a_window_that_ends_at_midnight_utc(tmp_path, end, zone, warns):
    machine = Machine(tmp_path)

    async def main():
        await released_with_a_closed_window(machine, datetime.fromisoformat(end), zone)
        assert ("midnight UTC" in (await machine("get")).text) == warns

    play(main(), machine)
