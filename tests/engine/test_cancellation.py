"""A cancellation is confirmed only when the hook has stopped, and nothing else waits for that."""

import asyncio

import pytest

from bluegreen import Healthy
from bluegreen.backends.memory import World
from bluegreen.core.actions import RunHook
from bluegreen.core.gates import Stage
from bluegreen.core.snapshot import Key
from bluegreen.errors import BackendError, PermanentBackendError
from tests.engine.test_engine_tasks import MIGRATE, Steps, engine_with
from tests.support.engines import virtual
from tests.support.worlds import V1, V2, Does, hooking, rollout

DECLARED = rollout(gates=(Does("migrate", hooking, Stage.POST_PROMOTION),))


class Stubborn(Steps):
    """Hooks that stop when the test says so. Until then, a cancellation waits or raises `error`."""

    def __init__(self, error: Exception | None = None) -> None:
        super().__init__(takes_s=10**6)
        self.failure = error
        self.stopped = asyncio.Event()

    async def cancel(self, key: Key) -> None:
        if self.failure and not self.stopped.is_set():
            raise self.failure
        await self.stopped.wait()


@virtual
async def test_a_rollback_does_not_wait_for_a_hook_that_is_stopping_and_the_next_engine_confirms_it() -> None:
    world, steps = World(DECLARED), Stubborn()
    async with engine_with(world, DECLARED, steps=steps) as engine:
        await engine.wait_for(Healthy)
        await engine.apply(DECLARED.with_image("v2"))
        await asyncio.sleep(20)
    assert world.live() == {"edge": V2}
    engine = engine_with(world, DECLARED, steps=steps)
    await engine.abort(V2, by="ann")
    async with engine.tasks, asyncio.timeout(1):
        for _ in range(3):
            await engine.step()
    assert world.live() == {"edge": V1}
    async with engine_with(world, DECLARED, steps=steps):
        await asyncio.sleep(300)
        assert world.record.asked == (MIGRATE,)
        steps.stopped.set()
        await asyncio.sleep(20)
        assert world.record.asked == ()


@pytest.mark.parametrize("error", [None, BackendError("connection refused")])
def test_a_hook_that_has_timed_out_has_no_result_until_it_has_stopped(error: Exception | None) -> None:
    @virtual
    async def main() -> None:
        steps = Stubborn(error)
        async with engine_with(World(DECLARED), DECLARED, steps=steps).tasks as tasks:
            tasks.start(RunHook(MIGRATE, timeout_s=10))
            await asyncio.sleep(300)
            assert (tasks.running(), tasks.outcomes(), len(tasks.obstacles())) == ({MIGRATE}, (), 1)
            steps.stopped.set()
            await asyncio.sleep(20)
            assert [outcome.retry for outcome in tasks.outcomes()] == [False]

    main()


@virtual
async def test_a_hook_that_cannot_be_polled_has_no_result_until_it_has_stopped() -> None:
    class Unreadable(Stubborn):
        async def poll(self, key: Key) -> None:
            raise PermanentBackendError("may not get Jobs", remedy="allow it")

    steps = Unreadable()
    async with engine_with(World(DECLARED), DECLARED, steps=steps).tasks as tasks:
        tasks.start(RunHook(MIGRATE, timeout_s=600))
        await asyncio.sleep(20)
        assert tasks.outcomes() == ()
        steps.stopped.set()
        await asyncio.sleep(20)
        assert "may not get Jobs" in tasks.outcomes()[0].error
