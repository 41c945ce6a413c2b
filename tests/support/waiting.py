"""Waits for a condition. Tests use this instead of a loop of their own, or a sleep of a fixed length."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable, Iterator
from typing import Any, Final

WITHIN_S: Final = 100.0
"""How long a busy machine may take for anything. A test that passes never waits this long."""
Description = str | Callable[[], str]


async def until(look: Callable[[], Any], what: Description = "", within_s: float = WITHIN_S) -> Any:
    """Call `look`, a plain or an async function, until its result is true, and return that result.

    Raises `AssertionError` after `within_s` seconds. `what` describes the condition in that error. If it is a function,
    it is called only then, so it can add a log. An exception in `look` ends the wait at once.
    """
    for pause_s in _pauses(what, within_s, asyncio.get_running_loop().time):
        result = look()
        if inspect.isawaitable(result):
            result = await result
        if result:
            return result
        await asyncio.sleep(pause_s)


def until_blocking(look: Callable[[], Any], what: Description = "", within_s: float = WITHIN_S) -> Any:
    """Like `until`, for code that is not async."""
    for pause_s in _pauses(what, within_s, time.monotonic):
        if result := look():
            return result
        time.sleep(pause_s)


def _pauses(what: Description, within_s: float, clock: Callable[[], float]) -> Iterator[float]:
    """Yield the pauses between looks. They grow, so that a long wait leaves the processor to what it waits for."""
    start = clock()
    while (waited_s := clock() - start) < within_s:
        yield min(0.01 + waited_s / 10, 0.2)
    description = what() if callable(what) else what
    raise AssertionError(f"still waiting after {within_s:g} s: {description or 'see the traceback for the condition'}")
