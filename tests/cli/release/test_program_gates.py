"""Commands for a rollout whose on-abort gate only a Python program has."""

from attrs import evolve

from bluegreen import deploy_async, load
from bluegreen.backends import memory
from bluegreen.core.gates import Stage
from bluegreen.core.python_gates import MissingGate
from tests.cli.in_memory import Machine, play
from tests.support.worlds import Says


def test_a_push_after_an_abort_waits_until_the_gate_is_approved(tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        first = evolve(load(machine.write(autoPromotionEnabled=False)), gates=(Says("rest", stage=Stage.ON_ABORT),))
        world = machine.worlds["shop"] = memory.World(first)
        backend = memory.backend_for(world)
        for rollout in (first, first.with_image("shop:v2")):
            await deploy_async(rollout, backend=backend)
        without_code = evolve(world.stored.rollout, gates=(MissingGate("rest"),))
        await backend.records.save(world.stored.record, without_code, if_version=world.stored.version)
        assert (await machine("abort")).code == 0
        push = await machine("set", "image", "shop:v3", "--timeout", "5", "--no-abort-on-stop")
        assert (push.code, "--gate rest" in push.text) == (5, True)
        assert "--gate rest" in (await machine("promote", "--full")).text
        assert world.stored.record.attempt == 2
        assert (await machine("approve", "--gate", "rest")).code == 4
        assert world.stored.record.attempt == 3

    play(scenario(), machine)
