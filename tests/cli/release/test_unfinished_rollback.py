"""Commands that time out while an aborted revision is still live."""

import asyncio

from bluegreen.client.stored.supervise import CommandSession
from bluegreen.core.exit_code import Exit
from tests.cli.in_memory import Machine, play

STALLED_PID = 99


def test_abort_says_that_it_timed_out_and_does_not_suggest_a_retry(tmp_path):
    machine = Machine(tmp_path)

    async def main():
        await machine("run", "-f", machine.write())
        await machine("run", "-f", machine.write(image="shop:v2", scaleDownDelaySeconds=600), "--until", "healthy")
        bad = machine.live().id
        machine.drivers["shop"] = STALLED_PID
        abort = await machine("abort", "--timeout", "3")
        status = await machine("status", "--timeout", "3")
        assert (abort.code, status.code, machine.live().id) == (Exit.DEGRADED, Exit.DEGRADED, bad)
        assert "timed out" in abort.text
        assert "bluegreen retry" not in abort.text

        del machine.drivers["shop"]
        assert (await machine("status", "--timeout", "0")).code is Exit.TIMED_OUT
        assert (await machine("abort")).code is Exit.OK
        assert machine.live().id != bad

    play(main(), machine)


def test_an_abort_that_ends_before_its_first_step_warns_about_the_live_traffic(tmp_path, monkeypatch):
    machine = Machine(tmp_path)
    save = CommandSession._save_once

    async def slow_save(session, engine):
        await asyncio.sleep(2)
        await save(session, engine)

    async def main():
        await machine("run", "-f", machine.write())
        await machine("run", "-f", machine.write(image="shop:v2", scaleDownDelaySeconds=600), "--until", "healthy")
        bad = machine.live().id
        monkeypatch.setattr(CommandSession, "_save_once", slow_save)
        abort = await machine("abort", "--timeout", "1")
        assert (abort.code, machine.live().id) == (Exit.TIMED_OUT, bad)
        assert "live traffic may still be on the aborted revision" in abort.text

    play(main(), machine)
