"""Events name their rollout, and `async def` observers are awaited without delaying the release."""

import asyncio
import gc
import logging
from functools import partial
from typing import get_args

import pytest

from bluegreen import Healthy
from bluegreen.backends.memory import World
from bluegreen.engine import observers
from bluegreen.engine.events import Event, Saved, Transition
from bluegreen.testing.virtual_time import run
from tests.support.engines import Told, driving, engine_on, virtual
from tests.support.worlds import V2, rollout


class Slow(Told):
    """An async observer that takes `delay_s` seconds for each event, and keeps it afterwards."""

    def __init__(self, delay_s: float) -> None:
        super().__init__()
        self.delay_s = delay_s

    async def __call__(self, event: Event) -> None:
        await asyncio.sleep(self.delay_s * (2 if isinstance(event, Saved) else 1))
        self.events.append(event)


@virtual
async def test_one_observer_can_tell_the_events_of_two_rollouts_apart() -> None:
    told = Told()
    for declared in (rollout(namespace="prod"), rollout(name="cart")):
        told.events.clear()
        async with driving(declared, told) as (engine, world):
            world.refuse("layer edge point")
            await engine.apply(declared.with_image("v2"), by="ann")
            await engine.wait_for(Healthy)
        assert {(event.namespace, event.rollout_name) for event in told.events} == {(declared.namespace, declared.name)}


@pytest.mark.parametrize("kind", get_args(Event))
def test_the_names_are_not_part_of_construction_patterns_or_equality(kind: type) -> None:
    assert {"rollout_name", "namespace"}.isdisjoint(kind.__match_args__)
    values = range(len(kind.__match_args__))
    assert kind(*values) == kind(*values, rollout_name="shop", namespace="prod")


@virtual
async def test_async_observers_get_every_event_in_order_by_the_end_of_the_block() -> None:
    told, direct, wrapped = Told(), Slow(0.02), Slow(0.01)
    async with driving(rollout(), told, direct, partial(wrapped)) as (engine, _):
        await engine.apply(rollout("v2"))
        await engine.wait_for(Healthy)
        assert len(direct.events) < len(told.events)
    assert direct.events == wrapped.events == told.events


@virtual
async def test_a_hanging_observer_delays_neither_the_release_nor_other_observers() -> None:
    async def release_s(*listeners: Told) -> tuple[float, float]:
        time = asyncio.get_running_loop().time
        began_s = time()
        async with driving(rollout(), *listeners) as (engine, _):
            await engine.apply(rollout("v2"))
            await engine.wait_until_retired()
            released_s = time()
        return released_s - began_s, time() - released_s

    told, quick = Told(), Slow(0)
    alone_s, _ = await release_s()
    assert await release_s(Slow(1e9), quick, told) == pytest.approx((alone_s, observers.FLUSH_TIMEOUT_S), abs=0.01)
    assert quick.events == told.events
    assert asyncio.all_tasks() == {asyncio.current_task()}


@pytest.mark.parametrize("error", [RuntimeError, asyncio.CancelledError])
def test_an_async_observer_that_raises_is_logged_and_gets_the_next_event(error: type, caplog) -> None:
    told, failing = Told(), Told()

    async def observer(event: Event) -> None:
        failing(event)
        raise error

    async def scenario() -> None:
        async with driving(rollout(), told, observer):
            pass

    run(scenario())
    assert failing.events == told.events
    assert len([record for record in caplog.records if record.exc_info]) == len(told.events)


def test_a_full_backlog_drops_old_events_but_keeps_transitions(monkeypatch, caplog) -> None:
    monkeypatch.setattr(observers, "BACKLOG_MAX", 12)
    told, late = Told(), Told()
    resumed = asyncio.Event()

    async def observer(event: Event) -> None:
        await resumed.wait()
        late(event)

    async def scenario() -> None:
        async with driving(rollout(), told, observer) as (engine, _):
            await engine.apply(rollout("v2"))
            await engine.wait_until_retired()
            engine.stop()
            await asyncio.sleep(1)
            resumed.set()

    run(scenario())
    assert len(late.events) == 13 < len(told.events)
    assert late.of(Transition) == told.of(Transition)
    assert late.events[-1] is told.events[-1]
    assert [record.levelno for record in caplog.records if "dropping" in record.message] == [logging.WARNING]


@virtual
async def test_a_caller_of_step_gets_its_events_too() -> None:
    told, slow, instant = Told(), Slow(0.1), Told()

    async def observer(event: Event) -> None:
        instant(event)

    engine = engine_on(World(rollout()), rollout(), told, slow, observer)
    await engine.step()
    assert instant.events == told.events
    async with engine.tasks:
        await engine.step()
        assert not slow.events
    assert slow.events == told.events


def test_events_left_when_the_event_loop_closes_cause_no_warning() -> None:
    async def scenario() -> None:
        await engine_on(World(rollout()), rollout(), Slow(60)).step()

    run(scenario())
    gc.collect()  # an unawaited coroutine warns when it is collected, and warnings are errors


@virtual
async def test_an_async_observer_can_send_commands() -> None:
    waiting = rollout(auto_promotion_enabled=False)

    async def promote(event: Event) -> None:
        if isinstance(event, Transition) and type(event.after).__name__ == "Paused":
            await engine.promote(V2, by="observer")

    async with driving(waiting, promote) as (engine, _):
        await engine.apply(waiting.with_image("v2"))
        assert (await engine.wait_for(Healthy, timeout_s=60)).revision == V2


@virtual
async def test_a_task_that_a_plain_observer_returns_is_left_alone() -> None:
    tasks: list[asyncio.Task[None]] = []

    def observer(_event: Event) -> asyncio.Task[None]:
        tasks.append(asyncio.create_task(asyncio.sleep(600)))
        return tasks[-1]

    async with driving(rollout(), observer):
        pass
    await asyncio.gather(*tasks)
