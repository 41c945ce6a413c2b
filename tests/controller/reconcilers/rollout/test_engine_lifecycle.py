"""A context manager that is held open in the background, for reconciles in different tasks."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator
from contextlib import asynccontextmanager

import pytest

from bluegreen.controller.reconcilers.rollout.engine_lifecycle import BackgroundContext


@asynccontextmanager
async def room(said: list[str], *, locked: bool = False) -> AsyncGenerator[str]:
    """One that takes a moment to leave."""
    if locked:
        raise LookupError("no key")
    yield "here"
    await asyncio.sleep(0.05)
    said.append("left")


async def test_it_is_left_in_order_although_whoever_closes_it_is_cancelled() -> None:
    said, lasting = list[str](), BackgroundContext[str]()
    assert await lasting.open(room(said), "room") == "here" == lasting.value
    closing = asyncio.create_task(lasting.close())
    await asyncio.sleep(0)
    closing.cancel()
    await asyncio.wait([closing])
    assert said == []
    await lasting.close()
    assert said == ["left"]
    assert lasting.value is None


async def test_what_keeps_it_from_opening_is_told_and_it_may_be_opened_later() -> None:
    said, lasting = list[str](), BackgroundContext[str]()
    with pytest.raises(LookupError, match="no key"):
        await lasting.open(room(said, locked=True), "room")
    await lasting.close()
    assert await lasting.open(room(said), "room") == "here"
    await lasting.close()
    assert said == ["left"]
