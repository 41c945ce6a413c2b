"""What every record store must do with gates that are written in Python. Replicas and routers are simulated."""

import asyncio

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends.memory import World, backend_for
from bluegreen.core import commands
from bluegreen.core.gates import No, Stage, Yes
from bluegreen.errors import RolloutDegraded
from bluegreen.ports import Backend, Records
from tests.support.worlds import V1, V2, Says, rollout

OPEN = rollout(gates=(Says("freeze", Yes("no freeze")),), settle_seconds=0)
FROZEN = evolve(OPEN, gates=(Says("freeze", No("frozen")),))


def backend_with(records: Records) -> Backend:
    return evolve(backend_for(World(OPEN)), records=records)


class SlowToReturn:
    """A store whose saves take effect before they return, as they do over a network."""

    def __init__(self, records: Records) -> None:
        self.load = records.load
        self.changed = records.changed
        self._records = records
        self.before_return = None

    async def save(self, record, rollout, *, if_version):
        version = await self._records.save(record, rollout, if_version=if_version)
        waiting = self.before_return
        self.before_return = None
        if waiting:
            await waiting()
        return version


async def the_latest_apply_counts(records: Records) -> None:
    async with Engine(OPEN, backend_with(records)) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(FROZEN)
        await engine.change(lambda stored: commands.set_image(stored, "v2"))
        with pytest.raises(RolloutDegraded, match="frozen"):
            await engine.wait_for(Healthy, timeout_s=60)


async def a_step_during_apply_uses_the_new_gates(records: Records) -> None:
    slow = SlowToReturn(records)
    engine = Engine(OPEN, backend_with(slow))
    await engine.apply(OPEN)
    steps = []

    async def step() -> None:
        steps.append(await engine.step())

    slow.before_return = step
    await engine.apply(FROZEN.with_image("v2"))
    assert steps[0].look.rollout.gates == FROZEN.gates


async def applying_the_same_rollout_saves_nothing(records: Records) -> None:
    backend = backend_with(records)
    declared = evolve(OPEN, gates=(*OPEN.gates, lambda release: True))
    await Engine(declared, backend).apply(declared, by="ann")
    before = await records.load()
    await Engine(OPEN, backend).apply(declared, by="ann")
    assert (await records.load()).version == before.version


async def a_gate_can_be_renamed_removed_and_added(records: Records) -> None:
    backend = backend_with(records)
    versions = [OPEN.gates, (Says("renamed", Yes("fine")),), (), (Says("added"),)]
    for number, gates in enumerate(versions, 1):
        declared = evolve(OPEN, gates=gates).with_image(f"v{number}")
        async with Engine(declared, backend) as engine:
            await engine.apply(declared)
            await engine.wait_for(Paused if number == 4 else Healthy, timeout_s=60)
    assert (await records.load()).record.phase.message == "not yet"


async def a_process_without_the_code_can_abort(records: Records) -> None:
    backend = backend_with(records)
    declared = evolve(OPEN, gates=(Says("verify", stage=Stage.POST_PROMOTION),))
    async with Engine(declared, backend) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(declared.with_image("v2"))
        await engine.wait(lambda record: getattr(record.phase, "gate", "") == "verify" or None, "verifying", 60)
    assert (await backend.routers[0].observe()).active == V2
    async with Engine(rollout(), backend) as engine, asyncio.timeout(60):
        await engine.abort(V2, by="ann")
        await engine.wait(lambda record: "all traffic is on" in record.phase.message or None, "back", fails=False)
    assert (await backend.routers[0].observe()).active == V1
    assert [gate.name for gate in (await records.load()).rollout.gates] == ["verify"]


STORE_CHECKS = (
    the_latest_apply_counts,
    a_step_during_apply_uses_the_new_gates,
    applying_the_same_rollout_saves_nothing,
    a_gate_can_be_renamed_removed_and_added,
    a_process_without_the_code_can_abort,
)
