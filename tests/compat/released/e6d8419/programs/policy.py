"""Tests of a rollout policy, as the released manual taught them."""

from datetime import timedelta

from bluegreen import load
from bluegreen.testing.simulator import Build, World, simulate, step

SHOP = load("shop.yaml")


def test_a_build_that_gets_bad_after_two_minutes_is_live_three_at_most() -> None:
    world = World.of(SHOP, Build("v2", ready_after_s=20, live_metrics=step(120)))
    trace = simulate(SHOP, world)
    assert trace.live(world.bad) <= timedelta(minutes=3), trace


from bluegreen.testing import invariants
from bluegreen.testing.simulator import Crash, Faults, Partition


def test_a_crash_in_the_middle_of_the_switch_costs_a_minute_at_most() -> None:
    world = World.of(SHOP, Build("v2", live_metrics=step(120)))
    faults = Faults((Crash(0, after="point", back_after_s=60), Partition(150, "workloads", 20)))
    trace = simulate(SHOP, world, faults)
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=4), trace


from hypothesis import given, settings

from bluegreen.testing.strategies import LASTING, fault_plans, worlds

KINDS = [one for one in LASTING if one != "flapping"]


@settings(max_examples=20, deadline=None)
@given(worlds(SHOP, kinds=KINDS), fault_plans(crashes=2, outsiders=1))
def test_a_bad_build_is_live_two_minutes_at_most(world: World, faults: Faults) -> None:
    trace = simulate(SHOP, world, faults)
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=2), trace


from pathlib import Path

from bluegreen.testing import scripts


def test_what_once_happened_happens_as_it_should() -> None:
    for path in Path("traces").glob("*.txt"):
        scripts.check(path)


from bluegreen.testing.explorer import explore


def test_no_order_of_things_breaks_a_promise() -> None:
    found = explore(SHOP, crashes=1, outsiders=1, limit_states=20_000)
    assert found.violation is None, found.violation.script()


import asyncio

from bluegreen.testing import virtual_time


def test_a_day_takes_no_time() -> None:
    async def a_day() -> float:
        await asyncio.sleep(86_400)
        return asyncio.get_running_loop().time()

    assert virtual_time.run(a_day()) == 86_400
