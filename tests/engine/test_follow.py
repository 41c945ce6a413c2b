"""The loop that waits for an outcome, in virtual time."""

import asyncio
from itertools import count

import pytest

from bluegreen import Engine
from bluegreen.backends import memory
from bluegreen.client.signals import StopSignal
from bluegreen.core.exit_code import Exit
from bluegreen.engine.engine import driver_of
from bluegreen.engine.follow import EngineSource, PolledSource, follow
from bluegreen.errors import BackendError, PermanentBackendError
from bluegreen.testing.virtual_time import run
from tests.client.test_supervise import AUTOMATIC, rollout


async def itself(view):
    return view


def test_the_first_result_ends_the_wait_even_if_it_is_exit_code_0():
    numbers = count()

    async def fetch():
        return Exit.OK if next(numbers) == 3 else None

    assert run(follow(PolledSource(fetch), itself)) is Exit.OK
    assert next(numbers) == 4


def test_a_stop_ends_a_read_that_hangs_before_the_wait_returns():
    ended = []

    async def fetch():
        try:
            await asyncio.Event().wait()
        finally:
            ended.append("read")

    async def main():
        with StopSignal(5, ()) as stop:
            ended.append(await follow(PolledSource(fetch), itself, stop))

    run(main())
    assert ended == ["read", None]


def test_a_view_that_is_known_is_judged_to_the_end_after_a_stop():
    async def slowly(view):
        await asyncio.sleep(60)
        return view

    async def main():
        stop = StopSignal(None, ())
        stop.receive(Exit.TERMINATED)
        return await follow(PolledSource(asyncio.Event().wait, "known"), slowly, stop)

    assert run(main()) == "known"


def test_a_wait_outlasts_transient_errors_of_its_source_but_no_other():
    errors = [PermanentBackendError("forbidden", remedy="ask"), BackendError("down"), BackendError("down")]
    reported = []

    async def fetch():
        raise errors.pop()

    async def main():
        await follow(PolledSource(fetch), itself, StopSignal(None, ()), reported.append)

    with pytest.raises(PermanentBackendError, match="forbidden"):
        run(main())
    assert len(reported) == 2


def test_a_step_that_completes_while_a_view_is_judged_is_not_waited_for_again():
    async def main():
        wanted = rollout(AUTOMATIC)
        async with Engine(wanted, memory.backend_for(memory.World(wanted))) as engine:
            await engine.wait_until_retired()
            await asyncio.sleep(100)
            driver = driver_of(engine)
            first = driver.done

            async def fetch():
                return driver.done

            async def judge(done):
                if done > first:
                    return done
                return await driver.included(lambda _step: True)

            assert await follow(EngineSource(driver, fetch), judge) == first + 1

    run(main())
