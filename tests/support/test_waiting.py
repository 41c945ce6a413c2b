"""The helper that all other tests wait with."""

import asyncio
from functools import partial

import pytest

from tests.support.waiting import until, until_blocking


async def test_the_first_result_that_holds_is_returned():
    numbers = iter(range(100))
    assert await until(partial(next, numbers)) == 1
    assert await until(lambda: asyncio.sleep(0, next(numbers)), holds=lambda number: number > 3) == 4
    assert until_blocking(partial(next, numbers), holds=lambda number: number > 6) == 7


async def test_a_timeout_reports_the_description_and_the_last_result():
    with pytest.raises(AssertionError, match=r"after 0.05 s: a pod \(last result: \[\]\)"):
        await until(list, "a pod", 0.05)
    with pytest.raises(AssertionError, match="the log"):
        until_blocking(list, lambda: "the log", 0.05)


async def test_a_look_that_hangs_is_interrupted():
    with pytest.raises(AssertionError, match="still waiting"):
        await until(asyncio.Event().wait, within_s=0.05)


async def test_an_error_in_the_look_ends_the_wait_unless_it_is_ignored():
    with pytest.raises(TimeoutError):
        await until(lambda: asyncio.wait_for(asyncio.Event().wait(), 0))
    with pytest.raises(AssertionError, match="last result: ZeroDivisionError"):
        await until(lambda: 1 / 0, within_s=0.05, ignoring=(ZeroDivisionError,))
