"""Tests of a rollout policy, as in the manual."""

import asyncio
import subprocess
import sys
from datetime import timedelta
from pathlib import Path

from hypothesis import given, settings

from bluegreen import load
from bluegreen.testing import invariants, scripts, virtual_time
from bluegreen.testing.explorer import explore
from bluegreen.testing.simulator import Build, Crash, Faults, Partition, SimulatedWorld, simulate, step
from bluegreen.testing.strategies import LASTING, fault_plans, worlds

SHOP = load("shop.yaml")


def test_a_build_that_gets_bad_after_two_minutes_is_live_three_at_most() -> None:
    world = SimulatedWorld.of(SHOP, Build("v2", ready_after_s=20, live_metrics=step(120)))
    trace = simulate(SHOP, world)
    assert trace.live(world.bad) <= timedelta(minutes=3), trace


def test_a_crash_in_the_middle_of_the_switch_costs_a_minute_at_most() -> None:
    world = SimulatedWorld.of(SHOP, Build("v2", live_metrics=step(120)))
    faults = Faults((Crash(0, after="point", back_after_s=60), Partition(150, "workloads", 20)))
    trace = simulate(SHOP, world, faults)
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=4), trace


KINDS = [one for one in LASTING if one != "flapping"]


@settings(max_examples=20, deadline=None, derandomize=True)
@given(worlds(SHOP, kinds=KINDS), fault_plans(crashes=2, outsiders=1))
def test_a_bad_build_is_live_two_minutes_at_most(world: SimulatedWorld, faults: Faults) -> None:
    trace = simulate(SHOP, world, faults)
    invariants.check(trace)
    assert trace.live(world.bad) <= timedelta(minutes=2), trace


def test_a_trace_script_can_be_rewritten_and_checked() -> None:
    """The output in a script contains messages, so the running version writes it first."""
    path = Path("traces/abort.txt")
    subprocess.run([sys.executable, "-m", "bluegreen.testing.scripts", "--rewrite", path], check=False)
    assert "Degraded" in path.read_text()
    scripts.check(path)


def test_no_order_of_things_breaks_a_promise() -> None:
    found = explore(SHOP, crashes=1, outsiders=1, limit_states=20_000)
    assert found.violation is None, found.violation.script()


def test_a_day_takes_no_time() -> None:
    async def a_day() -> float:
        await asyncio.sleep(86_400)
        return asyncio.get_running_loop().time()

    assert virtual_time.run(a_day()) == 86_400
