"""`function`: callables of all kinds, and what may go wrong in them."""

import asyncio
import threading
from collections.abc import Mapping
from functools import partial

import pytest

from bluegreen.core.spec import JSON
from bluegreen.engine.providers import find_provider
from bluegreen.errors import BackendError
from bluegreen.ports import NoData, Reading


def plain(query: Mapping[str, JSON]) -> JSON:
    if query.get("token"):
        raise ValueError(f"no such token: {query['token']}")
    return {**query, "main": threading.current_thread() is threading.main_thread()}


async def awaited(query: Mapping[str, JSON]) -> JSON | NoData | Reading:
    await asyncio.sleep(0.001)
    if query.get("hung"):
        raise BackendError("the shop does not answer")
    return NoData([]) if query.get("empty") else Reading([query["number"]], [{"shop": "bern"}])


async def measure(query: Mapping[str, JSON]) -> JSON | NoData | Reading:
    functions = {"plain": plain, "awaited": awaited, "late": partial(awaited)}
    return await find_provider(functions, "function", query).measure(query)


async def test_a_plain_one_runs_in_a_thread_and_gets_the_query_without_the_name() -> None:
    assert await measure({"name": "plain", "number": 3}) == {"number": 3, "main": False}


@pytest.mark.parametrize("name", ["awaited", "late"])
async def test_one_that_has_to_be_awaited_is(name: str) -> None:
    assert await measure({"name": name, "number": 3}) == Reading([3], [{"shop": "bern"}])
    assert await measure({"name": name, "empty": True}) == NoData([])


async def test_an_exception_is_told_by_its_kind_and_place_and_not_by_its_text() -> None:
    with pytest.raises(BackendError, match=r"^the function plain raised ValueError in test_function\.py, line \d+$"):
        await measure({"name": "plain", "token": "s3cret"})


async def test_what_it_says_itself_is_passed_on() -> None:
    with pytest.raises(BackendError, match=r"^the shop does not answer$"):
        await measure({"name": "awaited", "hung": True})
