"""Gates and metrics that are written in Python, with the record in memory, in SQLite and in a ConfigMap."""

import asyncio
import threading
from contextlib import closing
from datetime import timedelta
from functools import partial

import pytest
from attrs import evolve

from bluegreen import Engine, Healthy, Paused
from bluegreen.backends.local.records import LocalRecords
from bluegreen.backends.local.state.state_dir import place
from bluegreen.backends.memory import MemoryRecords, World, backend_for
from bluegreen.codec import dump_rollout, load_rollout
from bluegreen.core import commands
from bluegreen.core.gates import OnDeadline, Stage, WaitUntil, Yes
from bluegreen.core.spec import Analysis, Metric
from bluegreen.errors import RolloutDegraded
from bluegreen.testing import invariants
from bluegreen.testing.simulator import Build, SimulatedWorld, simulate
from bluegreen.testing.virtual_time import run
from tests.support.engines import virtual
from tests.support.python_gates import OPEN, STORE_CHECKS
from tests.support.worlds import V1, V2, Says, rollout


@pytest.mark.parametrize("check", STORE_CHECKS)
def test_gates_with_the_record_in_memory(check) -> None:
    run(check(backend_for(World(OPEN)).records))


@pytest.mark.parametrize("connected_with", [(), OPEN.gates])
@pytest.mark.parametrize("check", STORE_CHECKS)
async def test_gates_with_the_record_in_sqlite(check, connected_with, tmp_path) -> None:
    where = place(tmp_path, "shop")
    where.create()
    with closing(LocalRecords(where, connected_with)) as records:
        await check(records)


async def released(declared, **metrics) -> str:
    """Release v2 after v1, and return "" if it went live, or else the reason."""
    world = World(declared)
    async with Engine(declared, backend_for(world, metrics=metrics)) as engine:
        await engine.wait_for(Healthy, timeout_s=60)
        await engine.apply(declared.with_image("v2"))
        try:
            await engine.wait_for(Healthy, timeout_s=600)
        except RolloutDegraded as error:
            assert world.layers["edge"].active == V1
            return str(error)
    assert world.layers["edge"].active == V2
    return ""


async def test_plain_functions_are_called_once_each_in_a_thread() -> None:
    calls = []

    def allowed(release):
        calls.append((release.revision, threading.current_thread() is threading.main_thread()))
        return True

    assert await released(rollout(gates=(allowed, lambda: True))) == ""
    assert calls == [(V2, False)]


@pytest.mark.parametrize(
    ("result", "reason"), [(False, "returned False"), (1, "type int"), (None, "type NoneType"), ("yes", "type str")]
)
def test_only_true_passes(result, reason) -> None:
    assert reason in run(released(rollout(gates=(lambda release: result,))))


@virtual
async def test_a_function_that_raises_is_retried_and_its_message_is_not_shown() -> None:
    failures = 0

    async def flaky(limit, release):
        nonlocal failures
        if failures < limit:
            failures += 1
            raise OSError("hunter2")
        return True

    assert await released(rollout(gates=(partial(flaky, 2),))) == ""
    failures = 0
    reason = await released(rollout(gates=(partial(flaky, 100),)))
    assert "the function flaky raised OSError in test_python_gates.py" in reason
    assert "hunter2" not in reason
    assert failures == 5


@virtual
async def test_an_abort_cancels_a_function_that_is_waiting() -> None:
    cancelled = asyncio.Event()

    async def waits(release):
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()

    declared = rollout(gates=(waits,))
    async with Engine(declared, backend_for(World(declared))) as engine:
        await engine.wait_for(Healthy)
        await engine.apply(declared.with_image("v2"))
        await asyncio.sleep(200)
        assert (await engine.wait_for(Paused)).gate == "waits"
        await engine.abort(V2, by="ann")
        await asyncio.wait_for(cancelled.wait(), 5)


