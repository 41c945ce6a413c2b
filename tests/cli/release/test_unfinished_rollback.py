"""Commands that time out while a stalled supervisor leaves an aborted revision live."""

from bluegreen.cli.exit_codes import Exit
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
        assert (abort.code, status.code, machine.live().id) == (Exit.DEGRADED, Exit.TIMED_OUT, bad)
        assert "timed out" in abort.text
        assert "bluegreen retry" not in abort.text

        del machine.drivers["shop"]
        assert (await machine("abort")).code is Exit.OK
        assert machine.live().id != bad

    play(main(), machine)
