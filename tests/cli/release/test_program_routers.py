"""Commands on a rollout that last ran with a router which they do not have."""

import asyncio
from contextlib import asynccontextmanager
from unittest.mock import patch

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, deploy_async, load
from bluegreen.backends import memory
from bluegreen.core.spec import RouterSpec
from bluegreen.errors import BackendError
from tests.cli.in_memory import Machine, MemoryRollout, play
from tests.support.schema_1 import migrated

BOTH = (RouterSpec(), RouterSpec("webhook", "edge"))
POLICY = """---
apiVersion: bluegreen.dev/v1alpha1
kind: RolloutPolicy
metadata: {name: shop}
spec: {rolloutRef: {name: shop}}
"""


def with_policy(manifest):
    """Add a policy that has only the default router."""
    with open(manifest, "a") as file:
        file.write(POLICY)
    return manifest


async def released_by_program(machine, *, is_declared=False):
    """Release two revisions through the routers `service` and `edge`, and then hide `edge` from commands."""
    plain = load(machine.write(scaleDownDelaySeconds=600))
    routed = evolve(plain, policy=evolve(plain.policy, routers=BOTH))
    world = machine.worlds["shop"] = memory.World(routed)
    shop = routed if is_declared else plain
    async with Engine(shop, memory.backend_for(world)) as engine:
        for image in ("shop:v1", "shop:v2"):
            await engine.apply(shop.with_image(image))
            await engine.wait_for(Healthy, timeout_s=600)
    del world.layers["edge"]
    return world


@pytest.mark.parametrize("command", ["run -f {}", "set image shop shop:v3", "undo shop", "abort shop"])
def test_a_command_that_would_switch_only_some_routers_moves_no_traffic(command, tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        world = await released_by_program(machine)
        before = world.live()
        result = await machine(*command.format(machine.write(image="shop:v3")).split())
        assert (result.code, "router edge" in str(result)) == (6, True)
        assert world.live() == before

    play(scenario(), machine)


@asynccontextmanager
async def serving(machine):
    supervisor = asyncio.create_task(machine("serve"))
    await asyncio.sleep(60)
    try:
        yield
    finally:
        supervisor.cancel()
        await asyncio.wait([supervisor])


@pytest.mark.parametrize("command", ["set image shop shop:v3", "abort shop", "undo shop"])
def test_serve_keeps_the_revision_of_a_router_that_it_does_not_have(command, tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        world = await released_by_program(machine)
        before = world.stored.record
        machine.reboot()
        async with serving(machine):
            result = await machine(*command.split(), "--timeout", "5")
            await asyncio.sleep(60)
        assert result.code != 0
        assert "router edge" in result.text
        assert machine.live().id == (before.previous if command == "abort shop" else before.stable)
        assert world.state(world.revisions[before.stable]).available == 1

    play(scenario(), machine)


def test_a_router_that_is_removed_under_serve_is_not_taken_for_a_programs(tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        plain = load(with_policy(machine.write()))
        routed = evolve(plain, policy=evolve(plain.policy, routers=BOTH))
        world = machine.worlds["shop"] = memory.World(routed)
        await deploy_async(routed, backend=memory.backend_for(world))
        async with serving(machine):
            del world.layers["edge"]
            with patch.object(MemoryRollout, "connect_as_driver", side_effect=BackendError("unreachable")):
                await Engine(plain, memory.backend_for(world)).apply(plain)
                await asyncio.sleep(5)
        assert (await machine("set", "image", "shop", "shop:v2")).code == 0

    play(scenario(), machine)


@pytest.mark.parametrize("dropped_by", ["policy", "program"])
def test_a_router_that_was_dropped_holds_no_command(dropped_by, tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        world = await released_by_program(machine, is_declared=dropped_by == "policy")
        before = world.live()
        if dropped_by == "program":
            assert (await deploy_async(world.stored.rollout, backend=memory.backend_for(world))).ok
        manifest = with_policy(machine.write(image="shop:v3", autoPromotionEnabled=False))
        result = await machine("run", "-f", manifest)
        assert (result.code, "router edge" in result.text) == (4, dropped_by != "program")
        assert (await machine("promote", "shop")).code == 0
        assert world.live() != before

    play(scenario(), machine)


def test_a_router_that_a_record_of_schema_1_has_kept_after_its_removal_holds_no_command(tmp_path):
    machine = Machine(tmp_path)

    async def scenario():
        world = await released_by_program(machine)
        record = world.stored.record
        layers = tuple(evolve(route, on="retired") if route.name == "edge" else route for route in record.layers)
        world.stored = evolve(world.stored, record=migrated(evolve(record, layers=layers)))
        assert (await machine("undo", "shop")).code == 0
        assert world.live() == {"service": record.previous}

    play(scenario(), machine)
