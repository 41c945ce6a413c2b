"""Waits for a condition. Tests use this instead of a loop of their own, or a sleep of a fixed length."""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import Callable
from typing import Any, Final

WITHIN_S: Final = 100.0
"""How long a busy machine may take for anything. A test that passes never waits this long."""
Description = str | Callable[[], str]


async def until(
    look: Callable[[], Any],
    what: Description = "",
    within_s: float = WITHIN_S,
    *,
    holds: Callable[[Any], object] = bool,
    every_s: float | None = None,
    ignoring: tuple[type[Exception], ...] = (),
) -> Any:
    """Call `look`, a plain or an async function, until its result is true or satisfies `holds`, and return that result.

    Raises `AssertionError` after `within_s` seconds on the event loop's clock, even if `look` hangs. `what` describes
    the condition in that error. If it is a function, it is called only then, so it can add a log. An exception in
    `look` ends the wait at once, unless `ignoring` lists it. `every_s` fixes the pause between calls, to catch a
    short-lived state or to time one.
    """
    clock = asyncio.get_running_loop().time
    start_s = clock()
    result = None
    while True:
        try:
            async with asyncio.timeout_at(start_s + within_s) as limit:
                pending = look()
                result = await pending if inspect.isawaitable(pending) else pending
        except Exception as error:
            if limit.expired():
                raise _failure(what, within_s, result) from error
            if not isinstance(error, ignoring):
                raise
            result = error
        else:
            if holds(result):
                return result
        if (waited_s := clock() - start_s) >= within_s:
            raise _failure(what, within_s, result)
        await asyncio.sleep(every_s or _pause_s(waited_s))


def until_blocking(
    look: Callable[[], Any],
    what: Description = "",
    within_s: float = WITHIN_S,
    *,
    holds: Callable[[Any], object] = bool,
    every_s: float | None = None,
) -> Any:
    """Like `until`, for code that is not async. It cannot interrupt a `look` that hangs, and ignores no error."""
    start_s = time.monotonic()
    while not holds(result := look()):
        if (waited_s := time.monotonic() - start_s) >= within_s:
            raise _failure(what, within_s, result)
        time.sleep(every_s or _pause_s(waited_s))
    return result


def _pause_s(waited_s: float) -> float:
    """Return the next pause. It grows, so that a long wait leaves the processor to what it waits for."""
    return min(0.01 + waited_s / 50, 0.2)


def _failure(what: Description, within_s: float, result: object) -> AssertionError:
    description = (what() if callable(what) else what) or "see the traceback for the condition"
    return AssertionError(f"still waiting after {within_s:g} s: {description} (last result: {result!r})")