def test_each_function_gets_a_name_of_its_own() -> None:
    def allowed(release):
        return True

    declared = rollout(gates=[allowed, lambda: True, lambda: True])
    declared = evolve(declared, gates=(*declared.gates, allowed))
    assert [gate.name for gate in declared.gates] == ["allowed", "function", "function-2", "allowed-2"]


def measured(provider: str, **query: str):
    metric = Metric("orders", provider, query, success_condition="result > 10")
    return rollout(pre_promotion_analysis=Analysis((metric,)))


@virtual
async def test_a_function_is_a_metric() -> None:
    def count_orders(query):
        return {(("region", "eu"),): 12}.get(tuple(query.items()), 0)

    assert await released(measured("orders", region="eu"), orders=count_orders) == ""
    assert await released(measured("function", name="orders", region="eu"), orders=count_orders) == ""
    assert "expected `result > 10`, got 3" in await released(measured("orders"), orders=lambda: 3)


@pytest.mark.parametrize("declared", [measured("orders"), measured("function", name="orders")])
@pytest.mark.parametrize("stage", ["pre_promotion_analysis", "post_promotion_analysis"])
def test_a_process_that_lacks_a_provider_records_no_measurement(declared, stage) -> None:
    analyses = {"pre_promotion_analysis": None, stage: declared.strategy.pre_promotion_analysis}
    declared = declared.with_strategy(**analyses)

    async def orders(query):
        await asyncio.sleep(3)
        return 12

    @virtual
    async def main() -> None:
        world = World(declared)
        await Engine(declared, backend_for(world)).apply(declared)
        async with Engine(declared, backend_for(world)) as lacking:
            await lacking.wait_for(Healthy)
            await lacking.change(lambda stored: commands.set_image(stored, "v2"))
            await asyncio.sleep(200)
            record = world.stored.record
            assert "this process cannot measure" in record.phase.message
            assert [metric.taken for gate in record.gates for metric in gate.run.metrics] == [0]
            async with Engine(declared, backend_for(world, metrics={"orders": orders})) as equipped:
                await equipped.wait_for(Healthy, timeout_s=60)
        assert world.layers["edge"].active == V2

    main()


@virtual
async def test_a_process_without_the_code_does_not_disturb_one_that_has_it() -> None:
    async def allowed(release):
        await asyncio.sleep(20)
        return True

    def after_a_while(release, now):
        when = release.asked_at + timedelta(seconds=20)
        return Yes("done") if now >= when else WaitUntil(when, "working")

    stages = (Stage.PRE_PREVIEW, Stage.POST_PROMOTION)
    timed = [Says(str(stage), after_a_while, stage, 30, OnDeadline.ABORT) for stage in stages]
    declared = rollout(gates=(allowed, *timed), auto_promotion_seconds=10, preview_replica_count=1)
    world = World(declared)

    class AsText(MemoryRecords):
        async def save(self, record, rollout, *, if_version):
            return await super().save(record, load_rollout(dump_rollout(rollout)), if_version=if_version)

    async with Engine(declared, evolve(backend_for(world), records=AsText(world))) as engine:
        await engine.apply(declared)
        async with Engine(rollout(), evolve(backend_for(world), records=AsText(world))):
            await engine.wait_for(Healthy, timeout_s=120)
            await engine.apply(declared.with_image("v2"))
            await engine.wait_for(Healthy, timeout_s=120)
    assert [gate.answer for gate in world.stored.record.gates] == ["yes"] * 4
    assert world.layers["edge"].active == V2


@pytest.mark.parametrize("error", [SystemExit, StopIteration])
def test_a_function_cannot_stop_the_engine(error) -> None:
    def stops():
        raise error

    assert f"raised {error.__name__}" in run(released(rollout(gates=(stops,))))


def test_the_simulator_runs_a_function_gate() -> None:
    declared = rollout(gates=(lambda release: True,))
    trace = simulate(declared, SimulatedWorld.of(declared, Build("v2")))
    invariants.check(trace)
    assert trace.live("v2")
